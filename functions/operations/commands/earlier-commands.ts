/** Keeps the unstarted steps of an earlier command from undoing a later one. */
import type { NodeCommandKind, Operation } from "#model/contract/agent/commands.ts";
import { runningOperations } from "../../state/commands/operation-activity.ts";
import { cancelOperation, dropSteps, isUnstarted } from "../../state/commands/operations.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

interface LaterCommand {
  readonly moduleId: string;
  /** The command of its last phase. */
  readonly kind: NodeCommandKind;
  readonly node: string | undefined;
}

/** The stop of one node cancels no version change, which would leave the other node stopped too. */
function wouldUndo(earlier: Operation, { moduleId, kind, node }: LaterCommand): boolean {
  if (earlier.moduleId !== moduleId) return false;
  const due = earlier.steps.filter((step) => isUnstarted(step));
  if (kind === "start")
    return earlier.kind === "stop" && due.some(({ nodeId }) => (node ?? nodeId) === nodeId);
  return kind === "stop" && node === undefined && due.some((step) => step.kind === "start");
}

/** Call this before storing `later`, so that no earlier step can be delivered after it. */
export async function cancelOpposites(
  cp: ControlPlane,
  clusterId: string,
  later: LaterCommand,
): Promise<void> {
  if (later.kind !== "start" && later.kind !== "stop") return;
  for (const { id, value } of await runningOperations(cp, clusterId)) {
    if (!wouldUndo(value.operation, later)) continue;
    await cancelOperation(cp, clusterId, id, `cancelled by a later ${later.kind}`);
  }
}

const isMaintenance = ({ kind }: Operation): boolean =>
  kind === "maintenance-on" || kind === "maintenance-off";

/** A node that `latest` leaves out would otherwise run an earlier command when it returns. */
export async function dropEarlierMaintenance(
  cp: ControlPlane,
  clusterId: string,
  latest: Operation,
): Promise<void> {
  if (!isMaintenance(latest)) return;
  for (const { value } of await runningOperations(cp, clusterId)) {
    const { id, moduleId, steps } = value.operation;
    if (moduleId !== latest.moduleId || !isMaintenance(value.operation)) continue;
    const omitted = steps
      .map(({ nodeId }) => nodeId)
      .filter((nodeId) => !latest.steps.some((step) => step.nodeId === nodeId));
    if (omitted.length > 0) await dropSteps(cp, clusterId, id, omitted);
  }
}
