/**
 * The primary's side of a resync, from the handshake to the live stream (see ../resync.ts). Each
 * node records its changes since a sync point, a stream position at which both copies were equal.
 * The plan is built from these sets of paths:
 * - `places`: the paths that the first pass compares.
 * - `offlineChanges`: the paths that changed while a node's directories were unmounted.
 * - `untracked`: the paths with a change that no record explains. The target (the secondary)
 *   saves its version before it overwrites them.
 * - `superseded`: the paths at which the target's version is known to be merely older. It
 *   overwrites them without saving it.
 */

import {
  type ResyncPlan,
  type TargetRecord,
  withTargetRequest,
} from "#model/replication/decide-resync.ts";
import { DirtySet, type DirtySnapshot, EVERYTHING } from "#model/replication/dirty-set.ts";
import {
  extendPlan,
  NO_OFFLINE_CHANGES,
  type OfflineChanges,
  unionOf,
} from "#model/replication/offline-changes.ts";
import { isSharedPowerCut, possibleLoss, supersededPaths } from "#model/replication/superseded.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { Tree } from "../../tree/tree.ts";
import { outcomeOf, Stop, versionMismatch } from "../abort-run.ts";
import type {
  ResyncError,
  ResyncSourceOptions,
  ResyncSummary,
  RunResyncSource,
} from "../resync.ts";
import { RESYNC_VERSION, splitIntoParts } from "../wire.ts";
import { requestPaths } from "./ask-for-paths.ts";
import { Backfill } from "./backfill.ts";
import { Backlog } from "./backlog.ts";
import { Bandwidth } from "./bandwidth.ts";
import { SourceCheckpoints } from "./checkpoints.ts";
import { runDeltaPass } from "./delta-pass.ts";
import { countTree, isSmallEnough } from "./estimate-work.ts";
import { Outbox } from "./outbox.ts";
import { Pacer } from "./pacer.ts";
import { Progress } from "./progress.ts";
import { type ResponseHandlers, SourceRun } from "./run-state.ts";
import { sendDiffering } from "./send-file.ts";
import { SourceSpace } from "./space-hints.ts";
import { finishPendingFiles, sendListed, walk } from "./walk.ts";

/** A run that has not caught up with the application after this many passes fails. */
export const PASSES_MAX = 24;
/** From this pass on, the application is paused if the pass before took at most `LONG_PAUSE_MS`. */
const LONG_PAUSE_FROM_PASS = 6;
const LONG_PAUSE_MS = 1500;
/** Passes within one pause. A pass can reveal further names of hard-linked files. */
const PAUSED_PASSES_MAX = 3;
/** The longest estimated duration at which the final pass starts. */
const PAUSE_MS_MAX = 500;
/** A pass with fewer entries gives no useful time per entry. */
const TIMED_ENTRIES_MIN = 8;
const ROOT = new Uint8Array();
const RESYNC_HANDLERS: ResponseHandlers = { listed: sendListed, compared: sendDiffering };

/** Always closes its descriptors and the channel, and leaves the data thread unpaused. */
export const runResyncSource: RunResyncSource = (options) => {
  const { clock, channel, isCancelled } = options;
  const progress = new Progress(() => clock.nowMs(), options.progress);
  const bandwidth = new Bandwidth(options.bandwidthBytesPerSecond, clock);
  const outbox = new Outbox({ channel, bandwidth, clock, progress, isCancelled });
  const trees = options.trees.map((tree, index) => new Tree(index, tree));
  const run = new SourceRun({ trees, outbox, progress, handlers: RESYNC_HANDLERS });
  try {
    return outcomeOf("sourceFault", () => new ResyncSource(options, run).run());
  } finally {
    run.closeAll();
    channel.close();
  }
};

class ResyncSource {
  readonly #options: ResyncSourceOptions;
  readonly #run: SourceRun;
  #pausedAtMs: number | null = null;
  #pausedMs = 0;
  readonly #checkpoints: SourceCheckpoints | null = null;
  readonly #backfill: Backfill | null = null;
  #lastPassMs = 0;
  /** The time per entry in the last large enough pass, which reflects the machine's load. */
  #msPerEntry = 0;
  #target: TargetRecord = { kind: "none", why: "not asked yet" };

