/** A process's credentials and signals (proc_pid_status(5)). */
import { readProc } from "./read.ts";

/** The words of a field, such as the real, effective, saved and file system id for `Uid`. */
export type ProcessStatus = (field: string) => readonly string[];

const SIGKILL_BIT = 8n;

/** Also takes a thread's ID. Null if it has exited. */
export function readStatus(processId: number): ProcessStatus | null {
  const text = readProc(`${processId}/status`);
  return text === "" ? null : parseStatus(text);
}

/** Only a newline ends a field: the kernel does not escape a carriage return in a process's name. */
export const parseStatus =
  (text: string): ProcessStatus =>
  (field) =>
    new RegExp(`(?:^|\n)${field}:([^\n]*)`).exec(text)?.[1]?.match(/[^ \t]+/g) ?? [];

/** For the hexadecimal masks of signals and capabilities. */
export const hasBit = (status: ProcessStatus, field: string, bit: bigint): boolean =>
  ((BigInt(`0x${status(field)[0] ?? 0}`) >> bit) & 1n) === 1n;

/** The process that a thread belongs to, for kernel interfaces that report thread IDs. */
export const processOfThread = (threadId: number): number =>
  Number(readStatus(threadId)?.("Tgid")[0] ?? threadId);

/** False for a suspended process, and for a killed one that is stuck in the kernel, as on a hung disk. */
export function canHandleSignals(status: ProcessStatus | null): boolean {
  if (status === null) return true;
  const isKilled = ["SigPnd", "ShdPnd"].some((field) => hasBit(status, field, SIGKILL_BIT));
  return !isKilled && status("State")[0] !== "T";
}
