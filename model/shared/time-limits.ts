/**
 * The bounds of work that no lease, fence or failure detection waits for. They end only work that
 * hangs: a busy server is the normal case. Each leaves time for the one before it to report.
 */

/** One program or search. */
export const PROGRAM_MS_MAX = 10 * 60_000;
/** An inspection, a job step, or other work that runs several programs. */
export const WORK_MS_MAX = 30 * 60_000;
/** All repetitions of a resumable request. */
export const RESUME_MS_MAX = 60 * 60_000;

/** One request to the control plane. API Gateway ends it after 29 s, so longer work is polled. */
export const REQUEST_MS_MAX = 30_000;
