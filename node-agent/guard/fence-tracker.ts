import type { BootMs, ModuleId } from "#model/shared/ids.ts";
import type { FenceTargets, GuardedModule, GuardReport } from "../platform/fence-order.ts";

/**
 * A live agent gets this long after the end of a lease to fence the module itself. It answers no file
 * operation meanwhile, because every reply checks the lease. Like the other waits here, this one
 * begins only when a lease has ended, so no stall that the timer profile tolerates can reach it.
 */
export const LIVE_AGENT_GRACE_MS = 1_000;
/** The last report of a dead or unresponsive agent may be one interval old, and miss a renewal. */
export const DEAD_AGENT_GRACE_MS = 100;
/** An agent that sends no report for this long counts as frozen, even if its process exists. */
const REPORT_TIMEOUT_MS = 500;
/**
 * A held module is taken down if no agent adopts it within this time. It is the default `giveUpAfter`,
 * for a module without a `giveUpMs`. Nothing runs and nothing is answered meanwhile.
 */
export const HELD_MS_MAX = 30_000;
/** A new agent that already reports may still be waiting for a slow data process. */
const ADOPTING_FACTOR = 3;
/** A main thread that hangs for this much longer than `hangAfterMs` is not expected to recover. */
export const HUNG_AGENT_KILL_MS = 10_000;
/** A tick that is later than this means that the guard itself was paused. */
const TICK_LATE_MS_MAX = 450;

type Entry = {
  readonly module: GuardedModule;
  /** The module has had a lease, so a report without one now means that the lease has ended. */
  readonly hasHadLease: boolean;
  /** When the agent first reported no lease at all, as opposed to an expired one. */
  readonly leaseMissingSinceBootMs: BootMs | null;
  /** When the agent lifted its own fence in order to kill the application. Its grace restarts then. */
  readonly unfencedAtBootMs: BootMs;
  /** `held`: the guard has frozen the module. `down`: it has killed the module. */
  readonly stage: "running" | "held" | "down";
  readonly heldAtBootMs: BootMs;
  /** The agent that reported the module has died, and the next one has not reported it yet. */
  readonly isOrphan: boolean;
};

/** A period in which the guard itself was paused. */
export type Pause = { readonly fromBootMs: BootMs; readonly toBootMs: BootMs };

/** A pause gives the agent more time, so the wait for a tick must not count towards one. */
export function isPause({ fromBootMs, toBootMs }: Pause, tickMs: number): boolean {
  return toBootMs - fromBootMs - tickMs > TICK_LATE_MS_MAX;
}

/**
 * A module to fence now. `hold` freezes it, so that an agent can still resume it. `takeDown` kills
 * it, because no agent has done so in time.
 */
export type DueFence = {
  readonly moduleId: ModuleId;
  readonly targets: FenceTargets;
  readonly step: "hold" | "takeDown";
  readonly isOrphan: boolean;
};

function heldLimitMs({ module, isOrphan }: Entry, isAgentActive: boolean): number {
  return (module.giveUpMs ?? HELD_MS_MAX) * (isAgentActive && isOrphan ? ADOPTING_FACTOR : 1);
}

/** Decides from the agent's reports when the guard must fence a module. It does no I/O. */
export class FenceTracker {
  readonly #entries = new Map<ModuleId, Entry>();
  #lastReportBootMs: BootMs = Number.NEGATIVE_INFINITY;
  #hungSinceBootMs: BootMs | null = null;
  #pause: Pause | null = null;

