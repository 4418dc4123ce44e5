/** Reads what `--template`, `--module` and `--install` name, and what a project needs to know of it. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { servicePortsOf } from "#model/health/probe-plan.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { whyNotOn } from "#model/module/systems.ts";
import { settingText } from "#model/module/variables.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { decodeText } from "#model/module-file/decode-text.ts";
import { formatModuleError, loadModule } from "#model/module-file/load-module.ts";
import { applyValues, parametersOf, withValues } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { derivedName } from "../module/file-commands.ts";
import { unpack } from "../module/module-authoring.ts";
import { readModule } from "../module/module-source.ts";
import { orFail, valuesFromOptions } from "../module/module-values.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { readInputFile } from "../shared/read-input-file.ts";
import { CLOUD_TEMPLATES } from "./applications.ts";
import { invalid, type ProjectModule, templateModule } from "./choices.ts";
import type { CloudOptions } from "./options.ts";

/** A user's module. Its archive includes the values of `--set`. */
export type OwnModule = ProjectModule & {
  readonly archive: Uint8Array;
  readonly directories: readonly string[];
  /** The systemd units that it watches. */
  readonly units: readonly string[];
  readonly addresses: readonly string[];
};

export type Application = {
  /** Mirrors first. */
  readonly modules: readonly ProjectModule[];
  readonly own: readonly OwnModule[];
  readonly script: string | undefined;
};

/** The agents' own. */
const isReserved = (port: number): boolean => port === 9010 || (port >= 7401 && port <= 7473);
/** These go unquoted into fstab and a unit file. */
const PLAIN_PATH = /^(\/[\w.+@-]+)+\/?$/;

export const sha256 = (content: string | Uint8Array): string =>
  createHash("sha256").update(content).digest("hex");

/** SafeKit's modules declare no service ports, but their rules and TCP checkers name them. */
function portsOf(file: string, config: ModuleConfig): number[] {
  const declared = servicePortsOf(config);
  if (declared.ok) return [...new Set(declared.value)];
  const own = ["127.0.0.1", "localhost", ...virtualAddressesOf(config).map(({ addr }) => addr)];
  const implied = [
    ...(config.vip?.groups ?? []).flatMap(({ rules }) =>
      rules.flatMap(({ proto, port }) => (proto === "tcp" ? (port ?? []) : [])),
    ),
    ...config.checks.flatMap((check) =>
      check.kind === "tcp" && own.includes(check.addr) ? check.port : [],
    ),
  ];
  if (implied.length > 0 && !settingText(config, "SERVICE_PORTS")) return [...new Set(implied)];
  throw new CliError(
    EXIT.usage,
    `${file}: ${declared.error}`,
    'set <var name="SERVICE_PORTS" value="PORT"/> in its <user> element, directly or through a parameter',
  );
}

async function readOwnModule(file: string, given: Values, unused: Set<string>): Promise<OwnModule> {
  const name = derivedName(file);
  const files = await unpack(await readModule(file));
  const declared = parametersOf(files).map((parameter) => parameter.name);
  for (const parameter of declared) unused.delete(parameter);
  const values = new Map([...given].filter(([parameter]) => declared.includes(parameter)));
  const archive = await writeModuleArchive(orFail(withValues(files, values)));
  const loaded = await loadModule(orFail(await applyValues(archive, { moduleId: name })));
  if (!loaded.ok) throw new CliError(EXIT.failed, `${file}: ${formatModuleError(loaded.error)}`);
  const { config } = loaded.value;
  const refusal = whyNotOn("linux", loaded.value);
  if (refusal !== null)
    throw new CliError(EXIT.usage, `${file}: ${refusal}, but the VMs run Linux`);
  if (config.mode === "light") throw invalid("--module", file, "a mirror or a farm");
  const directories = (config.mode === "mirror" ? (config.rfs?.replicated ?? []) : [])
    .map(({ dir }) => dir.replace(/(.)\/+$/, "$1"))
    .filter((dir) => !`${dir}/`.startsWith("/data/"));
  const odd = directories.find((dir) => !PLAIN_PATH.test(dir));
  if (odd !== undefined)
    throw invalid(
      "replicated directory",
      odd,
      "a path below /data, or one without spaces and quotes",
    );
  return {
    name,
    mode: config.mode,
    ports: portsOf(file, config),
    sha256: sha256(archive),
    archive,
    directories,
    units: (config.errd?.procs ?? [])
      .filter((proc) => proc.isService && /^[\w@.:-]+$/.test(proc.name))
      .map((proc) => proc.name),
    addresses: virtualAddressesOf(config).map(({ addr }) => addr),
  };
}

