/** Reports the files that chosen processes open or write on the node's local file systems. */
import { close as closeInBackground } from "node:fs";
import { CONTAINER_LAYER, classifyPath } from "#model/protect/classify-path.ts";
import { ERRNO, errnoName } from "../../../platform/linux/errno.ts";
import {
  EVENT_BYTES,
  FAN_CLOSE_WRITE,
  FAN_MODIFY,
  FAN_OPEN,
  FAN_Q_OVERFLOW,
  type FanotifyEvent,
  markFileSystem,
  openFanotify,
  parseEvents,
  type Reporting,
} from "../../../platform/linux/fanotify.ts";
import { close, read } from "../../../platform/linux/file.ts";
import { mountNamespaceOf, pathThrough, readLink } from "../../../platform/proc/links.ts";
import { type Mount, readMounts } from "../../../platform/proc/mounts.ts";
import { type MountView, mountViewOf, toHostPath } from "../../system/host-paths.ts";
import { fsidOf, hostPathOf, openRoot, pathOfHandle } from "./handle-paths.ts";

export type FileAccess<Owner> = {
  readonly owner: Owner;
  /** On the host. The file may have been renamed or deleted since. */
  readonly path: string;
  readonly isWrite: boolean;
};

export type Drained<Owner> = {
  readonly accesses: readonly FileAccess<Owner>[];
  /** False if events remain in the queue, or the kernel dropped some (it queues 16,384). */
  readonly isComplete: boolean;
};

/**
 * `closed-writes` costs one event for each written file that any process closes, and misses a file
 * that stays open: `openFilesOf` finds those. `all` costs an event for each open and each write.
 */
const MASKS = {
  "closed-writes": FAN_CLOSE_WRITE,
  opens: FAN_OPEN,
  all: FAN_CLOSE_WRITE | FAN_MODIFY | FAN_OPEN,
} as const;

/** Each event of a read occupies a descriptor, unless it carries a handle. */
const EVENTS_PER_READ = 64;
const READ_BYTES = { descriptors: EVENTS_PER_READ * EVENT_BYTES, handles: 32 * 1024 };
/** The share of `eventsMax` that one event uses. */
const EVENT_COST = { descriptors: 1, handles: 1 / 8 };
/** Each costs three system calls. */
const HANDLES_PER_DRAIN_MAX = 512;
/** Never FUSE or NFS: reading an event opens its file, which would wait for their server. */
const LOCAL_FILE_SYSTEM = /^(?:ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|overlay)$/u;

const isObservable = ({ type, path }: Mount): boolean =>
  LOCAL_FILE_SYSTEM.test(type) &&
  !CONTAINER_LAYER.test(path) &&
  classifyPath(path).kind !== "runtime";

function cached<Key, Value>(cache: Map<Key, Value>, key: Key, find: (key: Key) => Value): Value {
  let value = cache.get(key);
  if (value === undefined) {
    value = find(key);
    cache.set(key, value);
  }
  return value;
}

export class FileObserver {
  /** Why no file system is observed. */
  readonly failure: string | null = null;
  readonly #mounts: readonly Mount[];
  readonly #groups = new Map<Reporting, number>();
  /** The mounts that report handles. The clones of a disk share their fsid. */
  readonly #withHandles: { readonly mount: Mount; readonly fsid: bigint }[] = [];
  readonly #buffer = Buffer.alloc(READ_BYTES.handles);
  /** Open only during a drain, so that the disk can be unmounted. */
  readonly #roots = new Map<Mount, number>();

