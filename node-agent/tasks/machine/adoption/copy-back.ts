/** Copies a machine's changes back to the node's own files. Safe to repeat. */

import { fstatSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { REPLACED_FOLDER } from "#model/machine/adoption/divide-files.ts";
import { bootId } from "../../../platform/proc/host-state.ts";
import { awaitRelease } from "../../../storage/image/loop-devices.ts";
import { parentOf } from "../../../storage/tree/entries.ts";
import { removeEntry } from "../../../storage/tree/remove.ts";
import { bytesOf, OPEN_ENTRY } from "../../../storage/tree/tree.ts";
import { childrenOf } from "../../../storage/tree/visit.ts";
import { type AdoptionRecord, imageOf } from "./adoption.ts";
import { loadFlags, readFlags, saveFlags, setFlags, unlock } from "./file-flags.ts";
import { byDisk, type Changes, findChanges, topOf } from "./machine-changes.ts";
import { requireDisks, requireRoom } from "./require-room.ts";
import {
  adopt,
  closeImage,
  flushView,
  IMAGE_VIEW,
  NODE_VIEW,
  openImage,
  withTree,
  writeList,
} from "./views.ts";

/** The flags that the node's files had before any attempt lifted them. */
const LIFTED = "lifted.flags";
const HELD_LIST = "not-copied.txt";

/** Links the originals into a folder on each disk, which takes no time. */
async function keepOriginals(
  { disks, jobId }: AdoptionRecord,
  paths: readonly string[],
): Promise<void> {
  const files = withTree(NODE_VIEW, (node) =>
    paths.filter((path) =>
      node.with(bytesOf(path), OPEN_ENTRY, (fd) => !fstatSync(fd).isDirectory()),
    ),
  );
  for (const [disk, some] of byDisk(disks, files)) {
    writeList(
      "kept",
      some.map((path) => path.slice(topOf(disk).length).replace(/^\//u, "")),
    );
    await adopt("keep", disk, REPLACED_FOLDER + jobId);
  }
}

/** A directory stays if the node has other files in it. */
function removeDeleted(paths: readonly string[]): void {
  withTree(NODE_VIEW, (node) => {
    for (const path of paths.toSorted().toReversed().map(bytesOf))
      if (childrenOf(node, path).length === 0) removeEntry(node, path);
  });
}

function listHeld({ jobId }: AdoptionRecord, held: readonly string[]): void {
  const folder = `${NODE_VIEW}/${REPLACED_FOLDER}${jobId}`;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeFileSync(join(folder, HELD_LIST), held.map((path) => `/${path}\n`).join(""), "latin1");
}

/** Needs both views. Returns the text of the result. */
export async function applyChanges(record: AdoptionRecord, changes: Changes): Promise<string> {
  const { changed, deleted, held } = changes;
  const touched = [...changed.keys(), ...deleted];
  const around = new Set([...touched, ...touched.map(parentOf), ...record.disks.map(topOf)]);
  const lifted = new Map([...readFlags(NODE_VIEW, around), ...loadFlags(LIFTED)]);
  saveFlags(LIFTED, lifted);
  try {
    unlock(NODE_VIEW, lifted);
    if (held.length > 0) listHeld(record, held);
    await keepOriginals(record, touched);
    // Other deletions come last, because rsync itself may need a library that was renamed.
    const isInTheWay = (path: string): boolean =>
      path !== "" && ((changed.get(path) ?? "d") !== "d" || isInTheWay(parentOf(path)));
    removeDeleted(deleted.filter(isInTheWay));
    writeList("returned", [...changed.keys()]);
    await adopt("copy-back");
    removeDeleted(deleted);
  } finally {
    setFlags(NODE_VIEW, lifted);
  }
  const flags = readFlags(IMAGE_VIEW, changed.keys());
  setFlags(
    NODE_VIEW,
    [...changed.keys()].map((path) => [path, flags.get(path) ?? 0]),
  );
  await flushView(NODE_VIEW, record.disks);
  const count = [...changed.values()].filter((type) => type !== "d").length;
  const note =
    held.length > 0 ? `. System files that were skipped: ${held.length}, see ${HELD_LIST}` : "";
  return `Copied back: ${count} changed, ${deleted.length} deleted${note}.`;
}

export async function copyBack(record: AdoptionRecord): Promise<string> {
  requireDisks(record);
  await awaitRelease(imageOf(record));
  const isClean =
    (await adopt("state", imageOf(record))).trim() === "clean" && record.bootId === bootId();
  await adopt("view", "rw", ...record.disks);
  await openImage(imageOf(record));
  await adopt("trim");
  const changes = await findChanges(record, isClean);
  requireRoom(record, changes, 0);
  const result = await applyChanges(record, changes);
  await closeImage(imageOf(record));
  return result;
}
