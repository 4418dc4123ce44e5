/** Turns a user's or a job's command into an operation. The caller has checked the role. */

import { commandName, restoreOfReason } from "#model/backup/restore-reason.ts";
import type { CommandRequest, JobName, Operation } from "#model/contract/agent/commands.ts";
import type { ClusterSettings, ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { ApiFailure } from "#model/contract/errors.ts";
import { whyData } from "#model/contract/status/events.ts";
import type { PossibleLoss } from "#model/quorum/possible-loss.ts";
import { highestEpoch } from "#model/quorum/recover-record.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { balancerOf, balancerProblems } from "#model/states/balancer-probes.ts";
import { copiesDiffer } from "#model/states/copies-differ.ts";
import { copyDoubt } from "#model/states/copy-doubt.ts";
import { createOperation, requestHash } from "../../state/commands/operations.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import type { Arbiter } from "../../witness/arbiter/step.ts";
import { currentReport } from "../../witness/current-report.ts";
import { isReportStale } from "../../witness/reports.ts";
import type { ValidateModule } from "../configuration/configure.ts";
import { releaseRefusal, UNGATED_COMMANDS } from "../configuration/release-refusal.ts";
import { lossOf } from "../status/loss-view.ts";
import { beginVersionChange } from "../versions/version-change.ts";
import { cancelOpposites } from "./earlier-commands.ts";
import { type NodeObservations, planCommand } from "./plan-command.ts";
import { isUnreachable } from "./unreachable.ts";

export interface CommandDeps {
  readonly cp: ControlPlane;
  readonly arbiter: Arbiter;
  readonly validateModule: ValidateModule;
}

/** Idempotent: repeating an `id` returns the original operation. */
export async function issueCommand(
  deps: CommandDeps,
  found: { readonly cluster: ClusterRecord; readonly module: ModuleEntry },
  id: string,
  actor: string,
  request: CommandRequest,
  job?: JobName,
): Promise<Result<Operation, ApiFailure>> {
  const { cp } = deps;
  const clusterId = found.cluster.settings.id;
  const moduleId = found.module.id;
  const fingerprint = requestHash(moduleId, request);
  // A retry skips validation, because the module's state may have changed since the first request.
  const existing = await cp.operations.read(clusterId, id);
  const isGated = existing === null && !UNGATED_COMMANDS.has(request.kind);
  const refusal = isGated ? await releaseRefusal(cp, clusterId) : null;
  if (refusal !== null) return err(refusal);
  const record = await deps.arbiter.record(clusterId, moduleId);
  const plan = planCommand(
    found.module,
    record,
    request,
    await observeNodes(deps, found.cluster.settings, moduleId),
  );
  if (existing === null && !plan.ok) return plan;
  const primary = record?.primary ?? null;
  const change =
    existing === null ? await beginVersionChange(deps, found, primary, request, actor) : ok(null);
  if (!change.ok) return change;
  const phases = plan.ok ? plan.value.phases : [];
  const { kind, node, dataFrom, forMs, reason } = request;
  // The estimate compares the copies from before a restore, which has replaced both.
  const loss = plan.ok && restoreOfReason(reason) === null ? plan.value.loss : undefined;
  const target = plan.ok ? (plan.value.node ?? node) : node;
  const lastKind = change.value?.phaseKinds?.at(-1) ?? kind;
  if (existing === null) await cancelOpposites(cp, clusterId, { moduleId, kind: lastKind, node });
  const created = await createOperation(cp, clusterId, id, fingerprint, {
    moduleId,
    kind,
    actor,
    phases,
    ...change.value,
    ...(target === undefined ? {} : { node: target }),
    ...(dataFrom === undefined ? {} : { dataFrom }),
    ...(record === null ? {} : { epoch: highestEpoch(record) }),
    ...(forMs === undefined ? {} : { forMs }),
    ...(request.aside === undefined ? {} : { aside: request.aside }),
    ...(request.paths === undefined ? {} : { paths: request.paths }),
    ...(request.checker === undefined ? {} : { checker: request.checker }),
    ...(reason === undefined ? {} : { reason }),
    ...(job === undefined ? {} : { job }),
    ...(loss === undefined ? {} : { loss: loss.text }),
  });
  if (!created.ok || existing !== null) return created;
  if (kind === "start" || (kind === "stop" && node === undefined)) {
    const desiredState = { isWanted: kind === "start", sinceMs: cp.clock.nowMs() };
    await cp.wanted.change(clusterId, moduleId, (current) =>
      ok(kind === "stop" ? { ...current, ...desiredState } : desiredState),
    );
  }
  const on = target === undefined ? "" : ` (${target})`;
  const discard = request.aside?.discard;
  const discarding = discard && `discarding the differing files of ${discard}`;
  const name = commandName(request);
  const duration = forMs && `for ${Math.round(forMs / 1000)} s`;
  const why = [discarding, duration, loss?.text, reason].filter(Boolean).join("\n");
  await cp.events.emit(clusterId, {
    kind: "commandAsked",
    severity: "U",
    moduleId,
    text: requestText(
      `${name} ${moduleId}${on}${discarding ? `, ${discarding}` : ""}`,
      request,
      loss,
    ),
    actor,
    data: {
      operation: id,
      command: kind,
      name,
      node: target ?? null,
      ...whyData(why),
      ...lossData(loss),
    },
    dedupeKey: `asked/${id}`,
  });
  return created;
}

async function observeNodes(
  { cp, arbiter }: CommandDeps,
  settings: ClusterSettings,
  moduleId: string,
): Promise<NodeObservations> {
  const clusterId = settings.id;
  const listed = await cp.reports.list(clusterId);
  const reports = new Map(listed.map(({ id, value }) => [id, value]));
  const witness = await arbiter.record(clusterId, moduleId);
  const nowMs = cp.clock.nowMs();
  const nodes = listed.map(({ id, value }) => ({
    nodeId: id,
    report: value.report.modules.find((module) => module.moduleId === moduleId) ?? null,
    silent: isReportStale(value, nowMs),
  }));
  const balancer = balancerOf(settings, moduleId, nodes);
  const current = nodes.filter(({ nodeId }) => witness?.inSync.includes(nodeId));
  return {
    doubt: copyDoubt(current),
    isStandby: (nodeId) =>
      current.some(
        ({ nodeId: id, report }) =>
          id === nodeId && report?.state === "SECOND" && report.maintenance == null,
      ),
    difference: copiesDiffer(nodes)?.text ?? null,
    isUnreachable: (nodeId) => isUnreachable(reports, witness?.inSync, nodeId, nowMs),
    isLostByPeer: (nodeId) => currentReport(reports, nodeId, nowMs) === null,
    isPatching: (nodeId) =>
      reports.get(nodeId)?.report.patch?.state === "running" &&
      nodes.some((node) => node.nodeId === nodeId && node.report?.machine?.isRunning === true),
    problemsOf: (nodeId) =>
      nodes
        .filter((node) => node.nodeId === nodeId)
        .flatMap((node) => [...(node.report?.problems ?? []), ...balancerProblems(balancer, node)]),
    lossOf: (nodeId) => lossOf(moduleId, nodeId, witness, reports, nowMs),
  };
}

/** The event text: the command, its possible data loss and its reason. */
function requestText(
  summary: string,
  request: CommandRequest,
  loss: PossibleLoss | undefined,
): string {
  const { reason, forMs } = request;
  const duration = forMs === undefined ? "" : ` for ${Math.round(forMs / 1000)} s`;
  const reasonText = reason === undefined ? "" : `: ${reason.slice(0, 400)}`;
  return `${summary}${duration}${loss === undefined ? "" : `. ${loss.text}`}${reasonText}`;
}

/** Null values are unknown. */
const lossData = (loss: PossibleLoss | undefined) =>
  loss === undefined
    ? {}
    : {
        loss: loss.kind,
        lossSinceMs: loss.sinceMs,
        lossChanges: loss.changes,
        lossBytes: loss.bytes,
        lossAsOfMs: loss.asOfMs,
      };
