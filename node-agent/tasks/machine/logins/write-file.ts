import { readFileSync } from "node:fs";
import { join } from "node:path";
import { feed } from "../../system/feed.ts";
import type { User } from "../../system/node-accounts.ts";

type Options = {
  readonly mode: string;
  /** Writes as this user, whose links must not redirect root. */
  readonly owner?: User | undefined;
  /** A command that validates the new file, whose path is its last argument. */
  readonly checker?: readonly string[];
};

export const asUser = (owner: User | undefined): string[] =>
  owner === undefined || owner.id === 0
    ? []
    : ["setpriv", `--reuid=${owner.id}`, `--regid=${owner.gid}`, "--init-groups"];

/** Atomic and durable. */
export function writeFile(path: string, text: string, options: Options): Promise<void> {
  const { mode, owner, checker = [] } = options;
  const script = readFileSync(join(import.meta.dirname, "write-file.sh"), "utf8");
  return feed([...asUser(owner), "sh", "-c", script, "sh", mode, path, ...checker], [text]);
}
