import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { listProc, readProc, readProcAsync, readProcLink } from "./read.ts";

/** One process as /proc shows it (proc(5)). */
export type ProcessEntry = {
  readonly processId: number;
  readonly parentId: number;
  readonly sessionId: number;
  /** `R`, `S`, `D` (uninterruptible), `T` (stopped), `Z` (zombie)... */
  readonly state: string;
  /** At most 15 bytes: the kernel truncates the name (TASK_COMM_LEN). */
  readonly command: string;
  readonly hasTerminal: boolean;
  /** CPU time in user mode. A tick is 10 ms. */
  readonly userTicks: number;
  /** Since boot. Distinguishes the process from a later one with its ID. */
  readonly startTicks: number;
  /** False while the process exits or executes a program, when its environment also reads as empty. */
  readonly hasEmptyEnvironment: boolean;
};

/** The IDs of all processes that are visible in this PID namespace. */
export function processIds(): readonly number[] {
  return readdirSync("/proc")
    .filter((name) => /^[0-9]+$/.test(name))
    .map(Number);
}

export const hasProcess = (processId: number | "self"): boolean => existsSync(`/proc/${processId}`);

/** Omits processes that exit during the scan. */
export function listProcesses(): readonly ProcessEntry[] {
  return processIds().flatMap((id) => readProcess(id) ?? []);
}

/** Null if the process has exited. */
export const readProcess = (processId: number): ProcessEntry | null =>
  parseStat(readProc(`${processId}/stat`, "latin1"));

export function parseStat(text: string): ProcessEntry | null {
  // The command is in parentheses and may contain some itself, so the last one ends it.
  const [opening, closing] = [text.indexOf("("), text.lastIndexOf(")")];
  if (opening < 0 || closing < opening) return null;
  const fields = text.slice(closing + 2).split(" ");
  // Numbered as in proc_pid_stat(5).
  const field = (number: number): number => Number(fields[number - 3]);
  return {
    processId: Number(text.slice(0, opening)),
    parentId: field(4),
    sessionId: field(6),
    state: fields[0] ?? "",
    command: text.slice(opening + 1, closing),
    hasTerminal: field(7) > 0,
    userTicks: field(14),
    startTicks: field(22),
    hasEmptyEnvironment: field(50) > 0 && field(50) === field(51),
  };
}

export const threadsOf = (processId: number): number[] => listProc(`${processId}/task`).map(Number);

/** Empty if the process has exited. */
export const commandOf = (processId: number): string => readProc(`${processId}/comm`).trim();

/** Ends in " (deleted)" once the file is replaced. Empty if the process has exited. */
export const programOf = (processId: number): string => readProcLink(`${processId}/exe`);

/** Runs the program of a process, even if its file has been deleted. */
export const programPathOf = (processId: number): string => `/proc/${processId}/exe`;

/** The process's program has been replaced since it started, or is the Node of another release. */
export function hasReplacedProgram(processId: number): boolean {
  const program = programOf(processId);
  const isOtherRelease = program.endsWith("/libexec/node") && program !== process.execPath;
  return isOtherRelease || program.endsWith(" (deleted)");
}

export const readArguments = async (processId: number): Promise<string[]> =>
  (await readProcAsync(`${processId}/cmdline`)).split("\0");

/** The entries at the time of exec, separated by NUL. Null if they are unreadable. */
export const readEnvironment = (processId: number): Promise<string | null> =>
  readFile(`/proc/${processId}/environ`, "latin1").catch(() => null);

/** The arguments joined by spaces; empty for kernel threads and exited processes. */
export function commandLineOf(processId: number): string {
  return readProc(`${processId}/cmdline`, "latin1").replaceAll("\0", " ").trimEnd();
}

/** Like `readEnvironment`, but blocks. Empty if it is unreadable. */
export const environmentOf = (processId: number): string => readProc(`${processId}/environ`);

/** The AppArmor profile or SELinux context. Empty without either. */
export const securityLabelOf = (processId: number): string =>
  readProc(`${processId}/attr/current`).replaceAll("\0", "").trim();

export const hasEnvironmentEntry = (processId: number, entry: string): boolean =>
  environmentOf(processId).split("\0").includes(entry);

/** Does nothing if the process has exited, or the privilege is missing, as in a container. */
export function tuneProcess(id: number, name: "autogroup" | "oom_score_adj", value: number): void {
  try {
    if (process.platform === "linux") writeFileSync(`/proc/${id}/${name}`, `${value}`);
  } catch {
    // Neither setting affects correctness.
  }
}

/** `root`, its descendants, and the members of the session that it leads. */
function treeOf(root: number, table: readonly ProcessEntry[]): readonly number[] {
  const tree = new Set([root]);
  // The table is not sorted by depth, so the scan repeats until it adds nothing.
  for (let size = 0; size !== tree.size;) {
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
