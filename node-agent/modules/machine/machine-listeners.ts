/** Watches which ports a machine listens on, and whether it reboots. It starts no program while idle. */
import { CLOSED_PORT_MS } from "#model/checking/expected-ports.ts";
import { BOOT_MS_MAX } from "#model/machine/boot-plan.ts";
import { listenersOf } from "../../platform/proc/listeners.ts";
import { systemStateIn } from "../../platform/systemd/tools.ts";
import { insideCommand } from "./enter-machine.ts";
import { findRunningMachine } from "./running-machine.ts";

const POLL_MS = 2_000;
const PORTS_MAX = 1_024;

export class MachineListeners {
  /** Sorted. Empty while the machine does not run. */
  ports: readonly number[] = [];
  /** From a shutdown that began inside until the end of the next boot. */
  isRebooting = false;
  readonly #moduleId: string;
  readonly #nowMs: () => number;
  #init: number | null = null;
  #initSinceMs = 0;
  #suspectedUntilMs = 0;
  #nextPollAtMs = 0;
  #resets = 0;

  constructor(moduleId: string, nowMs: () => number) {
    this.#moduleId = moduleId;
    this.#nowMs = nowMs;
  }

  /** The agent itself stops or starts the machine. */
  reset(): void {
    this.#resets += 1;
    this.ports = [];
    this.isRebooting = false;
    this.#init = null;
    this.#suspectedUntilMs = 0;
  }

  /** Call it regularly while the machine should run. Never rejects. */
  async poll(): Promise<void> {
    if (this.#nowMs() < this.#nextPollAtMs) return;
    this.#nextPollAtMs = Number.POSITIVE_INFINITY;
    // A failed read shows nothing, and the next poll repeats it.
    await this.#read().catch(() => undefined);
    this.#nextPollAtMs = this.#nowMs() + (this.isRebooting ? POLL_MS / 2 : POLL_MS);
  }

  async #read(): Promise<void> {
    const resets = this.#resets;
    const machine = findRunningMachine(this.#moduleId);
    const init = machine?.initId ?? null;
    const listeners = init === null ? [] : await listenersOf(init, "tcp");
    const ports = [...new Set(listeners.map(({ port }) => port))]
      .sort((a, b) => a - b)
      .slice(0, PORTS_MAX);
    if (resets !== this.#resets) return;
    const nowMs = this.#nowMs();
    if (this.ports.some((port) => !ports.includes(port)))
      this.#suspectedUntilMs = nowMs + CLOSED_PORT_MS;
    this.isRebooting ||= this.#init !== null && init !== this.#init;
    if (init !== this.#init) this.#initSinceMs = nowMs;
    this.#init = init;
    this.ports = ports;
    if (machine === null || !(this.isRebooting || nowMs < this.#suspectedUntilMs)) return;
    const state = await systemStateIn(insideCommand(machine, []));
    if (resets !== this.#resets) return;
    const isBootOver = nowMs - this.#initSinceMs > BOOT_MS_MAX && state === "starting";
    if (state === "stopping") this.isRebooting = true;
    else if (isBootOver || ["running", "degraded", "maintenance"].includes(state))
      this.isRebooting = false;
  }
}
