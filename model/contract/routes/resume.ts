/**
 * A request to a resumable route may need more time on a node than one request has. If it has a
 * resume key, it then fails with `inProgress`, and the client repeats it with the same key. The
 * node does the work once for each key, so the control plane stores nothing between the requests.
 */
export const RESUME_HEADER = "resume-key";
export const RESUME_PAUSE_MS = 500;
