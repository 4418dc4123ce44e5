/**
 * Opens and closes a module's read-only snapshot for a backup, on the main thread. The snapshot is
 * copy-on-write: from the `freeze` command on, the data thread saves old data in undo logs.
 */

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { assert } from "#model/shared/assert.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { kernelUnixMs } from "../../platform/linux/clock.ts";
import { RESERVE_TEXT, spareBytes } from "../../platform/linux/disk-space.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { bootId } from "../../platform/proc/host-state.ts";
import type { MountedSnapshot, OpenOptions } from "../engine-port.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { mountSnapshot, snapshotRoot, unmountSnapshots } from "../snapshot/snapshot-mounts.ts";
import { CREATE, checkCall, describeFailure } from "../tree/tree.ts";
import { requireHandles } from "../undo/inodes.ts";
import { shareJournal } from "../undo/journal.ts";
import { NO_ROOM, UndoSet } from "../undo/undo-set.ts";
import { RESTORE_FOLDER, WATCH_FILES } from "../undo-port.ts";
import type { DataThread } from "./data-thread-handle.ts";
import type { SnapshotStart } from "./view-thread.ts";

/** The thread may be freeing many blocks, or waiting for a hung disk. */
const EXIT_MS_MAX = 1000;

type OpenSnapshot = {
  readonly id: string;
  readonly set: UndoSet;
  readonly isWatch: boolean;
  readonly devices: number[];
  readonly stop: Int32Array;
  exited: Promise<unknown>;
};

export class Snapshots {
  readonly #options: OpenOptions;
  readonly #rootFds: readonly number[];
  readonly #thread: DataThread;
  #snapshot: OpenSnapshot | null = null;

  constructor(options: OpenOptions, rootFds: readonly number[], thread: DataThread) {
    this.#options = options;
    this.#rootFds = rootFds;
    this.#thread = thread;
    unmountSnapshots(options.stateDirectory);
  }

  async open(isWatch = false): Promise<Result<MountedSnapshot, string>> {
    void this.closeAny();
    const id = randomUUID();
    try {
      this.#snapshot = {
        id,
        set: temporaryUndo(this.#rootFds, isWatch),
        isWatch,
        devices: [],
        stop: new Int32Array(new SharedArrayBuffer(4)),
        exited: Promise.resolve(),
      };
      return ok(await this.#freeze(this.#snapshot));
    } catch (error) {
      await this.close(id);
      return err(`cannot freeze a view: ${this.#withRemedy(describeFailure(error))}`);
    }
  }

  async close(id: string): Promise<Result<void, string>> {
    if (this.#snapshot?.id !== id) return err("the frozen view was closed early");
    const failure = this.#snapshot.set.endReason;
    await this.closeAny();
    return failure === null
      ? ok(undefined)
      : err(`the frozen view failed: ${this.#withRemedy(failure)}`);
  }

  /** The snapshot is unmounted before the first `await`. Never rejects. */
  async closeAny(): Promise<void> {
    const snapshot = this.#snapshot;
    if (snapshot === null) return;
    this.#snapshot = null;
    snapshot.set.end("the view was closed");
    Atomics.store(snapshot.stop, 0, 1);
    this.#thread.post({ kind: "endView" });
    unmountSnapshots(this.#options.stateDirectory);
    const released = snapshot.exited.then(() => {
      closeDevices(snapshot);
      snapshot.set.release();
    });
    await Promise.race([released, delay(EXIT_MS_MAX, undefined, { ref: false })]);
  }

  /**
   * For the engine's close. A watch must see the last write, so it ends only with the returned
   * function, to be called once the data thread has exited. Later changes have a later ctime.
   */
  beginClose(): () => Promise<void> {
    const snapshot = this.#snapshot;
    if (snapshot?.isWatch !== true) {
      const closed = this.closeAny();
      return () => closed;
    }
    this.#snapshot = null;
    const { set } = snapshot;
    const sealedMs = kernelUnixMs();
    return async () => {
      for (const log of set.logs) set.attempt(() => log.seal(sealedMs));
      set.end("the watch is sealed");
      set.release();
    };
  }

  #withRemedy(failure: string): string {
    if (failure !== NO_ROOM) return failure;
    const paths = this.#options.trees.map(({ path }) => path).join(", ");
    return `${failure}. It needs room for the changes during a backup, plus a reserve (${RESERVE_TEXT}): free space for ${paths}`;
  }

  async #freeze(snapshot: OpenSnapshot): Promise<MountedSnapshot> {
    const { id, set } = snapshot;
    if (this.#rootFds.some((fd) => spareBytes(fd) < 0)) {
      await this.#thread.request({ kind: "freed" });
      if (set.endReason !== null) throw new Error(set.endReason);
    }
    for (const log of set.logs) set.requireRoom(log, 0);
    const frozenAtMs = Date.now();
    const freeze = { bootId: bootId(), atMs: kernelUnixMs() };
    const frozen = await this.#thread.request({ kind: "freeze", undo: set.shared });
    if (!frozen.ok)
      throw new Error("detail" in frozen.error ? frozen.error.detail : frozen.error.kind);
    if (set.endReason !== null) throw new Error(set.endReason);
    assert(
      typeof frozen.value === "object" && "position" in frozen.value,
      "a freeze has a position",
    );
    const { stateDirectory, trees } = this.#options;
    const root = snapshotRoot(stateDirectory);
    const directories = trees.map(({ path }) => ({ path, mountedAt: join(root, path) }));
    const mounted = { ...frozen.value.position, id, root, directories, frozenAtMs };
    if (snapshot.isWatch) return mounted;
    for (const { mountedAt } of directories) snapshot.devices.push(mountSnapshot(mountedAt));
    snapshot.exited = runThread(snapshot, {
      undo: set.shared,
      devices: snapshot.devices,
      exclusions: trees.map(({ notReplicated }) => notReplicated),
      freeze,
      stop: snapshot.stop,
    });
    return mounted;
  }
}

function runThread(snapshot: OpenSnapshot, workerData: SnapshotStart): Promise<unknown> {
  const worker = new Worker(new URL("./view-thread.ts", import.meta.url), {
    name: "view",
    workerData,
    resourceLimits: { maxYoungGenerationSizeMb: 4 },
  });
  worker.on("error", (error) => {
    snapshot.set.fail(describeFailure(error));
    snapshot.set.free();
  });
  // Otherwise readers would wait for a thread that has failed.
  return new Promise((resolve) => worker.on("exit", resolve)).then(() => closeDevices(snapshot));
}

function closeDevices({ devices }: OpenSnapshot): void {
  for (const device of devices.splice(0)) file.close(device);
}

/**
 * Files without names on each data disk, so that no crash leaves anything behind. Those of a watch
 * are in the restore's working folder, if the restore concerns that directory.
 */
function temporaryUndo(rootFds: readonly number[], isWatch: boolean): UndoSet {
  const flags = file.O_TMPFILE | file.O_RDWR | file.O_CLOEXEC;
  return UndoSet.open(null, (own) =>
    rootFds.map((rootFd) => {
      requireHandles(rootFd);
      const create = (name: string): number => {
        const path = cString(`${ASIDE_FOLDER}/${RESTORE_FOLDER}/${name}`);
        const named = isWatch ? openBeneath(rootFd, path, CREATE, 0o600) : -1;
        return own(
          checkCall(named >= 0 ? named : file.openat(rootFd, cString("."), flags, 0o600), "create"),
        );
      };
      const journal = shareJournal(create(WATCH_FILES.journal));
      return { rootFd, journal, blocksFd: create(WATCH_FILES.blocks), keptFd: null };
    }),
  );
}
