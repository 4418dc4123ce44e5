import type { ModuleConfig } from "#model/module/config.ts";
import { readProcess, signal } from "../../platform/proc/process-table.ts";
import type { Systemd } from "../../platform/systemd/unit-control.ts";
import { freezeCgroup } from "./cgroup.ts";
import type { Containment } from "./containment.ts";
import { keepFrozen, stopKeepingFrozen } from "./frozen-units.ts";
import { killEachProcess } from "./kill-cgroup.ts";
import type { MountUser } from "./mount-users.ts";
import { type MountUsers, scanMountUsers } from "./scan-mount-users.ts";
import { setUnitsFrozen, unitCgroups } from "./unit-cgroups.ts";
import { unitName } from "./unit-facts.ts";
import { expandUnits } from "./unit-scopes.ts";

export type FenceOptions = {
  readonly containment: Containment;
  /** Mount points of the replicated directories. Called at each use, because they change. */
  mountPoints(): readonly string[];
  /** systemd units that the module's scripts start. */
  readonly units: readonly string[];
  /** Null on a machine without systemd. */
  readonly systemd: Systemd | null;
  /** The agent and its guard, which have the directories beneath the mounts open. Never signalled. */
  sparedProcessIds(): readonly number[];
  readonly findMountUsers?: (paths: readonly string[], waitMsMax: number) => Promise<MountUsers>;
};

export type FenceReport = {
  /** All of the module's processes are frozen, or gone after a kill. */
  readonly isComplete: boolean;
  /** One message for each process or unit that could not be stopped. */
  readonly problems: readonly string[];
  /** The processes outside the containment that use the replicated directories. */
  readonly otherProcessIds: readonly number[];
};

/**
 * Freezes or kills a module's containment, its systemd units, and any other process that uses its
 * directories. The containment comes first, because it takes one write and the others take a search.
 * Safety does not depend on this class: by the time it runs, file operations are no longer answered
 * and the virtual IP is gone.
 */
export class ModuleFence {
  readonly #options: FenceOptions;
  /** Processes outside the containment that got SIGSTOP, and need SIGCONT at the thaw. */
  #stopped: readonly number[] = [];
  /** The module's list of units can change between a freeze and its end. */
  #frozenUnits: readonly string[] = [];

  constructor(options: FenceOptions) {
    this.#options = options;
  }

  /** The gaps in this fence, which are logged at the module's start, before a fence is needed. */
  warnings(): readonly string[] {
    const { containment, units, systemd } = this.#options;
    if (units.length === 0 || systemd !== null) return containment.warnings;
    const names = units.join(", ");
    const warning =
      `The module monitors the services ${names}, but systemd is not ` +
      "running: fencing this node will not stop them.";
    return [...containment.warnings, warning];
  }

