import {
  type ComparisonFacts,
  type ComparisonResult,
  DIFFERENCES_MAX,
  type FoundDifference,
  type LastComparison,
  type RunningComparison,
} from "#model/contract/status/comparison.ts";
import type { DurableState } from "#model/quorum/durable-state.ts";
import {
  type ComparisonSchedule,
  comparisonDueMs,
  upgradeCheckDueMs,
} from "#model/replication/comparison-schedule.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { CopyDoubt } from "#model/states/copy-doubt.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";
import { type Outcome, refused } from "../../../platform/reports/outcome.ts";
import type { EngineEvent, ResyncProgress } from "../../../storage/engine-port.ts";
import type { DataPlane } from "./data-plane.ts";

export type ComparisonPorts = {
  readonly module: {
    readonly data: Pick<DataPlane, "isServing" | "engine">;
    readonly durable: Pick<DurableState, "epoch">;
  };
  readonly moduleId: string;
  readonly peer: string;
  readonly trees: readonly string[];
  readonly schedule: ComparisonSchedule;
  /** The resync bandwidth limit (`reiallowedbw`), which also applies to comparisons. */
  readonly bytesPerSecondMax: number | null;
  read(): LastComparison | null;
  write(last: LastComparison): void;
  /** Whether the copies must be compared once, after an upgrade from an older release. */
  readonly upgradeCheck: { isDue: boolean };
  hasSessionKeys(): boolean;
  /** The files of an interrupted repair would turn the next comparison into a repair round. */
  discardRepairRound(): void;
  nowUnixMs(): UnixMs;
  /** The hour of the day, 0 to 23, by the node's own time zone. */
  hourOf(atMs: UnixMs): number;
  emit(event: ModuleEvent): void;
};

type RunResult = Result<ComparisonResult, string>;
type Run = {
  readonly id: string;
  readonly engine: ComparisonPorts["module"]["data"]["engine"];
  readonly ended: PromiseWithResolvers<RunResult>;
  progress: ResyncProgress | null;
  /** An abort of this run does not replace the last result. */
  isQuiet: boolean;
};

/** Scheduled comparisons are throttled, to leave disk bandwidth for the application. */
const SCHEDULED_BYTES_PER_SECOND = 50 * 1000 * 1000;
const SCHEDULED = "schedule";
const TEXT_MAX = 900;

/**
 * Starts and tracks comparisons of a mirror's two copies. An operator or the schedule starts one on
 * the primary, and both nodes save its result.
 */
export class CopyComparisons {
  readonly #ports: ComparisonPorts;
  #running: Run | null = null;
  #unsaved: LastComparison | null = null;
  #isRepairing = false;
  /** When the last verification of this agent ended, or failed to start. */
  #lastAttemptAtMs: UnixMs | null = null;

  constructor(ports: ComparisonPorts) {
    this.#ports = ports;
  }

