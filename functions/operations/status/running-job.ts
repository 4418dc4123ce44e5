/** Names the job that is changing a module, in place of advice that would interfere with it. */
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ModuleOnNode } from "#model/contract/status/snapshot.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { hasCode } from "#model/problems/problem.ts";
import { jobAdvice } from "#model/states/safe-advice.ts";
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
  const job = await jobInCluster(cp, clusterId);
  if (job === undefined) return parts;
  const isChanged = ({ id }: ModulePart): boolean =>
    job.tasks.some((task) => task.clusterId === clusterId && [id, "all"].includes(task.moduleId));
  return parts.map((part) =>
    part.part === "module" && needsAdvice(part) && isChanged(part) ? withJob(part, job) : part,
  );
}

function withJob(module: ModulePart, running: Job): ModulePart {
  const job = { id: running.id, title: jobTitle(running) };
  const stopped = `stopped while a job is running: ${job.title}`;
  const isStopped = ({ report }: ModuleOnNode): boolean => report?.state === "STOP";
  const reword = (why: string): string =>
    why.replaceAll("stopped: start the module to rejoin", stopped).slice(0, 1000);
  const nodes = module.nodes.map((node) => ({
    ...node,
    report: node.report && { ...node.report, why: reword(node.report.why) },
    problems: node.problems?.map((problem) =>
      running.kind === "restore" && hasCode("restoreUnfinished")(problem)
        ? { ...problem, remedy: jobAdvice(job) }
        : problem,
    ),
  }));
  const isHalted = module.health === "Stopped" && nodes.every(isStopped);
  return {
    ...module,
    job,
    nodes,
    why: isHalted ? `The module is ${stopped}.` : reword(module.why),
  };
}
