import type { BootMs, NodeId, UnixMs } from "../shared/ids.ts";

/**
 * Ensures that each node runs on one machine. A cloned VM has the original's key, certificate and
 * disk, so signatures cannot tell the two apart. If both acted as the node, it could vote twice,
 * and the clone could be promoted beside the original. The control plane therefore records which
 * machine runs each node, and checks every request with `decideRun` or `decideTakeover`.
 */

/** Identifies one run of an agent in each of its requests to the control plane. */
export type AgentRun = {
  /** Random, and new at each start of the agent. */
  readonly instanceId: string;
  /** /proc/sys/kernel/random/boot_id, which is new at each boot. */
  readonly bootId: string;
  /** The agent's start on its machine's BOOTTIME, which orders the agents of one boot. */
  readonly startedBootMs: BootMs;
  /** The platform's id of the machine, which a cloned disk does not carry; null if there is none. */
  readonly machineId: string | null;
  /** Rises whenever another machine takes over the node. Older generations are always refused. */
  readonly generation: number;
  /** The nodes whose heartbeats this agent currently receives. */
  readonly hears: readonly NodeId[];
};

/** The agent that runs a node. `heardAtMs` and `rival` are not durable. */
export type Incumbent = {
  readonly generation: number;
  /** Null if an operator has freed the node for another machine, and none has claimed it yet. */
  readonly run: AgentRun | null;
  readonly heardAtMs: UnixMs;
  /** An agent of another boot that claimed this node while `run` was still being heard. */
  readonly rival: Rival | null;
  /** `run` took the node over with the previous machine's own disks, so its copies and votes count. */
  readonly keepsData?: true | undefined;
};

type Rival = {
  readonly run: AgentRun;
  readonly sinceMs: UnixMs;
  /** The incumbent was heard well after the rival appeared, which proves that there are two. */
  readonly isCopy: boolean;
};

export type RunOutcome =
  | { readonly kind: "accepted" }
  /** The request comes from a second machine. */
  | { readonly kind: "refused"; readonly reason: string }
  /** A reboot or a clone. Later requests will show which. */
  | { readonly kind: "unclear"; readonly reason: string };

export type RunDecision = { readonly outcome: RunOutcome; readonly incumbent: Incumbent };

/** Three missed reports of an idle agent. */
export const RUN_TIMEOUT_MS = 15_000;
/** No request of a dead agent is delayed for longer than this. */
const IN_FLIGHT_MS_MAX = 60_000;

/** Decides whether a correctly signed request comes from the machine that runs `nodeId`. */
export function decideRun(
  nodeId: NodeId,
  incumbent: Incumbent | null,
  claim: AgentRun,
  nowMs: UnixMs,
): RunDecision {
  if (incumbent === null || incumbent.run === null || claim.generation > incumbent.generation) {
    return accept(asIncumbent(claim, nowMs));
  }
  const { run, rival } = incumbent;
  if (claim.generation < incumbent.generation) {
    return refuse(
      incumbent,
      `${nodeId} has moved to another machine: ${runText(incumbent, nowMs)}`,
    );
  }
  if (claim.instanceId === run.instanceId) return accept(refreshIncumbent(incumbent, claim, nowMs));
  if (rival?.isCopy && rival.run.instanceId === claim.instanceId) {
    return refuse(incumbent, alreadyRuns(nodeId, incumbent, nowMs));
  }
  if (claim.bootId === run.bootId) {
    // A machine runs one agent at a time, so the later start supersedes the earlier one.
    if (claim.startedBootMs < run.startedBootMs) return accept(incumbent);
    return accept(asIncumbent(claim, nowMs));
  }
  return decideOtherBoot(nodeId, { ...incumbent, run }, claim, nowMs);
}

function decideOtherBoot(
  nodeId: NodeId,
  incumbent: Incumbent & { readonly run: AgentRun },
  claim: AgentRun,
  nowMs: UnixMs,
): RunDecision {
  const { run, rival, heardAtMs } = incumbent;
  const haveMachineIds = run.machineId !== null && claim.machineId !== null;
  // A machine runs one boot at a time.
  if (haveMachineIds && run.machineId === claim.machineId) return accept(asIncumbent(claim, nowMs));
  if (haveMachineIds) return refuse(incumbent, alreadyRuns(nodeId, incumbent, nowMs));
  if (nowMs - heardAtMs >= RUN_TIMEOUT_MS) return accept(asIncumbent(claim, nowMs));
  const isSameRival = rival?.run.instanceId === claim.instanceId;
  const next = { run: claim, sinceMs: isSameRival ? rival.sinceMs : nowMs, isCopy: false };
  const reason = `${nodeId} rebooted or was cloned: ${runText(incumbent, nowMs)}`;
  return { outcome: { kind: "unclear", reason }, incumbent: { ...incumbent, rival: next } };
}

/** When another data node was last heard, and whether it hears the node being taken over. */
export type Neighbour = {
  readonly nodeId: NodeId;
  readonly heardAtMs: UnixMs | null;
  readonly hearsNode: boolean;
  /** That node was shut down cleanly too, and its disk now waits in another machine. */
  readonly isMoving?: boolean;
};

/** What else is known about a machine that requests a takeover. */
export type TakeoverEvidence = {
  /** The last agent that used the machine's disk, if it stopped gracefully. */
  readonly stoppedInstanceId?: string | undefined;
  /** The time since the first of its requests. */
  readonly waitedMs?: number;
  /** An operator has stated that the previous machine is off, and that this one has its disks. */
  readonly isAccepted?: boolean;
  /** The mirrors whose recorded primary is this node. No other node may have their data. */
  readonly primaryOf?: readonly string[];
};

