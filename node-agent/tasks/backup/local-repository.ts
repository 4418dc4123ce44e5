/** Keeps another account from redirecting restic, which runs as root, when the repository is a directory. */
import { fileURLToPath } from "node:url";
import { isDirectoryUrl } from "#model/backup/repository-url.ts";

/** Saves starting Node if the whole path is root's own. */
const SCRIPT = `is_shared() {
  command -v find >/dev/null || return 0
  while [ "\${1%/*}" ]; do set -- "\${1%/*}" "$@"; done
  [ "$(find "$@" -maxdepth 0 ! -uid 0 -o -perm /022 ! -perm -1000 2>/dev/null)" ]
}
is_shared "$RESTIC_REPOSITORY/data" || shift 2
exec env "$@"`;

/** Precedes `restic` in a command. The agent never touches the path, which may be a hung share. */
export function repositoryPrefix(url: string): string[] {
  if (!isDirectoryUrl(url) || process.geteuid?.() !== 0) return [];
  const program = fileURLToPath(new URL("./local-repository-main.ts", import.meta.url));
  return ["/bin/sh", "-c", SCRIPT, "sh", process.execPath, program];
}
