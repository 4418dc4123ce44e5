import type { NodeTimers } from "../../platform/clock.ts";
import type { Leftover } from "./application-processes.ts";
import { FlushWatch } from "./flush-watch.ts";
import type { StopAttempt } from "./life-cycle.ts";

/** A stop script often only sends a signal: the application gets this long before SIGTERM. */
const STOP_GRACE_MS = 10_000;
const FORCE_GRACE_MS = 2_000;
/** The time to exit, or to begin a flush, after SIGTERM. */
const SIGTERM_GRACE_MS = 2_000;
const KILL_WAIT_MS = 3_000;
const RETRY_MS = 10_000;
const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1_000;
const NAMES_MAX = 5;

export type StopPorts = {
  readonly timers: NodeTimers;
  /** The module's `nicestoptimeout`. */
  readonly stopTimeoutMs: number;
  leftovers(): Promise<readonly Leftover[]>;
  isClosed(): boolean;
  log(text: string): void;
  /** Names what cannot be killed; null once it is gone. */
  onBlocked(names: string | null): void;
};

/** Resolves when the application is gone, escalating from stop scripts to SIGTERM, `force`, SIGKILL. */
export async function ensureStopped(attempt: StopAttempt, ports: StopPorts): Promise<void> {
  const graceMs = attempt.result === "succeeded" ? STOP_GRACE_MS : 0;
  let alive = await (attempt.result === "failed"
    ? waitForExit(ports, 0)
    : waitForStop(ports, graceMs));
  // After a failure `force` always runs: it may stop something that the agent cannot see.
  const needsForce = alive.length > 0 || attempt.result === "failed";
  if (needsForce && attempt.force !== null && !ports.isClosed()) {
    const result = await attempt.force();
    alive = await waitForExit(ports, result === "succeeded" ? FORCE_GRACE_MS : 0);
  }
  if (alive.length > 0)
    ports.log(`Killing ${namesOf(alive)}: still running after the stop scripts`);
  for (let round = 0; alive.length > 0; round += 1) {
    const killed = new Set<string>();
    for (const leftover of alive) if (await leftover.kill()) killed.add(leftover.name);
    // A killed process that is stuck in the kernel, as on a hung disk, never runs its code again.
    alive = await waitForExit(ports, round < 2 ? KILL_WAIT_MS : RETRY_MS);
    alive = alive.filter(({ name }) => !killed.has(name));
    if (round > 0) ports.onBlocked(alive.length === 0 ? null : namesOf(alive));
  }
}

/**
 * Waits for the grace period, and then up to the stop timeout while a unit is stopping or a process
 * is flushing. Idle processes get SIGTERM, and 12 s in all: the service is down during this wait.
 */
async function waitForStop(ports: StopPorts, graceMs: number): Promise<readonly Leftover[]> {
  const flushes = new FlushWatch();
  let deadlineMs: number | null = null;
  let hasLoggedWait = false;
  const signalled = new Set<string>();
  return await waitForExit(ports, graceMs + ports.stopTimeoutMs, (alive, waitedMs) => {
    if (alive.length === 0) return false;
    const isBusy = flushes.isFlushing(alive, waitedMs) || alive.some((one) => one.isStopping);
    if (waitedMs < graceMs) return true;
    if (isBusy) {
      if (!hasLoggedWait)
        ports.log(
          `Waiting for ${namesOf(alive)}: still stopping or writing after the stop scripts`,
        );
      hasLoggedWait = true;
      return true;
    }
    const idle = alive.filter(({ terminate }) => terminate !== undefined);
    for (const { name, terminate } of idle.filter((one) => !signalled.has(one.name))) {
      ports.log(`Sending SIGTERM to ${name}: still running after the stop scripts`);
      signalled.add(name);
      terminate?.();
    }
    // Set once, so that a process which keeps forking cannot extend it.
    deadlineMs ??= Math.max(waitedMs, STOP_GRACE_MS) + SIGTERM_GRACE_MS;
    return idle.length > 0 && waitedMs < deadlineMs;
  });
}

async function waitForExit(
  ports: StopPorts,
  limitMs: number,
  isPending: (alive: readonly Leftover[], waitedMs: number) => boolean = (alive) =>
    alive.length > 0,
): Promise<readonly Leftover[]> {
  for (let waitedMs = 0; ;) {
    const alive = await ports.leftovers();
    // Once the module is closed, its processes may be those of its next instance.
    if (ports.isClosed()) return [];
    if (!isPending(alive, waitedMs) || waitedMs >= limitMs) return alive;
    const delayMs = Math.min(POLL_MS_MIN + waitedMs, POLL_MS_MAX, limitMs - waitedMs);
    await new Promise<void>((resolve) => ports.timers.after(delayMs, resolve));
    waitedMs += delayMs;
  }
}

function namesOf(leftovers: readonly Leftover[]): string {
  const names = leftovers.slice(0, NAMES_MAX).map(({ name }) => name);
  const more = leftovers.length - names.length;
  return `${names.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
