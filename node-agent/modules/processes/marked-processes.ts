import { setTimeout as sleep } from "node:timers/promises";
import {
  hasEnvironmentEntry,
  processIds,
  readProcess,
  signal,
} from "../../platform/proc/process-table.ts";
import type { Containment, ContainmentOutcome } from "./containment.ts";

const POLL_MS = 10;
const VARIABLE = "MIRRORFARM_CONTAINMENT";

/**
 * The fallback for a machine without a usable cgroup. An environment variable marks each process,
 * and children inherit it. A program that clears its environment escapes.
 */
export function openMarkedProcesses(
  instance: string,
  moduleId: string,
  reason: string,
): Containment {
  return new MarkedProcesses(`${instance}/${moduleId}`, reason);
}

class MarkedProcesses implements Containment {
  readonly kind = "marked";
  readonly cgroupPath = null;
  readonly warnings: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly #entry: string;

  constructor(mark: string, reason: string) {
    this.environment = { [VARIABLE]: mark };
    this.#entry = `${VARIABLE}=${mark}`;
    this.warnings = [
      `Processes are found by their environment, not by a cgroup (${reason}): ` +
        "a program that clears its environment cannot be stopped when this node is fenced.",
    ];
  }

  wrap(command: readonly string[]): readonly string[] {
    return command;
  }

  processIds(): readonly number[] {
    return processIds().filter(
      (id) =>
        id !== process.pid &&
        hasEnvironmentEntry(id, this.#entry) &&
        readProcess(id)?.state !== "Z",
    );
  }

  isEmpty(): boolean {
    return this.processIds().length === 0;
  }

  async freeze(waitMsMax: number): Promise<ContainmentOutcome> {
    const running = () =>
      this.processIds().filter((id) => !["T", "t"].includes(readProcess(id)?.state ?? "T"));
    return await this.#repeat("SIGSTOP", waitMsMax, running);
  }

  thaw(): void {
    for (const id of this.processIds()) signal(id, "SIGCONT");
  }

  async kill(waitMsMax: number): Promise<ContainmentOutcome> {
    return await this.#repeat("SIGKILL", waitMsMax, () => this.processIds());
  }

  remove(): void {}

  /** Signals the remaining processes until none is left. The next pass finds any that forked. */
  async #repeat(
    name: NodeJS.Signals,
    waitMsMax: number,
    remainingIds: () => readonly number[],
  ): Promise<ContainmentOutcome> {
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      const ids = remainingIds();
      if (ids.length === 0) return { isComplete: true, stuckProcessIds: [] };
      if (waitedMs >= waitMsMax) return { isComplete: false, stuckProcessIds: ids };
      for (const id of ids) signal(id, name);
      await sleep(POLL_MS);
    }
  }
}
