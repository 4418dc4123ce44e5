/**
 * The secondary's side of a resync: applies the source's messages and responds in order.
 *
 * Before any change, the source requests lists of paths, which are sent in parts: the change
 * `record` (changes since a `point` at which both copies were equal), the `activity` log, and the
 * offline changes (made while unmounted).
 * It replies with the paths that this node must save before it overwrites them (`unaccounted`), and
 * those that it need not save (`superseded`). `dropped` paths could not be applied, and need
 * another pass.
 */

import {
  concatenated,
  type DirtySnapshot,
  EVERYTHING,
  NOTHING,
} from "#model/replication/dirty-set.ts";
import { NO_OFFLINE_CHANGES } from "#model/replication/offline-changes.ts";
import type { PossibleLoss } from "#model/replication/superseded.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { Aside } from "../../aside/aside.ts";
import { RESERVING } from "../../image/reserve-copy.ts";
import { check, Tree } from "../../tree/tree.ts";
import { outcomeOf, versionMismatch } from "../abort-run.ts";
import { findNames } from "../find-names.ts";
import type {
  ResyncError,
  ResyncTargetOptions,
  ResyncTargetSummary,
  RunResyncTarget,
} from "../resync.ts";
import type { Message } from "../wire.ts";
import { RESYNC_VERSION, splitIntoParts, type TargetMessage } from "../wire.ts";
import { isBackfillMessage } from "../wire-backfill.ts";
import {
  applyData,
  applyDirectoryEnd,
  applyFileEnd,
  applyRanges,
  applyRemove,
} from "./apply-content.ts";
import { applyList } from "./apply-list.ts";
import { applyMove } from "./apply-move.ts";
import { AsidePolicy } from "./aside-policy.ts";
import { TargetBackfill } from "./backfill.ts";
import { applySpace } from "./free-space.ts";
import { prepareMessage } from "./journal-ahead.ts";
import { withoutRecordedLinks } from "./linked-names.ts";
import { TargetRun } from "./run-state.ts";
import { malformed, SourceConnection } from "./serve-source.ts";

export const runResyncTarget: RunResyncTarget = (options) => {
  const target = new ResyncTarget(options);
  try {
    return outcomeOf("targetFault", () => target.run());
  } finally {
    target.close();
  }
};

type RecordPart = Extract<TargetMessage, { kind: "record" }>;

export class ResyncTarget {
  readonly #options: ResyncTargetOptions;
  readonly #run: TargetRun;
  readonly #aside: Aside | null;
  readonly #source: SourceConnection;
  #isFinished = false;
  #recordParts: RecordPart[] | null = null;
  #offlineChangeParts: RecordPart[] | null = null;
  #remainingParts: RecordPart[] | null = null;
  #droppedParts: RecordPart[] = [];
  readonly #untrackedParts: DirtySnapshot[] = [];
  readonly #backfill: TargetBackfill;
  #activityParts: RecordPart[] | null = null;
  #powerCutMs: number | undefined;

  constructor(options: ResyncTargetOptions) {
    const { offlineChanges, journal, setAside, wasReplicated = false } = options;
    const trees = options.trees.map((tree, index) => new Tree(index, tree));
    const changedOffline = offlineChanges?.certain ?? EVERYTHING;
    const policy = new AsidePolicy(changedOffline, journal.rewritten, options.isDiscarding);
    if (options.hasUnkeptDifferences === true) policy.protectInEveryPass();
    const maySourceLackWrites = (): boolean => wasReplicated && policy.mayHoldLostWrites;
    this.#options = options;
    this.#aside = setAside === null ? null : new Aside(setAside, maySourceLackWrites);
    this.#run = new TargetRun(trees, options, this.#aside, policy);
    this.#source = new SourceConnection(options);
    this.#backfill = new TargetBackfill(this.#run, options);
  }

