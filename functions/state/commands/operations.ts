/**
 * A command creates an operation, which consists of per-node steps in ordered phases. For example,
 * a secondary gets its stop first to avoid a failover. A step that is not started in time
 * expires, so that a stale command never runs unexpectedly.
 */

import { createHash } from "node:crypto";
import { commandName } from "#model/backup/restore-reason.ts";
import type {
  CommandRequest,
  CommandResult,
  JobName,
  NodeCommand,
  NodeCommandKind,
  Operation,
  OperationStep,
} from "#model/contract/agent/commands.ts";
import type { VersionId } from "#model/contract/cluster/versions.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { AsideRequest } from "#model/contract/status/aside.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { dependsOnEpoch } from "#model/states/command-epoch.ts";
import type { ControlPlane } from "../control-plane.ts";
import type { OperationRecord } from "../records.ts";
import { clusterTopic, nodeTopic } from "../signals.ts";
import { markBusy, runningOperations } from "./operation-activity.ts";

/** Time for a node to start a step, measured from the start of its phase. */
export const STEP_START_MS = 60_000;
/** An operation still running after this ends with the state `unknown`. */
export const OPERATION_MS = 15 * 60_000;
/** Finished operations kept per cluster. */
const OPERATIONS_KEPT_MAX = 200;
/** Operations of one cluster that may run at once. */
const OPERATIONS_RUNNING_MAX = 50;

export interface Plan {
  readonly moduleId: string;
  readonly kind: NodeCommandKind;
  readonly actor: string;
  readonly node?: string;
  readonly dataFrom?: string;
  readonly epoch?: number;
  readonly forMs?: number;
  readonly aside?: AsideRequest;
  readonly paths?: string[];
  readonly checker?: string;
  readonly reason?: string;
  readonly job?: JobName;
  readonly loss?: string;
  /** Nodes per phase. */
  readonly phases: readonly (readonly string[])[];
  /** The command of each phase, where it differs from `kind`. */
  readonly phaseKinds?: readonly NodeCommandKind[];
  readonly applies?: VersionId;
}

/** Derives an operation id from the caller's idempotency key. */
export const operationId = (clusterId: string, actor: string, key: string): string =>
  `op_${createHash("sha256")
    .update(JSON.stringify([clusterId, actor, key]))
    .digest("hex")
    .slice(0, 24)}`;

/** Distinguishes a retry from a different request with the same idempotency key. */
export const requestHash = (moduleId: string, request: CommandRequest): string =>
  createHash("sha256")
    .update(JSON.stringify([moduleId, request]))
    .digest("hex");

/**
 * Stores an operation and wakes its nodes. Repeating an id returns the original operation. The
 * request's `fingerprint` is stored in the field `asked`.
 */
export async function createOperation(
  cp: ControlPlane,
  clusterId: string,
  id: string,
  fingerprint: string,
  plan: Plan,
): Promise<Result<Operation, ApiFailure>> {
  const existing = await cp.operations.read(clusterId, id);
  if (existing !== null) return asRetry(existing.value, fingerprint);
  const busy = await capacityProblem(cp, clusterId);
  if (busy !== null) return err(busy);
  const marked = await markBusy(cp, clusterId);
  if (!marked.ok) return marked;
  const operation = newOperation(id, plan, cp.clock.nowMs());
  if (!(await cp.operations.write(clusterId, id, 0, { operation, asked: fingerprint }))) {
    const other = await cp.operations.read(clusterId, id);
    return other === null
      ? err(failure("contended", "try again"))
      : asRetry(other.value, fingerprint);
  }
  await prune(cp, clusterId);
  wake(cp, clusterId, operation);
  return ok(operation);
}

/** Null if the cluster can take another operation. */
export async function capacityProblem(
  cp: ControlPlane,
  clusterId: string,
): Promise<ApiFailure | null> {
  const running = (await cp.operations.list(clusterId)).filter(
    ({ value }) => value.operation.state === "running",
  );
  if (running.length < OPERATIONS_RUNNING_MAX) return null;
  return failure("tooMany", "too many operations are running", "wait for an operation to finish");
}

function asRetry(existing: OperationRecord, fingerprint: string): Result<Operation, ApiFailure> {
  if (existing.asked === fingerprint) return ok(existing.operation);
  return err(failure("conflict", "this idempotency key was used for another command"));
}

