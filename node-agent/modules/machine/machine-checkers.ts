/** The two checkers of a machine. While nothing changes, they read only /sys and /proc. */
import { statfs } from "node:fs/promises";
import { insidePortsOf, type MachineSpec } from "#model/machine/machine-spec.ts";
import { machineStatusText } from "#model/machine/machine-status.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { replaceFile } from "../../platform/files/replace-file.ts";
import { processLink } from "../../platform/proc/links.ts";
import { listenersOf } from "../../platform/proc/listeners.ts";
import { showUnit } from "../../platform/systemd/unit-properties.ts";
import { busy, type CheckResult, down, unknown, up } from "../checkers/checker.ts";
import { InsideState } from "./inside-state.ts";
import { pathsOf, RUNTIME } from "./machine-paths.ts";
import { errorsOf, findRunningMachine } from "./running-machine.ts";

export class MachineCheckers {
  readonly #spec: MachineSpec;
  readonly #inside = new InsideState();
  readonly #whyCutOff: () => string | null;

  constructor(spec: MachineSpec, whyCutOff: () => string | null) {
    this.#spec = spec;
    this.#whyCutOff = whyCutOff;
  }

  close(): void {
    this.#inside.close();
  }

  /** Fails if only a restart can help. It runs nothing inside, which may be slow. */
  async checkMachine(timeout: number): Promise<CheckResult> {
    const machine = findRunningMachine(this.#spec.moduleId);
    if (machine === null) return await this.#explainAbsence(timeout);
    const errors = errorsOf(machine);
    if (Number.isNaN(errors)) return unknown("the machine's file system reports no state");
    // One I/O error aborts the journal, and the units stay active on a read-only root.
    if (errors > 0) return down("the machine's file system has an error, and is read-only");
    const reason = this.#whyCutOff();
    return reason === null ? up("running") : down(reason);
  }

  async #explainAbsence(timeout: number): Promise<CheckResult> {
    const { unit, moduleId, image } = this.#spec;
    const value = await showUnit(unit, ["ActiveState", "SubState"], { timeout });
    // systemd would wait for the killed writers of a frozen root until the unit's time limit.
    if (value("SubState").endsWith("-sigkill")) {
      const env = { ...process.env, SAFEMODULE: moduleId, MACHINE_IMAGE: image };
      await runProgram(process.execPath, [RUNTIME, "thaw"], { env, timeout });
    }
    const state = value("ActiveState");
    if (state === "") return busy("systemd has not reported the machine's state");
    if (["active", "activating", "deactivating"].includes(state))
      return busy("the machine is rebooting");
    const detail = `the machine has stopped: see journalctl -u ${unit.replace(/\.service$/u, "")}`;
    return { ...down(detail), isPoweredOff: true };
  }

  /** Fails if clients are not served. Only the machine's own systemd acts on that. */
  async checkServices(timeout: number): Promise<CheckResult> {
    const { moduleId } = this.#spec;
    const machine = findRunningMachine(moduleId);
    if (machine === null) return down("the machine is not running");
    const { state, failedUnits } = await this.#inside.read(machine, timeout);
    if (!["running", "degraded", "starting"].includes(state))
      return down(`the machine's systemd reports: ${state}`);
    // ext4 answers this from memory.
    const { bsize, blocks, bavail, files, ffree } = await statfs(
      processLink(machine.initId, "root"),
    );
    replaceFile(
      pathsOf(moduleId).status,
      machineStatusText([bsize, blocks, bavail, files, ffree], failedUnits),
      {},
    );
    // A connection would fill the servers' logs.
    const listeners = await listenersOf(machine.initId, "tcp");
    const closed = insidePortsOf(this.#spec).find(
      (port) => !listeners.some((one) => one.port === port),
    );
    return closed === undefined
      ? up(state)
      : down(`nothing listens on port ${closed} in the machine`);
  }
}
