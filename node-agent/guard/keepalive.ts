import { signal } from "../platform/proc/process-table.ts";

/** Ignored by default, so it cannot harm a parent that is no guard. */
export const KEEPALIVE_SIGNAL = "SIGURG";
const INTERVAL_MS = 1_000;

/** Shows the guard that an agent which was asked to exit is waiting for its modules, and not hung. */
export function sendKeepalives(limitMs = Number.POSITIVE_INFINITY): () => void {
  const endMs = performance.now() + limitMs;
  const guardId = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === guardId && performance.now() < endMs) signal(guardId, KEEPALIVE_SIGNAL);
  }, INTERVAL_MS).unref();
  return () => clearInterval(timer);
}
