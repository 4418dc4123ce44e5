import { isActive } from "#model/checking/watches.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { isServing, type ModuleState, rolesOf } from "#model/states/lifecycle.ts";
import { readCgroups, systemServiceOf } from "../../platform/proc/cgroups.ts";
import { uptimeTicks } from "../../platform/proc/host-state.ts";
import { type ProcessIo, readProcessIo } from "../../platform/proc/process-io.ts";
import { canHandleSignals, readStatus } from "../../platform/proc/process-status.ts";
import {
  commandLineOf,
  hasEnvironmentEntry,
  killTree,
  readProcess,
  signal,
} from "../../platform/proc/process-table.ts";
import { URGENT } from "../../platform/systemd/tools.ts";
import type { Systemd } from "../../platform/systemd/unit-control.ts";
import { readUnitStatus } from "../../platform/systemd/unit-properties.ts";
import { processMatcher, snapshotProcesses } from "../checkers/process-watch.ts";
import type { Containment } from "../processes/containment.ts";
import { unitsOf } from "../processes/fence.ts";
import { killCgroup } from "../processes/kill-cgroup.ts";
import type { ModuleUnits } from "../processes/module-units.ts";
import { scanMountUsers } from "../processes/scan-mount-users.ts";
import { unitCgroups } from "../processes/unit-cgroups.ts";
import { isPattern, unitName } from "../processes/unit-facts.ts";
import { holdUnits, releaseUnits } from "../processes/unit-holds.ts";
import { unitProcessIds } from "../processes/unit-processes.ts";
import { expandUnits } from "../processes/unit-scopes.ts";
import { reinstateUnits } from "../retirement/application-units.ts";
import { SCRIPT_VARIABLE } from "../scripts/script-runner.ts";
import { unitsInScripts } from "../scripts/script-units.ts";
import type { ApplicationStore } from "./application-store.ts";

/** A process or systemd unit that outlived its stop script. */
export interface Leftover {
  readonly name: string;
  /** systemd is stopping this unit. */
  readonly isStopping?: boolean;
  /** Present for a process of the application that is able to run. */
  readonly io?: ProcessIo | undefined;
  /** Sends SIGTERM. Present for a top-level process of the application that is able to run. */
  readonly terminate?: (() => void) | undefined;
  /** Resolves with true if SIGKILL was delivered. */
  kill(): Promise<boolean>;
}

/** Tracks what belongs to a module's roles. `from` equals `to` for a restart in place. */
export interface ApplicationProcesses {
  /** Takes over from an earlier agent. Called before this agent starts its checkers. */
  adopt?(): void;
  /** Called before the scripts of every transition. */
  prepare(from: ModuleState, to: ModuleState): Promise<void>;
  /** The processes and units that still run for the roles that the transition ends. */
  leftovers(from: ModuleState, to: ModuleState): Promise<readonly Leftover[]>;
}

type Options = {
  readonly moduleId: ModuleId;
  readonly config: ModuleConfig;
  readonly containment: Containment;
  readonly store: ApplicationStore;
  readonly related?: ModuleUnits;
  readonly systemd: Systemd | null;
  readonly binDirectory: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly mountPoints: readonly string[];
  sparedProcessIds(): readonly number[];
};

const SCAN_MS_MAX = 10_000;
const INACTIVE = ["inactive", "failed"];
const ANCESTORS_MAX = 64;

/**
 * The application is what the start scripts left in the module's containment, its systemd units,
 * and any process that uses a primary's replicated directories.
 */
export class LinuxApplicationProcesses implements ApplicationProcesses {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  adopt(): void {
    const { moduleId, config, containment, store } = this.#options;
    if (store.record.startedAtTicks === 0) {
      store.update({ startedAtTicks: uptimeTicks() + 1, isInherited: true });
    }
    // Matched by arguments: a daemon that a checker restarted has the checker's environment.
    const checkerArguments = config.checks
      .filter(({ kind }) => kind === "custom")
      .map(({ ident }) => ` ${moduleId} custom.${ident} `);
    for (const id of containment.processIds()) {
      if (checkerArguments.some((args) => `${commandLineOf(id)} `.includes(args))) killTree(id);
    }
    void this.#holdUnits();
  }

