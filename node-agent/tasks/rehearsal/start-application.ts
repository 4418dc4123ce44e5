/** Inside the copy: starts the application as a failover would, with the module's scripts and checkers. */

import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { servicePortsOf } from "#model/health/probe-plan.ts";
import type { CheckConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import { durationText } from "#model/shared/quantity-text.ts";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { isAwaitingRestart, retryMsOf } from "../../modules/checkers/unit-watch.ts";
import { Service } from "../../modules/lifecycle/service.ts";
import { hostParts } from "../../modules/lifecycle/service-parts.ts";
import { openContainment } from "../../modules/processes/open-containment.ts";
import { isPattern, readUnits, type UnitFacts } from "../../modules/processes/unit-facts.ts";
import { readCgroupFiles } from "../../platform/proc/cgroups.ts";
import { journalctl, systemctl } from "../../platform/systemd/tools.ts";
import { listSockets } from "../system/listeners.ts";
import type { RehearsalPlan, Verdict } from "./rehearsal-plan.ts";

const POLL_MS = 100;
const START_MS_DEFAULT = 10 * 60_000;
/** A daemon may report its start, and fail just after it. */
const STEADY_MS = 2_000;
const LOG_LINES = 12;
const APPLICATION_CHECKS: readonly CheckConfig["kind"][] = ["tcp", "http", "command", "custom"];

/** The other checkers concern the node and its network, which the copy does not have. */
const checksApplication = ({ kind, when }: CheckConfig): boolean =>
  when !== "pre" && APPLICATION_CHECKS.includes(kind);

export function openService(plan: RehearsalPlan): Service {
  const { moduleId, nodeId, directories, isAddressRouted } = plan;
  mkdirSync(directories.userVar, { recursive: true });
  const parts = hostParts({
    moduleId,
    nodeId,
    directories,
    config: { ...plan.config, checks: plan.config.checks.filter(checksApplication) },
    containment: openContainment(readCgroupFiles(), nodeId, moduleId),
    // All of the copy's files are on one device, so every process would count as their user.
    mountPoints: [],
    areAddressesMovedByArp: false,
    isAddressRouted: () => isAddressRouted,
    sparedProcessIds: () => [process.pid],
    nowUnixMs: Date.now,
  });
  return new Service({
    parts,
    beforeServing: async () => true,
    // The first failure is the result, so no rule may restart the application.
    isInMaintenance: () => true,
    save: () => undefined,
    onEvent: () => undefined,
  });
}

export async function awaitBoot(): Promise<void> {
  for (const endMs = performance.now() + PROGRAM_MS_MAX; performance.now() < endMs;) {
    const { stdout } = await systemctl.run(["is-system-running", "--wait"]);
    if (/^(?:running|degraded)/u.test(stdout)) return;
    await sleep(POLL_MS);
  }
  const { stdout } = await systemctl.run(["list-jobs", "--no-legend"]);
  throw new Error(`its boot did not end: ${stdout.trim().replace(/\s+/gu, " ")}`);
}

export async function startApplication(service: Service): Promise<Verdict> {
  const { application } = service;
  const limitMs = service.config.user?.startTimeoutMs || START_MS_DEFAULT;
  const waitUntil = async (isReached: () => boolean): Promise<string | null> => {
    for (
      const endMs = performance.now() + limitMs;
      performance.now() < endMs;
      await sleep(POLL_MS)
    ) {
      if (application.status.kind === "failed") return application.error;
      if (isReached()) return null;
    }
    return `the start timed out after ${durationText(limitMs)}: ${application.progress}`;
  };
  service.setTarget("SECOND", "start");
  let error = await waitUntil(() => service.state === "SECOND");
  const startedAtMs = performance.now();
  service.setTarget("ALONE", "start");
  error ??= await waitUntil(() => service.state === "ALONE" && application.status.kind === "up");
  const upAtMs = performance.now();
  error ??= await awaitSteady(service, startedAtMs + retryMsOf(service.config));
  error ??= await waitUntil(() => true);
  if (!settingOf(service.config, "WATCH_CONTAINERS")) error ??= await closedPort(service);
  if (error === null)
    return { state: "done", text: `started in ${((upAtMs - startedAtMs) / 1000).toFixed(1)} s` };
  await journalctl.run(["--sync"]);
  const failed = (await failedUnits(service.units)).map(({ Id }) => Id);
  const [last] = await lastLines(
    1,
    failed.map((unit) => `_SYSTEMD_UNIT=${unit}`),
  );
  const details = await lastLines(
    LOG_LINES,
    (failed.length > 0 ? failed : service.units).map((unit) => `--unit=${unit}`),
  );
  const text = last === undefined || error.includes(last) ? error : `${error}: ${last}`;
  return { state: "failed", text, details };
}

/** The units' own checker polls less often than a rehearsal lasts. */
async function awaitSteady({ config }: Service, retriesUntilMs: number): Promise<string | null> {
  const auxiliary = config.user?.vars
    .find(({ name }) => name === "AUXILIARY_SERVICES")
    ?.value.split(",");
  const units = (config.errd?.procs ?? [])
    .filter(({ isService, name }) => isService && !auxiliary?.includes(name))
    .map(({ name }) => name);
  for (let endMs = performance.now() + STEADY_MS; performance.now() < endMs;) {
    await sleep(STEADY_MS / 8);
    const [crashed] = await failedUnits(units);
    if (crashed === undefined) continue;
    if (!isAwaitingRestart(crashed) || performance.now() > retriesUntilMs)
      return `${crashed.Id} failed just after its start`;
    endMs = performance.now() + STEADY_MS;
  }
  return null;
}

/** No checker watches such containers, but Docker publishes a port only while its container runs. */
async function closedPort({ config }: Service): Promise<string | null> {
  const ports = servicePortsOf(config);
  const listening = (await listSockets()).map(({ port }) => port);
  const port = ports.ok ? ports.value.find((one) => !listening.includes(one)) : undefined;
  return port === undefined ? null : `nothing listens on port ${port}`;
}

async function failedUnits(units: readonly string[]): Promise<UnitFacts[]> {
  const states = await readUnits(units.filter((unit) => !isPattern(unit)));
  return states.filter((unit) => unit.ActiveState === "failed" || isAwaitingRestart(unit));
}

async function lastLines(count: number, matches: readonly string[]): Promise<string[]> {
  if (matches.length === 0) return [];
  const { stdout } = await journalctl.run([
    "--quiet",
    "--output=cat",
    `--lines=${count}`,
    ...matches,
  ]);
  return stdout.split("\n").filter((line) => line.trim() !== "");
}
