/**
 * Plans which nodes run a command and in which order, or refuses it. Pure. These checks only give
 * the user an early, clear error: the nodes enforce safety through the quorum protocol.
 */
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { hasTrait } from "#model/problems/problem.ts";
import type { PossibleLoss } from "#model/quorum/possible-loss.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { type CopyDoubt, DOUBT_TEXTS, doubtRemedy } from "#model/states/copy-doubt.ts";

export interface CommandPlan {
  /** Nodes per phase: a phase begins when the one before is done. */
  readonly phases: readonly (readonly string[])[];
  /** The target node, resolved here if the request omitted it. */
  readonly node?: string;
  /** Set only for commands that can lose data. */
  readonly loss?: PossibleLoss;
}

/** The nodes' current state, used to explain refusals and to skip unreachable nodes. */
export interface NodeObservations {
  isUnreachable(nodeId: string): boolean;
  /** Its peer has lost the node, which shows several seconds before `isUnreachable`. */
  isLostByPeer?(nodeId: string): boolean;
  /** The node runs this module as a machine, and a step of a patch. */
  isPatching?(nodeId: string): boolean;
  problemsOf?(nodeId: string): readonly NodeProblem[];
  /** The possible data loss of forcing this node to be primary. */
  lossOf(nodeId: string): PossibleLoss | null;
  /** An unresolved difference between the copies, if a comparison found one. */
  readonly difference: string | null;
  readonly doubt?: CopyDoubt | null;
  /** The node would take over if the primary stopped. */
  isStandby?(nodeId: string): boolean;
}
const NO_OBSERVATIONS: NodeObservations = {
  isUnreachable: () => false,
  lossOf: () => null,
  difference: null,
};

export function planCommand(
  module: ModuleEntry,
  record: WitnessRecord | null,
  request: CommandRequest,
  observed: NodeObservations = NO_OBSERVATIONS,
): Result<CommandPlan, ApiFailure> {
  const { kind, node, dataFrom, seenEpoch } = request;
  const epoch = record?.epoch ?? 0;
  if (seenEpoch !== undefined && seenEpoch !== epoch) {
    const text = `the epoch has changed from ${seenEpoch} to ${epoch}`;
    return err(failure("stale", text, "check the current state and retry"));
  }
  for (const named of [node, dataFrom, request.aside?.discard]) {
    if (named !== undefined && !module.nodes.includes(named)) {
      return err(invalidField("node", `${named} is not a node of module ${module.id}`));
    }
  }
  const primary = record?.primary ?? null;
  const discardProblem = invalidDiscardReason(module, primary, request);
  if (discardProblem !== null) return err(invalidField("aside.discard", discardProblem));
  if (kind === "start") return ok({ phases: [node === undefined ? module.nodes : [node]] });
  if (kind === "stop") {
    const refusal = node === primary ? handoverRefusal(module, node, observed) : null;
    return refusal === null
      ? ok({ phases: stopPhases(module, record, node, observed) })
      : err(refusal);
  }
  if (kind.startsWith("checker-")) return planChecker(module, request, observed);
  if (module.mode !== "mirror") return planFarm(module, request, observed);
  if (kind === "restart") {
    const running = primary === null ? module.nodes : [primary];
    return ok({ phases: [node === undefined ? running : [node]] });
  }
  if (kind === "drain") {
    const text = `drain applies only to farm modules; ${module.id} is a mirror`;
    return err(failure("refused", text, "use a switchover instead"));
  }
  if (kind === "switchover") {
    // Only a switchover is blocked. In a failover, a slightly different copy is better than none.
    if (observed.difference !== null && request.confirm !== module.id) {
      const remedy = `repair or resync first, or repeat with the module's name as confirmation: ${module.id}`;
      return err(failure("refused", observed.difference, remedy));
    }
    return planSwitchover(module, primary, request, observed);
  }
  if (kind === "maintenance-on" || kind === "maintenance-off") {
    return planMaintenance(module, request, observed);
  }
  if (kind === "aside-restore" || kind === "aside-purge")
    return planAside(module, request, observed);
  if (kind === "repair") return planRepair(module, record, request, observed);
  if (kind === "hold") return planHold(primary, request);
  if (kind === "verify" || kind === "verify-cancel") return planComparison(module, primary, node);
  if (request.withoutWitness === true) {
    const text =
      "forcing without the witness is allowed only when the control plane is unreachable";
    return err(invalidField("withoutWitness", text, "omit withoutWitness"));
  }
  const loss = kind === "force-primary" ? observed.lossOf(node ?? dataFrom ?? "") : null;
  if (request.confirm !== module.id) {
    const remedy = `repeat with the module's name as confirmation: ${module.id}`;
    const lossText = loss === null ? "" : `: ${loss.text}`;
    const text = `${kind} can lose data and requires confirmation${lossText}`;
    return err(failure("refused", text, remedy));
  }
  const chosen = node ?? dataFrom;
  if (chosen === undefined) return err(invalidField("node", `${kind} needs a node`));
  if (kind === "full-resync" && chosen === primary) {
    return err(
      failure(
        "refused",
        `${chosen} is the primary: only a secondary can be the target of a resync`,
      ),
    );
  }
  return ok({ phases: [[chosen]], node: chosen, ...(loss === null ? {} : { loss }) });
}

