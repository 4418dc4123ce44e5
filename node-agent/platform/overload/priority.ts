import { setPriority } from "node:os";
import { systemCall } from "../linux/library.ts";
import { readProcess, threadsOf, tuneProcess } from "../proc/process-table.ts";

/** 87 times the weight of a normal thread, within the normal scheduling class. */
const NICE = -20;
/** SCHED_OTHER | SCHED_RESET_ON_FORK: new threads and processes start at nice 0 (sched(7)). */
const NOT_INHERITED = 0x4000_0000;
const setScheduler = systemCall<[thread: number, policy: number, parameters: Uint8Array]>(
  "int sched_setscheduler(int, int, void *)",
);

/** Gives the existing threads of a process CPU priority, if this process has CAP_SYS_NICE. */
export function prioritize(processId: number): void {
  if (process.platform !== "linux") return;
  for (const thread of threadsOf(processId)) {
    try {
      if (setScheduler(thread, NOT_INHERITED, new Uint8Array(4)) >= 0) setPriority(thread, NICE);
    } catch {
      // The thread has exited, or the privilege is missing, as in a container.
    }
  }
  // Without the cgroup CPU controller, nice values only count within a session.
  if (readProcess(processId)?.sessionId === processId) tuneProcess(processId, "autogroup", NICE);
}

/** A child inherits the agent's protection from the OOM killer unless it is reset. */
export const resetOomScore = (processId: number): void =>
  tuneProcess(processId, "oom_score_adj", 0);
