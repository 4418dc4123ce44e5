/** A new machine with the last primary's data disk continues as that node would after a crash. */
import type { BootMs } from "../../shared/ids.ts";
import { isInherited } from "../durable-state.ts";
import { hasLentVote } from "../peer-state.ts";
import { isBelow } from "../watermarks.ts";
import { isAvailable, isRequired, livePeers, recordedSet } from "./facts.ts";
import { type NodeState, patchDurable, report } from "./state.ts";
import { rememberedWatermark, savedWatermark } from "./watermark-facts.ts";
import { catchUp } from "./watermark-steps.ts";

export function acceptInheritedCopy(s: NodeState, nowMs: BootMs): NodeState {
  const { durable, copy } = s;
  if (!durable.outdated || !isInherited(durable) || durable.hasForgotten) return s;
  // The directory check has compared the disk with the previous machine's last report.
  const isRecognized = copy === null || copy.kind === "edited";
  if (!isRecognized || recordedSet(s) === null || mayPeerTakeOver(s, nowMs)) return s;
  // The watermark, a counter that reveals old snapshots, is raised and saved first. Otherwise a
  // crash would make this node look restored from one.
  if (isBelow(savedWatermark(s), rememberedWatermark(s))) return catchUp(s);
  // An unclean node never resumes its epoch, which the previous machine may have released.
  const upToDate = { outdated: false, isUnclean: true, copyHistoryId: durable.historyId };
  const text = `recognized the data disk of the primary of epoch ${durable.epoch}: its copy is current`;
  return report(patchDurable(s, upToDate), "event", text);
}

/** An in-sync peer has priority, because a very recent snapshot looks like the original disk. */
function mayPeerTakeOver(s: NodeState, nowMs: BootMs): boolean {
  const [peer] = livePeers(s, nowMs);
  if (peer === undefined) return nowMs < s.bootWaitUntilMs;
  if (hasLentVote(peer)) return false;
  return s.config.hasFailover && isRequired(s, peer.nodeId) && !peer.outdated && isAvailable(peer);
}
