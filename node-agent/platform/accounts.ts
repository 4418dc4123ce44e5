/** Finds the users and groups that own replicated files, and resolves accounts through NSS. */

import { existsSync } from "node:fs";
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { type Account, OWNERS_MAX } from "./account.ts";
import { type AccountLookup, getent, remembering } from "./account-lookup.ts";

export interface Accounts {
  /**
   * The named owners, other than root, of the directories and of a sample of their contents.
   * Contents are read only while `mayDescend` returns true.
   */
  ownersOf(directories: readonly string[], mayDescend: () => boolean): Promise<Account[]>;
  /** Resolves names or numeric ids, omitting unknown ones. Rejects if the lookup fails. */
  resolve(kind: Account["kind"], keys: readonly string[]): Promise<Account[]>;
}

const PATHS_MAX = 500;
const ENTRIES_PER_DIRECTORY_MAX = 100;

const accountsFrom = (lookUp: AccountLookup): Accounts => ({
  ownersOf: ownersOf.bind(null, lookUp),
  resolve: resolve.bind(null, lookUp),
});

export const systemAccounts = accountsFrom(getent(PROGRAM_MS_MAX));
/** For a periodic check, which reports a hung directory service and tries again. */
export const polledAccounts = accountsFrom(remembering(getent(5_000)));

async function ownersOf(
  lookUp: AccountLookup,
  directories: readonly string[],
  mayDescend: () => boolean,
): Promise<Account[]> {
  const uids = new Set<number>();
  const gids = new Set<number>();
  const paths = [...directories];
  // Breadth first: the loop also visits the paths that it appends.
  for (const path of paths) {
    if (!directories.includes(path) && !mayDescend()) break;
    try {
      const stats = await lstat(directories.includes(path) ? `${path}/` : path);
      uids.add(stats.uid);
      gids.add(stats.gid);
      const limit = Math.min(ENTRIES_PER_DIRECTORY_MAX, PATHS_MAX - paths.length);
      if (stats.isDirectory() && limit > 0 && mayDescend())
        paths.push(...(await list(path, limit)));
    } catch {
      // The application removes files while they are sampled.
    }
  }
  const keys = (ids: Set<number>): string[] =>
    [...ids]
      .filter((id) => id !== 0)
      .slice(0, OWNERS_MAX)
      .map(String);
  const owners = [
    ...(await resolve(lookUp, "uid", keys(uids))),
    ...(await resolve(lookUp, "gid", keys(gids))),
  ];
  return owners.filter(({ id }) => !isDynamic(id));
}

/** An account of `DynamicUser=` exists only while its unit runs, and systemd adjusts its files. */
const isDynamic = (id: number): boolean => existsSync(`/run/systemd/dynamic-uid/${id}`);

async function list(directory: string, limit: number): Promise<string[]> {
  const paths: string[] = [];
  for await (const { name } of await opendir(directory)) {
    if (paths.push(join(directory, name)) >= limit) break;
  }
  return paths;
}

async function resolve(
  lookUp: AccountLookup,
  kind: Account["kind"],
  keys: readonly string[],
): Promise<Account[]> {
  if (keys.length === 0) return [];
  return (await lookUp(kind === "uid" ? "passwd" : "group", keys)).flatMap((line) => {
    const [name = "", , id] = line.split(":");
    return id === undefined ? [] : [{ kind, id: Number(id), name }];
  });
}