  /**
   * Observes the file systems that are mounted now. Descriptors also name deleted files, but a queued
   * event keeps its mount busy. With handles, another process's event costs no system call; a file
   * system that lacks them falls back to descriptors.
   */
  constructor(
    events: keyof typeof MASKS,
    preferred: Reporting,
    mounts: readonly Mount[] = readMounts(),
  ) {
    this.#mounts = mounts;
    let result: number = -ERRNO.ENODEV;
    const mark = (reporting: Reporting, { path }: Mount): boolean => {
      const group = cached(this.#groups, reporting, openFanotify);
      result = group < 0 ? group : markFileSystem(group, path, MASKS[events]);
      return result === 0;
    };
    const isPending = (mount: Mount): boolean =>
      isObservable(mount) && !this.#withHandles.some((one) => one.mount.device === mount.device);
    const visible = [...new Map(mounts.map((mount) => [mount.path, mount])).values()];
    for (const mount of preferred === "handles" ? visible : []) {
      const fsid = isPending(mount) ? fsidOf(mount) : null;
      if (fsid !== null && mark("handles", mount)) this.#withHandles.push({ mount, fsid });
    }
    const others = visible.filter((mount) => isPending(mount) && mark("descriptors", mount));
    if (others.length + this.#withHandles.length > 0) return;
    const group = cached(this.#groups, "descriptors", openFanotify);
    const problem = group < 0 ? "is unavailable" : "cannot observe any file system";
    this.failure = `fanotify ${problem} (${errnoName(group < 0 ? group : result)})`;
    this.close();
  }

  /**
   * Takes up to about `eventsMax` events without waiting. `ownerOf` is called once for each process,
   * which may have exited, and returns null to skip its events.
   */
  drain<Owner>(ownerOf: (processId: number) => Owner | null, eventsMax: number): Drained<Owner> {
    const accesses: FileAccess<Owner>[] = [];
    const owners = new Map<number, Owner | null>();
    const views = new Map<number, ProcessView>();
    let isComplete = this.failure === null;
    for (const [reporting, group] of this.#groups) {
      const paths = new Map<string, string | null>();
      const isDrained = this.#take(group, reporting, eventsMax, (event) => {
        const { mask, fd, processId } = event;
        if (mask & FAN_Q_OVERFLOW) isComplete = false;
        const owner = processId > 0 ? cached(owners, processId, ownerOf) : null;
        if (owner === null) return true;
        if (paths.size >= HANDLES_PER_DRAIN_MAX) return false;
        const path =
          fd < 0
            ? cached(paths, event.key(), () => this.#pathOfHandle(event))
            : this.#pathOfDescriptor(fd, cached(views, processId, viewOf));
        const isWrite = (mask & (FAN_CLOSE_WRITE | FAN_MODIFY)) !== 0;
        if (path !== null) accesses.push({ owner, path, isWrite });
        return true;
      });
      isComplete &&= isDrained;
    }
    return { accesses, isComplete };
  }

  /** Reads events until `use` returns false. True if the queue is empty. */
  #take(
    group: number,
    reporting: Reporting,
    eventsMax: number,
    use: (event: FanotifyEvent) => boolean,
  ): boolean {
    for (let taken = 0; taken < eventsMax;) {
      const length = read(group, this.#buffer, READ_BYTES[reporting]);
      if (group < 0 || length === -ERRNO.EAGAIN) return true;
      // Any other error concerns one event, whose file could not be opened.
      const events = parseEvents(this.#buffer.subarray(0, Math.max(0, length)));
      taken += events.length * EVENT_COST[reporting] || EVENTS_PER_READ;
      try {
        if (!events.every(use)) return false;
      } finally {
        for (const { fd } of events) if (fd >= 0) close(fd);
        for (const fd of this.#roots.values()) if (fd >= 0) close(fd);
        this.#roots.clear();
      }
    }
    return false;
  }

  #pathOfHandle(event: FanotifyEvent): string | null {
    const file = event.file();
    for (const { mount, fsid } of this.#withHandles) {
      if (fsid !== file?.fsid) continue;
      const path = pathOfHandle(cached(this.#roots, mount, openRoot), file.handle);
      if (path !== null) return path;
    }
    return null;
  }

  #pathOfDescriptor(fd: number, view: ProcessView): string | null {
    const link = readLink(pathThrough(fd)).replace(/ \(deleted\)$/u, "");
    return (
      (view.hasExited ? hostPathOf(fd, this.#mounts) : null) ??
      (link.startsWith("/") ? toHostPath(link, view, this.#mounts) : null)
    );
  }

  /** The kernel waits for a grace period before it releases the marks. */
  close(): void {
    for (const fd of this.#groups.values()) if (fd >= 0) closeInBackground(fd, () => undefined);
    this.#groups.clear();
  }
}

type ProcessView = MountView & { readonly hasExited: boolean };

const viewOf = (id: number): ProcessView => ({
  ...mountViewOf(id),
  hasExited: mountNamespaceOf(id) === "",
});