  async prepare(from: ModuleState, to: ModuleState): Promise<void> {
    const { config, store, systemd, binDirectory, environment } = this.#options;
    if (from === "WAIT") {
      store.update({ startedAtTicks: uptimeTicks(), isInherited: false, units: [] });
    }
    if (systemd === null || config.user === null) return;
    const scripts = rolesOf(to)
      .filter((role) => !rolesOf(from).includes(role))
      .map((role) => `start_${role}`);
    if (scripts.length > 0) {
      // If this fails, so does the start, and `systemctl status` names the unit's condition.
      await reinstateUnits(this.#options.moduleId, config, binDirectory).catch(() => undefined);
    }
    const units = new Set(store.record.units);
    for (const unit of unitsInScripts(binDirectory, scripts, environment)) {
      // A unit that is already active is shared with the rest of the machine.
      if (await isInactive(unit)) units.add(unit);
    }
    store.update({ units: [...units] });
    if (scripts.length > 0) void this.#holdUnits();
  }

  async #holdUnits(): Promise<void> {
    const { config, store, related, systemd } = this.#options;
    if (systemd === null) return;
    const claimed = related?.claimed(unitsOf(config)).map(({ unit }) => unit) ?? [];
    const units = new Set([...unitsOf(config), ...store.record.units, ...claimed]);
    await holdUnits([...units].filter((unit) => !isPattern(unit)));
  }

  async leftovers(from: ModuleState, to: ModuleState): Promise<readonly Leftover[]> {
    const next = from === to ? "WAIT" : to;
    const contained = new Set(this.#options.containment.processIds());
    const own = [...contained].filter((id) => !this.#survivesTransition(id, next, contained));
    const units = await this.#activeUnits(from, next);
    const users = isServing(from) && !isServing(to) ? await this.#mountUsers(contained) : [];
    const inherited = await this.#inheritedProcessIds(from, next, contained);
    const ids = new Set([...own, ...users, ...inherited]);
    return [...units, ...[...ids].flatMap((id) => this.#leftoverOf(id, contained.has(id), ids))];
  }

  /** Only the mount and `<proc>` distinguish an inherited application from prestart's daemons. */
  async #inheritedProcessIds(
    from: ModuleState,
    next: ModuleState,
    contained: ReadonlySet<number>,
  ): Promise<readonly number[]> {
    const { config, store } = this.#options;
    if (store.record.isInherited !== true) return [];
    const matchers = (config.errd?.procs ?? [])
      .filter(
        (proc) => !proc.isService && isActive(proc.class, from) && !isActive(proc.class, next),
      )
      .map(processMatcher);
    const users = isServing(from) && !isServing(next) ? await this.#mountUsers(new Set()) : [];
    return [...contained].filter(
      (id) =>
        users.includes(id) || matchers.some((matches) => snapshotProcesses([id]).some(matches)),
    );
  }

  /** Whether a process descends from prestart, or from a script or checker of the next state. */
  #survivesTransition(
    processId: number,
    state: ModuleState,
    contained: ReadonlySet<number>,
  ): boolean {
    const checkers = this.#options.config.checks.flatMap((check) =>
      check.kind === "custom" && isActive(check.when, state) ? [check.exec] : [],
    );
    const scripts = ["prestart", ...rolesOf(state).map((role) => `start_${role}`), ...checkers];
    let id = processId;
    for (let depth = 0; depth < ANCESTORS_MAX && contained.has(id); depth += 1) {
      if (this.#predatesRole(id)) return true;
      if (scripts.some((name) => hasEnvironmentEntry(id, `${SCRIPT_VARIABLE}=${name}`)))
        return true;
      id = readProcess(id)?.parentId ?? 0;
    }
    return false;
  }

  #predatesRole(processId: number): boolean {
    return Number(readProcess(processId)?.startTicks) < this.#options.store.record.startedAtTicks;
  }

  async #activeUnits(from: ModuleState, next: ModuleState): Promise<readonly Leftover[]> {
    const { config, store, related, systemd } = this.#options;
    if (systemd === null) return [];
    const declared = (config.errd?.procs ?? [])
      .filter((proc) => proc.isService && isActive(proc.class, from) && !isActive(proc.class, next))
      .map((proc) => unitName(proc.name));
    const active: Leftover[] = [];
    const claimed = expandUnits(related?.claimed(declared).map(({ unit }) => unit) ?? []);
    const containers = related?.knownContainers(declared) ?? [];
    for (const unit of new Set([...declared, ...store.record.units, ...claimed, ...containers])) {
      const { state } = await readUnitStatus(unit);
      if (!INACTIVE.includes(state))
        active.push({
          name: unit,
          isStopping: state === "deactivating",
          kill: () => killUnit(systemd, unit),
        });
      // The system's manager does not know a rootless container.
      else if (containers.includes(unit) && unitProcessIds([unit]).length > 0) {
        const kill = async () => unitCgroups([unit]).every((path) => killCgroup(path) === null);
        active.push({ name: unit, kill });
      }
    }
    await releaseUnits(active.map(({ name }) => name));
    return active;
  }

