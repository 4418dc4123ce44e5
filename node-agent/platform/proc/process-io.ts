/** A process's I/O counters (proc_pid_io(5)), and whether it is waiting for a disk. */
import { parseStatus } from "./process-status.ts";
import { parseStat, threadsOf } from "./process-table.ts";
import { readProc, readProcAsync } from "./read.ts";

export type Writes = { readonly bytes: number; readonly calls: number };

export type ProcessIo = {
  /** Write calls to any kind of file, including those of exited children. */
  readonly writes: Writes;
  /** Without the children, whose output a polling script passes through pipes. */
  readonly ownWrites: Writes;
  /** Read from a disk or dirtied in the page cache. Covers mapped files, but not all FUSE files. */
  readonly diskBytes: number;
  /** A long fsync moves no counter. */
  readonly isBlocked: boolean;
};

const THREADS_MAX = 512;
/** Unlike a wait for a disk, the wait for a FUSE reply is interruptible. */
const FUSE_WAIT = /request_wait_answer|fuse_simple_request/;

const counterOf = (text: string, name: string): number =>
  Number(new RegExp(`^${name}: (\\d+)$`, "m").exec(text)?.[1] ?? 0);

const writesOf = (texts: readonly string[]): Writes => ({
  bytes: texts.reduce((sum, text) => sum + counterOf(text, "wchar"), 0),
  calls: texts.reduce((sum, text) => sum + counterOf(text, "syscw"), 0),
});

export function readProcessIo(processId: number): ProcessIo {
  const total = readProc(`${processId}/io`);
  const threads = threadsOf(processId)
    .slice(0, THREADS_MAX)
    .map((id) => `${processId}/task/${id}`);
  return {
    writes: writesOf([total]),
    ownWrites: writesOf(threads.map((thread) => readProc(`${thread}/io`))),
    diskBytes: counterOf(total, "read_bytes") + counterOf(total, "write_bytes"),
    isBlocked: threads.some(isWaitingForDisk),
  };
}

function isWaitingForDisk(thread: string): boolean {
  const waitsIn = readProc(`${thread}/wchan`);
  // A parent's wait in vfork is uninterruptible too.
  if (/fork|kernel_clone/.test(waitsIn)) return false;
  return FUSE_WAIT.test(waitsIn) || parseStatus(readProc(`${thread}/status`))("State")[0] === "D";
}

/** The bytes read and the CPU ticks used so far; NaN if the process has exited. */
export async function readProgress(processId: number): Promise<{ bytes: number; ticks: number }> {
  const io = await readProcAsync(`${processId}/io`);
  const ticks = parseStat(await readProcAsync(`${processId}/stat`))?.userTicks ?? Number.NaN;
  return { bytes: io === "" ? Number.NaN : counterOf(io, "rchar"), ticks };
}
