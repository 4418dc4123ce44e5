/** Looks up users and groups through NSS, and repeats a lookup only if its answer can have changed. */

import { readFile } from "node:fs/promises";
import { runProgram } from "./exec-file.ts";

export type AccountDatabase = "passwd" | "group";
/** Returns the entries of the keys that exist. Rejects if the lookup fails. */
export type AccountLookup = (
  database: AccountDatabase,
  keys: readonly string[],
) => Promise<readonly string[]>;

/** getent(1): one or more keys were not found. */
const NOT_FOUND = 2;
const ANSWERS_MAX = 256;
const LOCAL_SOURCES = /^(\s*(files|systemd|\[[^\]]*\]))*\s*$/;

export const getent =
  (timeout: number): AccountLookup =>
  async (database, keys) => {
    const { error, stdout } = await runProgram("getent", ["--", database, ...keys], { timeout });
    if (error !== null && error.code !== NOT_FOUND) throw error;
    return stdout.split("\n").filter((line) => line !== "");
  };

/** Keeps the answers that came from the files in `etc`. A directory service is asked each time. */
export function remembering(lookUp: AccountLookup, etc = "/etc"): AccountLookup {
  const answers = new Map<string, { input: string; entries: readonly string[] }>();
  const read = (name: string): Promise<string> =>
    readFile(`${etc}/${name}`, "utf8").catch(() => "");
  return async (database, keys) => {
    const [file, switches] = await Promise.all([read(database), read("nsswitch.conf")]);
    const [key, input] = [[database, ...keys].join(":"), file + switches];
    const known = answers.get(key);
    if (known?.input === input) return known.entries;
    const entries = await lookUp(database, keys);
    const sources = new RegExp(`^\\s*${database}:([^#\\n]*)`, "m").exec(switches)?.[1] ?? "";
    const lines = new Set(file.split("\n"));
    const isComplete = entries.length === keys.length || LOCAL_SOURCES.test(sources);
    if (answers.size >= ANSWERS_MAX) answers.clear();
    if (isComplete && entries.every((entry) => lines.has(entry)))
      answers.set(key, { input, entries });
    return entries;
  };
}
