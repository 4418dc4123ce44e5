/**
 * Reads a replicated directory as it was when a backup snapshot began, while another thread changes it.
 *
 * No lock is needed. The writer saves before it changes, and every method here reads the live file
 * first and the undo log second. If the log has no record then, the live file was still unchanged.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { readAt } from "../tree/content.ts";
import { entriesOf } from "../tree/read-directory.ts";
import { bytesOf, checkCall, NO_PATH, pathKey, withOpened } from "../tree/tree.ts";
import {
  type Attributes,
  type InodeId,
  idOf,
  openInode,
  readAttributes,
  reopen,
  withEntry,
} from "../undo/inodes.ts";
import type { UndoLog } from "../undo/undo-log.ts";

const READ = file.O_RDONLY | file.O_NOATIME;
const BYPASSED = "a file was changed outside the replicated mount";

export class SnapshotTree {
  readonly root: InodeId;
  readonly #log: UndoLog;
  /**
   * Each inode's directory and name in the snapshot, for file systems that cannot open a file by
   * handle. For a file that has moved since, the undo log holds an open descriptor (a *pin*).
   */
  readonly #entries = new Map<InodeId, { readonly directory: InodeId; readonly name: string }>();

  constructor(log: UndoLog) {
    this.#log = log;
    this.root = idOf(log.files.rootFd);
  }

  attributes(id: InodeId): Attributes {
    const live = withOpened(this.#open(id, file.O_PATH), readAttributes);
    const attributes = this.#log.attributes(id) ?? live;
    if (attributes === null) throw new Error(BYPASSED);
    return attributes;
  }

  child(directory: InodeId, name: string): InodeId | null {
    const live = withOpened(this.#open(directory, file.O_PATH), (fd) =>
      withEntry(fd, bytesOf(name), idOf),
    );
    const saved = this.#log.child(directory, name);
    const id = saved === undefined ? live : saved;
    if (id !== null && !this.#log.opensHandles) this.#entries.set(id, { directory, name });
    return id;
  }

  /** Includes names that were created later, for which `child` returns null. */
  candidateNames(directory: InodeId): string[] {
    const names = new Set<string>();
    withOpened(this.#open(directory, READ | file.O_DIRECTORY), (fd) => {
      for (const { name } of entriesOf(fd, NO_PATH)) names.add(pathKey(name));
    });
    for (const name of this.#log.formerNames(directory)) names.add(name);
    return [...names];
  }

  /** A descriptor for `read`; negative for a deleted file, whose content is then all in the log. */
  openFile(id: InodeId): number {
    return this.#open(id, READ);
  }

  /** Fills `into`, which must end within the frozen size. */
  read(id: InodeId, fd: number, offsetBytes: number, into: Uint8Array): void {
    const endBytes = offsetBytes + into.length;
    let filledTo = offsetBytes + (fd < 0 ? 0 : readAt(fd, into, offsetBytes, NO_PATH));
    for (const { start, end, savedAt } of this.#log.savedRanges(id, offsetBytes, endBytes)) {
      this.#log.readSaved(savedAt, into.subarray(start - offsetBytes, end - offsetBytes));
      if (start <= filledTo) filledTo = Math.max(filledTo, end);
    }
    if (filledTo === endBytes) return;
    checkCall(fd, "open");
    throw new Error(BYPASSED);
  }

  #open(id: InodeId, flags: number): number {
    const { opensHandles, files } = this.#log;
    const fd = opensHandles ? openInode(files.rootFd, id, flags) : this.#openByName(id, flags);
    const pin = fd < 0 ? this.#log.pin(id) : undefined;
    return pin === undefined ? fd : reopen(pin, flags);
  }

  #openByName(id: InodeId, flags: number): number {
    const entry = this.#entries.get(id);
    if (entry === undefined) return reopen(this.#log.files.rootFd, flags);
    const opened = withOpened(this.#open(entry.directory, file.O_PATH), (directoryFd) =>
      withEntry(directoryFd, bytesOf(entry.name), (fd) =>
        idOf(fd) === id ? reopen(fd, flags) : null,
      ),
    );
    return opened ?? -ERRNO.ESTALE;
  }
}
