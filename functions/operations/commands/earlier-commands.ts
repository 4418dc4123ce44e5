/** Keeps the unstarted steps of an earlier command from undoing a later one. */
import type { NodeCommandKind, Operation } from "#model/contract/agent/commands.ts";
import { runningOperations } from "../../state/commands/operation-activity.ts";
import { cancelOperation, isUnstarted } from "../../state/commands/operations.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

interface LaterCommand {
  readonly moduleId: string;
  /** The command of its last phase. */
  readonly kind: NodeCommandKind;
  readonly node: string | undefined;
}

const isMaintenance = (kind: NodeCommandKind): boolean =>
  kind === "maintenance-on" || kind === "maintenance-off";

/** The stop of one node cancels no version change, which would leave the other node stopped too. */
function wouldUndo(earlier: Operation, { kind, node }: LaterCommand): boolean {
  const due = earlier.steps.filter(isUnstarted);
  if (isMaintenance(kind)) return due.some((step) => isMaintenance(step.kind));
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
  for (const { id, value } of await runningOperations(cp, clusterId)) {
    const { operation } = value;
    if (operation.moduleId !== later.moduleId || !wouldUndo(operation, later)) continue;
    await cancelOperation(cp, clusterId, id, `cancelled by a later ${later.kind}`);
  }
}