  constructor(options: ResyncSourceOptions, run: SourceRun) {
    this.#options = options;
    this.#run = run;
    const { backfill } = options.dataThread;
    if (backfill === null) return;
    run.backlog = new Backlog();
    this.#checkpoints = new SourceCheckpoints(run, backfill, options);
    this.#backfill = new Backfill(run, run.backlog, backfill, this.#checkpoints);
  }

  run(): Result<ResyncSummary, ResyncError> {
    try {
      this.#handshake();
      this.#run.space = new SourceSpace(this.#run, this.#options.isCancelled);
      const plan = this.#plan();
      this.#countTotals(plan.places);
      this.#withPacing(() => this.#pass(plan.places));
      const caughtUp = this.#catchUp();
      if (!caughtUp.ok) return caughtUp;
      if (this.#run.backlog?.isUsed) this.#withPacing(() => this.#backfill?.run());
      this.#backfill?.awaitStream();
      this.#run.progress.enter("syncing");
      this.#run.progress.whileWaiting("targetDisk", () =>
        this.#run.outbox.roundTrip({ kind: "finish" }),
      );
      this.#run.progress.enter("finished");
      return ok(this.#summary());
    } finally {
      // Never leave the application paused.
      if (this.#pausedAtMs !== null) this.#resume();
    }
  }

  /** Runs `work` throttled in favour of the application. Catch-up passes run at full speed. */
  #withPacing(work: () => void): void {
    const { clock, dataThread } = this.#options;
    this.#run.outbox.pacer = new Pacer(clock, () => dataThread.requestCount());
    work();
    this.#run.outbox.pacer = null;
  }

  #handshake(): void {
    const { trees, outbox } = this.#run;
    const hello = { kind: "hello", version: RESYNC_VERSION, trees: trees.length } as const;
    const welcome = outbox.roundTrip(hello);
    if (welcome.kind !== "welcome")
      throw incompatible("the secondary did not complete the handshake");
    if (welcome.version !== RESYNC_VERSION) throw versionMismatch("secondary", welcome.version);
    if (welcome.trees !== trees.length) {
      throw incompatible(`the secondary has ${welcome.trees} directories, not ${trees.length}`);
    }
  }

  /** Chooses a delta or a full resync from both nodes' records, and sends `begin`. */
  #plan(): ResyncPlan {
    const { outbox, progress } = this.#run;
    const { dataThread, offlineChanges = NO_OFFLINE_CHANGES, endedStream = [] } = this.#options;
    this.#target = this.#targetRecord();
    const recorded = this.#withActivity(dataThread.plan(this.#target));
    const targetOfflineChanges = this.#targetOfflineChanges();
    const requested = withTargetRequest(recorded, this.#target);
    const { plan, untracked } = extendPlan(requested, offlineChanges, targetOfflineChanges);
    this.#postUntracked(untracked);
    // A path that is listed twice is set aside whatever its other names show (target/linked-names.ts).
    if (offlineChanges.certain.entries.length > 0) this.#postUntracked(offlineChanges.certain);
    if (plan.kind === "full") this.#prepareFullPass(recorded);
    const { kind, why } = plan;
    progress.comparison = { kind, why };
    outbox.post({ kind: "begin", isDelta: kind === "delta", why });
    // A checkpoint overwrites the point that is stored on the directories (root-xattrs.ts). That
    // point is part of the proof that this node has all of the target's writes
    // (change-log/stream-end.ts), so a resync that relies on the proof stores no checkpoints.
    const reliesOnStreamEnd =
      supersededPaths(recorded, this.#target, endedStream)?.everything === true;
    if (kind === "full" && !reliesOnStreamEnd)
      this.#checkpoints?.enableForFullPass(targetOfflineChanges.possible);
    return plan;
  }

  /** Plans again with the target's activity log, if this node's record is not enough. */
  #withActivity(plan: ResyncPlan): ResyncPlan {
    const { dataThread, endedStream = [] } = this.#options;
    const target = this.#target;
    if (!plan.needsActivity || target.kind !== "record") return plan;
    const loss = possibleLoss(plan, target.point, endedStream);
    const { point, why, paths } = requestPaths(this.#run.outbox, { kind: "activityAsked", loss });
    if (point === "") return plan;
    const cutMs = loss === "sinceLastPoint" ? this.#options.powerCutMs?.(target.point) : undefined;
    if (cutMs !== undefined && why !== "" && isSharedPowerCut(cutMs, Number(why)))
      this.#run.outbox.post({ kind: "sharedPowerCut" });
    this.#target = { ...target, activity: { since: point, paths: unionOf(paths) } };
    return dataThread.plan(this.#target);
  }

  /** Sends the paths that the target may overwrite without saving its own version first. */
  #prepareFullPass(recorded: ResyncPlan): void {
    const { dataThread, endedStream = [] } = this.#options;
    const superseded = supersededPaths(recorded, this.#target, endedStream);
    if (superseded === null) return;
    this.#postSuperseded(superseded);
    if (superseded.everything) return;
    this.#run.outbox.beforeFileMessage = () => {
      const changed = dataThread.takeDirty();
      this.#run.nextPass.add(changed);
      if (changed.everything || changed.entries.length > 0) this.#postSuperseded(changed);
      // Once this set overflows, supersede everything, so that the target's list stays bounded too.
      if (!this.#run.nextPass.isEverything) return;
      this.#postSuperseded(EVERYTHING);
      this.#run.outbox.beforeFileMessage = null;
    };
  }

  #postUntracked({ everything, entries }: DirtySnapshot): void {
    for (const changes of splitIntoParts(entries)) {
      this.#run.outbox.post({ kind: "unaccounted", everything, changes });
    }
  }

  #postSuperseded({ everything, entries }: DirtySnapshot): void {
    // `listing` only means that a directory gained or lost entries. Left set, it would let the
    // target overwrite every file in that directory.
    const paths = entries.map((entry) => ({ ...entry, listing: false, ranges: [] }));
    for (const changes of splitIntoParts(paths)) {
      this.#run.outbox.post({ kind: "superseded", everything, changes });
    }
  }

