/** Checks a service together with its related units and containers. */
import { existsSync } from "node:fs";
import type { ModuleConfig } from "#model/module/config.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { readProcess } from "../../platform/proc/process-table.ts";
import { journalctl, URGENT } from "../../platform/systemd/tools.ts";
import { isOneshot, isRunning, type ReadUnits, type UnitFacts } from "../processes/unit-facts.ts";
import type { ClaimedUnit } from "../processes/unit-list.ts";
import { unitProcessIds } from "../processes/unit-processes.ts";
import { containerOf } from "../processes/unit-scopes.ts";
import { type CheckResult, down, unknown, up } from "./checker.ts";

/** Containers that start this soon after the first one are the application; later ones are its jobs. */
const CONTAINER_START_MS = 60_000;
/** After a start, a unit may rely on its `Restart=` to wait for another unit, as it does at a boot. */
const RETRY_MS = 60_000;
const COMPOSE = /\bpodman[- ]compose\b/;

export type ContainerExit = {
  readonly name: string;
  readonly hasExited: boolean;
  readonly isCompleted: boolean;
};

export type UnitWatchPorts = {
  readonly read: ReadUnits;
  findContainers(units: readonly ClaimedUnit[]): readonly string[];
  /** The scopes of the containers that the units started with, including those that have exited. */
  startedContainers(units: readonly UnitFacts[]): Promise<readonly string[]>;
  /** Null if the container has been removed. */
  inspect(scope: string): Promise<ContainerExit | null>;
  /** Finds the monitor of a container that has no scope, as with `--cgroups=split`. */
  hasContainerMonitor(units: readonly ClaimedUnit[]): boolean;
  nowMs(): number;
};

export const isAwaitingRestart = ({ SubState }: UnitFacts): boolean =>
  SubState.includes("auto-restart");

/** A restart also passes through the unit's stop, its queued job and its start commands. */
const isBetweenRuns = ({ Restart, ActiveState, Job }: UnitFacts): boolean =>
  /^(always|on-)/.test(Restart) && (ActiveState.endsWith("activating") || Number(Job) > 0);

export const retryMsOf = ({ errd }: ModuleConfig): number =>
  (errd?.procs.filter(({ isService }) => isService).length ?? 0) > 1 ? RETRY_MS : 0;

/** Lasts for one run of the application. */
export class UnitWatch {
  readonly #ports: UnitWatchPorts;
  /** Units that have had a process. */
  readonly #daemons = new Set<string>();
  readonly #containers = new Set<string>();
  /** Containers that were jobs of the start. */
  readonly #completed = new Set<string>();
  #firstContainerMs: number | undefined;
  #firstCheckMs: number | undefined;

  readonly #retriesUntilMs: number;

  constructor(ports: UnitWatchPorts, retryMs = 0) {
    this.#ports = ports;
    this.#retriesUntilMs = ports.nowMs() + retryMs;
  }

