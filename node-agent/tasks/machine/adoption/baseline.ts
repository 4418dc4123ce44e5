/**
 * The stamps that the image's files had at the cut-over. A scan precedes the interruption, and the
 * files that the cut-over then touches are listed again.
 */
import { existsSync, rmSync } from "node:fs";
import { parseStamp } from "#model/machine/adoption/stamps.ts";
import { parentOf } from "../../../storage/tree/entries.ts";
import type { AdoptionRecord } from "../source/adoption.ts";
import { adopt, imageFiles, leftOutOf, run } from "../source/views.ts";
import { commitList, KEY, piecesOf, readList, scan, sortInto, writeList } from "./lists.ts";

const BASELINE = "baseline.stamps";
const TOUCHED = "touched.paths";
const TOUCHED_STAMPS = "touched.stamps";

export async function beginBaseline(record: AdoptionRecord): Promise<void> {
  await scan(imageFiles.reader, KEY.image, leftOutOf(record).expression, "scanned");
  await commitList("scanned", BASELINE);
}

export async function completeBaseline(touched: Iterable<string>): Promise<void> {
  const paths = new Set<string>();
  for (const path of touched) for (let at = path; at !== ""; at = parentOf(at)) paths.add(at);
  await writeList(TOUCHED, paths);
  await adopt("stamps", TOUCHED, TOUCHED_STAMPS);
  await run("sync", TOUCHED, TOUCHED_STAMPS, ".");
}

/** Returns the name of the sorted list. */
export async function readBaseline(): Promise<string> {
  if (!existsSync(TOUCHED)) return BASELINE;
  const touched = new Set(readList(TOUCHED));
  function* lines(): Generator<string> {
    yield* readList(BASELINE).filter((line) => !touched.has(parseStamp(line).path));
    yield* readList(TOUCHED_STAMPS);
  }
  await sortInto("merged", piecesOf(lines()));
  await commitList("merged", BASELINE);
  rmSync(TOUCHED);
  return BASELINE;
}