  #targetRecord(): TargetRecord {
    const { point, why, paths } = requestPaths(this.#run.outbox, "recordAsked");
    if (point === "") return { kind: "none", why };
    // The paths are merged on this thread, to spare the data thread that work.
    const record = { kind: "record", point, hot: unionOf(paths) } as const;
    return why === "" ? record : { ...record, whyFull: why };
  }

  #targetOfflineChanges(): OfflineChanges {
    const certain = requestPaths(this.#run.outbox, "findingsAsked").paths;
    const possible = requestPaths(this.#run.outbox, "findingsAsked").paths;
    return { certain, possible };
  }

  /** Computes the progress totals. The walk also warms the metadata cache. */
  #countTotals(changes: DirtySnapshot): void {
    const { progress, trees } = this.#run;
    progress.enter("counting");
    // A delta is too short to be worth a counting walk.
    if (!changes.everything) {
      progress.filesTotal = changes.entries.length;
      progress.enter("comparing");
      return;
    }
    for (const tree of trees) {
      countTree(tree, ROOT, (sizeBytes) => {
        progress.filesTotal += 1;
        progress.bytesTotal += sizeBytes;
        progress.tick();
        if (progress.filesTotal % 1024 === 0 && this.#options.isCancelled()) {
          throw new Stop({ kind: "cancelled" });
        }
        return true;
      });
    }
    progress.enter("comparing");
  }

  /** Runs passes over the paths that changed meanwhile, until the live stream can start. */
  #catchUp(): Result<void, ResyncError> {
    const { progress } = this.#run;
    let wasAttachRefused = false;
    for (let pass = 2; pass <= PASSES_MAX; pass += 1) {
      progress.pass = pass;
      this.#run.backlog?.removeDeleted();
      const snapshot = this.#takeDirty();
      if (!this.#isSmallEnough(snapshot)) {
        progress.enter("catchingUp");
        this.#pass(snapshot);
        continue;
      }
      progress.enter("finalPass");
      const isEqual = this.#finalPass(snapshot);
      if (!isEqual.ok) return isEqual;
      if (isEqual.value && this.#attach()) return ok(undefined);
      wasAttachRefused = isEqual.value;
      // Too much had changed before the pause, or the pause timed out. Try again.
      this.#resume();
    }
    if (wasAttachRefused) return err({ kind: "refused", detail: "cannot start live replication" });
    return err({ kind: "notConverging", passes: PASSES_MAX });
  }

