/**
 * Keeps idle files as file handles instead of descriptors. A primary forgets the ids of its idle
 * files beyond a limit, but keeps those of all open files.
 * A handle does not keep its inode alive. A file must therefore be unparked before it loses its last
 * name, as the application may still write to it.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import { close, O_CLOEXEC, O_PATH, S_IFDIR } from "../../platform/linux/file.ts";
import { handleOf, openHandle } from "../../platform/linux/file-handle.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { PackedRecords } from "../fuse/packed-records.ts";
import type { FileId } from "../operation.ts";

export class ParkedFiles {
  /** Indexed by tree. A handle is opened relative to its tree's root. */
  readonly #roots: readonly Root[];
  readonly #stat = new Stat();
  /** False if no tree has handles. Opening one takes a capability (CAP_DAC_READ_SEARCH). */
  readonly isAvailable: boolean;

  constructor(roots: readonly number[]) {
    this.#roots = roots.map((fd) => {
      this.#stat.of(fd);
      const { device } = this.#stat;
      return { fd, device, hasHandles: canOpenHandle(fd), files: new PackedRecords() };
    });
    this.isAvailable = this.#roots.some(({ hasHandles }) => hasHandles);
  }

  get size(): number {
    return this.#roots.reduce((sum, { files }) => sum + files.size, 0);
  }

  has(id: FileId): boolean {
    return this.#rootOf(id) !== undefined;
  }

  treeOf(id: FileId): number | null {
    const tree = this.#roots.findIndex(({ files }) => files.hasFirst(id));
    return tree < 0 ? null : tree;
  }

  /** Parks a file and closes its O_PATH descriptor. False if the descriptor must stay open. */
  park(id: FileId, tree: number, fd: number): boolean {
    const root = this.#roots[tree];
    if (root?.hasHandles !== true || this.#stat.of(fd) < 0) return false;
    const { linkCount, device, inodeKey } = this.#stat;
    // Only this descriptor keeps an unlinked file alive.
    if (linkCount === 0 || typeof inodeKey === "bigint") return false;
    const handle = root.device === device ? handleOf(fd) : null;
    if (handle === null) return false;
    // The file is already parked under an older id, which the primary has not forgotten yet.
    if (this.#idOf(device, inodeKey) !== 0) return false;
    root.files.add(id, inodeKey, handle);
    close(fd);
    return true;
  }

  /** Returns a descriptor opened with `flags`, or -errno (ESTALE if the file is not parked). */
  unpark(id: FileId, flags: number): number {
    const root = this.#rootOf(id);
    const handle = root?.files.findFirst(id)?.payload;
    if (root === undefined || handle === undefined) return -ERRNO.ESTALE;
    const fd = openHandle(root.fd, handle, flags);
    if (fd >= 0) root.files.removeFirst(id);
    return fd;
  }

  drop(id: FileId): void {
    this.#rootOf(id)?.files.removeFirst(id);
  }

  clear(): void {
    for (const { files } of this.#roots) files.clear();
  }

  /** The parked file whose last link is `name` in `directory`, or 0. */
  idByLastLink(directory: number, name: Uint8Array): FileId {
    if (this.size === 0 || this.#stat.at(directory, name) < 0) return 0;
    const { linkCount, device, inodeKey, type } = this.#stat;
    if ((linkCount > 1 && type !== S_IFDIR) || typeof inodeKey === "bigint") return 0;
    return this.#idOf(device, inodeKey);
  }

  /** Returns 0 if there is none. Several trees may share a file system. */
  #idOf(device: number, inode: number): FileId {
    for (const root of this.#roots) {
      const id = root.device === device ? root.files.firstOf(inode) : -1;
      if (id >= 0) return id;
    }
    return 0;
  }

  #rootOf(id: FileId): Root | undefined {
    return this.#roots.find(({ files }) => files.hasFirst(id));
  }
}

type Root = {
  readonly fd: number;
  readonly device: number;
  readonly hasHandles: boolean;
  readonly files: PackedRecords;
};

function canOpenHandle(root: number): boolean {
  const handle = handleOf(root);
  const fd = handle === null ? -1 : openHandle(root, handle, O_PATH | O_CLOEXEC);
  if (fd >= 0) close(fd);
  return fd >= 0;
}
