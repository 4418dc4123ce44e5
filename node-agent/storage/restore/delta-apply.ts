/** Makes the changes of a restore in a stopped module's directory, under an undo log, or reverts them. */
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { TreeRestorer } from "../rollback/restore-tree.ts";
import { punchHole, readAt, writeAt, writeSparsely } from "../tree/content.ts";
import {
  cName,
  createEntry,
  linkFile,
  nameIn,
  naming,
  parentOf,
  setMeta,
} from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import {
  bytesOf,
  checkCall,
  NO_PATH,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_CHANGE,
} from "../tree/tree.ts";
import { idOf, withEntry } from "../undo/inodes.ts";
import { CHUNK_BYTES, type UndoLog } from "../undo/undo-log.ts";
import { beforeTruncate } from "../undo-changes.ts";
import type { TreeUndo } from "../undo-port.ts";
import type { DeltaFolder } from "./delta-folder.ts";
import { BATCH_BYTES } from "./delta-stager.ts";
import { type Step, type StepList, withInode } from "./delta-steps.ts";
import { readList } from "./tree-list.ts";

const BATCH_STEPS = 2048;
const buffer = Buffer.alloc(CHUNK_BYTES);

function* batchesOf(steps: Iterable<Step>): Generator<Step[]> {
  let [batch, bytes]: [Step[], number] = [[], 0];
  for (const step of steps) {
    batch.push(step);
    if (step.kind === "write") bytes += step.range[1];
    if (batch.length < BATCH_STEPS && bytes < BATCH_BYTES) continue;
    yield batch;
    [batch, bytes] = [[], 0];
  }
  yield batch;
}

export class StepApplier {
  /** The first path whose extended attributes the file system cannot store. */
  unsupported: string | undefined;
  readonly #folder: DeltaFolder;
  readonly #list: StepList;
  readonly #undo: TreeUndo;

  constructor(folder: DeltaFolder, list: StepList, undo: TreeUndo) {
    this.#folder = folder;
    this.#list = list;
    this.#undo = undo;
  }

  run(): void {
    const [folder, undo] = [this.#folder, this.#undo];
    for (const moved of this.#list.moved) {
      folder.onStep(0);
      const linked = withInode(folder, moved, (fd) => {
        undo.prepare(() => undo.beforeAttributes(fd));
        return linkFile(fd, folder.filesFd, cString(moved.name));
      });
      naming(moved.from, () => checkCall(linked ?? -ERRNO.ENOENT, "link"));
    }
    for (const batch of batchesOf(readList<Step>(folder.file("steps")))) {
      undo.prepare(() => {
        for (const step of batch) naming(step.path, () => this.#saveOldState(step, true));
      });
      for (const step of batch) {
        folder.onStep(step.kind === "write" ? step.range[1] : 0);
        naming(step.path, () => {
          this.#saveOldState(step, false);
          checkCall(this.#perform(step) ?? -ERRNO.ENOENT, step.kind);
        });
      }
    }
  }

  #inParent<T>(path: string, use: (fd: number, name: Uint8Array) => T): T | null {
    return this.#folder.live.with(bytesOf(parentOf(path)), OPEN_DIRECTORY, (fd) =>
      use(fd, bytesOf(nameIn(path))),
    );
  }

  #withEntry<T>(path: string, use: (fd: number) => T, flags = OPEN_ENTRY): T | null {
    return this.#folder.live.with(bytesOf(path), flags, use);
  }

