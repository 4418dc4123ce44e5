/** Opens a repository directory safely, then becomes the given restic command, which uses that descriptor. */
import { existsSync, readdirSync } from "node:fs";
import { AT_FDCWD, O_PATH, openat } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { inDirectory } from "../../platform/safe-path.ts";

function checkLinks(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isSymbolicLink()) inDirectory(directory + entry.name, {}, () => undefined);
  }
}

const command = process.argv.slice(2);
try {
  const options = command.includes("init") ? { mkdir: 0o700 } : {};
  inDirectory(process.env["RESTIC_REPOSITORY"] ?? "", options, (held) => {
    // Node's own descriptors do not survive execve(2).
    process.env["RESTIC_REPOSITORY"] = pathThrough(openat(AT_FDCWD, cString(held), O_PATH, 0));
    checkLinks(held);
    if (existsSync(`${held}data`)) inDirectory(`${held}data`, {}, checkLinks);
  });
} catch (error) {
  if (!(error instanceof Error)) throw error;
  if (!("code" in error && error.code === "ENOENT")) {
    console.error(`Fatal: ${error.message}`);
    process.exit(1);
  }
  // restic reports a missing repository in its usual words.
  process.env["RESTIC_REPOSITORY"] = `/proc/self/missing${process.env["RESTIC_REPOSITORY"]}`;
}
process.execve?.("/usr/bin/env", ["env", ...command], process.env);
