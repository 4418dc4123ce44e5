import { Buffer } from "node:buffer";
import type { TargetRecord } from "#model/replication/decide-resync.ts";
import { type DirtyEntry, type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import { ERRNO } from "../../../../node-agent/platform/linux/errno.ts";
import type {
  ResyncCall,
  ResyncResponse,
} from "../../../../node-agent/storage/engine/resync-link.ts";
import type { PinnedFile } from "../../../../node-agent/storage/resync/resync.ts";
import { Connector } from "../../../../node-agent/storage/transport/connector.ts";
import type { Inode } from "../sim-tree.ts";
import { type Job, POLL_MS, type ResyncHost, type ResyncRecord, ResyncRun } from "./resync-run.ts";
import { CELL_BYTES, CELLS } from "./sim-server.ts";

const CONNECT_MS_MAX = 10_000;
const PASSES_MAX = 12;
const FILES_PER_CHECKPOINT = 3;
/** Number of files that may be left for the final pass, during which writes are paused. */
const FINAL_PASS_FILES_MAX = 3;

/** The primary's side of a resync, which sends its files in repeated passes. */
export class SourceRun extends ResyncRun {
  readonly #job: Extract<Job, { role: "source" }>;
  #onReply: ((missing: readonly string[]) => void) | null = null;
  /**
   * Stamps of the files whose content is left to the backfill. Null if the data thread allows none.
   */
  #backlog: Set<number> | null = null;

  constructor(host: ResyncHost, job: Extract<Job, { role: "source" }>) {
    super(host);
    this.#job = job;
    this.#connect();
  }

  protected override take(record: ResyncRecord): void {
    if (record.kind === "record") {
      this.call({ kind: "canBackfill" }, (isAllowed) => {
        if (isAllowed === true) this.#backlog ??= new Set();
        this.#plan(targetRecord(record));
      });
      return;
    }
    if (record.kind !== "answer") {
      this.finish("malformed");
      return;
    }
    if (record.failure !== null) {
      this.finish(record.failure);
      return;
    }
    const onReply = this.#onReply;
    this.#onReply = null;
    onReply?.(record.missing ?? []);
  }

  /** Plans a delta resync if both nodes' change records allow it, and a full one otherwise. */
  #plan(target: TargetRecord): void {
    this.call({ kind: "plan", target }, (plan) => {
      if (typeof plan !== "object" || !("places" in plan)) {
        this.finish("no plan");
        return;
      }
      this.host.onPhase(plan.kind);
      this.#request({ kind: "begin", isDelta: plan.kind === "delta" }, () => {
        const paths = pathsOf(plan.places);
        if (paths.everything) this.#fullPass(1);
        else this.#pass(paths, () => this.#catchUp(2));
      });
    });
  }

  #connect(): void {
    const { moduleId, nodeId, session, address, userTimeoutMs } = this.#job;
    const { host } = this;
    let isConnected = false;
    const connector = new Connector({
      purpose: "resync",
      moduleId,
      nodeId,
      userTimeoutMs,
      network: host.descriptors,
      session: () => session,
      addresses: () => [address],
      onConnected: (established) => {
        isConnected = true;
        host.onPhase("comparing");
        this.open(established);
        this.send({ kind: "recordAsked" });
      },
    });
    const deadlineMs = host.nowMs() + CONNECT_MS_MAX;
    const poll = (): void => {
      if (isConnected || this.isOver) return;
      if (this.isCancelled || host.nowMs() > deadlineMs) {
        connector.close();
        this.finish(`cannot connect for the resync: ${connector.lastFailure.reason}`);
        return;
      }
      connector.tick(host.nowMs());
      if ((host.descriptors.readiness(connector.fd) & connector.events) !== 0) connector.onReady();
      if (!isConnected) host.after(POLL_MS, poll);
    };
    poll();
  }

  #request(record: ResyncRecord, then: (missing: readonly string[]) => void): void {
    if (this.isCancelled) {
      this.finish("cancelled");
      return;
    }
    this.#onReply = then;
    this.send(record);
  }

  /** A pass over all files. */
  #fullPass(pass: number): void {
    const names = [...this.host.disk.tree.names.keys()].sort();
    this.#request({ kind: "names", names }, () =>
      this.#sendFiles(names, () => this.#catchUp(pass + 1)),
    );
  }

  #sendFiles(names: readonly string[], then: () => void): void {
    const [name, ...rest] = names;
    if (name === undefined) {
      then();
      return;
    }
    const stamp = this.host.disk.tree.stampOf(name);
    this.host.after(this.#isDeferred(stamp) ? 0 : this.host.fileMs, () => {
      if (this.host.disk.faults.dataError === "EIO") {
        this.finish("sourceFault: read", ERRNO.EIO);
        return;
      }
      const inode = this.host.disk.tree.names.get(name);
      if (inode === undefined) {
        this.#sendFiles(rest, then);
        return;
      }
      const isDeferred = this.#isDeferred(inode.stamp);
      if (isDeferred) this.#backlog?.add(inode.stamp);
      this.#request(fileRecord(name, inode, isDeferred), () => this.#sendFiles(rest, then));
    });
  }

  /** The backfill copies large files later. Every third file counts as small and is copied now. */
  #isDeferred(stamp: number): boolean {
    return this.#backlog !== null && stamp % 3 !== 0;
  }

  #catchUp(pass: number): void {
    if (pass > PASSES_MAX) {
      this.finish("writers were faster");
      return;
    }
    this.call({ kind: "takeDirty" }, (dirty) => {
      const before = pathsOf(dirty);
      if (before.everything) {
        this.#fullPass(pass);
        return;
      }
      if (before.files.length > FINAL_PASS_FILES_MAX) {
        this.host.onPhase("catchingUp");
        return this.#pass(before, () => this.#catchUp(pass + 1));
      }
      this.#finalPass(before, pass);
    });
  }

  #finalPass(before: Paths, pass: number): void {
    this.host.onPhase("finalPass");
    this.call({ kind: "pause" }, (isPaused) => {
      if (isPaused !== true) {
        this.finish("the core could not pause");
        return;
      }
      this.call({ kind: "takeDirty" }, (dirty) => {
        const both = merged(before, pathsOf(dirty));
        if (both.everything || both.files.length > 2 * FINAL_PASS_FILES_MAX) {
          this.call({ kind: "resume" }, () => this.#fullPass(pass));
          return;
        }
        this.#pass(both, () => this.#pin());
      });
    });
  }

  #backlogFiles(): [name: string, inode: Inode][] {
    return [...this.host.disk.tree.names].filter(([, { stamp }]) => this.#backlog?.has(stamp));
  }

  #pin(): void {
    const backlog = this.#backlogFiles().map(([name, { stamp }]) => {
      return { tree: 0, path: Buffer.from(name), fd: stamp, inode: stamp };
    });
    if (backlog.length === 0) this.#attach(null);
    else this.#request({ kind: "backfilling", isBackfilling: true }, () => this.#attach(backlog));
  }

  #attach(backlog: readonly PinnedFile[] | null): void {
    this.call({ kind: "attach", backlog }, (isAttached) => {
      if (isAttached !== true) {
        this.call({ kind: "resume" }, () => this.finish("the core could not attach"));
        return;
      }
      if (backlog === null) this.#awaitStream(() => this.#sync());
      else this.#backfill(backlog, 0);
    });
  }

  #backfill(backlog: readonly PinnedFile[], number: number): void {
    const next = backlog[number];
    if (next === undefined) {
      this.#awaitStream(() => this.#endBackfill());
      return;
    }
    this.host.onPhase("backfilling");
    const extents = [{ offsetBytes: 0, lengthBytes: CELLS * CELL_BYTES, isHole: false }];
    const onSent = (sent: ResyncResponse): void => {
      if (typeof sent === "object" && "errno" in sent && sent.errno !== 0) {
        this.finish("sourceFault: read", sent.errno);
        return;
      }
      this.#backlog?.delete(Number(next.inode));
      const proceed = (): void => this.#backfill(backlog, number + 1);
      const isDue = number % FILES_PER_CHECKPOINT === 0;
      this.call({ kind: "releaseFile", number }, () =>
        isDue ? this.#checkpoint(proceed) : proceed(),
      );
    };
    this.host.after(this.host.fileMs, () =>
      this.#poll({ kind: "sendBlocks", number, extents }, onSent),
    );
  }

  #checkpoint(then: () => void): void {
    this.call({ kind: "beginCheckpoint" }, (point) => {
      this.#awaitStream(() => {
        const remaining = this.#backlogFiles().map(([name]) => name);
        this.#request({ kind: "checkpoint", point: String(point), remaining }, () => {
          this.host.onPhase("checkpoint");
          this.call({ kind: "commitCheckpoint" }, then);
        });
      });
    });
  }

  #endBackfill(): void {
    this.#request({ kind: "backfilling", isBackfilling: false }, () => {
      this.call({ kind: "endBackfill" }, () => this.#awaitStream(() => this.#sync()));
    });
  }

  #sync(): void {
    this.host.onPhase("syncing");
    this.#request({ kind: "finish" }, () => this.finish(null));
  }

  #awaitStream(then: () => void): void {
    this.call({ kind: "mark" }, () => this.#poll({ kind: "isMarkReached" }, then));
  }

  /** Repeats a call while the data thread answers false. */
  #poll(call: ResyncCall, then: (answer: ResyncResponse) => void): void {
    if (this.isOver) return;
    this.call(call, (answer) => {
      if (answer === false) this.host.after(POLL_MS, () => this.#poll(call, then));
      else then(answer);
    });
  }

  #pass(paths: Paths, then: () => void): void {
    if (!paths.listing) {
      this.#sendFiles(paths.files, then);
      return;
    }
    const names = [...this.host.disk.tree.names.keys()].sort();
    this.#request({ kind: "names", names }, (missing) => {
      this.#sendFiles([...new Set([...paths.files, ...missing])], then);
    });
  }
}

