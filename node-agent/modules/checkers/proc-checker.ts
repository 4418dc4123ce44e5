/** Runs one `<proc>`: the kernel reports exits, and a poll finds all other changes. */
import type { ProcConfig } from "#model/module/config.ts";
import { agentHost } from "../../platform/agent-host.ts";
import { UnitCache } from "../../platform/systemd/unit-changes.ts";
import type { Systemd } from "../../platform/systemd/unit-control.ts";
import type { ModuleUnits } from "../processes/module-units.ts";
import { readUnits, type UnitFacts, unitName } from "../processes/unit-facts.ts";
import { unitProcessIds, withoutChildren } from "../processes/unit-processes.ts";
import type { CheckResult, RunningWatch } from "./checker.ts";
import { checkProcesses, processMatcher, type WatchedProcess } from "./process-watch.ts";
import {
  hasContainerMonitor,
  inspectContainer,
  startedContainers,
  UnitWatch,
} from "./unit-watch.ts";

/** A service manager other than systemd. */
export type ServiceProbe = {
  check(name: string): CheckResult;
  processIds(name: string): readonly number[];
};

export type ProcessPorts = {
  readonly services?: ServiceProbe;
  readonly systemd: Systemd | null;
  readonly related?: ModuleUnits;
  /** The processes of the module and of its known units. */
  processes(): readonly WatchedProcess[];
  /** The processes of all systemd services, since a script may start one indirectly. */
  serviceProcesses?(): readonly WatchedProcess[];
  /** null: the resource has no value. */
  onResult(resource: string, result: CheckResult | null): void;
};

/** Time between checks during the start grace period. */
const EARLY_POLL_MS = 1_000;
/** Without `start_after`, this many successes in a row end the grace period. */
const STABLE_POLLS = 3;
/** Lets a daemon finish forking, and systemd register the exit. */
const AFTER_EXIT_MS = 200;
const WATCHED_MAX = 64;

type ProcWatchOptions = {
  readonly pollMs: number;
  readonly isAdopted: boolean;
  readonly ignoresContainers?: boolean;
  /** For this long, systemd may restart a unit that fails. */
  readonly retryMs?: number;
};

/**
 * A missing process is reported from one poll after the start, or after `start_after`. Earlier
 * checks only confirm that the application is up. `isAdopted`: an earlier agent started the
 * application.
 */
export function startProcChecker(
  proc: ProcConfig,
  { pollMs, isAdopted, ignoresContainers, retryMs }: ProcWatchOptions,
  ports: ProcessPorts,
): RunningWatch {
  const find = processFinder(proc, ports);
  const cache = new UnitCache<Promise<readonly UnitFacts[]>>();
  const activity = new UnitCache<Promise<boolean | null>>();
  const { systemd } = ports;
  const cachedSystemd: Pick<Systemd, "isActive"> | null = systemd && {
    async isActive(unit, limits) {
      const isActive = await activity.read(unit, () => systemd.isActive(unit, limits));
      if (isActive !== true) activity.clear();
      return isActive;
    },
  };
  const unitWatch = new UnitWatch(
    {
      read: (units) => cache.read(units.join(), () => readUnits(units)),
      findContainers(units) {
        // A fence needs the result of this search too.
        const found = ports.related?.findContainers(units) ?? [];
        return ignoresContainers ? [] : found;
      },
      hasContainerMonitor,
      inspect: inspectContainer,
      startedContainers: ignoresContainers ? async () => [] : startedContainers,
      nowMs: () => performance.now(),
    },
    retryMs,
  );
  let graceMs = pollMs * Math.max(1, proc.startAfter);
  let successes = 0;
  let isStopped = false;
  let timer: NodeJS.Timeout | undefined;
  let exitWaits: (() => void)[] = [];

  const cancelWaits = (): void => {
    clearTimeout(timer);
    for (const cancel of exitWaits.splice(0)) cancel();
  };
  const checkAfter = (delayMs: number): void => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      graceMs -= delayMs;
      void check();
    }, delayMs);
  };
  const nextDelayMs = (): number => {
    if (graceMs > 0) return Math.min(EARLY_POLL_MS, graceMs);
    // Poll quickly while the process is missing: the kernel reports exits, but not restarts.
    return successes === 0 ? Math.min(EARLY_POLL_MS, pollMs) : pollMs;
  };
  const check = async (): Promise<void> => {
    cancelWaits();
    const found = proc.isService ? [] : find();
    const claimed = (proc.isService ? ports.related?.claimed([proc.name]) : undefined) ?? [];
    const units = [
      unitName(proc.name),
      ...claimed.flatMap(({ unit, role }) => (role === "idle" ? [] : [unit])),
    ];
    // The count cannot fall below the minimum unless one of these exits.
    const ids = proc.isService
      ? (ports.services?.processIds(proc.name) ?? withoutChildren(unitProcessIds(units)))
      : found.slice(0, Math.max(0, proc.atLeast)).flatMap(({ processId }) => processId ?? []);
    let service = proc.isService ? ports.services?.check(proc.name) : undefined;
    if (claimed.length > 0) service = await unitWatch.check(claimed);
    const results =
      service === undefined
        ? await checkProcesses([proc], () => found, cachedSystemd)
        : [[`proc.${proc.name}`, service] as const];
    for (const [resource, result] of results) {
      successes = result.status === "up" ? successes + 1 : 0;
      if (!isStopped) ports.onResult(resource, graceMs > 0 && successes === 0 ? null : result);
    }
    if (isStopped) return;
    if (successes >= STABLE_POLLS && proc.startAfter === 0) graceMs = 0;
    checkAfter(nextDelayMs());
    let hasExited = false;
    const onExit = (): void => {
      cache.clear();
      activity.clear();
      if (!hasExited && !isStopped) checkAfter(AFTER_EXIT_MS);
      hasExited = true;
    };
    exitWaits = ids.slice(0, WATCHED_MAX).map((id) => agentHost.onProcessExit(id, onExit));
  };
  checkAfter(isAdopted ? 0 : nextDelayMs());
  return {
    stop() {
      isStopped = true;
      cancelWaits();
    },
  };
}

/** Once a process of the module has matched, another service's process cannot hide its exit. */
function processFinder(proc: ProcConfig, ports: ProcessPorts): () => readonly WatchedProcess[] {
  const matches = processMatcher(proc);
  let isOwn = false;
  return () => {
    const own = ports.processes().filter(matches);
    isOwn ||= own.length > 0;
    return isOwn ? own : (ports.serviceProcesses?.() ?? []).filter(matches);
  };
}