function invalidDiscardReason(
  module: ModuleEntry,
  primary: string | null,
  request: CommandRequest,
): string | null {
  const discard = request.aside?.discard;
  if (discard === undefined) return null;
  if (request.kind !== "start" || module.mode !== "mirror")
    return "--discard applies only to the start of a mirror";
  if (discard === (request.dataFrom ?? primary))
    return `cannot discard the files of ${discard}: it is the source of the resync`;
  return (request.node ?? discard) === discard ? null : "--discard and --node name different nodes";
}

/** All farm nodes serve clients, so a restart proceeds one node at a time. */
function planFarm(
  module: ModuleEntry,
  request: CommandRequest,
  observed: NodeObservations,
): Result<CommandPlan, ApiFailure> {
  const { kind, node } = request;
  switch (kind) {
    case "restart":
      return ok({ phases: node === undefined ? module.nodes.map((id) => [id]) : [[node]] });
    case "drain":
      if (node !== undefined) return ok({ phases: [[node]], node });
      return err(invalidField("node", "drain needs a node", "specify one with --node"));
    case "maintenance-on":
    case "maintenance-off":
      return planMaintenance(module, request, observed);
    default: {
      const text = `${kind} applies only to mirror modules; ${module.id} is a ${module.mode} module`;
      return err(failure("refused", text));
    }
  }
}

function planChecker(
  module: ModuleEntry,
  { kind, node, checker }: CommandRequest,
  observed: NodeObservations,
): Result<CommandPlan, ApiFailure> {
  if (checker === undefined) return err(invalidField("checker", `${kind} needs a checker`));
  const nodes = node === undefined ? module.nodes : [node];
  const unable = nodes.find((id) => observed.isUnreachable(id));
  if (unable === undefined) return ok({ phases: [nodes] });
  const remedy = "start its agent, or select another node with --node";
  return err(failure("refused", `${unable} is unreachable`, remedy));
}

function planAside(
  module: ModuleEntry,
  { kind, node, confirm }: CommandRequest,
  observed: NodeObservations,
): Result<CommandPlan, ApiFailure> {
  if (node === undefined) return err(invalidField("node", `${kind} needs a node`));
  if (observed.isUnreachable(node))
    return err(failure("refused", `${node} is unreachable`, "start its agent"));
  if (kind === "aside-purge" && confirm !== module.id) {
    const remedy = `repeat with the module's name as confirmation: ${module.id}`;
    return err(failure("refused", "a purge deletes files permanently", remedy));
  }
  return ok({ phases: [[node]], node });
}

/** The primary repairs both copies, whichever of them is the correct one. */
function planRepair(
  module: ModuleEntry,
  record: WitnessRecord | null,
  { node, dataFrom, paths }: CommandRequest,
  observed: NodeObservations,
): Result<CommandPlan, ApiFailure> {
  if (dataFrom === undefined || paths === undefined) {
    return err(
      invalidField(
        "paths",
        "repair needs paths, and the node with the correct version",
        "set paths and dataFrom",
      ),
    );
  }
  const plan = planComparison(module, record?.primary ?? null, node);
  if (!plan.ok) return plan;
  const absent = module.nodes.find(
    (id) => observed.isUnreachable(id) || !record?.inSync.includes(id),
  );
  if (absent === undefined) return plan;
  return err(
    failure("refused", `${absent} is down or not in sync`, "start it, and wait for its resync"),
  );
}

/** Freezes a secondary's copy, so that it can be read consistently. */
function planHold(
  primary: string | null,
  { node, forMs }: CommandRequest,
): Result<CommandPlan, ApiFailure> {
  if (node === undefined || forMs === undefined) {
    return err(invalidField("forMs", "hold needs a node and a duration", "set node and forMs"));
  }
  if (node !== primary) return ok({ phases: [[node]], node });
  return err(failure("refused", `${node} is the primary: only a secondary can be held`));
}

