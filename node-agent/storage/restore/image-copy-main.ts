/** Copies one file or folder from the working directory, which is the root of a machine's mounted image. */
import { openSync } from "node:fs";
import { bytesText } from "#model/shared/quantity-text.ts";
import { RESERVE_TEXT, spareBytes } from "../../platform/linux/disk-space.ts";
import { withNul } from "../../platform/linux/library.ts";
import { openInRoot } from "../../platform/linux/open-beneath.ts";
import { copyInto } from "../tree/copy.ts";
import { childOf, readEntry, type TreeEntry } from "../tree/entries.ts";
import {
  bytesOf,
  checkCall,
  describeFailure,
  isGone,
  OPEN_ENTRY,
  pathKey,
  showPath,
  treeAt,
} from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";
import type { ReplayedTrees } from "./delta-replay.ts";

export type ImageTask = {
  readonly image: string;
  /** With this, `image` is a path in these trees. */
  readonly replayed?: ReplayedTrees;
  /** The module's folder in the state directory. */
  readonly folder: string;
  /** Inside the machine, absolute and normalized. */
  readonly path: string;
  /** Receives the files under their full paths. */
  readonly to: string;
  /** Only checks the path and the space. */
  readonly isCheck?: boolean | undefined;
};

/** Returns the first path whose extended attributes the destination cannot store. */
function copyPath({ path, to, isCheck }: ImageTask): string {
  const [rootFd, toFd] = [openSync(".", "r"), openSync(to, "r")];
  const notFound = new Error(`${path} is not on the machine's disk in this backup`);
  const toPath = pathKey(Buffer.from(path.slice(1)));
  const names = toPath.split("/");
  const name = bytesOf(names.pop() ?? "");
  // A parent that is a link becomes a directory, with the attributes of the link's target.
  const parents: TreeEntry[] = [];
  let parentFd = rootFd;
  for (const one of names) {
    const parent = childOf(parents.at(-1)?.path ?? "", one);
    parentFd = openInRoot(rootFd, withNul(bytesOf(`${parent}/.`)), OPEN_ENTRY);
    if (isGone(parentFd)) throw notFound;
    parents.push(readEntry(checkCall(parentFd, "open"), parent));
  }
  const from = treeAt(parentFd);
  const sizes = new Map<unknown, number>();
  forEachBelow(from, name, (_, { inodeKey, blocks }) => sizes.set(inodeKey, blocks * 512));
  if (sizes.size === 0) throw notFound;
  const [bytes, spare] = [[...sizes.values()].reduce((sum, size) => sum + size), spareBytes(toFd)];
  if (bytes > spare)
    throw new Error(
      `not enough space for ${path}: the restore needs ${bytesText(bytes)}, and ${bytesText(Math.max(0, spare))} are available above the reserve (${RESERVE_TEXT}). Use another disk`,
    );
  if (isCheck) return "";
  let unsupported = "";
  const onUnsupported = (entry: string): void => {
    unsupported ||= `/${showPath(bytesOf(entry))}`;
  };
  copyInto(treeAt(toFd), { flushesDisk: true, onUnsupported }, (copy) => {
    for (const parent of parents) copy.add(parent, () => true);
    copy.addTree(from, name, bytesOf(toPath));
  });
  return unsupported;
}

try {
  process.stdout.write(copyPath(JSON.parse(process.argv[2] ?? "")));
} catch (error) {
  process.stderr.write(`${describeFailure(error)}\n`);
  process.exitCode = 1;
}