function newOperation(id: string, plan: Plan, nowMs: number): Operation {
  const { phases, phaseKinds, ...rest } = plan;
  const steps = phases.flatMap((nodes, phase) =>
    nodes.map(
      (nodeId, index): OperationStep => ({
        id: `${id}.${phase}.${index}`,
        nodeId,
        phase,
        kind: phaseKinds?.[phase] ?? plan.kind,
        state: "waiting",
        text: "",
        updatedAtMs: nowMs,
      }),
    ),
  );
  const deadlineMs = nowMs + OPERATION_MS;
  const text = `${commandName(plan)} ${plan.moduleId}: waiting for ${steps[0]?.nodeId ?? "no node"}`;
  const operation: Operation = {
    ...rest,
    id,
    state: "running",
    text,
    createdAtMs: nowMs,
    deadlineMs,
    finishedAtMs: null,
    steps,
  };
  if (steps.length > 0 || plan.applies === undefined) return operation;
  const done = `${plan.moduleId}: version ${plan.applies.version} is active; nothing was restarted`;
  return { ...operation, state: "done", text: done, finishedAtMs: nowMs };
}

/** Steps of this node that may begin now or already run, oldest first. */
export async function pendingCommands(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
): Promise<readonly NodeCommand[]> {
  const operations = (await runningOperations(cp, clusterId))
    .map(({ value }) => advance(value.operation, cp.clock.nowMs()))
    .filter((operation) => operation.state === "running")
    .sort((a, b) => a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1));
  return operations.flatMap((operation) =>
    openSteps(operation)
      .filter((step) => step.nodeId === nodeId)
      .map((step) => asCommand(operation, step, cp.clock.nowMs())),
  );
}

function asCommand(operation: Operation, step: OperationStep, nowMs: number): NodeCommand {
  const { node, dataFrom, epoch, forMs, reason, job, applies } = operation;
  // The epoch is not checked for a version change, whose own steps start new epochs, or for the
  // start of a node that only receives a resync.
  const isReceiver = step.kind === "start" && dataFrom !== step.nodeId;
  const checksEpoch = applies === undefined && !isReceiver && dependsOnEpoch(operation);
  const withPeer =
    (step.kind === "start" || step.kind === "stop") &&
    operation.steps.some(({ kind, nodeId }) => kind === step.kind && nodeId !== step.nodeId);
  return {
    id: step.id,
    operationId: operation.id,
    moduleId: operation.moduleId,
    kind: step.kind,
    actor: operation.actor,
    remainingMs: Math.max(0, step.updatedAtMs + STEP_START_MS - nowMs),
    ...(node === undefined ? {} : { node }),
    ...(dataFrom === undefined ? {} : { dataFrom }),
    ...(epoch === undefined || !checksEpoch ? {} : { epoch }),
    ...(applies === undefined ? {} : { applies }),
    ...(withPeer ? { withPeer } : {}),
    ...(forMs === undefined ? {} : { forMs }),
    ...(operation.aside === undefined ? {} : { aside: operation.aside }),
    ...(operation.paths === undefined ? {} : { paths: operation.paths }),
    ...(operation.checker === undefined ? {} : { checker: operation.checker }),
    ...(reason === undefined ? {} : { reason }),
    ...(job === undefined ? {} : { job }),
  };
}

export const isUnstarted = (step: OperationStep): boolean =>
  step.state === "waiting" || step.state === "sent";

const isOpen = (step: OperationStep): boolean => isUnstarted(step) || step.state === "running";

/** The step may have run, so a late result is still accepted. */
const isUnknown = (step: OperationStep): boolean =>
  step.state === "unknown" || step.state === "expired";

/** Open steps of the first phase that has any. */
function openSteps(operation: Operation): readonly OperationStep[] {
  const open = operation.steps.filter(isOpen);
  const phase = Math.min(...open.map((step) => step.phase));
  return open.filter((step) => step.phase === phase);
}

/** Applies step and operation timeouts. Pure. */
function advance(previous: Operation, nowMs: number): Operation {
  if (previous.state !== "running") return previous;
  const startable = new Set(openSteps(previous).map((step) => step.id));
  const steps = previous.steps.map((step): OperationStep => {
    if (!isUnstarted(step) || !startable.has(step.id)) return step;
    if (nowMs < step.updatedAtMs + STEP_START_MS) return step;
    return {
      ...step,
      state: "expired",
      text: `${step.nodeId} did not respond`,
      updatedAtMs: nowMs,
    };
  });
  return settle({ ...previous, steps }, nowMs, previous);
}

