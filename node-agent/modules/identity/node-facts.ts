/** Reads what the identity of a module's units depends on from this node. */
import { createHash } from "node:crypto";
import { closeSync, existsSync, readFileSync, statSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import { dirname, join } from "node:path";
import { compileFilter } from "../../platform/linux/seccomp.ts";
import { O_PATH, through } from "../../platform/path-walk.ts";
import { ownMappings } from "../../platform/proc/process-files.ts";
import { openSafelySync } from "../../platform/safe-path.ts";
import { systemctl, systemdAnalyze } from "../../platform/systemd/tools.ts";
import { getsHostName, type HostNameContext, TOOLS } from "./host-name-settings.ts";
import type { NodeNames } from "./hosts-file.ts";
import { denialsOf, parseCallGroups, relaxedOptions } from "./relaxed-sandbox.ts";
import { sandboxScript } from "./sandbox-script.ts";
import { ServiceSettings } from "./service-settings.ts";

const TEXT_BYTES_MAX = 256 * 1024;
/** The path that systemd searches for a command without a directory. */
const PROGRAM_DIRECTORIES = ["/usr/local", "/usr", "/"].flatMap((prefix) => [
  join(prefix, "sbin"),
  join(prefix, "bin"),
]);

export function readText(path: string, bytesMax = Number.POSITIVE_INFINITY): string {
  try {
    using handles = new DisposableStack();
    const held = through(
      handles.adopt(openSafelySync(path, O_PATH, { allowsPublic: true }), closeSync),
    );
    const status = statSync(held);
    return status.isFile() && status.size <= bytesMax ? readFileSync(held, "utf8") : "";
  } catch {
    return "";
  }
}

export const findProgram = (name: string): string =>
  PROGRAM_DIRECTORIES.map((directory) => join(directory, name)).find(existsSync) ?? name;

export function readNodeNames(virtualAddresses: readonly string[]): NodeNames {
  const own = Object.values(networkInterfaces())
    .flatMap((entries) => entries ?? [])
    .find(
      ({ internal, family, address }) =>
        !internal && family === "IPv4" && !virtualAddresses.includes(address),
    );
  return {
    hostName: hostname(),
    hosts: readText("/etc/hosts"),
    resolverConfiguration: readText("/etc/resolv.conf"),
    address: own?.address ?? "127.0.0.1",
  };
}

const readSmallText = (path: string): string => readText(path, TEXT_BYTES_MAX);

const canRunSandboxScript = (service: ServiceSettings): boolean =>
  findProgram("perl") !== "perl" &&
  !service.list("InaccessiblePaths").some((paths) => /(?:^|[\s+-])\/run\/?(?:\s|$)/.test(paths));

/** The sandboxing options of the service with these files that a host name would leave relaxed. */
export function weakenedOptions(files: readonly string[]): string[] {
  const service = new ServiceSettings(files.map((path) => readText(path)));
  const isWeakened =
    !canRunSandboxScript(service) && getsHostName(service, { readText: readSmallText });
  return isWeakened ? relaxedOptions(service) : [];
}

/** Rejects if systemd does not answer, or a program is missing. */
export async function readHostNameContext(
  name: string,
  directory: string,
  write: (file: string, text: string) => void,
): Promise<HostNameContext> {
  const missing = TOOLS.find((tool) => findProgram(tool) === tool);
  if (missing !== undefined) throw new Error(`the program ${missing} is not installed`);
  const [version, groups] = await Promise.all([
    systemctl.output(["--version"]),
    // Only a sandboxed service depends on this.
    systemdAnalyze.output(["syscall-filter"]).catch((error: Error) => error),
  ]);
  const path = [...ownMappings()].find((file) => /\/ld-[^/\s]+$/.test(file.path))?.path ?? "";
  // Without a merged /usr, libraries are in two directories.
  const libraries = [dirname(path), join("/usr", dirname(path))].filter(existsSync);
  return {
    name,
    directory,
    systemdVersion: Number(/\d+/.exec(version)?.[0]),
    isAppArmorEnabled: readText("/sys/module/apparmor/parameters/enabled").startsWith("Y"),
    loader: { path, libraries },
    findProgram,
    readText: readSmallText,
    sandboxScript(service) {
      if (!version.includes("+SECCOMP") || !canRunSandboxScript(service)) return null;
      if (groups instanceof Error) throw groups;
      const text = sandboxScript(compileFilter(denialsOf(service, parseCallGroups(groups))));
      const file = `sandbox-${createHash("sha256").update(text).digest("hex").slice(0, 12)}.pl`;
      write(file, text);
      return join(directory, file);
    },
  };
}
