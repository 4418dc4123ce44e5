/** Names a module's running job or failed restore, in place of advice that would interfere with it. */
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { FailedRestore } from "#model/contract/jobs/backups.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { ModuleOnNode } from "#model/contract/status/snapshot.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { hasCode } from "#model/problems/problem.ts";
import { STOPPED_REASON } from "#model/quorum/explanation.ts";
import { hasPrimary, jobAdvice, restoreAdvice } from "#model/states/safe-advice.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { jobInCluster } from "../jobs/engine/job-store.ts";
import type { Part } from "./build-view.ts";

type ModulePart = Extract<Part, { part: "module" }>;

const needsAdvice = (part: ModulePart): boolean =>
  part.health !== "Protected" || part.maintenance !== null;

/** A healthy cluster costs no request to the store. */
export async function withRunningJob(
  cp: ControlPlane,
  clusterId: string,
  parts: readonly Part[],
): Promise<readonly Part[]> {
  if (!parts.some((part) => part.part === "module" && needsAdvice(part))) return parts;
  const [job, wanted] = await Promise.all([jobInCluster(cp, clusterId), cp.wanted.list(clusterId)]);
  const isChanged = ({ id }: ModulePart): boolean | undefined =>
    job?.tasks.some((task) => task.clusterId === clusterId && [id, "all"].includes(task.moduleId));
  return parts.map((part) => {
    if (part.part !== "module" || !needsAdvice(part)) return part;
    const failed = wanted.find(({ id }) => id === part.id)?.value.failedRestore;
    if (job !== undefined && isChanged(part)) return withJob(part, job);
    const isCurrent = failed?.epoch === (part.witness?.epoch ?? 0) && !hasPrimary(part);
    return isCurrent ? withFailedRestore(part, failed) : part;
  });
}

type Cause = {
  /** Continues "stopped" and "waiting". */
  readonly text: string;
  /** Replaces the advice to choose a copy. Undefined if that advice stays. */
  readonly remedy: string | undefined;
};

function withCause(module: ModulePart, { text, remedy }: Cause): ModulePart {
  const isReplaced = ({ choosesCopy }: ModuleReport | NodeProblem): boolean =>
    remedy !== undefined && choosesCopy === true;
  const reword = (report: ModuleReport): ModuleReport =>
    isReplaced(report)
      ? { ...report, why: `waiting ${text}`, choosesCopy: undefined }
      : { ...report, why: report.why.replace(STOPPED_REASON, `stopped ${text}`).slice(0, 1000) };
  const nodes = module.nodes.map((node) => ({
    ...node,
    report: node.report && reword(node.report),
    problems: node.problems?.map((one) =>
      isReplaced(one) || (remedy !== undefined && hasCode("directoryAdded")(one))
        ? { ...one, remedy, choosesCopy: undefined }
        : one,
    ),
  }));
  const isStopped = ({ report }: ModuleOnNode): boolean => report?.state === "STOP";
  if (module.health === "Stopped" && nodes.every(isStopped))
    return { ...module, nodes, why: `The module is stopped ${text}.` };
  const why = module.nodes.reduce(
    (all, { report }) =>
      report?.why ? all.replaceAll(report.why.replace(/\.$/, ""), () => reword(report).why) : all,
    module.why,
  );
  return { ...module, nodes, why: why.slice(0, 1000) };
}

function withJob(module: ModulePart, running: Job): ModulePart {
  const job = { id: running.id, title: jobTitle(running) };
  const remedy = running.kind === "restore" ? jobAdvice(job) : undefined;
  const named = withCause(module, { text: `while a job is running: ${job.title}`, remedy });
  const isHandled = (problem: NodeProblem): boolean =>
    hasCode("restoreUnfinished")(problem) || hasCode("dataNotReady")(problem);
  const nodes = named.nodes.map((node) => ({
    ...node,
    problems: node.problems?.map((one) => (remedy && isHandled(one) ? { ...one, remedy } : one)),
  }));
  return { ...named, job, nodes };
}

function withFailedRestore(module: ModulePart, failedRestore: FailedRestore): ModulePart {
  const advice = restoreAdvice(failedRestore).slice(0, 1000);
  const remedy = failedRestore.lacksData ? advice : undefined;
  const named = withCause(module, { text: "after a failed restore", remedy });
  const why = `${named.why.slice(0, Math.max(0, 970 - advice.length))} The last restore has failed: ${advice}`;
  return { ...named, failedRestore, why: why.slice(0, 1000) };
}
