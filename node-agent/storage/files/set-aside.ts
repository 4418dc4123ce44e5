import { createHash } from "node:crypto";
import { mkdir, open } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { LOST_WRITES_FILE } from "#model/replication/lost-writes-file.ts";
import { writeFileDurablyAsync } from "../../platform/atomic-file.ts";
import { flushDirectory } from "../directories/records.ts";
import { showPath } from "../tree/tree.ts";
import { type FileVersion, writeVersion } from "./file-version.ts";

/** Writes a set in the format of aside/aside.ts. The same version always gets the same set. */
export async function setAside(
  folder: string,
  path: string,
  version: FileVersion,
  mayHoldLostWrites: boolean,
): Promise<void> {
  const name = basename(path);
  const id = createHash("sha256").update(`${path}\n${version.digest}`).digest("hex");
  const set = join(folder, "aside", id.slice(0, 16));
  await mkdir(join(set, "1"), { recursive: true, mode: 0o700 });
  await using part = await open(join(set, "1"));
  await writeVersion(part, name, version);
  await writeFileDurablyAsync(join(set, "1.path"), dirname(path));
  if (mayHoldLostWrites) await writeFileDurablyAsync(join(set, LOST_WRITES_FILE), "");
  await writeFileDurablyAsync(join(set, "LIST"), `copied 1 ${showPath(Buffer.from(name))}\n`);
  for (const parent of [dirname(set), folder]) await flushDirectory(parent);
}
