import { constants, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describeError } from "#model/shared/describe-error.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { AgentHost } from "../ports/host.ts";
import { STOP_MESSAGE } from "./installation.ts";
import { onProcessExit } from "./processes.ts";

/** libuv's UV_FS_O_EXLOCK: opens without sharing, until the process ends. */
const EXCLUSIVE = 0x10000000;
const LOCK_ATTEMPTS_MAX = 20;
const LOCK_RETRY_MS = 100;

async function lockState(stateDirectory: string): Promise<Result<null, string>> {
  for (let attempt = 0; attempt < LOCK_ATTEMPTS_MAX; attempt += 1) {
    try {
      openSync(
        join(stateDirectory, "agent.lock"),
        constants.O_CREAT | constants.O_RDWR | EXCLUSIVE,
      );
      return ok(null);
    } catch (error) {
      const isHeld = error instanceof Error && "code" in error && error.code === "EBUSY";
      if (!isHeld) return err(`cannot lock ${stateDirectory}: ${describeError(error)}`);
    }
    await sleep(LOCK_RETRY_MS);
  }
  return err(`another agent is using ${stateDirectory}`);
}

export const windowsAgentHost: AgentHost = {
  // QueryPerformanceCounter: shared by all processes, never stepped, and counts through sleep.
  bootMs: () => Number(process.hrtime.bigint()) / 1e6,
  lockState,
  onProcessExit,
  onStarting() {
    process.on("message", (message) => {
      // As with the signal, an agent that has no handler yet just exits.
      if (message === STOP_MESSAGE && !process.emit("SIGTERM", "SIGTERM")) process.exit(0);
    });
  },
};