/** Returns null if the step does not exist or has finished. Pure. */
function applyResult(previous: Operation, result: CommandResult, nowMs: number): Operation | null {
  const step = previous.steps.find((candidate) => candidate.id === result.id);
  if (previous.state === "done" || previous.state === "failed" || step === undefined) return null;
  if (!isOpen(step) && !isUnknown(step)) return null;
  const changed: OperationStep = {
    ...step,
    state: result.outcome,
    text: result.text,
    updatedAtMs: nowMs,
  };
  const steps = previous.steps.map((candidate) => (candidate.id === step.id ? changed : candidate));
  const after = settle({ ...previous, steps }, nowMs, previous);
  // A late result can resolve an unknown operation, but never starts its next phase.
  const isStillUnknown =
    previous.state === "unknown" && after.state !== "done" && after.state !== "failed";
  return isStillUnknown ? { ...previous, steps } : after;
}

/** Finishes the operation if its steps have ended, or starts the timeout of a new phase. */
function settle(operation: Operation, nowMs: number, previous: Operation): Operation {
  const relayed = operation.steps.filter((step) => isRelayedByPeer(operation, step));
  const failed = operation.steps.find(
    (step) => step.state === "failed" || step.state === "refused",
  );
  const unresolved = operation.steps.find((step) => isUnknown(step) && !relayed.includes(step));
  const finished = { finishedAtMs: nowMs } as const;
  const name = `${commandName(operation)} ${operation.moduleId}`;
  if (failed !== undefined) {
    return { ...operation, ...finished, state: "failed", text: `${name} failed: ${failed.text}` };
  }
  if (unresolved !== undefined) {
    const text = `${name}: outcome unknown: ${unresolved.text}`;
    return { ...operation, ...finished, state: "unknown", text };
  }
  if (operation.steps.every((step) => step.state === "done" || relayed.includes(step))) {
    const done = operation.applies
      ? `Version ${operation.applies.version} is active`
      : (operation.steps.findLast((step) => step.state === "done")?.text ?? "");
    const last = [
      done,
      ...relayed.map((step) => `${step.text}: its peer will relay the change`),
    ].join("; ");
    return { ...operation, ...finished, state: "done", text: `${name}: done. ${last}`.trim() };
  }
  if (nowMs >= operation.deadlineMs) {
    return { ...operation, ...finished, state: "unknown", text: `${name} timed out` };
  }
  const current = openSteps(operation);
  const phaseBefore = openSteps(previous)[0]?.phase;
  const isNewPhase = current[0]?.phase !== phaseBefore;
  const names = current.map((step) => step.nodeId).join(", ");
  const steps = isNewPhase
    ? operation.steps.map((step) =>
        current.includes(step) ? { ...step, updatedAtMs: nowMs } : step,
      )
    : operation.steps;
  return { ...operation, steps, text: `${name}: waiting for ${names}` };
}

/** An unreachable node learns of a maintenance change from its peer. */
const isRelayedByPeer = ({ kind, steps }: Operation, { state }: OperationStep): boolean =>
  (kind === "maintenance-on" || kind === "maintenance-off") &&
  state === "expired" &&
  steps.some((candidate) => candidate.state === "done");

/** Returns false if the result matches no unfinished step of this node. */
export async function saveResult(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
  result: CommandResult,
): Promise<boolean> {
  const id = result.id.split(".", 1)[0] ?? "";
  let finished: Operation | null = null;
  const nowMs = cp.clock.nowMs();
  const changed = await cp.operations.change(clusterId, id, (previous) => {
    finished = null;
    const step = previous?.operation.steps.find((candidate) => candidate.id === result.id);
    const after = previous === null ? null : applyResult(previous.operation, result, nowMs);
    if (previous === null || after === null || step?.nodeId !== nodeId) {
      return err(failure("notFound", "no such step"));
    }
    if (after.state !== "running") finished = after;
    return ok({ ...previous, operation: after });
  });
  if (!changed.ok) return false;
  wake(cp, clusterId, changed.value.operation);
  if (finished === null) return true;
  await logFinished(cp, clusterId, finished);
  await undoStops(cp, clusterId, finished);
  return true;
}

