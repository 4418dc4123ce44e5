/**
 * Validates a custom module file before startup and adapts it to one machine. Both nodes share the
 * file system and network, so they need separate directories and addresses, and the local proxy
 * replaces the virtual IP.
 */
import { readFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import { ModuleName } from "#model/contract/common.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import { unitsOf } from "#model/module/contents.ts";
import { formatProblem } from "#model/module/problem.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { formatModuleError, loadModule } from "#model/module-file/load-module.ts";
import { CONFIGURATION_PATH } from "#model/module-file/module-files.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";

export type ModuleFile = {
  readonly name: string;
  readonly archive: Uint8Array;
  /** The port of the first TCP checker, if any. */
  readonly port: number | null;
  /** Parser warnings and differences from a real cluster, for display. */
  readonly notes: readonly string[];
};
type ReadResult = { readonly ok: true; readonly value: ModuleFile } | Refused;
type Refused = { readonly ok: false; readonly text: string };

/** Stand-ins for each agent's environment variables, to detect where the file uses them. */
const NODE_PLACEHOLDERS = new Map([
  ["FARM_DATA", "/srv/farm-data-of-a-node"],
  ["FARM_RUN", "/srv/farm-run-of-a-node"],
  ["FARM_ADDRESS", "127.0.0.11"],
]);

/** A heartbeat timeout this long gets a note, so that the user does not suspect a hang. */
const SLOW_DETECTION_MS = 5_000;

const refused = (text: string): Refused => ({ ok: false, text });

/** `file` is the command-line argument, relative to `from`. */
export async function readModuleFile(file: string, from: string): Promise<ReadResult> {
  const path = resolve(from, file);
  const bytes = readBytes(path);
  if (typeof bytes === "string") return refused(`--module ${file}: ${bytes}`);
  const name = basename(path).replace(/\.safe$/, "");
  if (!ModuleName.safeParse(name).success) {
    return refused(
      `--module ${file}: invalid module name "${name}": rename the file using letters, digits and hyphens`,
    );
  }
  const environment = new Map([...inheritedEnvironment(), ...NODE_PLACEHOLDERS]);
  const loaded = await loadModule(bytes, { environment, isOnNode: true, allowLoopback: true });
  if (!loaded.ok) {
    const text = formatModuleError(loaded.error);
    return refused(
      `${file} is invalid:\n${text}\nSee docs/reference/modules.md for the file format.`,
    );
  }
  const { config, warnings, files } = loaded.value;
  if (config.mode !== "mirror") {
    return refused(`${file} is a ${config.mode} module; --module accepts only mirror modules`);
  }
  const problem = singleMachineProblem(config);
  if (problem !== null)
    return refused(`${file} cannot run with both nodes on one machine: ${problem}`);
  const addresses = virtualAddressesOf(config).map(({ addr }) => addr);
  const { timeoutMs } = config.heart;
  const notes = [
    ...warnings.map(formatProblem),
    ...(timeoutMs === null || timeoutMs < SLOW_DETECTION_MS
      ? []
      : [`detecting a node failure takes ${timeoutMs / 1000} s (the module's <heart timeout>)`]),
    ...(addresses.length === 0
      ? []
      : [`a local proxy replaces the virtual IP ${addresses.join(", ")}`]),
  ];
  const adapted = files.map((file) =>
    file.path === CONFIGURATION_PATH ? { ...file, bytes: withoutVip(file.bytes) } : file,
  );
  const archive = addresses.length === 0 ? bytes : await writeModuleArchive(adapted);
  return { ok: true, value: { name, archive, port: portOf(config), notes } };
}

function readBytes(path: string): Uint8Array | string {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : "";
    if (code === "ENOENT") return `file not found: ${path}`;
    if (code === "EISDIR") {
      const packing = `(cd ${path} && zip -r ../${basename(path)}.safe conf bin)`;
      return `${path} is a directory; a module is a zip archive of conf and bin. Create it with: ${packing}`;
    }
    return `cannot read ${path}: ${error instanceof Error ? error.message : String(error)}`;
  }
}

/** The agents inherit this process's environment. */
const inheritedEnvironment = (): readonly (readonly [string, string])[] =>
  Object.entries(process.env).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value] as const],
  );

function singleMachineProblem(config: MirrorConfig): string | null {
  const [unit] = unitsOf(config);
  if (unit !== undefined)
    return `both nodes would control ${unit}. Start the application in start_prim`;
  return sharedDirectoryProblem(config) ?? vipCheckerProblem(config);
}

/** The playground assigns no virtual IP, so a checker that targets it would always fail. */
function vipCheckerProblem(config: MirrorConfig): string | null {
  const addresses = virtualAddressesOf(config).map(({ addr }) => addr);
  const checker = config.checks.find((check) => "addr" in check && addresses.includes(check.addr));
  if (checker === undefined) return null;
  return (
    `checker ${checker.kind}.${checker.ident} targets the virtual IP, which the playground does not assign. ` +
    "Use %FARM_ADDRESS%, which expands to each node's address"
  );
}

function sharedDirectoryProblem({ rfs }: MirrorConfig): string | null {
  const nodeDirectory = NODE_PLACEHOLDERS.get("FARM_DATA") ?? "";
  const isPerNode = (dir: string) => dir === nodeDirectory || dir.startsWith(`${nodeDirectory}/`);
  const shared = (rfs?.replicated ?? []).find(({ dir }) => !isPerNode(dir));
  if (shared === undefined) return null;
  return (
    `both nodes would share ${shared.dir}. Use %FARM_DATA%/${basename(shared.dir)}, ` +
    "which differs per node, and pass it to the scripts with " +
    `<var name="DATA" value="%FARM_DATA%/${basename(shared.dir)}"/> in <user>`
  );
}

function portOf({ checks }: MirrorConfig): number | null {
  for (const check of checks) if (check.kind === "tcp") return check.port;
  return null;
}

/** Keeps the element's newlines, so that line numbers in messages match the user's file. */
function withoutVip(bytes: Uint8Array): Uint8Array {
  const text = Buffer.from(bytes).toString("utf8");
  const element = /<vip\b(?:[^>]*\/>|[\s\S]*?<\/vip\s*>)/g;
  return Buffer.from(text.replace(element, (vip) => vip.replace(/[^\n]/g, "")));
}