  /** Suspends the module's processes, so that `thaw` can resume them. */
  async freeze(waitMsMax: number): Promise<FenceReport> {
    const { containment, systemd } = this.#options;
    const units = expandUnits(this.#options.units);
    this.#frozenUnits = this.#allUnits();
    if (systemd !== null) keepFrozen(this.#options.units);
    const [contained, others, frozenUnits] = await Promise.all([
      containment.freeze(waitMsMax),
      this.#otherUsers(waitMsMax),
      Promise.all(units.map((unit) => this.#freezeUnit(unit, waitMsMax))),
    ]);
    this.#stopped = others.users
      .map(({ processId }) => processId)
      .filter((id) => signal(id, "SIGSTOP"));
    const stuck = contained.stuckProcessIds.map((id) => `cannot freeze ${describe(id)}`);
    return this.#report(
      contained.isComplete,
      stuck,
      others,
      units.filter((_, at) => !frozenUnits[at]),
      "freeze",
    );
  }

  async thaw(): Promise<void> {
    const { containment, systemd } = this.#options;
    for (const id of this.#stopped) signal(id, "SIGCONT");
    this.#stopped = [];
    containment.thaw();
    if (systemd === null) return;
    stopKeepingFrozen(this.#allUnits());
    setUnitsFrozen(this.#allUnits(), false);
    this.#frozenUnits = [];
  }

  /** Kills the module's processes. Call it again until the report is complete. */
  async kill(waitMsMax: number): Promise<FenceReport> {
    const { containment } = this.#options;
    const units = expandUnits(this.#options.units);
    stopKeepingFrozen(this.#allUnits());
    const killed = containment.kill(waitMsMax);
    const [contained, others, killedUnits] = await Promise.all([
      killed,
      this.#otherUsers(waitMsMax),
      Promise.all(units.map((unit) => this.#killUnit(unit))),
    ]);
    for (const { processId } of others.users) signal(processId, "SIGKILL");
    this.#stopped = [];
    const stuck = contained.stuckProcessIds.map((id) => `cannot kill ${describe(id)}`);
    return this.#report(
      contained.isComplete,
      stuck,
      others,
      units.filter((_, at) => !killedUnits[at]),
      "kill",
    );
  }

  #allUnits(): string[] {
    const { units } = this.#options;
    return [...new Set([...this.#frozenUnits, ...units, ...expandUnits(units)])];
  }

  async #freezeUnit(unit: string, waitMsMax: number): Promise<boolean> {
    if (this.#options.systemd === null) return false;
    const [cgroup] = unitCgroups([unit]);
    if (cgroup !== undefined) return await freezeCgroup(cgroup, waitMsMax);
    // A grouping unit, a timer or an idle socket is active without a process.
    return (await this.#options.systemd.hasCgroup(unit)) === false || this.#isStopped(unit);
  }

  async #killUnit(unit: string): Promise<boolean> {
    const { systemd } = this.#options;
    if (systemd === null) return false;
    // systemd runs ExecStopPost= in the unit's cgroup, so the cgroup must not stay frozen.
    const [cgroup] = unitCgroups([unit]);
    if (cgroup !== undefined && killEachProcess(cgroup) === null) setUnitsFrozen([unit], false);
    if (await systemd.kill(unit)) return true;
    return (await systemd.hasCgroup(unit)) === false || this.#isStopped(unit);
  }

  /** systemctl fails on a stopped unit. A starting or stopping one is not active, but has a cgroup. */
  async #isStopped(unit: string): Promise<boolean> {
    return (
      (await this.#options.systemd?.isActive(unit)) === false && unitCgroups([unit]).length === 0
    );
  }

  async #otherUsers(waitMsMax: number): Promise<MountUsers> {
    const { containment, mountPoints, sparedProcessIds } = this.#options;
    const find = this.#options.findMountUsers ?? scanMountUsers;
    const { users, isComplete } = await find(mountPoints(), waitMsMax);
    const known = new Set([...containment.processIds(), ...sparedProcessIds(), process.pid]);
    return { users: users.filter(({ processId }) => !known.has(processId)), isComplete };
  }

  #report(
    isContained: boolean,
    stuck: readonly string[],
    others: MountUsers,
    missedUnits: readonly string[],
    verb: string,
  ): FenceReport {
    const missed = missedUnits.map((unit) => `cannot ${verb} ${unit}`);
    const search = others.isComplete
      ? []
      : ["timed out searching for processes that use the replicated directories"];
    const problems = [...stuck, ...missed, ...search];
    return {
      isComplete: isContained && problems.length === 0,
      problems,
      otherProcessIds: others.users.map((user: MountUser) => user.processId),
    };
  }
}

/** The systemd units that a module declares in `<errd>`. */
export function unitsOf(config: ModuleConfig): readonly string[] {
  const services = (config.errd?.procs ?? []).filter((proc) => proc.isService);
  return [...new Set(services.map(({ name }) => unitName(name)))];
}

function describe(processId: number): string {
  const entry = readProcess(processId);
  return entry === null ? `process ${processId}` : `process ${processId} (${entry.command})`;
}
