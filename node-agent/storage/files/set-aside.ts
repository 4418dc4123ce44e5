import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { SetWriter } from "../aside/set-writer.ts";
import { flushDirectory } from "../directories/records.ts";
import { type FileVersion, writeVersion } from "./file-version.ts";

/** The same version always gets the same set. */
export async function setAside(
  folder: string,
  path: string,
  version: FileVersion,
  mayHoldLostWrites: boolean,
): Promise<void> {
  const name = basename(path);
  const id = createHash("sha256").update(`${path}\n${version.digest}`).digest("hex");
  const set = new SetWriter(join(folder, "aside", id.slice(0, 16)));
  await using part = await open(set.addTree(0, dirname(path)));
  await writeVersion(part, name, version);
  if (mayHoldLostWrites) set.markLostWrites();
  set.complete([["copied", 0, Buffer.from(name)]]);
  for (const parent of [dirname(set.folder), folder]) await flushDirectory(parent);
}