type TargetChangeRecord = Extract<ResyncRecord, { kind: "record" }>;

function targetRecord({ point, why, hot, activity }: TargetChangeRecord): TargetRecord {
  if (point === null) return { kind: "none", why };
  const record = { kind: "record", point, hot: snapshotOf(hot) } as const;
  if (activity === undefined) return record;
  return { ...record, activity: { since: activity.since, paths: snapshotOf(activity.names) } };
}

function snapshotOf(names: readonly string[] | null): DirtySnapshot {
  const entries = (names ?? []).map((name): DirtyEntry => {
    const what = { listing: name === "", subtree: name !== "", ranges: [], inodes: [] };
    return { tree: 0, path: Buffer.from(name), ...what };
  });
  return { ...NOTHING, everything: names === null, entries };
}

type Paths = {
  readonly everything: boolean;
  readonly listing: boolean;
  readonly files: readonly string[];
};

function pathsOf(dirty: ResyncResponse): Paths {
  if (typeof dirty !== "object" || !("entries" in dirty))
    return { everything: true, listing: true, files: [] };
  const paths = dirty.entries.map((entry) => Buffer.from(entry.path).toString());
  const listing = paths.includes("");
  const files = paths.filter((path) => path !== "");
  return { everything: dirty.everything, listing, files };
}

const merged = (a: Paths, b: Paths): Paths => ({
  everything: a.everything || b.everything,
  listing: a.listing || b.listing,
  files: [...new Set([...a.files, ...b.files])],
});

const fileRecord = (name: string, inode: Inode, isDeferred: boolean): ResyncRecord => ({
  kind: "file",
  name,
  stamp: inode.stamp,
  cells: isDeferred ? null : [...inode.cells],
});
