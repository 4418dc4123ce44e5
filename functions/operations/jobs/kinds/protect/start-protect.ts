import { agentSupports } from "#model/contract/agent/capabilities.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { type ProtectRequest, ProtectSettings } from "#model/contract/protect/protect-job.ts";
import { schemaFailure } from "#model/contract/schema-failure.ts";
import { openDrains } from "#model/jobs/job-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ClusterRecord } from "../../../../state/records.ts";
import { isReportStale } from "../../../../witness/reports.ts";
import { machineRefusal } from "../../../configuration/release-refusal.ts";
import { clusterActionRefusal } from "../../../configuration/support-refusal.ts";
import { validateDraft } from "../../../drafts/drafts.ts";
import { installedModules } from "../../../inspection/installed-modules.ts";
import { hasJoined, vacantNodeOf } from "../../../machine/vacant-standby.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import type { JobPlan } from "../../engine/job-kind.ts";
import { clusterConflict, jobs, listJobs } from "../../engine/job-store.ts";
import { refuse, taskOf } from "../../engine/plan.ts";
import { advanceJob } from "../../engine/run-jobs.ts";
import { type JobRequest, startJob } from "../../engine/start-job.ts";
import { protectScope } from "./protect.ts";
import { protectSteps } from "./protect-steps.ts";
import { draftOf } from "./protection.ts";

export function startProtect(
  deps: JobDeps,
  cluster: ClusterRecord,
  request: ProtectRequest,
  call: Pick<JobRequest, "actor" | "key">,
): Promise<Result<Job, ApiFailure>> {
  const { plan, dryRun = false } = request;
  const clusterId = cluster.settings.id;
  return startJob(deps, { ...call, dryRun, kind: "protect", clusterId, subject: plan.name }, () =>
    planProtect(deps, cluster, request),
  );
}

async function planProtect(
  deps: JobDeps,
  cluster: ClusterRecord,
  { plan, timeoutMs }: ProtectRequest,
): Promise<JobPlan> {
  const { name: moduleId, blockers } = plan;
  const clusterId = cluster.settings.id;
  const [blocker] = blockers;
  if (blocker !== undefined) return refuse(blocker.text, blocker.remedy);
  const conflict =
    (await clusterActionRefusal(deps.cp, clusterId, "protect")) ??
    (await clusterConflict(deps.cp, clusterId));
  if (conflict !== null) return err(conflict);
  if (cluster.modules.some(({ id }) => id === moduleId)) {
    return err(failure("conflict", `module ${moduleId} already exists`, "choose another --name"));
  }
  const baseEpoch = (await deps.arbiter.record(clusterId, moduleId))?.epoch ?? 0;
  const refusal = plan.machine
    ? await machineRefusal(deps.cp, clusterId, [plan.primary, plan.standby])
    : null;
  if (refusal !== null) return err(refusal);
  // The cut-over finds a machine's units itself, so that it misses none that were added since the plan.
  const listed = plan.machine ? [] : plan.units;
  const units = listed.map(({ unit }) => unit);
  const requested = listed.filter(({ isRequested }) => isRequested);
  const expected = {
    runningOnPrimary: requested.filter((one) => one.isRunning).map(({ unit }) => unit),
    stoppedOnStandby: requested.filter((one) => !one.isRunningOnStandby).map(({ unit }) => unit),
  };
  const manifest = {
    units: requested.map(({ unit }) => unit),
    replicated: plan.paths.map(({ path }) => path),
    ignored: plan.values["ignore"]?.split(",") ?? [],
  };
  const parsed = ProtectSettings.safeParse({
    ...plan,
    ...(plan.values["standby_sync"] === "on" && { manifest }),
    units,
    expected,
    baseEpoch,
    timeoutMs,
  });
  if (!parsed.success) return err(schemaFailure("invalid plan", parsed.error));
  const protect = parsed.data;
  const isAlone = protect.machine?.isAlone === true;
  if (isAlone && (await hasJoined(deps.cp, clusterId, protect.standby)))
    return refuse(`${protect.standby} has joined since the plan`, "repeat the command");
  const target = { ...deps, cluster, moduleId, vacantNode: vacantNodeOf(protect) };
  const validation = await validateDraft(target, draftOf(protect));
  if (!validation.ok) return validation;
  const problem = validation.value.problems.find(({ severity }) => severity === "error");
  if (problem !== undefined) return refuse(`cannot create ${moduleId}: ${problem.message}`);
  const installed = await installedModules({ ...deps, cluster }, [plan.primary, plan.standby]);
  for (const other of installed) {
    const unit = other.units.find((name) => units.includes(name));
    if (unit !== undefined) return refuse(`the module ${other.id} already controls ${unit}`);
  }
  const earlier = await listJobs(deps.cp, clusterId);
  for (const nodeId of isAlone ? [protect.primary] : [protect.primary, protect.standby]) {
    const record = (await deps.cp.reports.read(clusterId, nodeId))?.value;
    if (record === undefined || isReportStale(record, deps.cp.clock.nowMs())) {
      return refuse(`${nodeId} is not reporting`, "start its agent, then repeat the command");
    }
    if (openDrains(earlier, nodeId).length > 0) {
      return refuse(`${nodeId} is drained`, `run mirrorfarm node undrain ${nodeId} first`);
    }
  }
  const standby = await deps.cp.reports.read(clusterId, protect.standby);
  const steps = protectSteps(
    protect,
    standby !== null && agentSupports(standby.value.report, "rehearsal"),
  );
  return ok({ protect, tasks: [taskOf(clusterId, moduleId, 0, { steps })] });
}

/** The running step fails, and the job rolls back. */
export async function cancelProtect(
  deps: JobDeps,
  clusterId: string,
  id: string,
  actor: string,
): Promise<Result<Job, ApiFailure>> {
  const scope = protectScope(clusterId);
  const changed = await jobs(deps.cp).change(scope, id, (job) => {
    if (job === null) return err(failure("notFound", `job ${id} not found in ${clusterId}`));
    if (job.state !== "running") return err(failure("conflict", `${id} has already ended`));
    return ok({
      ...job,
      isCancelled: true,
      stopReason: `cancelled by ${actor.replace(/^person:/, "")}`,
    });
  });
  return changed.ok ? ok((await advanceJob(deps, scope, id)) ?? changed.value) : changed;
}
