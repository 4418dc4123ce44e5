import { done, failed, type Outcome, unknown } from "../../platform/reports/outcome.ts";
import type { ApplicationMonitor } from "./application-monitor.ts";

const POLL_MS = 1_000;
/** How long a command waits while no script runs and no application starts. */
const IDLE_MS_MAX = 60_000;

type PendingCommand = {
  /** Null while undecided. `idleMs` is how long there has been no progress. */
  outcome(idleMs: number): Outcome | null;
  /** The script or checker being waited for; null if there is none. */
  progress(): string | null;
  why(): string;
};

/** Waits for a command's first outcome. A checker's restart may change a later one at once. */
export async function awaitOutcome(
  module: { until(isTrue: () => boolean, limitMs: number): Promise<boolean> },
  limitMs: number,
  command: PendingCommand,
): Promise<Outcome> {
  let outcome: Outcome | null = null;
  let idleMs = 0;
  const isDecided = (): boolean => {
    outcome ??= command.outcome(idleMs);
    return outcome !== null;
  };
  for (let remainingMs = limitMs; !isDecided() && remainingMs > 0 && idleMs < IDLE_MS_MAX;) {
    await module.until(isDecided, Math.min(POLL_MS, remainingMs));
    remainingMs -= POLL_MS;
    idleMs = command.progress() === null ? idleMs + POLL_MS : 0;
  }
  return outcome ?? unknown(`not finished yet: ${command.progress() ?? command.why()}`);
}

/** The outcome of a start on this node; null while the application is neither up nor failed. */
export function startOutcome(application: ApplicationMonitor, success: string): Outcome | null {
  const error = application.stopCause ?? application.error;
  if (error !== null) return failed(error);
  return application.status.kind === "up" ? done(success) : null;
}