/** Restarts a secondary that was stopped for a version that the primary then rejected. */
async function undoStops(cp: ControlPlane, clusterId: string, operation: Operation): Promise<void> {
  const { id, state, applies, steps, moduleId, actor } = operation;
  const hasStarted = steps.some((step) => step.kind === "start" && step.state !== "waiting");
  const stopped = steps.filter((step) => step.kind === "stop" && step.state === "done");
  if (state !== "failed" || applies === undefined || hasStarted || stopped.length === 0) return;
  if ((await cp.wanted.read(clusterId, moduleId))?.value.isWanted === false) return;
  await createOperation(cp, clusterId, operationId(clusterId, actor, `${id}/undo`), id, {
    moduleId,
    kind: "start",
    actor,
    reason: `version ${applies.version} was not applied`,
    phases: [stopped.map(({ nodeId }) => nodeId)],
  });
}

/** Continues a running operation without these nodes. */
export const dropSteps = (
  cp: ControlPlane,
  clusterId: string,
  id: string,
  nodeIds: readonly string[],
): Promise<void> =>
  changeSteps(cp, clusterId, id, (steps) =>
    steps.filter(({ nodeId }) => !nodeIds.includes(nodeId)),
  );

/** Fails a running operation, unless all its steps have begun. */
export const cancelOperation = (
  cp: ControlPlane,
  clusterId: string,
  id: string,
  text: string,
): Promise<void> =>
  changeSteps(cp, clusterId, id, (steps) =>
    steps.map((step) =>
      isUnstarted(step) ? { ...step, state: "refused", text, updatedAtMs: cp.clock.nowMs() } : step,
    ),
  );

/** Lets the later phases of a running operation begin at once. */
export const beginAllSteps = (cp: ControlPlane, clusterId: string, id: string): Promise<void> =>
  changeSteps(cp, clusterId, id, (steps) =>
    steps.map((step) =>
      step.phase === 0 ? step : { ...step, phase: 0, updatedAtMs: cp.clock.nowMs() },
    ),
  );

async function changeSteps(
  cp: ControlPlane,
  clusterId: string,
  id: string,
  change: (steps: readonly OperationStep[]) => OperationStep[],
): Promise<void> {
  const changed = await cp.operations.change(clusterId, id, (previous) => {
    if (previous?.operation.state !== "running")
      return err(failure("stale", "the operation has already finished"));
    const steps = change(previous.operation.steps);
    const operation = settle(
      { ...previous.operation, steps },
      cp.clock.nowMs(),
      previous.operation,
    );
    return ok({ ...previous, operation });
  });
  if (!changed.ok) return;
  const { operation } = changed.value;
  wake(cp, clusterId, operation);
  if (operation.state !== "running") await logFinished(cp, clusterId, operation);
}

async function logFinished(cp: ControlPlane, clusterId: string, done: Operation): Promise<void> {
  await cp.events.emit(clusterId, {
    kind: "commandFinished",
    severity: done.state === "done" ? "I" : "E",
    moduleId: done.moduleId,
    text: done.text,
    actor: done.actor,
    data: { operation: done.id, command: done.kind, state: done.state },
    dedupeKey: `finished/${done.id}/${done.state}`,
  });
}

/** Stores the timeouts of running operations. */
export async function sweepOperations(cp: ControlPlane, clusterId: string): Promise<void> {
  for (const { id, version, value } of await runningOperations(cp, clusterId)) {
    const after = advance(value.operation, cp.clock.nowMs());
    if (after.state === value.operation.state) continue;
    if (!(await cp.operations.write(clusterId, id, version, { ...value, operation: after }))) {
      continue;
    }
    cp.signals.notify(clusterTopic(clusterId));
    await logFinished(cp, clusterId, after);
  }
}

function wake(cp: ControlPlane, clusterId: string, operation: Operation): void {
  cp.signals.notify(clusterTopic(clusterId));
  for (const step of operation.steps) cp.signals.notify(nodeTopic(clusterId, step.nodeId));
}

async function prune(cp: ControlPlane, clusterId: string): Promise<void> {
  const finished = (await cp.operations.list(clusterId))
    .filter(({ value }) => value.operation.state !== "running")
    .sort((a, b) => b.value.operation.createdAtMs - a.value.operation.createdAtMs);
  for (const { id, version } of finished.slice(OPERATIONS_KEPT_MAX)) {
    await cp.operations.remove(clusterId, id, version);
  }
}
