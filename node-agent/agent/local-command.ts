/** Commands that an operator issues on this machine, without the control plane. */
import { randomUUID } from "node:crypto";
import type { CommandRequest, NodeCommand } from "#model/contract/agent/commands.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { DOUBT_TEXTS, doubtRemedy } from "#model/states/copy-doubt.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import type { Outcome } from "../platform/reports/outcome.ts";

/** How long a local command may take; its caller waits for it. */
const LOCAL_MS_MAX = 110_000;

/** Why the secondary's copy rules out a requested switchover; null if it does not. */
export function doubtRefusal(module: HostedModule): string | null {
  if (!(module instanceof HostedMirror)) return null;
  const { successor, doubt } = module.here;
  if (successor === null || doubt == null) return null;
  const { moduleId } = module.installed;
  return `${DOUBT_TEXTS[doubt]}: run ${doubtRemedy(doubt, moduleId)}, or switch anyway with mirrorfarm --local module switch ${moduleId} --confirm ${moduleId}`;
}

/** Stopping only the primary is a planned switchover too. */
export function stopRefusal(hosted: HostedModule | undefined): string | null {
  if (!(hosted instanceof HostedMirror)) return null;
  const { target, hearsPeer, isInMaintenance } = hosted.module;
  const { doubt } = hosted.comparisons;
  const peer = hosted.peerHeartbeat?.state;
  if (doubt === null || isInMaintenance || target.state !== "PRIM") return null;
  // Not `successor`: without the witness, there may be one only once the stop has begun.
  if (!hearsPeer || peer?.isStartWanted !== true) return null;
  const { moduleId } = hosted.installed;
  return `stopping this node would switch over to ${peer.nodeId}, but ${DOUBT_TEXTS[doubt]}: run ${doubtRemedy(doubt, moduleId)}, or first run on ${peer.nodeId}: mirrorfarm --local module stop ${moduleId}`;
}

export function localRefusal(
  module: HostedModule | undefined,
  { kind, confirm }: CommandRequest,
): Outcome | null {
  const handover = kind === "stop" ? stopRefusal(module) : null;
  if (handover !== null) return { outcome: "refused", text: handover };
  if (kind !== "switchover" || !(module instanceof HostedMirror)) return null;
  const { moduleId } = module.installed;
  if (confirm === moduleId) return null;
  const doubt = doubtRefusal(module);
  if (doubt !== null) return { outcome: "refused", text: doubt };
  if (!module.module.peerApplication.ownersDiffer) return null;
  const text = `owners of replicated files differ on the secondary: see its status, or switch anyway with mirrorfarm --local module switch ${moduleId} --confirm ${moduleId}`;
  return { outcome: "refused", text };
}

export function localCommand(
  moduleId: ModuleId,
  request: CommandRequest,
  actor: string,
): NodeCommand {
  const { seenEpoch, kind, node, dataFrom, forMs, reason, withoutWitness } = request;
  return {
    id: actor,
    operationId: `local-${randomUUID()}`,
    moduleId,
    kind,
    actor,
    remainingMs: LOCAL_MS_MAX,
    ...(node === undefined ? {} : { node }),
    ...(dataFrom === undefined ? {} : { dataFrom }),
    ...(seenEpoch === undefined ? {} : { epoch: seenEpoch }),
    ...(forMs === undefined ? {} : { forMs }),
    ...(request.aside === undefined ? {} : { aside: request.aside }),
    ...(request.paths === undefined ? {} : { paths: request.paths }),
    ...(request.checker === undefined ? {} : { checker: request.checker }),
    ...(reason === undefined ? {} : { reason }),
    ...(withoutWitness === undefined ? {} : { withoutWitness }),
  };
}