/** The primary runs the comparison. */
function planComparison(
  module: ModuleEntry,
  primary: string | null,
  node: string | undefined,
): Result<CommandPlan, ApiFailure> {
  if (node !== undefined) {
    return err(invalidField("node", "a comparison always covers both nodes", "omit the node"));
  }
  if (primary !== null) return ok({ phases: [[primary]] });
  return err(
    failure("refused", `${module.id} has no primary to compare with`, "start the module first"),
  );
}

/** Skips unreachable nodes, which learn the setting from their peer when they return. */
function planMaintenance(
  module: ModuleEntry,
  { kind, node, forMs }: CommandRequest,
  observed: NodeObservations,
): Result<CommandPlan, ApiFailure> {
  if (node !== undefined) {
    return err(invalidField("node", `${kind} applies to the whole module`, "omit the node"));
  }
  if (kind === "maintenance-on" && forMs === undefined) {
    return err(
      invalidField("forMs", "maintenance needs a duration", "set forMs to at most one week"),
    );
  }
  const reachable = module.nodes.filter((id) => !observed.isUnreachable(id));
  return ok({ phases: [reachable.length === 0 ? module.nodes : reachable] });
}

/** Stopping only the primary is a planned switchover too. */
function handoverRefusal(
  { id, nodes }: ModuleEntry,
  primary: string,
  { doubt, isStandby, isUnreachable }: NodeObservations,
): ApiFailure | null {
  const standby = nodes.find(
    (node) => node !== primary && isStandby?.(node) && !isUnreachable(node),
  );
  if (doubt == null || standby === undefined) return null;
  const text = `stopping ${primary} would switch over to ${standby}, but ${DOUBT_TEXTS[doubt]}`;
  return failure(
    "refused",
    text,
    `run ${doubtRemedy(doubt, id)}, or stop both nodes with mirrorfarm module stop ${id}`,
  );
}

/** Secondaries get their stop first, so that the primary's stop cannot trigger a failover. */
function stopPhases(
  module: ModuleEntry,
  record: WitnessRecord | null,
  node: string | undefined,
  observed: NodeObservations,
): readonly (readonly string[])[] {
  const primary = record?.primary ?? null;
  if (node !== undefined) return [[node]];
  if (primary === null || !module.nodes.includes(primary)) return [module.nodes];
  const others = module.nodes.filter((id) => id !== primary);
  // A node that is down and out of sync cannot take over, and must not keep the primary running.
  const isLost = (id: string): boolean =>
    (observed.isUnreachable(id) || observed.isLostByPeer?.(id) === true) &&
    !record?.inSync.includes(id);
  return others.every(isLost) ? [module.nodes] : [others, [primary]];
}

function planSwitchover(
  module: ModuleEntry,
  primary: string | null,
  { node, confirm }: CommandRequest,
  observed: NodeObservations,
): Result<CommandPlan, ApiFailure> {
  if (primary === null) {
    return err(
      failure("refused", `${module.id} has no primary to switch from`, "start the module first"),
    );
  }
  const target = node ?? module.nodes.find((id) => id !== primary);
  if (target === undefined || target === primary) {
    return err(failure("refused", `${primary} is already primary`));
  }
  const obstacle = observed.problemsOf?.(target).find(hasTrait("blocksSwitchover"));
  // If the primary's service is down, for example after a failover, switching back must stay
  // possible.
  const isDown = observed.problemsOf?.(primary).some(({ impact }) => impact === "service");
  if (obstacle !== undefined && !isDown && confirm !== module.id) {
    const remedy = `${obstacle.remedy ?? "fix that"}; or switch anyway with mirrorfarm module switch ${module.id} --confirm ${module.id}`;
    return err(unconfirmed(obstacle.text, remedy));
  }
  if (observed.isPatching?.(primary) && confirm !== module.id) {
    const remedy = `wait until the patch ends, or switch anyway with mirrorfarm module switch ${module.id} --confirm ${module.id}`;
    const text = `a switchover would interrupt the patch that is running on ${primary}`;
    return err(unconfirmed(text, remedy));
  }
  if (observed.doubt === "unverified" && !isDown && confirm !== module.id) {
    const remedy = `run ${doubtRemedy("unverified", module.id)}, or switch anyway with mirrorfarm module switch ${module.id} --confirm ${module.id}`;
    return err(unconfirmed(DOUBT_TEXTS.unverified, remedy));
  }
  // The primary stops, flushes and releases its role. The secondary then requests promotion.
  return ok({ phases: [[primary]], node: target });
}

const unconfirmed = (text: string, remedy: string): ApiFailure => ({
  ...failure("refused", text, remedy),
  cause: "unconfirmed",
});