  async #mountUsers(contained: ReadonlySet<number>): Promise<readonly number[]> {
    const { mountPoints, sparedProcessIds } = this.#options;
    const { users } = await scanMountUsers(mountPoints, SCAN_MS_MAX, "own");
    const spared = new Set([1, process.pid, ...sparedProcessIds(), ...contained]);
    return users.flatMap(({ processId, how }) => {
      // An operator's shell, perhaps the one that runs this very command.
      const isInteractive = how === "working directory" && readProcess(processId)?.hasTerminal;
      return isInteractive || spared.has(processId) ? [] : [processId];
    });
  }

  #leftoverOf(
    processId: number,
    isContained: boolean,
    leftoverIds: ReadonlySet<number>,
  ): readonly Leftover[] {
    const entry = readProcess(processId);
    if (entry === null) return [];
    const kill = async (): Promise<boolean> => {
      await this.#killUnitOf(processId);
      return signal(processId, "SIGKILL");
    };
    // Other users of the mount, such as a copy job, were not asked to stop and must not delay it.
    const canFinish = isContained && canHandleSignals(readStatus(processId));
    const io = canFinish ? readProcessIo(processId) : undefined;
    // A parent shuts its children down in its own order.
    const canTerminate = canFinish && !leftoverIds.has(entry.parentId);
    const terminate = canTerminate ? () => void signal(processId, "SIGTERM") : undefined;
    return [{ name: `${entry.command} (pid ${processId})`, io, terminate, kill }];
  }

  /** `Restart=` would bring the process back. A unit older than the role, such as cron, stays. */
  async #killUnitOf(processId: number): Promise<void> {
    const { systemd } = this.#options;
    const unit = unitOfProcess(processId);
    if (systemd === null || unit === null || unit === unitOfProcess(process.pid)) return;
    const parentId = readProcess(processId)?.parentId;
    // The process's SIGKILL waits for this, and a switchover for its exit.
    const { mainProcessId } = await readUnitStatus(unit, URGENT);
    const isMain = mainProcessId === processId || mainProcessId === parentId;
    if (isMain && !this.#predatesRole(mainProcessId)) await killUnit(systemd, unit);
  }
}

/** Twice, because `Restart=` can start a new process before the first call has queued the stop. */
async function killUnit(systemd: Systemd, unit: string): Promise<boolean> {
  await systemd.kill(unit);
  return await systemd.kill(unit);
}

async function isInactive(unit: string): Promise<boolean> {
  return INACTIVE.includes((await readUnitStatus(unit)).state);
}

const unitOfProcess = (id: number): string | null => systemServiceOf(readCgroups(id), "direct");
