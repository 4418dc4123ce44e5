import { setTimeout as sleep } from "node:timers/promises";
import { readProcess, signal } from "../../platform/proc/process-table.ts";

const EXIT_MS_MAX = 1_000;
const KILLED_MS_MAX = 5_000;
const POLL_MS = 10;

/** Waits for a process to exit, and kills it if it does not. False if it still exists. */
export async function endOf(processId: number): Promise<boolean> {
  if (await hasEnded(processId, EXIT_MS_MAX)) return true;
  return await kill(processId);
}

/** False if the process still exists, as it does while it is blocked on a dead disk. */
export async function kill(processId: number): Promise<boolean> {
  signal(processId, "SIGKILL");
  return await hasEnded(processId, KILLED_MS_MAX);
}

async function hasEnded(processId: number, timeoutMs: number): Promise<boolean> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const state = readProcess(processId)?.state;
    if (state === undefined || state === "Z") return true;
    if (waitedMs >= timeoutMs) return false;
    await sleep(POLL_MS);
  }
}