  #inWorkingFolder<T>(path: string, use: (fd: number) => T): T | null {
    const { source, directory } = this.#folder;
    return source.tree(directory.base).with(bytesOf(path), OPEN_DIRECTORY, use);
  }

  /** Ahead of its turn, a step may find nothing at its path, or the entry that it replaces. */
  #saveOldState(step: Step, isAhead: boolean): void {
    const { path } = step;
    const undo = this.#undo;
    if (step.kind === "remove") {
      this.#inParent(path, (fd, name) => {
        if (!isAhead) withEntry(fd, name, (entryFd) => this.#keep(entryFd));
        undo.beforeRemoval(fd, name);
      });
    } else if (step.kind === "attributes") {
      this.#withEntry(path, (fd) => undo.beforeAttributes(fd));
    } else if (step.kind === "resize") {
      if (!isAhead) this.#withEntry(path, (fd) => beforeTruncate(undo, fd, step.sizeBytes));
    } else if (step.kind === "write") {
      const [offsetBytes, lengthBytes] = step.range;
      this.#withEntry(path, (fd) => undo.beforeContent(fd, offsetBytes, lengthBytes, 0));
    } else {
      this.#inParent(path, (fd, name) => undo.beforeCreation(fd, name));
    }
  }

  /** The undo log itself keeps a file only when its last name goes, which may be outside the tree. */
  #keep(fd: number): void {
    if (statusOf(fd).type === file.S_IFDIR || this.#list.reused.has(idOf(fd))) return;
    const linked = this.#inWorkingFolder("kept", (keptFd) =>
      linkFile(fd, keptFd, cString(idOf(fd))),
    );
    if (linked !== -ERRNO.EEXIST) checkCall(linked ?? -ERRNO.ENOENT, "link");
  }

  /** 0 or -errno; null if a path is missing. */
  #perform(step: Step): number | null {
    const { path } = step;
    const name = cName(path);
    switch (step.kind) {
      case "remove":
        return this.#inParent(path, (fd) => {
          const unlinked = file.unlinkat(fd, name, 0);
          return unlinked === -ERRNO.EISDIR ? file.unlinkat(fd, name, file.AT_REMOVEDIR) : unlinked;
        });
      case "create":
        return this.#add(path, (fd) => createEntry(fd, name, step.meta));
      case "place":
        return this.#add(path, (fd) =>
          this.#inWorkingFolder(parentOf(step.staged), (from) =>
            file.renameat2(from, cName(step.staged), fd, name, 0),
          ),
        );
      case "link":
        if (step.spare !== undefined) this.#removeSpare(step.spare);
        return this.#inParent(path, (fd) =>
          this.#withEntry(step.to, (to) => linkFile(to, fd, name)),
        );
      case "resize":
        return this.#withEntry(path, (fd) =>
          file.truncate(file.descriptorPath(fd), step.sizeBytes),
        );
      case "write":
        return this.#withEntry(path, (fd) => this.#write(fd, step), OPEN_TO_CHANGE);
      case "attributes":
        return this.#withEntry(path, (fd) => {
          if (!setMeta(fd, step.meta)) this.unsupported ??= path;
          return 0;
        });
    }
  }

  #removeSpare(path: string): void {
    this.#inWorkingFolder(parentOf(path), (fd) =>
      checkCall(file.unlinkat(fd, cName(path), 0), "unlink"),
    );
  }

  #add(path: string, create: (directoryFd: number) => number | null): number | null {
    return this.#inParent(path, (fd, name) => {
      const result = create(fd);
      if (result === 0) this.#undo.created(fd, name);
      return result;
    });
  }

  #write(fd: number, step: Extract<Step, { kind: "write" }>): number | null {
    const { source, directory, patchFd } = this.#folder;
    if (step.from === "watch" || step.pages === undefined) return this.#copy(patchFd, fd, step);
    return source
      .tree(directory.base)
      .with(bytesOf(step.pages), OPEN_TO_CHANGE, (pagesFd) => this.#copy(pagesFd, fd, step));
  }

  #copy(patchFd: number, fd: number, step: Extract<Step, { kind: "write" }>): 0 {
    const { from, range, isSparse } = step;
    const [offsetBytes, lengthBytes, at] = range;
    const { watch } = this.#folder;
    const bytes = buffer.subarray(0, lengthBytes);
    if (at < 0) bytes.fill(0);
    else if (from === "watch" && watch !== null) watch.readSaved(at, bytes);
    else if (from === "watch" || readAt(patchFd, bytes, at, NO_PATH) < lengthBytes)
      throw new Error("the staged pages are missing");
    if (isSparse) writeSparsely(fd, bytes, offsetBytes, statusOf(fd).sizeBytes);
    else writeAt(fd, bytes, offsetBytes, NO_PATH);
    // The undo log needs this space. A repeated restore stages its pages again.
    if (from === "patch" && at >= 0)
      punchHole(patchFd, at, lengthBytes, Number.POSITIVE_INFINITY, NO_PATH);
    return 0;
  }
}

/** Returns the directory to its state before the restore. Safe to repeat after a crash. */
export function revert(log: UndoLog, workingFolder: string, onStep: () => void): void {
  const restorer = new TreeRestorer(log, onStep);
  try {
    restorer.check([`${workingFolder}/files`]);
    restorer.restore();
  } finally {
    restorer.close();
  }
}
