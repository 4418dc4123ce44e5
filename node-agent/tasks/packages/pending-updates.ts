/** Counts a machine's pending security updates, and again only after its packages or their lists have changed. */
import { readFileSync } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { SecurityUpdates } from "#model/contract/status/machine.ts";
import { insideCommand, withTimeout } from "../../modules/machine/enter-machine.ts";
import { findRunningMachine, type RunningMachine } from "../../modules/machine/running-machine.ts";
import { toolOutput } from "../../platform/exec-file.ts";
import { processLink } from "../../platform/proc/links.ts";

const SCRIPT = join(import.meta.dirname, "count-security-updates.sh");
const INPUTS = [
  "/var/lib/dpkg/status",
  "/var/lib/apt/lists",
  "/var/lib/rpm/rpmdb.sqlite",
  "/var/lib/rpm/Packages",
  "/var/cache/dnf/last_makecache",
];
const POLL_MS = 10_000;
const COUNT = { timeout: 5 * 60_000, killSignal: "SIGKILL" } as const;

async function stampOf({ initId }: RunningMachine): Promise<string> {
  const times = [];
  for (const path of INPUTS)
    times.push((await stat(processLink(initId, "root") + path).catch(() => null))?.mtimeMs);
  return times.join();
}

async function count(machine: RunningMachine): Promise<SecurityUpdates | undefined> {
  const program = ["nice", "-n19", "sh", "-c", readFileSync(SCRIPT, "utf8")];
  const command = insideCommand(machine, withTimeout(COUNT.timeout, program));
  const [, updates, seconds] =
    /^(\d{1,6}) (\d{1,11})$/mu.exec(await toolOutput(command, COUNT)) ?? [];
  return updates === undefined
    ? undefined
    : { count: Number(updates), listedAtMs: 1_000 * Number(seconds) };
}

export class PendingUpdates {
  readonly #moduleId: string;
  readonly #onChanged: () => void;
  #value: SecurityUpdates | undefined;
  #stamp = { seen: "", counted: "" };
  #isPolling = false;

  constructor(moduleId: string, onChanged: () => void) {
    this.#moduleId = moduleId;
    this.#onChanged = onChanged;
  }

  /** Undefined while the number is unknown. A call starts the watch, which ends with the machine. */
  read(): SecurityUpdates | undefined {
    if (!this.#isPolling) void this.#poll();
    return this.#value;
  }

  async #poll(): Promise<void> {
    const machine = findRunningMachine(this.#moduleId);
    this.#isPolling = machine !== null;
    const before = this.#value;
    const stamp = machine === null ? "" : await stampOf(machine);
    const { seen, counted } = this.#stamp;
    if (stamp !== counted) this.#value = undefined;
    // A package manager that is still at work changes the stamp again.
    const isDue = stamp === seen && stamp !== counted;
    if (machine !== null && isDue) this.#value = await count(machine).catch(() => undefined);
    this.#stamp = { seen: stamp, counted: isDue ? stamp : stamp === counted ? counted : "" };
    if (this.#value !== before) this.#onChanged();
    if (machine !== null) setTimeout(() => void this.#poll(), POLL_MS).unref();
  }
}
