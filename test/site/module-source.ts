/** Small modules that a test writes inline. */
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";

export type ModuleSource = {
  /** @default /srv/NAME */
  readonly directories?: readonly string[];
  /** Attributes of `<service>`, besides the mode. */
  readonly service?: string;
  /** The children of `<heart>`. @default the network `default` */
  readonly heartbeats?: string;
  /** Replaces the `<rfs>` element that `directories` would give. */
  readonly rfs?: string;
  /** The other children of `<service>`. @default <user/> */
  readonly elements?: string;
  /** Files in bin/, by name. Text without an interpreter line is run by /bin/sh. */
  readonly scripts?: Readonly<Record<string, string>>;
};

/** The archive of a mirror module with default settings. */
export function mirrorArchive(name: string, source: ModuleSource = {}): Promise<Uint8Array> {
  const { directories = [`/srv/${name}`], service = "", elements = "<user/>" } = source;
  const replicated = directories.map((path) => `<replicated dir="${path}"/>`).join("");
  const xml = `<safe><service mode="mirror" ${service}>
    <heart>${source.heartbeats ?? '<heartbeat name="default"/>'}</heart>
    ${source.rfs ?? `<rfs>${replicated}</rfs>`}${elements}</service></safe>`;
  return moduleArchive(xml, { start_prim: "", stop_prim: "", ...source.scripts });
}

/** The archive of a farm module; `elements` are further children of `<service>`. */
export const farmArchive = (
  scripts: ModuleSource["scripts"] = {},
  elements = "",
): Promise<Uint8Array> =>
  moduleArchive(
    `<safe><service mode="farm"><farm drain="2s"><lan name="default"/></farm>${elements}<user/></service></safe>`,
    { start_both: "", stop_both: "", ...scripts },
  );

export function moduleArchive(
  xml: string,
  scripts: ModuleSource["scripts"] = {},
): Promise<Uint8Array> {
  return writeModuleArchive([
    { path: "conf/userconfig.xml", mode: 0o644, bytes: Buffer.from(xml) },
    ...Object.entries(scripts).map(([file, text]) => ({
      path: `bin/${file}`,
      mode: 0o755 as const,
      bytes: Buffer.from(text.startsWith("#!") ? text : `#!/bin/sh\n${text}\n`),
    })),
  ]);
}

/** The `<vip>` element of a mirror. `attributes` go on both the interface and the address. */
export const virtualIp = (address: string, attributes = ""): string =>
  `<vip><interface_list><interface ${attributes}><real_interface>
    <virtual_addr addr="${address}" where="one_side_alias" ${attributes}/>
  </real_interface></interface></interface_list></vip>`;
