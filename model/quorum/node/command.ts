import { restoreOfReason } from "../../backup/restore-reason.ts";
import { assertNever } from "../../shared/assert.ts";
import type { BootMs } from "../../shared/ids.ts";
import { forceText } from "../force-text.ts";
import { localPossibleLoss } from "../possible-loss.ts";
import type { Command } from "../types.ts";
import { giveUpHistory, isDiverged } from "./diverged-copy.ts";
import { livePeers } from "./facts.ts";
import { firstHandoverStep, successorOf } from "./lead.ts";
import { beginMaintenance, endMaintenance } from "./maintenance.ts";
import { endBootStart, noteJointCommand } from "./module-stop.ts";
import { becomeCandidate } from "./promote.ts";
import {
  type NodeState,
  patch,
  patchDurable,
  report,
  reportFailure,
  toWaiting,
  withRole,
} from "./state.ts";
import { isFencedPrimary } from "./stranded.ts";

/** Applies an operator's command. A refusal reports its reason and changes nothing. */
export function command(s: NodeState, c: Command, nowMs: BootMs): NodeState {
  switch (c.kind) {
    case "start": {
      const noted = noteJointCommand(endBootStart(s), c.withPeer === true, nowMs);
      // A start also retries a failed disk.
      return patchDurable(patch(noted, { dataFrom: c.dataFrom ?? s.dataFrom, fault: null }), {
        isStartWanted: true,
      });
    }
    case "stop": {
      const noted = noteJointCommand(s, c.withPeer === true && s.role.kind === "following", nowMs);
      return patchDurable(patch(noted, { dataFrom: null }), { isStartWanted: false });
    }
    case "switchover":
      return switchover(s, nowMs);
    case "giveUp":
      return giveUp(s, nowMs);
    case "forcePrimary":
      return forcePrimary(s, c, nowMs);
    case "giveUpHistory":
      return giveUpHistory(s, c.by, nowMs);
    case "maintenanceOn":
      return beginMaintenance(s, c, nowMs);
    case "maintenanceOff":
      return endMaintenance(s, c);
    default:
      return assertNever(c);
  }
}

function switchover(s: NodeState, nowMs: BootMs): NodeState {
  const refuse = (cause: string) =>
    reportFailure(s, { command: "switchover", outcome: "refused" }, cause);
  if (s.role.kind !== "leading" || !s.role.hasServed) return refuse("this node is not primary");
  if (s.role.handover !== null) return refuse("a switchover is already in progress");
  const to = successorOf(s, s.role, nowMs);
  if (to === null) {
    const peerWithOutage = livePeers(s, nowMs).find(({ notice }) => notice?.isGoing === true);
    if (peerWithOutage !== undefined)
      return refuse(`${peerWithOutage.nodeId} has a scheduled outage`);
    const peerNames = s.config.peers.join(", ");
    return refuse(`no secondary is in sync and ready (${peerNames}): check \`mirrorfarm status\``);
  }
  const { step } = firstHandoverStep(s);
  const handover = { to, goal: "follow", step, sinceMs: nowMs } as const;
  return withRole(s, { ...s.role, handover });
}

function giveUp(s: NodeState, nowMs: BootMs): NodeState {
  if (s.role.kind !== "leading" || !isFencedPrimary(s)) return s;
  if (!s.role.hasServed) return toWaiting(s, nowMs);
  const because = "fenced: stepping down for force-primary";
  return withRole(report(s, "critical", because), { kind: "steppingDown", because });
}

function forcePrimary(
  s: NodeState,
  c: Extract<Command, { kind: "forcePrimary" }>,
  nowMs: BootMs,
): NodeState {
  const refuse = (cause: string) =>
    reportFailure(s, { command: "force-primary", outcome: "refused" }, cause);
  if (c.seenEpoch !== s.durable.epoch) {
    return refuse(`the epoch has changed to ${s.durable.epoch}: check the status and try again`);
  }
  const leading = livePeers(s, nowMs).find((peer) => peer.role === "leading");
  if (leading !== undefined && !(isDiverged(s) && leading.hearsPeer))
    return refuse(`${leading.nodeId} is primary`);
  if (s.copy?.kind === "unusable") return refuse(s.copy.reason);
  if (isFencedPrimary(s)) {
    return refuse(
      `this primary has no quorum: power off ${s.config.peers[0]}, then repeat the command on this node with --local and --without-witness`,
    );
  }
  switch (s.role.kind) {
    case "waiting":
    case "following":
    case "candidate":
    case "stopped": {
      const { historyId, by, reason, withoutWitness } = c;
      const started = patchDurable(s, { isStartWanted: true, isStoppedCleanly: false });
      const purpose = { kind: "force", historyId, by, reason, withoutWitness } as const;
      const forced = forceText(c, "this node");
      if (restoreOfReason(reason) !== null)
        return becomeCandidate(report(started, "event", forced), purpose, nowMs);
      // Based on local knowledge only. The control plane logs its own assessment.
      const { text } = localPossibleLoss(s.config.self, {
        ...s.durable,
        historyId: s.durable.copyHistoryId,
        hasLentVote: s.durable.lentVote !== undefined,
      });
      const reported = report(started, "critical", `${forced}. ${text}`);
      return becomeCandidate(reported, purpose, nowMs);
    }
    default:
      return refuse(
        `this node is primary, changing role or failed (${s.role.kind}): stop the module on it first`,
      );
  }
}
