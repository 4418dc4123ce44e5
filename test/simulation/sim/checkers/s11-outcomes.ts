import type { CommandResult, NodeCommandKind } from "#model/contract/agent/commands.ts";
import type { TraceEvent } from "../trace.ts";
import { type Checker, type ModuleView, type NodeView, Violation } from "./checker.ts";

/** An operator's command on one node, with its reported result. */
export type CommandReport = {
  readonly kind: NodeCommandKind;
  readonly outcome: CommandResult["outcome"];
  readonly text: string;
  /** The node's state when the command arrived. */
  readonly before: {
    readonly epoch: number;
    readonly historyId: string | null;
    /** An earlier command had already released the primary role. */
    readonly isReleased: boolean;
  };
};

/** The result of an application call, and whether the call was executed on the copy. */
export type CallReport = {
  readonly description: string;
  readonly result: number;
  readonly wasExecuted: boolean;
};

/** EIO and ENODEV, which leave open whether the call was executed. */
const INDEFINITE_ERRORS: readonly number[] = [-5, -19];

/**
 * S11: an unknown outcome is never reported as a failure or a success. A command is "done" only if
 * it took effect, and "failed" or "refused" only if it cannot take effect later. An application
 * gets a definite error only for a call that was not executed.
 */
export class AccurateOutcomes implements Checker {
  readonly name = "S11";
  /** Per node, the number of forces that have not been reported as failed or refused. */
  readonly #forces = new Map<string, number>();
  /** Nodes on which every force was reported as failed or refused. */
  readonly #denied = new Set<string>();

  onCommand(node: NodeView, kind: NodeCommandKind): void {
    if (kind !== "force-primary") return;
    this.#forces.set(node.id, (this.#forces.get(node.id) ?? 0) + 1);
    this.#denied.delete(node.id);
  }

  onCommandResult(node: NodeView, report: CommandReport, module: ModuleView): void {
    const { kind, outcome, text } = report;
    const isNegative = outcome === "failed" || outcome === "refused";
    if (kind === "force-primary" && isNegative) {
      const left = (this.#forces.get(node.id) ?? 1) - 1;
      this.#forces.set(node.id, left);
      if (left === 0) this.#denied.add(node.id);
    }
    const isAccurate =
      outcome === "done"
        ? hasTakenEffect(node, report, module)
        : !isNegative || !mayStillTakeEffect(node, report);
    if (isAccurate) return;
    throw new Violation(
      "S11",
      `${kind} on ${node.id} was wrongly reported as ${outcome} (${text})`,
    );
  }

  onEvent(event: TraceEvent): void {
    if (event.ev !== "force" || !this.#denied.has(event.node)) return;
    throw new Violation("S11", `${event.node} was forced after the force was reported as failed`);
  }

  onCallResult({ description, result, wasExecuted }: CallReport): void {
    if (result >= 0 && !wasExecuted)
      throw new Violation("S11", `${description} succeeded and was not done`);
    if (result < 0 && wasExecuted && !INDEFINITE_ERRORS.includes(result)) {
      throw new Violation("S11", `${description} failed with ${-result} and was done`);
    }
  }
}

function hasTakenEffect(
  node: NodeView,
  { kind, before }: CommandReport,
  { committed }: ModuleView,
): boolean {
  const { quorum } = node;
  switch (kind) {
    case "start":
      return quorum?.isStartWanted === true;
    case "stop":
      return !node.acceptsCalls && !node.hasAddress && !node.isRunning;
    case "switchover":
      return committed.epoch > before.epoch && quorum?.primary !== node.id;
    case "force-primary":
      return quorum?.primary === node.id && quorum.historyId !== before.historyId;
    case "maintenance-on":
      return quorum?.maintenance?.isOver === false;
    case "maintenance-off":
      return quorum?.maintenance?.isOver !== false;
    default:
      return true;
  }
}

/** The role is released, and the peer can still take it. */
const mayStillTakeEffect = ({ quorum }: NodeView, { kind, before }: CommandReport): boolean =>
  kind === "switchover" &&
  !before.isReleased &&
  quorum?.epoch === before.epoch &&
  quorum.released !== null;
