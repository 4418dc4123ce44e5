/** Opens inodes for a rollback where the kernel cannot open them by handle: one walk finds them all. */
import { ERRNO } from "../../platform/linux/errno.ts";
import { close, O_PATH } from "../../platform/linux/file.ts";
import { checkCall, NO_PATH, OPEN_ENTRY, Tree } from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";
import { type InodeId, idOf, reopen } from "../undo/inodes.ts";
import type { UndoLog } from "../undo/undo-log.ts";

export class FoundInodes {
  readonly #toFind = new Set<InodeId>();
  readonly #fds = new Map<InodeId, number>();

  constructor(log: UndoLog) {
    for (const [id] of log.allInodes()) this.#toFind.add(log.current(id));
  }

  search(rootFd: number): void {
    const tree = new Tree(0, { rootFd, exclusions: [] });
    forEachBelow(tree, NO_PATH.path, (path) =>
      tree.with(path, OPEN_ENTRY, (fd) => {
        if (this.#toFind.delete(idOf(fd))) this.add(fd);
      }),
    );
  }

  add(fd: number): void {
    this.#fds.set(idOf(fd), checkCall(reopen(fd, O_PATH), "open"));
  }

  open(id: InodeId, flags: number): number {
    const fd = this.#fds.get(id);
    return fd === undefined ? -ERRNO.ESTALE : reopen(fd, flags);
  }

  close(): void {
    for (const fd of this.#fds.values()) close(fd);
  }
}