  /** Returns the refusal, or null once the comparison has started. `id` is the operation's. */
  async begin(id: string, bytesPerSecond = this.#ports.bytesPerSecondMax): Promise<string | null> {
    const { emit, peer } = this.#ports;
    if (this.#running?.id === SCHEDULED) await this.#preempt(this.#running);
    if (this.#isRepairing) return "a repair is running";
    if (this.#running !== null) return "a comparison is already running";
    this.#ports.discardRepairRound();
    const refusal = await this.#start(this.#newRun(id, false), bytesPerSecond);
    const text = `comparing this node's data with ${peer} while the application runs`;
    if (refusal === null) emit({ kind: "comparisonStarted", severity: "S", text });
    return refusal;
  }

  /** Gives `repair` the sole use of the verification thread. */
  async duringRepair(
    id: string,
    repair: (compare: () => Promise<RunResult>) => Promise<Outcome>,
  ): Promise<Outcome> {
    if (this.#running?.id === SCHEDULED) await this.#preempt(this.#running);
    if (this.#isRepairing) return refused("another repair is running: wait for it to finish");
    if (this.#running !== null)
      return refused("a verification is running: wait for it, or cancel it");
    this.#isRepairing = true;
    let isPartial = false;
    const outcome = await repair(async () => {
      const run = this.#newRun(id, true);
      await this.#start(run, this.#ports.bytesPerSecondMax);
      const runResult = await run.ended.promise;
      isPartial = runResult.ok && runResult.value.isPartial === true;
      return runResult;
    }).finally(() => {
      this.#isRepairing = false;
    });
    if (outcome.outcome !== "done" || !isUnrepaired(this.#read())) return outcome;
    if (isPartial) await this.#beginScheduled();
    const next = isPartial
      ? "A full verification now checks for other differences"
      : "Other differences remain: see mirrorfarm status";
    return { ...outcome, text: `${outcome.text}. ${next}` };
  }

  #newRun(id: string, isQuiet: boolean): Run {
    return {
      id,
      isQuiet,
      engine: this.#ports.module.data.engine,
      progress: null,
      ended: Promise.withResolvers(),
    };
  }

  async #start(run: Run, bytesPerSecond: number | null): Promise<string | null> {
    const { data, durable } = this.#ports.module;
    let refusal = "only the primary can run a comparison";
    if (data.isServing) {
      this.#running = run;
      const started = await data.engine?.startComparison({ epoch: durable.epoch, bytesPerSecond });
      if (started?.ok === true) return null;
      this.#running = null;
      const detail = started !== undefined && "detail" in started.error ? started.error.detail : "";
      refusal = detail === "" ? "the data process is not responding" : detail;
    }
    run.ended.resolve(err(refusal));
    return refusal;
  }

  /** An automatic verification yields to an operator's command. */
  async #preempt(run: Run): Promise<void> {
    run.isQuiet = true;
    this.cancel();
    await run.ended.promise;
  }

  /** Returns false if no comparison is running. */
  cancel(): boolean {
    if (this.#running === null) return false;
    this.#ports.module.data.engine?.cancelComparison();
    return true;
  }

  onEngineEvent(event: EngineEvent): void {
    if (event.kind === "comparisonProgress") {
      // The previous agent started this comparison.
      this.#running ??= this.#newRun(SCHEDULED, false);
      this.#running.progress = event.progress;
    }
    if (event.kind !== "comparisonEnded") return;
    const isPrimary = this.#ports.module.data.isServing;
    this.#end(
      event.result === null || isPrimary ? event.result : forSecondary(event.result),
      event.why,
    );
  }

  /** A full resync has overwritten every difference. The stored record calls this `isMended`. */
  onFullResync(): void {
    const last = this.#read();
    if (last !== null && !last.isMended) this.#write({ ...last, isMended: true });
  }

  /** Returns the facts for a report, and starts a scheduled comparison if one is due. */
  poll(attachedSinceMs: UnixMs | null): ComparisonFacts {
    const { nowUnixMs, hourOf, module, schedule } = this.#ports;
    // A closed engine reports no end.
    if (this.#running !== null && this.#running.engine !== module.data.engine)
      this.#end(null, "replication has stopped");
    const last = this.#read();
    const nowMs = nowUnixMs();
    const known = last && { endedAtMs: last.endedAtMs, hasResult: last.outcome !== "unknown" };
    const history = {
      attachedSinceMs: module.data.isServing ? attachedSinceMs : null,
      last: known,
    };
    const dueAtMs =
      this.#upgradeCheckDueMs(history.attachedSinceMs, nowMs) ??
      comparisonDueMs(schedule, history, nowMs, hourOf);
    const isIdle = this.#running === null && !this.#isRepairing;
    if (dueAtMs !== null && dueAtMs <= nowMs && isIdle) void this.#beginScheduled();
    return {
      running: this.#runningFacts(),
      last,
      dueAtMs,
      isUnverified: this.#ports.upgradeCheck.isDue,
    };
  }

  /** Why no planned switchover may go to the peer's copy; null if one may. */
  get doubt(): CopyDoubt | null {
    const last = this.#read();
    if (isUnrepaired(last)) return "different";
    return this.#ports.upgradeCheck.isDue ? "unverified" : null;
  }

  #upgradeCheckDueMs(attachedSinceMs: UnixMs | null, nowMs: UnixMs): UnixMs | null {
    const { upgradeCheck, hasSessionKeys } = this.#ports;
    if (!upgradeCheck.isDue || attachedSinceMs === null || !hasSessionKeys()) return null;
    return upgradeCheckDueMs(attachedSinceMs, this.#lastAttemptAtMs, nowMs);
  }

  async #beginScheduled(): Promise<void> {
    const { bytesPerSecondMax } = this.#ports;
    const limit = Math.min(
      bytesPerSecondMax ?? SCHEDULED_BYTES_PER_SECOND,
      SCHEDULED_BYTES_PER_SECOND,
    );
    const refusal = await this.begin(SCHEDULED, limit);
    if (refusal === null) return;
    this.#lastAttemptAtMs = this.#ports.nowUnixMs();
    this.#record(SCHEDULED, null, `comparison not started: ${refusal}`);
  }

  #end(result: ComparisonResult | null, reason: string): void {
    const { module, emit } = this.#ports;
    const run = this.#running;
    const id = run?.id ?? SCHEDULED;
    this.#running = null;
    run?.ended.resolve(result === null ? err(reason) : ok(result));
    if (result === null) this.#lastAttemptAtMs = this.#ports.nowUnixMs();
    if (result === null && run?.isQuiet === true) return;
    if (result?.isRepair === true) {
      this.#recordRecheck(id, result);
      return;
    }
    if (result !== null) this.#ports.upgradeCheck.isDue = false;
    const last = this.#record(id, result, reason);
    // The secondary only saves the result, in case it becomes primary.
    if (!module.data.isServing) return;
    const { outcome, text } = last;
    const severity = outcome === "different" ? "C" : outcome === "equal" ? "I" : "E";
    const data = { outcome, differences: result?.differences ?? null };
    emit({ kind: "comparisonFinished", severity, text, data });
  }

  #record(id: string, result: ComparisonResult | null, reason: string): LastComparison {
    const isDifferent = (result?.differences ?? 0) > 0;
    const last: LastComparison = {
      id,
      endedAtMs: this.#ports.nowUnixMs(),
      outcome: result === null ? "unknown" : isDifferent ? "different" : "equal",
      text: (result === null ? abortedText(reason) : this.#textOf(result)).slice(0, TEXT_MAX),
      result,
      isMended: false,
    };
    // An aborted comparison must not erase the differences that an earlier one found.
    const previous = this.#read();
    if (last.outcome === "equal" && isUnrepaired(previous)) {
      const list = `mirrorfarm replication aside ls ${this.#ports.moduleId}`;
      last.text += `. Earlier differences were overwritten without a repair: for their versions, see ${list}`;
    }
    const keepsDifferences = result === null && previous !== null && isUnrepaired(previous);
    const text = `${last.text}. The previous comparison found differences`.slice(0, TEXT_MAX);
    const kept = keepsDifferences ? { ...previous, id, endedAtMs: last.endedAtMs, text } : last;
    this.#write(kept);
    return kept;
  }

  /** Keeps the time of the last full verification, on which the schedule depends. */
  #recordRecheck(id: string, result: ComparisonResult): void {
    const previous = this.#read();
    const isDifferent = result.differences > 0;
    if (previous === null || !isUnrepaired(previous)) {
      if (isDifferent) this.#record(id, result, "");
      return;
    }
    if (result.isPartial === true || result.unsettled > 0) return;
    const text = isDifferent
      ? this.#textOf(result).slice(0, TEXT_MAX)
      : "no known difference remains";
    this.#write({ ...previous, outcome: isDifferent ? "different" : "equal", text, result });
  }

  #read(): LastComparison | null {
    if (this.#unsaved !== null) this.#write(this.#unsaved);
    return this.#unsaved ?? this.#ports.read();
  }

  /** The result stays in memory while the state disk takes no writes. */
  #write(last: LastComparison): void {
    try {
      this.#ports.write(last);
      this.#unsaved = null;
    } catch {
      this.#unsaved = last;
    }
  }

  #runningFacts(): RunningComparison | null {
    if (this.#running === null) return null;
    const { id, progress } = this.#running;
    return {
      id,
      doneFiles: progress?.filesChecked ?? 0,
      totalFiles: progress?.filesTotal ?? 0,
      doneBytes: Math.min(progress?.bytesChecked ?? 0, progress?.bytesTotal ?? 0),
      totalBytes: progress?.bytesTotal ?? 0,
      bytesPerSecond: progress?.bytesPerSecond ?? 0,
      secondsLeft: progress?.secondsLeft ?? null,
    };
  }

  #textOf(result: ComparisonResult): string {
    // `unsettled` locations kept changing. `unkept` counts versions that could not be set aside.
    const { differences, first, files, bytes, durationMs, unsettled, unkept } = result;
    const { peer, moduleId } = this.#ports;
    const unverifiedNote =
      unsettled === 0 ? "" : `; ${unsettled} locations not verified because of continuous writes`;
    const amount = `${files} files, ${(bytes / 1e6).toFixed(1)} MB in ${(durationMs / 1000).toFixed(1)} s`;
    const [difference] = first;
    if (difference === undefined) return `both copies are equal (${amount}${unverifiedNote})`;
    const count = differences >= DIFFERENCES_MAX ? `at least ${differences}` : `${differences}`;
    const more = differences === 1 ? "in one location" : `in ${count} locations, first`;
    const kept =
      unkept === 0 ? "Both versions are set aside" : "Not all versions could be set aside";
    return (
      `the copies differ ${more}: ${this.#differenceText(difference)} (${amount}${unverifiedNote}). ${kept}. ` +
      `Decide which is correct, and run: mirrorfarm replication repair ${moduleId} PATH --from NODE. ` +
      `To overwrite all of ${peer}'s copy with the primary's, run: mirrorfarm replication resync ${moduleId} --full --node ${peer}`
    );
  }

  #differenceText({ tree, path, kind, offsetBytes, lengthBytes }: FoundDifference): string {
    const { trees, peer } = this.#ports;
    const full = `${trees[tree] ?? ""}/${path}`;
    if (kind === "missing") return `${full} is missing on ${peer}`;
    if (kind === "extra") return `${full} is on ${peer} only`;
    if (kind === "attributes") return `${full} has different attributes on ${peer}`;
    if (offsetBytes === null || lengthBytes === null) return `the content of ${full}`;
    return `${full}, within bytes ${offsetBytes} to ${offsetBytes + lengthBytes}`;
  }
}

const isUnrepaired = (last: LastComparison | null): boolean =>
  last?.outcome === "different" && !last.isMended;

/** Converts the primary's result to the secondary's point of view. */
function forSecondary(result: ComparisonResult): ComparisonResult {
  const other = { missing: "extra", extra: "missing" } as const;
  const first = result.first.map((difference) =>
    difference.kind === "missing" || difference.kind === "extra"
      ? { ...difference, kind: other[difference.kind] }
      : difference,
  );
  return { ...result, first };
}

const abortedText = (reason: string): string => `comparison aborted without a result: ${reason}`;
