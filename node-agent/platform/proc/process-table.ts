import { readdirSync, readFileSync } from "node:fs";

/** One process as /proc shows it (proc(5)). */
export type ProcessEntry = {
  readonly processId: number;
  readonly parentId: number;
  readonly sessionId: number;
  /** `R`, `S`, `D` (uninterruptible), `T` (stopped), `Z` (zombie)... */
  readonly state: string;
  /** At most 15 bytes: the kernel truncates the name (TASK_COMM_LEN). */
  readonly command: string;
};

/** The IDs of all processes that are visible in this PID namespace. */
export function processIds(): readonly number[] {
  return readdirSync("/proc")
    .filter((name) => /^[0-9]+$/.test(name))
    .map(Number);
}

/** Omits processes that exit during the scan. */
export function listProcesses(): readonly ProcessEntry[] {
  return processIds().flatMap((id) => readProcess(id) ?? []);
}

/** Null if the process has exited. */
export function readProcess(processId: number): ProcessEntry | null {
  const text = readOr(`/proc/${processId}/stat`, "");
  // The command is in parentheses and may contain some itself, so the last one ends it.
  const [opening, closing] = [text.indexOf("("), text.lastIndexOf(")")];
  if (opening < 0 || closing < opening) return null;
  const [state, parent, , session] = text.slice(closing + 2).split(" ");
  if (state === undefined || session === undefined) return null;
  return {
    processId,
    parentId: Number(parent),
    sessionId: Number(session),
    state,
    command: text.slice(opening + 1, closing),
  };
}

/** The process that a thread belongs to, for kernel interfaces that report thread IDs. */
export function processOfThread(threadId: number): number {
  const group = /^Tgid:\t(\d+)$/m.exec(readOr(`/proc/${threadId}/status`, ""))?.[1];
  return group === undefined ? threadId : Number(group);
}

/** The arguments joined by spaces; empty for kernel threads and exited processes. */
export function commandLineOf(processId: number): string {
  return readOr(`/proc/${processId}/cmdline`, "").replaceAll("\0", " ").trimEnd();
}

/** Searches the environment at the time of exec. False if it is unreadable. */
export function hasEnvironmentEntry(processId: number, entry: string): boolean {
  return readOr(`/proc/${processId}/environ`, "").split("\0").includes(entry);
}

/** `root`, its descendants, and the members of the session that it leads. */
function treeOf(root: number, table: readonly ProcessEntry[]): readonly number[] {
  const tree = new Set([root]);
  // The table is not sorted by depth, so the scan repeats until it adds nothing.
  for (let size = 0; size !== tree.size; ) {
    size = tree.size;
    for (const entry of table) {
      if (tree.has(entry.parentId) || entry.sessionId === root) tree.add(entry.processId);
    }
  }
  return [...tree];
}

/** False if the process has exited or may not be signalled. */
export function signal(processId: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(processId, name);
  } catch {
    return false;
  }
}

/** Sends SIGTERM to a script's tree and session. The result lists those that are still running. */
export function terminateTree(root: number): () => readonly number[] {
  const table = listProcesses();
  const tree = treeOf(root, table);
  let running = table.filter(({ processId }) => tree.includes(processId));
  for (const id of tree) signal(id, "SIGTERM");
  return () => {
    running = running.filter(({ processId, sessionId }) => {
      const entry = readProcess(processId);
      // A process in another session may have reused the ID.
      return entry?.sessionId === sessionId && entry.state !== "Z";
    });
    return running.map(({ processId }) => processId);
  };
}

const ROUNDS_MAX = 5;

/**
 * Kills a script and all processes in its tree or session. All are stopped before any is killed,
 * because a child whose parent dies first is reparented and leaves the tree.
 */
export function killTree(root: number): void {
  let tree = treeOf(root, listProcesses());
  for (let round = 1; round <= ROUNDS_MAX; round += 1) {
    for (const id of tree) signal(id, "SIGSTOP");
    const rescanned = treeOf(root, listProcesses());
    if (rescanned.length === tree.length) break;
    tree = rescanned;
  }
  for (const id of tree) signal(id, "SIGKILL");
}

function readOr(path: string, otherwise: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return otherwise;
  }
}
