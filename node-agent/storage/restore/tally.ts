/**
 * Detects that another program has removed or renamed files of a restore. While a module is
 * stopped, no mount hides the working folder, so the application's cleanup jobs reach it. A *tally*
 * is a checksum of a tree that is independent of order, so that it can follow the archive's replay.
 */

import { closeSync, openSync } from "node:fs";
import { crc32 } from "node:zlib";
import { S_IFREG, S_IFSOCK } from "../../platform/linux/file.ts";
import type { FileId, Operation } from "../operation.ts";
import { Applier } from "../stream/applier.ts";
import { nameIn } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { pathKey, treeAt } from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";
import { withEntry } from "../undo/inodes.ts";

/** `names`: the 32-bit sum of the entries' weights. `bytes`: the size of the regular files. */
export type Tally = { readonly names: number; readonly bytes: number };

export const EMPTY_TALLY: Tally = { names: 0, bytes: 0 };

export const DISTURBED =
  "another program, such as a cleanup job, has deleted or changed files that the restore had staged: pause that program, or make it skip names that begin with .mirrorfarm-, then repeat the restore";

export const addTallies = (a: Tally, b: Tally): Tally => ({
  names: (a.names + b.names) | 0,
  bytes: a.bytes + b.bytes,
});

/** restic lists other bytes than ASCII inexactly, and restores no sockets. */
export const weightOf = (name: string, isSocket: boolean): number =>
  isSocket ? 0 : crc32(`/${name.replace(/[^ -~]/g, "")}`) | 1;

/** Of the entries below `root`, or of its entry `only`. The call blocks. */
export function tallyOf(root: string, only = ""): Tally {
  using stack = new DisposableStack();
  const tree = treeAt(stack.adopt(openSync(root, "r"), closeSync));
  let tally = EMPTY_TALLY;
  forEachBelow(tree, Buffer.from(only), (path, { type, sizeBytes }) => {
    if (path.length === 0) return;
    const names = weightOf(nameIn(pathKey(path)), type === S_IFSOCK);
    tally = addTallies(tally, { names, bytes: type === S_IFREG ? sizeBytes : 0 });
  });
  return tally;
}

export class TallyingApplier extends Applier {
  /** What the operations have added to `Tally.names`. */
  names = 0;

  override apply(operation: Operation): number {
    if (!("parent" in operation) || operation.kind === "bind") return super.apply(operation);
    const entries: [FileId, Uint8Array][] = [[operation.parent, operation.name]];
    if (operation.kind === "rename") entries.push([operation.newParent, operation.newName]);
    const weigh = (): (number | null)[] => entries.map((entry) => this.#weightAt(...entry));
    const before = weigh();
    const result = super.apply(operation);
    if (result < 0) return result;
    const after = weigh();
    const isRemoval = operation.kind === "unlink" || operation.kind === "rmdir";
    if (!isRemoval && after.at(-1) === null) throw new Error(DISTURBED);
    for (const [index, weight] of after.entries())
      this.names = (this.names + (weight ?? 0) - (before[index] ?? 0)) | 0;
    return result;
  }

  /** Null if the name is free. */
  #weightAt(parent: FileId, name: Uint8Array): number | null {
    const parentFd = this.files.descriptor(parent);
    if (parentFd < 0) return null;
    return withEntry(parentFd, name, (fd) =>
      weightOf(pathKey(name), statusOf(fd).type === S_IFSOCK),
    );
  }
}
