import type { BootMs } from "#model/shared/ids.ts";
import { processOfThread } from "../../platform/proc/process-status.ts";
import { readProcess } from "../../platform/proc/process-table.ts";
import type { EngineEvent } from "../engine-port.ts";

/** A process that keeps retrying must not fill the log. */
const REPORT_INTERVAL_MS = 60_000;

/** Reports a process that tried to change a secondary's copy, at most once a minute. */
export class RefusedWrites {
  readonly #nowMs: () => BootMs;
  readonly #emit: (event: EngineEvent) => void;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: () => BootMs, emit: (event: EngineEvent) => void) {
    this.#nowMs = nowMs;
    this.#emit = emit;
  }

  /** Call before replying, because the process may exit afterwards. */
  note(threadId: number, operation: string): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#reportedMs < REPORT_INTERVAL_MS) return;
    this.#reportedMs = nowMs;
    const processId = processOfThread(threadId);
    const name = readProcess(processId)?.command ?? "a process";
    this.#emit({ kind: "writeRefused", process: `${name} (${processId})`, operation });
  }
}
