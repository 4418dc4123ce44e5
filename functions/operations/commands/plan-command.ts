/**
 * Which nodes must do what, in which order, for a person's command; or why it is refused before
 * anyone is told. Pure. The nodes judge again by the quorum protocol: nothing here is for safety,
 * all of it is for an answer at once and in words.
 */
import type { CommandRequest } from "#model/contract/commands.ts";
import type { ModuleEntry } from "#model/contract/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { NodeProblem } from "#model/contract/problems.ts";
import type { PossibleLoss } from "#model/quorum/possible-loss.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

export interface CommandPlan {
  /** Nodes per phase: a phase begins when the one before is done. */
  readonly phases: readonly (readonly string[])[];
  /** The node that shall lead, where the kind has one and the person left it open. */
  readonly node?: string;
  /** What it may lose, where it can lose anything. */
  readonly loss?: PossibleLoss;
}

/** What is known of the nodes now: for better words, and to ask nobody who cannot answer. */
export interface Seen {
  isSilent(nodeId: string): boolean;
  /** False for an agent that is too old to know the `checker` commands. */
  reportsCheckers?(nodeId: string): boolean;
  /** False for an agent that is too old to know the `aside` commands. */
  reportsAside?(nodeId: string): boolean;
  /** False for an agent that is too old to know the `repair` command. */
  canRepair?(nodeId: string): boolean;
  problemsOf?(nodeId: string): readonly NodeProblem[];
  /** What forcing that node may lose. */
  lossOf(nodeId: string): PossibleLoss | null;
  /** What was found when both copies were compared; null: nothing that differs still. */
  readonly difference: string | null;
}
const NOTHING_SEEN: Seen = { isSilent: () => false, lossOf: () => null, difference: null };

