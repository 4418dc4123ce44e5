/** Detects a change of the software or the configuration with which an application has started. */

import { replicatedPathsOf } from "#model/module/contents.ts";
import { classifyPath } from "#model/protect/classify-path.ts";
import type { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { runProgram } from "../../platform/exec-file.ts";

const PACKAGE_DATABASES = ["/var/lib/dpkg/status", "/var/lib/rpm/rpmdb.sqlite"];
const UNITS = "/etc/systemd/system";

/**
 * Takes the replicated paths, `--` and the node's own paths. A replicated file counts by its content,
 * because a start may rewrite it. This is a child process, because a fenced mount blocks its reader.
 */
const SCRIPT = String.raw`{ for path; do
  case $path:$own in
    --:) own=yes ;;
    *:yes) find "$path" ! -type d ! -name 'mirrorfarm*.conf' ! -name '*.pyc' ! -name '*.log' -printf '%p %s %T@ %l\n' ;;
    /opt/*) find -H "$path" -maxdepth 1 -type l -printf '%p %l\n' ;;
    *) find -H "$path" -type l -printf '%p %l\n' -o -type f -size -256k -exec cksum {} + ;;
  esac
done 2>/dev/null; } | LC_ALL=C sort | sha256sum`;

/** The node's own files that the application runs with. `programs` come from its manifest. */
export const ownPathsOf = ({ module }: HostedMirror, programs: readonly string[]): string[] => [
  ...PACKAGE_DATABASES,
  ...module.service.units.flatMap((unit) => [`${UNITS}/${unit}`, `${UNITS}/${unit}.d`]),
  ...programs,
];

/** Null if the files could not be read in time. */
export async function fingerprintOf(
  { installed }: HostedMirror,
  ownPaths: readonly string[],
): Promise<string | null> {
  const replicated = replicatedPathsOf(installed.config).filter(
    (path) => path.startsWith("/opt/") || classifyPath(path).kind === "configuration",
  );
  const args = ["-c", SCRIPT, "sh", ...replicated, "--", ...ownPaths];
  const { error, stdout } = await runProgram("sh", args, { cwd: "/" });
  return error === null ? `${installed.sha256} ${stdout.slice(0, 32)}` : null;
}