  run(): Result<ResyncTargetSummary, ResyncError> {
    this.#source.run(
      (message) => {
        this.apply(message);
        return this.#isFinished;
      },
      (message) => this.prepare(message),
    );
    const { filesChanged, entriesRemoved } = this.#run;
    return ok({ filesChanged, entriesRemoved, entriesSetAside: this.#aside?.entries ?? 0 });
  }

  close(): void {
    const aside = this.#aside;
    this.#backfill.closeAll();
    this.#run.closeListing();
    this.#run.closeContent();
    aside?.closeAll();
    if (aside !== null && aside.entries > 0) {
      this.#options.onSetAside?.(aside.entries, aside.paths, aside.mayHoldLostWrites);
    }
    this.#options.channel.close();
  }

  /** Journals the changes of a message that will be applied soon. */
  prepare(message: Message): void {
    prepareMessage(this.#run, message);
  }

  apply(message: Message): void {
    const run = this.#run;
    if (isBackfillMessage(message)) {
      const response = this.#backfill.handle(message, (index) => this.#tree(index));
      if (response !== null) this.#source.send(response);
      return;
    }
    switch (message.kind) {
      case "hello":
        this.#welcome(message.version);
        return;
      case "recordAsked":
        this.#recordParts ??= this.#offerRecord();
        this.#sendNext(this.#recordParts);
        return;
      case "findingsAsked":
        this.#offlineChangeParts ??= this.#offlineChanges().flatMap((paths) => partsOf(paths));
        this.#sendNext(this.#offlineChangeParts);
        return;
      case "activityAsked":
        this.#activityParts ??= this.#offerActivity(message.loss);
        this.#sendNext(this.#activityParts);
        return;
      case "sharedPowerCut":
        this.#aside?.ruleOutLostWrites();
        return;
      case "unaccounted":
        this.#untrackedParts.push(pathsOf(message));
        return;
      case "superseded":
        this.#protectUntracked();
        run.policy.supersede(pathsOf(message));
        return;
      case "begin":
        this.#protectUntracked();
        run.isDelta = message.isDelta;
        run.isFullPass = !message.isDelta;
        if (message.isDelta) return;
        run.policy.beginFullPass();
        this.#options.record.forget();
        return;
      case "list":
      case "names":
        this.#sendVerdicts(applyList(run, this.#tree(message.tree), message));
        return;
      case "ranges":
        this.#sendVerdicts(applyRanges(run, this.#tree(message.tree), message.path, message.items));
        return;
      case "data":
        applyData(run, this.#tree(message.tree), message);
        return;
      case "shared":
      case "unallocated":
        applySpace(run, message, (index) => this.#tree(index));
        return;
      case "fileEnd":
        applyFileEnd(run, this.#tree(message.tree), message);
        return;
      case "directoryEnd":
        applyDirectoryEnd(run, this.#tree(message.tree), message);
        return;
      case "move":
        applyMove(run, this.#tree(message.tree), message.path, message.to);
        return;
      case "remove":
        if (message.path.length === 0)
          throw malformed("operation not allowed on the root directory");
        applyRemove(run, this.#tree(message.tree), message.path);
        return;
      case "passEnd":
        this.#endPass();
        return;
      case "droppedAsked":
        this.#sendNext(this.#droppedParts);
        return;
      case "remainingAsked":
        this.#sendRemaining();
        return;
      case "remaining":
        this.#backfill.remaining.push(...message.changes);
        return;
      case "finish":
        this.#finish();
        return;
      default:
        throw malformed("unexpected response from the primary");
    }
  }

  #endPass(): void {
    const paths = this.#run.endPass();
    this.#droppedParts = partsOf(paths);
    this.#source.send({ kind: "passDone", dropped: paths.everything ? 1 : paths.entries.length });
  }

  #sendRemaining(): void {
    const { checkpoint, unfinished } = this.#options.journal.found;
    const { point = "", remaining = [] } = checkpoint ?? {};
    const paths = concatenated(unfinished, { ...NOTHING, entries: remaining });
    this.#remainingParts ??= partsOf(this.#withResolvedInodes(paths), point);
    this.#sendNext(this.#remainingParts);
  }

  /** Flushes first, so that a power cut cannot damage a copy that is marked complete. */
  #finish(): void {
    // A copy that could run out of space after a failover must not join the in-sync set.
    for (const { index, image } of this.#run.trees) {
      if (image === null) continue;
      const result = this.#options.reserveImage?.(index) ?? 0;
      check(result, RESERVING, { tree: index, path: image });
    }
    this.#run.flush();
    this.#options.record.complete();
    this.#run.writer.finish();
    this.#source.send({ kind: "finished" });
    this.#isFinished = true;
  }

  #welcome(offered: number): void {
    const version = RESYNC_VERSION;
    // An older source rejects this version, so both nodes report the mismatch.
    this.#source.send({ kind: "welcome", version, trees: this.#run.trees.length });
    if (offered < version) throw versionMismatch("primary", offered);
  }

  /** Call once all parts of the source's list have arrived. */
  #protectUntracked(): void {
    const { possible } = this.#options.offlineChanges ?? NO_OFFLINE_CHANGES;
    const parts = this.#untrackedParts.splice(0);
    const untracked = pathsOf({
      everything: parts.some(({ everything }) => everything),
      changes: parts.flatMap(({ entries }) => entries),
    });
    this.#run.policy.protect(withoutRecordedLinks(this.#run.trees, untracked, possible));
  }

  #offlineChanges(): DirtySnapshot[] {
    const { certain, possible } = this.#options.offlineChanges ?? NO_OFFLINE_CHANGES;
    return [certain, possible];
  }

  #offerRecord(): RecordPart[] {
    const offered = this.#options.record.offer();
    if (offered.kind === "none") return partsOf(NOTHING, "", offered.why);
    this.#powerCutMs = this.#options.powerCutMs?.(offered.point);
    return partsOf(this.#withResolvedInodes(offered.hot), offered.point, offered.whyFull);
  }

  #offerActivity(loss: PossibleLoss): RecordPart[] {
    const activity = this.#options.record.activity?.() ?? null;
    if (activity === null) return partsOf(NOTHING);
    const written = this.#withResolvedInodes(activity.paths);
    if (loss === "any") this.#run.policy.protectPossiblyLost(EVERYTHING);
    if (loss === "sinceLastPoint")
      this.#run.policy.protectPossiblyLost(this.#withResolvedInodes(activity.flushed), written);
    return partsOf(written, activity.since, `${this.#powerCutMs ?? ""}`);
  }

  /** Resolves inode numbers to paths, because the numbers mean nothing on the other node. */
  #withResolvedInodes(paths: DirtySnapshot): DirtySnapshot {
    return { ...paths, entries: [...paths.entries, ...findNames(this.#run.trees, paths.sought)] };
  }

  #sendNext(parts: RecordPart[]): void {
    const part = parts.shift();
    if (part === undefined) throw malformed("request beyond the end of the change log");
    this.#source.send(part);
  }

  #sendVerdicts(verdicts: Uint8Array | null): void {
    const isMissing = verdicts === null;
    this.#source.send({ kind: "answer", isMissing, verdicts: verdicts ?? new Uint8Array() });
  }

  #tree(index: number): Tree {
    const tree = this.#run.trees[index];
    if (tree === undefined) throw malformed("unknown replicated directory");
    return tree;
  }
}

function pathsOf({
  everything,
  changes,
}: Pick<RecordPart, "everything" | "changes">): DirtySnapshot {
  return { ...NOTHING, everything, entries: changes };
}

function partsOf({ everything, entries }: DirtySnapshot, point = "", why = ""): RecordPart[] {
  return splitIntoParts(entries).map((changes, index, parts) => {
    return { kind: "record", point, why, everything, isLast: index === parts.length - 1, changes };
  });
}
