/**
 * Observes file systems through file handles. Unlike with `FileObserver`, another process's event
 * costs no system call, and a queued event does not keep an administrator from unmounting a disk.
 */
import { close as closeInBackground } from "node:fs";
import {
  FAN_Q_OVERFLOW,
  type HandleEvent,
  markFileSystem,
  openHandleFanotify,
  parseHandleEvents,
} from "../../platform/linux/fanotify.ts";
import { close, fstatfs, read } from "../../platform/linux/file.ts";
import type { Mount } from "../../platform/proc/mounts.ts";
import { type Drained, type FileAccess, isObservable } from "../inspection/file-observer.ts";
import { openRoot, pathOfHandle } from "../inspection/handle-paths.ts";

const READ_BYTES = 32 * 1024;
/** struct statfs on 64-bit systems, and its f_fsid. */
const STATFS_BYTES = 120;
const FSID_OFFSET = 56;
/** Each costs three system calls. */
const PATHS_PER_DRAIN_MAX = 512;

export class HandleObserver {
  /** The `major:minor` of the observed file systems. */
  readonly devices = new Set<string>();
  readonly #group: number;
  readonly #isWrite: boolean;
  /** By fsid, which the clones of a disk share. */
  readonly #mountPoints = new Map<bigint, Mount[]>();
  /** Open only during a drain, so that the disk can be unmounted. */
  readonly #roots = new Map<Mount, number>();
  readonly #buffer = Buffer.alloc(READ_BYTES);

  /** Leaves out file systems without handles, such as overlayfs and btrfs subvolumes. */
  constructor(mask: number, isWrite: boolean, mounts: readonly Mount[]) {
    this.#group = openHandleFanotify();
    this.#isWrite = isWrite;
    const visible = new Map(mounts.map((mount) => [mount.path, mount]));
    for (const mount of this.#group < 0 ? [] : visible.values()) {
      const { path, root, device, type } = mount;
      // Only a mount of the whole file system gives a path for every handle.
      if (!isObservable(mount) || root !== "/" || this.devices.has(device)) continue;
      const fsid = type === "overlay" || type === "btrfs" ? null : fsidOf(mount);
      if (fsid === null || markFileSystem(this.#group, path, mask) < 0) continue;
      this.devices.add(device);
      this.#mountPoints.set(fsid, [...(this.#mountPoints.get(fsid) ?? []), mount]);
    }
  }

  /** Like `FileObserver.drain`, but leaves out files that have been deleted. */
  drain<Owner>(ownerOf: (processId: number) => Owner | null, eventsMax: number): Drained<Owner> {
    try {
      return this.#drain(ownerOf, eventsMax);
    } finally {
      for (const fd of this.#roots.values()) if (fd >= 0) close(fd);
      this.#roots.clear();
    }
  }

  #drain<Owner>(ownerOf: (processId: number) => Owner | null, eventsMax: number): Drained<Owner> {
    const accesses: FileAccess<Owner>[] = [];
    const owners = new Map<number, Owner | null>();
    let isComplete = true;
    const paths = new Map<string, string | null>();
    for (let taken = 0; taken < eventsMax; ) {
      const length = read(this.#group, this.#buffer, READ_BYTES);
      if (length <= 0) return { accesses, isComplete };
      for (const event of parseHandleEvents(this.#buffer.subarray(0, length))) {
        const { mask, processId } = event;
        taken += 1;
        if (mask & FAN_Q_OVERFLOW) isComplete = false;
        if (processId <= 0) continue;
        if (!owners.has(processId)) owners.set(processId, ownerOf(processId));
        const owner = owners.get(processId) ?? null;
        if (owner === null) continue;
        const key = event.key();
        if (paths.size >= PATHS_PER_DRAIN_MAX) return { accesses, isComplete: false };
        if (!paths.has(key)) paths.set(key, this.#pathOf(event));
        const path = paths.get(key) ?? null;
        if (path !== null) accesses.push({ owner, path, isWrite: this.#isWrite });
      }
    }
    return { accesses, isComplete: false };
  }

  #pathOf(event: HandleEvent): string | null {
    const file = event.file();
    if (file === null) return null;
    for (const mount of this.#mountPoints.get(file.fsid) ?? []) {
      const root = this.#roots.get(mount) ?? openRoot(mount);
      this.#roots.set(mount, root);
      const path = pathOfHandle(root, file.handle);
      if (path !== null) return path;
    }
    return null;
  }

  /** The kernel waits for a grace period before it releases the marks. */
  close(): void {
    if (this.#group >= 0) closeInBackground(this.#group, () => undefined);
  }
}

function fsidOf(mount: Mount): bigint | null {
  const fd = openRoot(mount);
  if (fd < 0) return null;
  const result = Buffer.alloc(STATFS_BYTES);
  const status = fstatfs(fd, result);
  close(fd);
  return status < 0 ? null : result.readBigUInt64LE(FSID_OFFSET);
}
