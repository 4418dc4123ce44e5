/**
 * In a reload, the next agent loads its code while the previous one still renews the leases. On an
 * overloaded node, loading takes half of the time that a lease lasts.
 */
import { readSync, writeSync } from "node:fs";
import { signal } from "../platform/proc/process-table.ts";

export const PRELOAD_OPTION = "preload";
/** The next agent's line to the guard. */
export const LOADED_LINE = "loaded";
/** The guard's reply, once the previous agent has exited. */
export const START_BYTE = "\n";

/** Blocks until the guard lets this agent start. False if the guard has exited instead. */
export function awaitStart(guardDescriptor: number): boolean {
  try {
    writeSync(guardDescriptor, `${LOADED_LINE}\n`);
    return readSync(guardDescriptor, Buffer.alloc(START_BYTE.length)) > 0;
  } catch {
    return false;
  }
}

const GUARD_ID = process.ppid;
let isReloadRequested = false;

/** Asks the guard to replace this agent. A repeated request would restart the loading. */
export function requestReload(): void {
  if (isReloadRequested || process.ppid !== GUARD_ID) return;
  isReloadRequested = true;
  signal(GUARD_ID, "SIGHUP");
}