  async check(claimed: readonly ClaimedUnit[]): Promise<CheckResult> {
    const watched = claimed.filter(({ role }) => role !== "idle");
    const facts = await this.#read(watched.map(({ unit }) => unit));
    if (facts === null) return unknown("systemctl did not respond");
    const warnings: string[] = [];
    for (const member of watched) {
      const own = facts.find(({ Id }) => Id === member.unit);
      if (own === undefined) return unknown(`systemctl did not report ${member.unit}`);
      const fault = this.#faultOf(member, own, facts);
      const isRestarting = isAwaitingRestart(own) || (fault !== null && isBetweenRuns(own));
      const isRetrying = isRestarting && this.#ports.nowMs() < this.#retriesUntilMs;
      if (isRetrying && !member.isAuxiliary) return unknown(`systemd is restarting ${own.Id}`);
      if (fault !== null && !member.isAuxiliary)
        return down(member.relation === "listed" ? fault : `${own.Id} is ${fault}`);
      if (own.ActiveState === "failed") warnings.push(`${own.Id} has failed`);
      else if (fault !== null && !(Number(own.Job) > 0)) warnings.push(`${own.Id} is ${fault}`);
    }
    const essential = watched.filter(({ isAuxiliary }) => !isAuxiliary);
    const containers = await this.#checkContainers(
      essential.length > 0 ? essential : watched,
      facts,
    );
    if (containers !== null && essential.length > 0) return containers;
    if (containers?.status === "down") warnings.push(containers.detail);
    const isActive = facts.some((one) => isRunning(one) && one.Id.endsWith(".service"));
    return { ...up(isActive ? "active" : "idle"), warnings };
  }

  /** Null if the units' containers run, or if there are none. */
  async #checkContainers(
    units: readonly ClaimedUnit[],
    all: readonly UnitFacts[],
  ): Promise<CheckResult | null> {
    const facts = all.filter((one) => !isOneshot(one) && units.some(({ unit }) => unit === one.Id));
    const daemons = units.filter(({ unit }) => facts.some(({ Id }) => Id === unit));
    const running = this.#ports.findContainers(daemons);
    await this.#addEarlyExits(facts, running);
    const stopped = await this.#stoppedContainer(running);
    if (stopped !== null) return down(`container ${stopped} is not running`);
    const isCompose = facts.some((one) => isRunning(one) && COMPOSE.test(one.ExecStart));
    const isAwaited = isCompose && this.#firstContainerMs === undefined;
    return isAwaited && !this.#ports.hasContainerMonitor(daemons)
      ? unknown("no container has started")
      : null;
  }

  /** Finds the containers that failed before any check saw them run. */
  async #addEarlyExits(units: readonly UnitFacts[], running: readonly string[]): Promise<void> {
    const nowMs = this.#ports.nowMs();
    this.#firstCheckMs ??= nowMs;
    if (nowMs - (this.#firstContainerMs ?? this.#firstCheckMs) >= CONTAINER_START_MS) return;
    for (const scope of await this.#ports.startedContainers(units)) {
      if (running.includes(scope) || this.#containers.has(scope) || this.#completed.has(scope))
        continue;
      const exit = await this.#ports.inspect(scope);
      if (exit === null || exit.isCompleted) this.#completed.add(scope);
      else if (exit.hasExited) this.#containers.add(scope);
    }
  }

  /** Includes the triggers of stopped units, which may belong to another listed unit. */
  async #read(units: readonly string[]): Promise<readonly UnitFacts[] | null> {
    try {
      const facts = await this.#ports.read(units);
      const triggers = facts.flatMap((one) => (isRunning(one) ? [] : one.TriggeredBy));
      return [
        ...facts,
        ...(await this.#ports.read(triggers.filter((one) => !units.includes(one)))),
      ];
    } catch {
      return null;
    }
  }

  #faultOf(
    { relation, isAuxiliary }: ClaimedUnit,
    unit: UnitFacts,
    all: readonly UnitFacts[],
  ): string | null {
    if (isRunning(unit)) {
      // An init script's unit stays active when its daemon dies.
      if (unit.Type === "forking" && unit.SubState === "running") this.#daemons.add(unit.Id);
      return unit.SubState === "exited" && this.#daemons.has(unit.Id) ? "without a process" : null;
    }
    const hasCrashed = unit.ActiveState === "failed" || isAwaitingRestart(unit);
    const triggers = all.filter((one) => unit.TriggeredBy.includes(one.Id) && isRunning(one));
    // A failed job runs again at its next event, and restarting the application would not help it.
    if (triggers.some(({ Id }) => !Id.endsWith(".socket")) && unit.Restart === "no") return null;
    if (triggers.length > 0 && !hasCrashed) return null;
    if (relation === "listed" && !isAuxiliary) return "not active";
    const isSkipped = unit.ConditionResult === "no" && unit.ConditionTimestampMonotonic !== "0";
    const mayEnd =
      relation === "dependency" && /^(simple|exec)$/.test(unit.Type) && unit.Restart === "no";
    return isOneshot(unit) || (!hasCrashed && (isSkipped || mayEnd)) ? null : "not active";
  }

  async #stoppedContainer(running: readonly string[]): Promise<string | null> {
    const nowMs = this.#ports.nowMs();
    const added = running.filter((scope) => !this.#containers.has(scope));
    let stopped: string | null = null;
    for (const scope of [...this.#containers].filter((one) => !running.includes(one))) {
      const exit = await this.#ports.inspect(scope);
      // A container that is created again, as for a new image, has a new id.
      const successor = exit === null ? added.shift() : undefined;
      if (successor !== undefined) this.#containers.add(successor);
      // A job that is part of the start, such as a migration, completes or removes itself.
      const isStartJob = running.length > 0 && (exit?.isCompleted ?? this.#isStarting(nowMs));
      if (successor !== undefined || isStartJob) this.#containers.delete(scope);
      else stopped ??= exit?.name ?? containerOf(scope)?.id.slice(0, 12) ?? scope;
    }
    if (running.length > 0) this.#firstContainerMs ??= nowMs;
    if (this.#isStarting(nowMs)) for (const scope of added) this.#containers.add(scope);
    return stopped;
  }

  #isStarting(nowMs: number): boolean {
    return nowMs - (this.#firstContainerMs ?? nowMs) < CONTAINER_START_MS;
  }
}

export const hasContainerMonitor = (units: readonly ClaimedUnit[]): boolean =>
  unitProcessIds(units.map(({ unit }) => unit)).some((id) => readProcess(id)?.command === "conmon");

/** Podman logs its events to the journal, which adds the invocation of the calling unit. */
export async function startedContainers(units: readonly UnitFacts[]): Promise<readonly string[]> {
  const runs = units.flatMap(({ InvocationID: id }) =>
    id ? [`_SYSTEMD_INVOCATION_ID=${id}`] : [],
  );
  if (runs.length === 0 || !existsSync("/run/libpod")) return [];
  const events = ["PODMAN_TYPE=container", "PODMAN_EVENT=start", ...runs];
  const args = ["--boot", "--output=export", "--output-fields=PODMAN_ID", ...events];
  const { stdout } = await journalctl.run(args, URGENT);
  const starts = [...stdout.matchAll(/^__MONOTONIC_TIMESTAMP=(\d+)$.*?^PODMAN_ID=(\w+)$/gms)];
  return starts
    .filter(([, micros]) => (Number(micros) - Number(starts[0]?.[1])) / 1_000 < CONTAINER_START_MS)
    .map(([, , id]) => `libpod-${id}.scope`);
}

export async function inspectContainer(scope: string): Promise<ContainerExit | null> {
  const container = containerOf(scope);
  if (container === null) return null;
  const format =
    "{{.Name}} {{.State.Status}} {{.State.ExitCode}} {{.HostConfig.RestartPolicy.Name}}";
  const args = ["inspect", "--format", format, container.id];
  const { error, stdout, stderr } = await runProgram(container.engine, args, URGENT);
  if (error !== null && /no such/i.test(stderr)) return null;
  const [name = "", status, code, policy = ""] = stdout.trim().split(" ");
  const isDaemon = ["always", "unless-stopped"].includes(policy);
  const hasExited = ["exited", "stopped"].includes(status ?? "");
  return {
    name: name || container.id.slice(0, 12),
    hasExited,
    isCompleted: hasExited && code === "0" && !isDaemon,
  };
}