  /** Whether `snapshot` fits into a pause, by its size and by the speed of earlier passes. */
  #isSmallEnough(snapshot: DirtySnapshot): boolean {
    const isOverdue = this.#run.progress.pass >= LONG_PAUSE_FROM_PASS;
    if (isOverdue && this.#lastPassMs <= LONG_PAUSE_MS && !snapshot.everything) return true;
    if (snapshot.entries.length * this.#msPerEntry > PAUSE_MS_MAX) return false;
    return isSmallEnough(this.#run, snapshot);
  }

  /** Pauses the data thread and runs the last passes. False if too much is left for a pause. */
  #finalPass(before: DirtySnapshot): Result<boolean, ResyncError> {
    const { dataThread, clock } = this.#options;
    // Find the renamed backlog files now, so that the search does not lengthen the pause.
    this.#run.backlog?.locate();
    const paused = this.#run.progress.whileWaiting("core", () => dataThread.pause());
    if (!paused) {
      return err({ kind: "refused", detail: "cannot pause writes" });
    }
    this.#pausedAtMs = clock.nowMs();
    this.#run.nextPass.add(before);
    for (let passes = 0; passes < PAUSED_PASSES_MAX; passes += 1) {
      const snapshot = this.#takeDirty();
      if (!this.#isSmallEnough(snapshot)) {
        this.#run.nextPass.add(snapshot);
        break;
      }
      this.#pass(snapshot);
      if (this.#run.nextPass.isEmpty) return ok(true);
    }
    return ok(false);
  }

  /** Runs one pass, and leaves its unfinished paths in `nextPass`. */
  #pass(snapshot: DirtySnapshot): void {
    const { links, outbox, trees, nextPass } = this.#run;
    const sinceMs = this.#options.clock.nowMs();
    links.beginPass();
    if (snapshot.everything) this.#switchToFull();
    this.#run.isFullPass = snapshot.everything;
    if (snapshot.everything) {
      for (const tree of trees) walk(this.#run, tree, ROOT);
    } else {
      runDeltaPass(this.#run, snapshot);
    }
    finishPendingFiles(this.#run);
    this.#run.cursor = null;
    this.#run.afterList = null;
    outbox.beforeFileMessage = null;
    this.#run.groupsToRelink.clear();
    const done = outbox.roundTrip({ kind: "passEnd" });
    const { length } = snapshot.entries;
    this.#lastPassMs = this.#options.clock.nowMs() - sinceMs;
    if (length >= TIMED_ENTRIES_MIN) this.#msPerEntry = this.#lastPassMs / length;
    if (done.kind !== "passDone")
      throw new Stop({ kind: "malformed", detail: "missing end-of-pass message" });
    if (done.dropped > 0) nextPass.add(requestPaths(outbox, "droppedAsked").paths);
    // The next pass finds the hard links that this one missed, and compares again each file that
    // may have been written through such a link.
    for (const { tree, inodeKey } of links.incompleteGroups(snapshot.everything)) {
      nextPass.changedInode(tree, inodeKey);
    }
    for (const { tree, names } of links.takeGroupsToRecheck()) {
      for (const name of names.values()) nextPass.changedSubtree(tree, name);
    }
  }

  /** Turns a delta into a full resync, because the recorded changes are incomplete. */
  #switchToFull(): void {
    const { progress, outbox } = this.#run;
    if (progress.comparison?.kind !== "delta") return;
    const why = "found differences missing from the change log";
    progress.comparison = { kind: "full", why };
    this.#prepareFullPass(this.#options.dataThread.plan(this.#target));
    outbox.post({ kind: "begin", isDelta: false, why });
  }

  #takeDirty(): DirtySnapshot {
    const joined = new DirtySet();
    joined.add(this.#run.nextPass.take());
    joined.add(this.#options.dataThread.takeDirty());
    return joined.take();
  }

  /** False if the pause has timed out and the data thread has served requests since. */
  #attach(): boolean {
    const pinned = this.#run.backlog?.isUsed ? this.#backfill?.pin() : null;
    const attached = this.#options.dataThread.attach(pinned ?? null);
    // The data thread resumes by itself, whatever the result.
    this.#endPause();
    return attached;
  }

  #resume(): void {
    this.#endPause();
    this.#options.dataThread.resume();
  }

  #endPause(): void {
    if (this.#pausedAtMs === null) return;
    this.#pausedMs += this.#options.clock.nowMs() - this.#pausedAtMs;
    this.#pausedAtMs = null;
  }

  #summary(): ResyncSummary {
    const { pass, comparison, filesChecked, bytesChecked, bytesSent } = this.#run.progress;
    const counts = { filesChecked, bytesChecked, bytesSent };
    return { comparison, passes: pass, ...counts, pausedMs: this.#pausedMs };
  }
}

const incompatible = (detail: string): Stop => new Stop({ kind: "incompatible", detail });