export type TakeoverDecision =
  | { readonly kind: "granted"; readonly incumbent: Incumbent }
  | {
      readonly kind: "refused";
      readonly reason: string;
      /** What can end the wait. Absent while the previous machine appears to be running. */
      readonly awaits?: "time" | "operator";
    };

/** The disk holds the final state of the last agent that the control plane has heard. */
export const isCleanMove = (incumbent: Incumbent | null, evidence: TakeoverEvidence): boolean =>
  incumbent?.run != null && incumbent.run.instanceId === evidence.stoppedInstanceId;

/**
 * Another machine, with a cloned or moved disk, asks to become the node. This is granted once
 * neither the control plane nor another node hears the previous machine. The new machine keeps its
 * data after a clean shutdown or an operator's acceptance, and is resynced otherwise.
 */
export function decideTakeover(
  nodeId: NodeId,
  incumbent: Incumbent | null,
  neighbours: readonly Neighbour[],
  claim: AgentRun,
  nowMs: UnixMs,
  evidence: TakeoverEvidence = {},
): TakeoverDecision {
  const { waitedMs = 0, isAccepted = false, primaryOf = [] } = evidence;
  const generation = Math.max(incumbent?.generation ?? 0, claim.generation) + 1;
  const grant = (keepsData: boolean): TakeoverDecision => ({
    kind: "granted",
    incumbent: { ...asIncumbent({ ...claim, generation }, nowMs), ...(keepsData && { keepsData }) },
  });
  if (incumbent !== null && incumbent.run === null) return grant(false);
  // A retry after a lost answer gets the same generation.
  if (incumbent?.run?.instanceId === claim.instanceId) return { kind: "granted", incumbent };
  const isClean = isCleanMove(incumbent, evidence);
  // This machine has already taken over, but restarted before saving the answer.
  if (incumbent?.run != null && isSameMachine(incumbent.run, claim)) {
    return grant(isClean || incumbent.keepsData === true);
  }
  const reachable = neighbours.filter(
    ({ heardAtMs }) => heardAtMs !== null && nowMs - heardAtMs < RUN_TIMEOUT_MS,
  );
  // The previous machine may have booted too, and not have reached the control plane yet.
  if (isClean && waitedMs < RUN_TIMEOUT_MS) {
    const reason = `checking for ${RUN_TIMEOUT_MS / 1000} s that the previous machine of ${nodeId} stays off`;
    return { kind: "refused", reason, awaits: "time" };
  }
  if (incumbent !== null && nowMs - incumbent.heardAtMs < RUN_TIMEOUT_MS) {
    return { kind: "refused", reason: alreadyRuns(nodeId, incumbent, nowMs) };
  }
  const observer = reachable.find(({ hearsNode }) => hearsNode);
  if (observer !== undefined) {
    return {
      kind: "refused",
      reason: `node ${nodeId} is already running: ${observer.nodeId} receives its heartbeats`,
    };
  }
  // A disk of an earlier generation has missed all that a later machine did.
  if (isAccepted) return grant(claim.generation === generation - 1);
  // Two unreachable nodes may be serving together, even after a clean shutdown.
  const isMovedWithPeer = isClean && neighbours.some(({ isMoving }) => isMoving);
  if (neighbours.length > 0 && reachable.length === 0 && !isMovedWithPeer) {
    const names = neighbours.map((one) => one.nodeId).join(", ");
    const reason = `cannot verify that node ${nodeId} is not running elsewhere: ${names} is also unreachable`;
    return { kind: "refused", reason, awaits: "operator" };
  }
  if (isClean || primaryOf.length === 0) return grant(isClean);
  const reason = `node ${nodeId} is the last primary of ${primaryOf[0]}, and this disk has no record of its last shutdown`;
  return { kind: "refused", reason, awaits: "operator" };
}

const isSameMachine = (a: AgentRun, b: AgentRun): boolean =>
  a.bootId === b.bootId || (a.machineId !== null && a.machineId === b.machineId);

const accept = (incumbent: Incumbent): RunDecision => ({
  outcome: { kind: "accepted" },
  incumbent,
});

const refuse = (incumbent: Incumbent, reason: string): RunDecision => ({
  outcome: { kind: "refused", reason },
  incumbent,
});

function refreshIncumbent(incumbent: Incumbent, run: AgentRun, nowMs: UnixMs): Incumbent {
  const { rival } = incumbent;
  const provesClone = rival !== null && nowMs - rival.sinceMs >= IN_FLIGHT_MS_MAX;
  return {
    ...incumbent,
    run,
    heardAtMs: nowMs,
    rival: provesClone && !rival.isCopy ? { ...rival, isCopy: true } : rival,
  };
}

const asIncumbent = (run: AgentRun, nowMs: UnixMs): Incumbent => ({
  generation: run.generation,
  run,
  heardAtMs: nowMs,
  rival: null,
});

const alreadyRuns = (nodeId: NodeId, incumbent: Incumbent, nowMs: UnixMs): string =>
  `node ${nodeId} is already running as ${runText(incumbent, nowMs)}`;

function runText({ run, heardAtMs }: Incumbent, nowMs: UnixMs): string {
  const machine = run?.machineId == null ? "" : ` on machine ${run.machineId}`;
  const seconds = Math.max(0, Math.round((nowMs - heardAtMs) / 1000));
  return `instance ${run?.instanceId}${machine}, heard ${seconds} s ago`;
}
