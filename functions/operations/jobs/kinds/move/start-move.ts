import type { Move } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { openDrains } from "#model/jobs/job-text.ts";
import { didYouMean } from "#model/module/problem.ts";
import { hasCode } from "#model/problems/problem.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import {
  type MoveCandidate,
  type MoveDeps,
  movePreflight,
} from "../../../preflight/move-preflight.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import type { JobPlan } from "../../engine/job-kind.ts";
import { clusterConflict, listJobs } from "../../engine/job-store.ts";
import { step, taskOf } from "../../engine/plan.ts";
import { type JobRequest, startJob } from "../../engine/start-job.ts";
import { healthText, isReady, nodeOf } from "../../engine/step-rule.ts";
import { drainedTargetFailure } from "../../steps/plan-switchover.ts";
import { moveScope } from "./move.ts";
import { hasUnsharedBackups, moveSteps, remainingNode } from "./move-steps.ts";

type Request = Omit<MoveCandidate, "remaining" | "view">;

/** Repeating a move returns its running job, or starts a job with the remaining steps. */
export async function startMove(
  deps: JobDeps & MoveDeps,
  request: Request,
  call: Pick<JobRequest, "actor" | "key" | "dryRun">,
): Promise<Result<Job, ApiFailure>> {
  const { cluster, module, from, to } = request;
  const clusterId = cluster.settings.id;
  const last = (await listJobs(deps.cp, moveScope(clusterId))).find(
    ({ subject }) => subject === module.id,
  );
  const isRepeat = last?.move?.from === from && last.move.to === to;
  if (isRepeat && last.state === "running" && !call.dryRun) return ok(last);
  const isAssigned = isRepeat && module.nodes.includes(to) && !module.nodes.includes(from);
  return await startJob(deps, { ...call, kind: "move", clusterId, subject: module.id }, () =>
    planMove(deps, request, isAssigned),
  );
}

async function planMove(
  deps: JobDeps & MoveDeps,
  request: Request,
  isAssigned: boolean,
): Promise<JobPlan> {
  const { cluster, module, from, to } = request;
  const clusterId = cluster.settings.id;
  const invalid =
    (isAssigned ? null : requestProblem(request)) ?? (await clusterConflict(deps.cp, clusterId));
  if (invalid !== null) return err(invalid);
  const view = await readView(deps, clusterId, module.id);
  if (view === null) return err(failure("notFound", `module ${module.id} not found`));
  const steps = moveSteps(view, request);
  const tasks = [taskOf(clusterId, module.id, 0, { steps })];
  if (isAssigned) return ok({ tasks, move: { from, to, notes: [] } });
  const earlier = await listJobs(deps.cp, clusterId);
  if (openDrains(earlier, to).length > 0) {
    return err(
      inField(
        "to",
        failure("refused", `${to} is drained`, `run mirrorfarm node undrain ${to} first`),
      ),
    );
  }
  const problem = stateProblem(view, request) ?? drainedTargetFailure(tasks, earlier);
  if (problem !== null) return err(problem);
  const remaining = remainingNode(view, request);
  const findings = await movePreflight(deps, { ...request, view, remaining });
  if (!findings.ok) return findings;
  const { notes, manifest } = findings.value;
  const backups = hasUnsharedBackups(view)
    ? [
        `The backup directory is not shared: the backups that ${from} took stay there, and will no longer be listed.`,
      ]
    : [];
  const logins = view.nodes.some(({ report }) => report?.machine !== undefined)
    ? [
        `If the machine came from ${from}, that node's logins stop following it. Revoke access there too, or remove the node.`,
      ]
    : [];
  const sync = manifest === undefined ? [] : [step("provision", to)];
  return ok({
    tasks: [taskOf(clusterId, module.id, 0, { steps: [...sync, ...steps] })],
    move: { from, to, notes: [...notes, ...backups, ...logins], ...(manifest && { manifest }) },
  });
}

function requestProblem({ cluster, module, from, to }: Request): ApiFailure | null {
  const { id, mode, nodes } = module;
  const names = cluster.settings.nodes.map((node) => node.id);
  const unknown = [from, to].find((node) => !names.includes(node));
  if (unknown !== undefined) {
    const text = `node ${unknown} not found in cluster ${cluster.settings.id}${didYouMean(unknown, names)}`;
    return failure("notFound", text, `its nodes: ${names.join(", ")}`);
  }
  const members = `${id} is installed on ${nodes.join(", ")}`;
  if (!nodes.includes(from)) return invalidField("from", `${from} is not a node of ${id}`, members);
  if (nodes.includes(to)) {
    const remedy = `choose another node, or change the primary with mirrorfarm module switch ${id}`;
    const text = `${to} is already a node of ${id}`;
    return invalidField("to", text, mode === "mirror" ? remedy : members);
  }
  if (mode === "mirror") return null;
  const after = [...nodes.filter((node) => node !== from), to].join(",");
  const remedy = `run mirrorfarm module install ${id}.safe --nodes ${after} (module export saves that file)`;
  const text = `only a mirror can be moved; ${id} is a ${mode} module`;
  return failure("refused", text, remedy);
}

function stateProblem(view: ModuleView, move: Move): ApiFailure | null {
  const { id, witness } = view;
  const remaining = remainingNode(view, move);
  const refuse = (reason: string, remedy: string): ApiFailure =>
    failure("refused", `cannot move ${id}: ${reason.replace(/\.$/, "")}`, remedy);
  if (witness?.primary == null) {
    const remedy = "start it, or uninstall it and install it with other --nodes";
    return refuse("it has no primary yet", remedy);
  }
  if (!witness.inSync.includes(remaining)) {
    const remedy = `start ${id} on both nodes, and wait until ${remaining} is in sync`;
    return refuse(`${remaining} would remain, but has no current copy`, remedy);
  }
  if (view.health === "Stopped")
    return refuse("it is stopped", `run mirrorfarm module start ${id}`);
  if (view.maintenance !== null) return refuse("it is in maintenance", "end the maintenance first");
  if (!isReady(nodeOf(view, remaining), "PRIM", "ALONE", "SECOND")) {
    return refuse(`${remaining} is not ready. ${healthText(view)}`, `run mirrorfarm doctor ${id}`);
  }
  const unreachable = nodeOf(view, remaining)?.problems?.find(hasCode("wasUnreachable"));
  if (witness.primary === move.from && unreachable !== undefined) {
    return refuse(unreachable.text, unreachable.remedy ?? "");
  }
  if (witness.inSync.includes(move.from) && nodeOf(view, move.from)?.silent !== false) {
    const remedy = "reconnect it to the control plane, or power it off";
    return refuse(`${move.from} is in sync, but is not reporting`, remedy);
  }
  return null;
}