async function readScript(file: string): Promise<string> {
  const text = decodeText(await readInputFile(file))?.replace(/\r\n?/g, "\n");
  if (!text?.trim() || text.includes("\0"))
    throw invalid("--install", file, "a Bash script in UTF-8 that is not empty");
  const interpreter = /^#!.*/.exec(text)?.[0];
  if (interpreter !== undefined && !/\b(ba|da)?sh\b/.test(interpreter))
    throw invalid("--install", file, `a Bash script, not ${interpreter}`);
  // Only parses. Without Bash on this machine, the status is null.
  const { status, stderr } = spawnSync("bash", ["-n", "-O", "extglob"], {
    input: text,
    encoding: "utf8",
    timeout: 10_000,
  });
  if (status === 2) throw new CliError(EXIT.usage, `${file} has a syntax error: ${stderr.trim()}`);
  return text;
}

function templateModules(list: string | undefined): ProjectModule[] {
  const modules = (list?.split(",") ?? []).map((text) => {
    const template = CLOUD_TEMPLATES.find((name) => name === text.trim());
    if (template === undefined) throw invalid("--template", text, CLOUD_TEMPLATES.join(", "));
    return templateModule(template);
  });
  // Only the first database is called db.
  return modules.map((module, index) =>
    modules.findIndex(({ name }) => name === module.name) === index
      ? module
      : { ...module, name: module.template ?? module.name },
  );
}

function requireCompatible(modules: readonly ProjectModule[]): void {
  const reserved = modules.flatMap(({ ports }) => ports).find(isReserved);
  if (reserved !== undefined)
    throw new CliError(
      EXIT.usage,
      `port ${reserved} belongs to the agent`,
      "change the module's ports",
    );
  const claims = modules.flatMap(({ name, ports }) => [
    `the name ${name.toLowerCase()}`,
    ...ports.map((port) => `port ${port}`),
  ]);
  const repeated = claims.find((claim, index) => claims.indexOf(claim) !== index);
  if (repeated !== undefined)
    throw new CliError(EXIT.usage, `two modules have ${repeated}`, "change one of them");
}

/** Each module receives those values of `--set` that it declares. */
export async function readApplication(options: CloudOptions): Promise<Application> {
  const { module: files = [], install, routedAddress } = options;
  const given = await valuesFromOptions(options);
  const unused = new Set(given.keys());
  const own: OwnModule[] = [];
  for (const file of files) own.push(await readOwnModule(file, given, unused));
  if (unused.size > 0)
    throw invalid("--set", [...unused].join(", "), "parameters that a --module declares");
  const modules = [
    ...templateModules(options.template),
    ...own.map(({ name, mode, ports, sha256 }) => ({ name, mode, ports, sha256 })),
  ].sort((a, b) => Number(b.mode === "mirror") - Number(a.mode === "mirror"));
  requireCompatible(modules);
  const routed = own.find(({ name, mode }) => name === modules[0]?.name && mode === "mirror");
  if (routedAddress !== undefined && routed?.addresses.includes(routedAddress) === false) {
    throw new CliError(
      EXIT.usage,
      `module ${routed.name} does not hold the routed address`,
      `add ${routedAddress} to its <vip>; if it has that parameter, add --set vip=${routedAddress}`,
    );
  }
  return { modules, own, script: install === undefined ? undefined : await readScript(install) };
}
