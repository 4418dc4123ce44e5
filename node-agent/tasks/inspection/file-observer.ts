/** Reports the files that chosen processes open or write on the node's local file systems. */
import { close as closeInBackground } from "node:fs";
import { CONTAINER_LAYER, classifyPath } from "#model/protect/classify-path.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import {
  EVENT_BYTES,
  FAN_CLOSE_WRITE,
  FAN_MODIFY,
  FAN_OPEN,
  FAN_Q_OVERFLOW,
  markFileSystem,
  openFanotify,
  parseEvents,
} from "../../platform/linux/fanotify.ts";
import { close, read } from "../../platform/linux/file.ts";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { hostPathOf } from "./handle-paths.ts";
import { type MountView, mountViewOf, readLink, toHostPath } from "./host-paths.ts";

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
export const MASKS = {
  "closed-writes": FAN_CLOSE_WRITE,
  opens: FAN_OPEN,
  all: FAN_CLOSE_WRITE | FAN_MODIFY | FAN_OPEN,
} as const;

/** Each event of a read occupies a descriptor. */
const EVENTS_PER_READ = 64;
/** Never FUSE or NFS: reading an event opens its file, which would wait for their server. */
const LOCAL_FILE_SYSTEM = /^(?:ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|overlay)$/u;

export const isObservable = ({ type, path }: Mount): boolean =>
  LOCAL_FILE_SYSTEM.test(type) &&
  !CONTAINER_LAYER.test(path) &&
  classifyPath(path).kind !== "runtime";

export class FileObserver {
  readonly #group: number;
  readonly #mounts: readonly Mount[];
  readonly #buffer = Buffer.alloc(EVENTS_PER_READ * EVENT_BYTES);

  private constructor(group: number, mounts: readonly Mount[]) {
    this.#group = group;
    this.#mounts = mounts;
  }

  /** Observes the file systems that are mounted now. A queued event keeps its mount busy. */
  static open(
    events: keyof typeof MASKS,
    exceptDevices: ReadonlySet<string> = new Set(),
  ): Result<FileObserver, string> {
    const group = openFanotify();
    if (group < 0) return err(`fanotify is unavailable (${errnoName(group)})`);
    const mounts = readMounts();
    const covered = new Map(mounts.map((mount) => [mount.path, mount]));
    const results = [...covered.values()]
      .filter((mount) => isObservable(mount) && !exceptDevices.has(mount.device))
      .map(({ path }) => markFileSystem(group, path, MASKS[events]));
    if (results.includes(0)) return ok(new FileObserver(group, mounts));
    close(group);
    return err(
      `fanotify cannot observe any file system (${errnoName(results[0] ?? -ERRNO.ENODEV)})`,
    );
  }

  /**
   * Takes up to about `eventsMax` events without waiting. `ownerOf` is called once for each process,
   * which may have exited, and returns null to skip its events.
   */
  drain<Owner>(ownerOf: (processId: number) => Owner | null, eventsMax: number): Drained<Owner> {
    const accesses: FileAccess<Owner>[] = [];
    const processes = new Map<
      number,
      { owner: Owner; view: MountView; hasExited: boolean } | null
    >();
    const lookUp = (processId: number) => {
      if (!processes.has(processId)) {
        const owner = processId > 0 ? ownerOf(processId) : null;
        processes.set(
          processId,
          owner === null
            ? null
            : {
                owner,
                view: mountViewOf(processId),
                hasExited: readLink(`/proc/${processId}/ns/mnt`) === "",
              },
        );
      }
      return processes.get(processId);
    };
    let isComplete = true;
    for (let taken = 0; taken < eventsMax; taken += EVENTS_PER_READ) {
      const length = read(this.#group, this.#buffer, this.#buffer.length);
      if (length === -ERRNO.EAGAIN) return { accesses, isComplete };
      // Any other error concerns one event, whose file could not be opened.
      const events = parseEvents(this.#buffer.subarray(0, Math.max(0, length)));
      try {
        for (const { mask, fd, processId } of events) {
          if (mask & FAN_Q_OVERFLOW) isComplete = false;
          const found = fd < 0 ? null : lookUp(processId);
          if (!found) continue;
          const link = readLink(`/proc/self/fd/${fd}`).replace(/ \(deleted\)$/u, "");
          const path =
            (found.hasExited ? hostPathOf(fd, this.#mounts) : null) ??
            (link.startsWith("/") ? toHostPath(link, found.view, this.#mounts) : null);
          const isWrite = (mask & (FAN_CLOSE_WRITE | FAN_MODIFY)) !== 0;
          if (path !== null) accesses.push({ owner: found.owner, path, isWrite });
        }
      } finally {
        for (const { fd } of events) if (fd >= 0) close(fd);
      }
    }
    return { accesses, isComplete: false };
  }

  /** The kernel waits for a grace period before it releases the marks. */
  close(): void {
    closeInBackground(this.#group, () => undefined);
  }
}
