import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import {
  longestStallMs,
  noteStall,
  type Stall,
  timerFinding,
} from "#model/diagnostics/timer-advice.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import {
  checkTimers,
  type QuorumTimers,
  stallThresholds,
  TIMER_PROFILES,
  type TimerProfile,
  timersFromHeart,
} from "#model/quorum/timers.ts";
import type { BootMs } from "#model/shared/ids.ts";
import type { HeartbeatView } from "../../../cluster/peer/heartbeats.ts";

/** A longer stall is an outage in every profile, so it does not help to choose one. */
const MOST_TOLERANT_LIMITS = stallThresholds(TIMER_PROFILES.tolerant);

/** A mirror's timer profile, and its stalls. A view is the heartbeat thread's periodic status. */
export class TimerWatch {
  readonly #heart: MirrorConfig["heart"];
  readonly #sinceMs: BootMs;
  #profile: TimerProfile;
  #view: HeartbeatView | null = null;
  /** The last gap between views that was longer than two heartbeats. */
  #gap: Stall = { atMs: 0, lastedMs: 0 };
  #pauses: readonly Stall[] = [];
  #diskPauses: readonly Stall[] = [];

  constructor(profile: TimerProfile, heart: MirrorConfig["heart"], nowMs: BootMs) {
    this.#profile = profile;
    this.#heart = heart;
    this.#sinceMs = nowMs;
  }

  get profile(): TimerProfile {
    return this.#profile;
  }

  get takeoverMs(): number {
    const { peerLeaseMs, handicapMs } =
      this.#timersOf(this.#profile) ?? TIMER_PROFILES[this.#profile];
    return Math.round(peerLeaseMs + handicapMs);
  }

  /** The new timers; null if the profile is in use already, or conflicts with `<heart>`. */
  change(profile: TimerProfile): QuorumTimers | null {
    const timers = profile === this.#profile ? null : this.#timersOf(profile);
    if (timers !== null) this.#profile = profile;
    return timers;
  }

  /** A late view shows a pause of this machine, and a late heartbeat one of the peer or network. */
  onView(view: HeartbeatView): void {
    const last = this.#view ?? view;
    this.#view = view;
    const isSamePeer = view.peerInstanceId === last.peerInstanceId;
    const sinceHeartbeatMs = isSamePeer
      ? (view.lastHeardBootMs ?? 0) - (last.lastHeardBootMs ?? 0)
      : 0;
    const viewGapMs = view.atBootMs - last.atBootMs;
    if (viewGapMs > 2 * this.#heartbeatMs) this.#gap = { atMs: view.atBootMs, lastedMs: viewGapMs };
    this.#notePause(Math.max(viewGapMs, sinceHeartbeatMs) - this.#heartbeatMs, view.atBootMs);
  }

  /** The data thread did not run for this long. Without views in that time, the machine paused. */
  onDiskPause(lastedMs: number, atMs: BootMs): void {
    const covers = (gap: Stall): boolean =>
      gap.atMs > atMs - lastedMs / 2 &&
      gap.lastedMs > Math.max(2 * this.#heartbeatMs, lastedMs - this.#heartbeatMs);
    const openGap = { atMs, lastedMs: atMs - (this.#view?.atBootMs ?? atMs) };
    if (covers(openGap) || covers(this.#gap)) this.#notePause(lastedMs, atMs);
    else if (lastedMs <= MOST_TOLERANT_LIMITS.diskPauseMs)
      this.#diskPauses = noteStall(this.#diskPauses, { atMs, lastedMs });
  }

  finding(nowMs: BootMs): PreflightFinding {
    return timerFinding({
      active: this.#profile,
      limitsOf: (profile) => {
        const timers = this.#timersOf(profile);
        return timers && stallThresholds(timers);
      },
      longest: {
        pauseMs: longestStallMs(this.#pauses, nowMs),
        diskPauseMs: longestStallMs(this.#diskPauses, nowMs),
      },
      observedMs: nowMs - this.#sinceMs,
    });
  }

  get #heartbeatMs(): number {
    return TIMER_PROFILES[this.#profile].heartbeatMs;
  }

  #notePause(lastedMs: number, atMs: BootMs): void {
    if (lastedMs <= MOST_TOLERANT_LIMITS.pauseMs)
      this.#pauses = noteStall(this.#pauses, { atMs, lastedMs });
  }

  #timersOf(profile: TimerProfile): QuorumTimers | null {
    const checked = checkTimers(timersFromHeart(TIMER_PROFILES[profile], this.#heart));
    return checked.ok ? checked.value : null;
  }
}