  /**
   * The guard, and probably the whole machine, was paused. The agent could neither report nor fence
   * meanwhile, so its grace periods count from the end of the pause. A second pause does not extend
   * a deadline that has already passed.
   */
  notePause(pause: Pause): void {
    this.#pause = pause;
    const lastedMs = pause.toBootMs - pause.fromBootMs;
    const shift = (atMs: BootMs): BootMs => Math.min(atMs + lastedMs, pause.toBootMs);
    if (this.#hungSinceBootMs !== null) this.#hungSinceBootMs = shift(this.#hungSinceBootMs);
    for (const [moduleId, entry] of this.#entries) {
      this.#entries.set(moduleId, { ...entry, heldAtBootMs: shift(entry.heldAtBootMs) });
    }
  }

  /**
   * Records the agent's report. A dead agent's module keeps its entry until the new agent reports
   * it: the new agent does not know yet what is running, and the lease expires regardless.
   * Returns those that the guard has fenced, perhaps after the new agent had cleaned them up.
   */
  note(report: GuardReport, nowBootMs: BootMs): readonly ModuleId[] {
    const leftFenced: ModuleId[] = [];
    this.#lastReportBootMs = nowBootMs;
    if (!report.isMainHung) this.#hungSinceBootMs = null;
    else this.#hungSinceBootMs ??= nowBootMs;
    for (const module of report.modules) {
      const entry = this.#entries.get(module.moduleId);
      if (module.targets === null && entry?.isOrphan && entry.stage !== "running")
        leftFenced.push(module.moduleId);
      if (module.targets === null) this.#entries.delete(module.moduleId);
      else this.#entries.set(module.moduleId, this.#nextEntry(module, nowBootMs));
    }
    return leftFenced;
  }

  /** The modules that must be held or taken down now. */
  due(isAgentAlive: boolean, nowBootMs: BootMs): readonly DueFence[] {
    const isOverdue = nowBootMs - this.#afterPause(this.#lastReportBootMs) > REPORT_TIMEOUT_MS;
    const isAgentActive = isAgentAlive && !isOverdue;
    const due: DueFence[] = [];
    for (const [moduleId, entry] of this.#entries) {
      const { targets } = entry.module;
      if (targets === null || !this.#isDue(entry, isAgentActive, nowBootMs)) continue;
      const step = entry.stage === "held" ? "takeDown" : "hold";
      due.push({ moduleId, targets, step, isOrphan: entry.isOrphan });
    }
    return due;
  }

  /** Nothing is fenced, and nothing becomes due until then, even if the agent dies now. */
  isQuietUntil(untilBootMs: BootMs): boolean {
    if (this.#hungSinceBootMs !== null) return false;
    return this.#entries
      .values()
      .every((entry) => entry.stage === "running" && !this.#isDue(entry, false, untilBootMs));
  }

  /** The guard has frozen the whole module. */
  noteHeld(moduleId: ModuleId, nowBootMs: BootMs): void {
    const entry = this.#entries.get(moduleId);
    if (entry === undefined) return;
    this.#entries.set(moduleId, { ...entry, stage: "held", heldAtBootMs: nowBootMs });
  }

  /** The guard has taken the whole module down. It is fenced again only after a new lease. */
  noteFenced(moduleId: ModuleId): void {
    const entry = this.#entries.get(moduleId);
    if (entry !== undefined) this.#entries.set(moduleId, { ...entry, stage: "down" });
  }

  /** The systemd units of the modules that are held or down. */
  get fencedUnits(): readonly string[] {
    return [...this.#entries.values()]
      .filter(({ stage }) => stage !== "running")
      .flatMap(({ module }) => module.targets?.units ?? []);
  }

  /** The agent has exited, so the guard also takes charge of the modules that the agent had fenced. */
  noteAgentDied(): void {
    this.#hungSinceBootMs = null;
    for (const [moduleId, entry] of this.#entries) {
      const module = { ...entry.module, isFencedByAgent: false };
      this.#entries.set(moduleId, { ...entry, module, hasHadLease: true, isOrphan: true });
    }
  }

  /** The agent's process exists, but has been unresponsive for so long that it must be replaced. */
  isAgentUnresponsive(nowBootMs: BootMs): boolean {
    const sinceMs = this.#hungSinceBootMs;
    if (sinceMs !== null && nowBootMs - sinceMs >= HUNG_AGENT_KILL_MS) return true;
    // An agent that still reports keeps its other modules running, and resumes the held one.
    const sinceReportMs = nowBootMs - this.#afterPause(this.#lastReportBootMs);
    return [...this.#entries.values()].some(({ stage, isOrphan, module }) => {
      if (isOrphan) return false;
      if (stage === "held") return sinceReportMs > (module.pauseMs ?? 0);
      // A standing vote never expires, and only an agent can learn that its primary was deposed.
      const isLive = nowBootMs < (module.leaseUntilBootMs ?? 0);
      return isLive && sinceReportMs > (module.giveUpMs ?? HELD_MS_MAX);
    });
  }

  #isDue(entry: Entry, isAgentActive: boolean, nowBootMs: BootMs): boolean {
    const { module, hasHadLease, leaseMissingSinceBootMs, unfencedAtBootMs, stage, heldAtBootMs } =
      entry;
    if (stage === "down" || !hasHadLease) return false;
    if (isAgentActive && module.isFencedByAgent) return false;
    if (stage === "held") return nowBootMs >= heldAtBootMs + heldLimitMs(entry, isAgentActive);
    const endedAtMs = module.leaseUntilBootMs ?? leaseMissingSinceBootMs ?? 0;
    return isAgentActive
      ? nowBootMs >= Math.max(this.#afterPause(endedAtMs), unfencedAtBootMs) + LIVE_AGENT_GRACE_MS
      : nowBootMs >= endedAtMs + DEAD_AGENT_GRACE_MS;
  }

  /** Moves a time within the last pause, or just before it, to the end of that pause. */
  #afterPause(atBootMs: BootMs): BootMs {
    if (this.#pause === null) return atBootMs;
    const { fromBootMs, toBootMs } = this.#pause;
    const isInPause = fromBootMs - atBootMs <= REPORT_TIMEOUT_MS && atBootMs <= toBootMs;
    return isInPause ? toBootMs : atBootMs;
  }

  #nextEntry(module: GuardedModule, nowBootMs: BootMs): Entry {
    const previous = this.#entries.get(module.moduleId);
    const { leaseUntilBootMs } = module;
    const isLive = leaseUntilBootMs !== null && nowBootMs < leaseUntilBootMs;
    const hasNoLease = leaseUntilBootMs === null;
    const isUnfenced = previous?.module.isFencedByAgent === true && !module.isFencedByAgent;
    return {
      module,
      hasHadLease: isLive || (previous?.hasHadLease ?? false),
      leaseMissingSinceBootMs: hasNoLease ? (previous?.leaseMissingSinceBootMs ?? nowBootMs) : null,
      unfencedAtBootMs: isUnfenced ? nowBootMs : (previous?.unfencedAtBootMs ?? 0),
      stage: isLive ? "running" : (previous?.stage ?? "running"),
      heldAtBootMs: previous?.heldAtBootMs ?? 0,
      isOrphan: false,
    };
  }
}