/** The plan, from the module's configuration and the witness's record. */
export function planCommand(
  module: ModuleEntry,
  record: WitnessRecord | null,
  request: CommandRequest,
  seen: Seen = NOTHING_SEEN,
): Result<CommandPlan, ApiFailure> {
  const { kind, node, dataFrom, seenEpoch } = request;
  const epoch = record?.epoch ?? 0;
  if (seenEpoch !== undefined && seenEpoch !== epoch) {
    const text = `the epoch has changed from ${seenEpoch} to ${epoch}`;
    return err(failure("stale", text, "check the current state and retry"));
  }
  for (const named of [node, dataFrom, request.aside?.discard]) {
    if (named !== undefined && !module.nodes.includes(named)) {
      return err(failure("badRequest", `${named} is not a node of module ${module.id}`));
    }
  }
  const primary = record?.primary ?? null;
  const discardProblem = whyNotDiscard(module, primary, request);
  if (discardProblem !== null) return err(failure("badRequest", discardProblem));
  if (kind === "start") return ok({ phases: [node === undefined ? module.nodes : [node]] });
  if (kind === "stop") return ok({ phases: stopPhases(module, record, node, seen) });
  if (kind.startsWith("checker-")) return planChecker(module, request, seen);
  if (module.mode !== "mirror") return planFarm(module, request, seen);
  if (kind === "restart") {
    const running = primary === null ? module.nodes : [primary];
    return ok({ phases: [node === undefined ? running : [node]] });
  }
  if (kind === "drain") {
    const text = `drain applies only to farm modules; ${module.id} is a mirror`;
    return err(failure("refused", text, "use a switchover instead"));
  }
  if (kind === "switchover") {
    // A failover goes on regardless: nearly all of a copy is better than none.
    if (seen.difference !== null && request.confirm !== module.id) {
      const remedy = `repair or resync first, or repeat with the module's name as confirmation: ${module.id}`;
      return err(failure("refused", seen.difference, remedy));
    }
    return switchover(module, primary, request, seen);
  }
  if (kind === "maintenance-on" || kind === "maintenance-off") {
    return maintenance(module, request, seen);
  }
  if (kind === "aside-restore" || kind === "aside-purge") return aside(module, request, seen);
  if (kind === "repair") return repair(module, record, request, seen);
  if (kind === "hold") return hold(primary, request);
  if (kind === "verify" || kind === "verify-cancel") return comparison(module, primary, node);
  if (request.withoutWitness === true) {
    const text =
      "forcing without the witness is allowed only when the control plane is unreachable";
    return err(failure("badRequest", text, "omit withoutWitness"));
  }
  const loss = kind === "force-primary" ? seen.lossOf(node ?? dataFrom ?? "") : null;
  if (request.confirm !== module.id) {
    const remedy = `repeat with the module's name as confirmation: ${module.id}`;
    const said = loss === null ? "" : `: ${loss.text}`;
    const text = `${kind} can lose data and requires confirmation${said}`;
    return err(failure("refused", text.slice(0, 900), remedy));
  }
  const chosen = node ?? dataFrom;
  if (chosen === undefined) return err(failure("badRequest", `${kind} needs a node`));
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

function whyNotDiscard(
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

/** All nodes of a farm serve: what takes them away from clients goes from one to the next. */
function planFarm(
  module: ModuleEntry,
  request: CommandRequest,
  seen: Seen,
): Result<CommandPlan, ApiFailure> {
  const { kind, node } = request;
  switch (kind) {
    case "restart":
      return ok({ phases: node === undefined ? module.nodes.map((one) => [one]) : [[node]] });
    case "drain":
      if (node !== undefined) return ok({ phases: [[node]], node });
      return err(failure("badRequest", "drain needs a node: specify one with --node"));
    case "maintenance-on":
    case "maintenance-off":
      return maintenance(module, request, seen);
    default: {
      const text = `${kind} applies only to mirror modules; ${module.id} is a ${module.mode} module`;
      return err(failure("refused", text));
    }
  }
}

function planChecker(
  module: ModuleEntry,
  { kind, node, checker }: CommandRequest,
  seen: Seen,
): Result<CommandPlan, ApiFailure> {
  if (checker === undefined) return err(failure("badRequest", `${kind} needs a checker`));
  const nodes = node === undefined ? module.nodes : [node];
  const unable = nodes.find((one) => seen.isSilent(one) || seen.reportsCheckers?.(one) === false);
  if (unable === undefined) return ok({ phases: [nodes] });
  const remedy = "start or upgrade its agent, or select another node with --node";
  return err(failure("refused", `${unable} does not report its checkers`, remedy));
}

function aside(
  module: ModuleEntry,
  { kind, node, confirm }: CommandRequest,
  seen: Seen,
): Result<CommandPlan, ApiFailure> {
  if (node === undefined) return err(failure("badRequest", `${kind} needs a node`));
  if (seen.isSilent(node) || seen.reportsAside?.(node) === false) {
    const text = `${node} does not report its set-aside files`;
    return err(failure("refused", text, "start or upgrade its agent"));
  }
  if (kind === "aside-purge" && confirm !== module.id) {
    const remedy = `repeat with the module's name as confirmation: ${module.id}`;
    return err(failure("refused", "a purge deletes files permanently", remedy));
  }
  return ok({ phases: [[node]], node });
}

/** The primary repairs both copies, whichever of them is the correct one. */
function repair(
  module: ModuleEntry,
  record: WitnessRecord | null,
  { node, dataFrom, paths }: CommandRequest,
  seen: Seen,
): Result<CommandPlan, ApiFailure> {
  if (dataFrom === undefined || paths === undefined) {
    return err(
      failure(
        "badRequest",
        "repair needs paths, and the node with the correct version",
        "set paths and dataFrom",
      ),
    );
  }
  const plan = comparison(module, record?.primary ?? null, node);
  if (!plan.ok) return plan;
  const absent = module.nodes.find((one) => seen.isSilent(one) || !record?.inSync.includes(one));
  if (absent !== undefined) {
    return err(
      failure("refused", `${absent} is down or not in sync`, "start it, and wait for its resync"),
    );
  }
  const older = module.nodes.find((one) => seen.canRepair?.(one) === false);
  if (older === undefined) return plan;
  return err(
    failure("refused", `${older} does not support repairs`, "upgrade that agent to 0.4.0 or later"),
  );
}

/** A secondary's copy stands still, so that it can be read as of one instant. */
function hold(
  primary: string | null,
  { node, forMs }: CommandRequest,
): Result<CommandPlan, ApiFailure> {
  if (node === undefined || forMs === undefined) {
    return err(failure("badRequest", "hold needs a node and a duration", "set node and forMs"));
  }
  if (node !== primary) return ok({ phases: [[node]], node });
  return err(failure("refused", `${node} is the primary: only a secondary can be held`));
}

/** The node that serves compares the other one's copy with its own. */
function comparison(
  module: ModuleEntry,
  primary: string | null,
  node: string | undefined,
): Result<CommandPlan, ApiFailure> {
  if (node !== undefined) {
    return err(failure("badRequest", "a comparison always covers both nodes", "omit the node"));
  }
  if (primary !== null) return ok({ phases: [[primary]] });
  return err(
    failure("refused", `${module.id} has no primary to compare with`, "start the module first"),
  );
}

/** Every node that can hear it; one that cannot is told by the other when it is back. */
function maintenance(
  module: ModuleEntry,
  { kind, node, forMs }: CommandRequest,
  seen: Seen,
): Result<CommandPlan, ApiFailure> {
  if (node !== undefined) {
    return err(failure("badRequest", `${kind} applies to the whole module`, "omit the node"));
  }
  if (kind === "maintenance-on" && forMs === undefined) {
    return err(
      failure("badRequest", "maintenance needs a duration", "set forMs to at most one week"),
    );
  }
  const heard = module.nodes.filter((one) => !seen.isSilent(one));
  return ok({ phases: [heard.length === 0 ? module.nodes : heard] });
}

/** Secondaries first: then stopping everywhere never looks like a loss of the primary. */
function stopPhases(
  module: ModuleEntry,
  record: WitnessRecord | null,
  node: string | undefined,
  seen: Seen,
): readonly (readonly string[])[] {
  const primary = record?.primary ?? null;
  if (node !== undefined) return [[node]];
  if (primary === null || !module.nodes.includes(primary)) return [module.nodes];
  const others = module.nodes.filter((one) => one !== primary);
  // A node that is down and out of sync cannot take over, and must not keep the primary running.
  const isLost = (one: string): boolean => seen.isSilent(one) && !record?.inSync.includes(one);
  return others.every(isLost) ? [module.nodes] : [others, [primary]];
}

/** The problems with which the secondary would not serve, and their remedies. */
const SWITCHOVER_OBSTACLES: ReadonlyMap<string, string> = new Map([
  ["ownersDiffer", "align the ids with mirrorfarm node set-ids"],
  ["startCheckFailed", "correct the application's configuration"],
]);

function switchover(
  module: ModuleEntry,
  primary: string | null,
  { node, confirm }: CommandRequest,
  seen: Seen,
): Result<CommandPlan, ApiFailure> {
  if (primary === null) {
    return err(
      failure("refused", `${module.id} has no primary to switch from`, "start the module first"),
    );
  }
  const target = node ?? module.nodes.find((one) => one !== primary);
  if (target === undefined || target === primary) {
    return err(failure("refused", `${primary} is already primary`));
  }
  const obstacle = seen.problemsOf?.(target).find(({ code }) => SWITCHOVER_OBSTACLES.has(code));
  // After a failover to a node that cannot serve, the way back must stay open.
  const isDown = seen.problemsOf?.(primary).some(({ impact }) => impact === "service");
  if (obstacle !== undefined && !isDown && confirm !== module.id) {
    const remedy = `${SWITCHOVER_OBSTACLES.get(obstacle.code)}, or switch anyway with mirrorfarm module switch ${module.id} --confirm ${module.id}`;
    return err(failure("refused", obstacle.text, remedy));
  }
  // The primary stops, flushes and releases; the other one then asks to lead.
  return ok({ phases: [[primary]], node: target });
}
