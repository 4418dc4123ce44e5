import { PATIENCE_MS_MAX } from "../quorum/peer-state.ts";
import type { NodeId, UnixMs } from "../shared/ids.ts";
import { utcText } from "../shared/utc-text.ts";
import { type CopyDoubt, DOUBT_TEXTS } from "../states/copy-doubt.ts";
import type { AnnouncedEvent } from "./announced-event.ts";

/** The local state of a module that affects the response to a scheduled event. */
export type LocalModule = LocalMirror | LocalFarm;

/** A farm node has no role to hand over, but can drain its clients before the event. */
export type LocalFarm = {
  readonly role: "farm";
  readonly isServing: boolean;
  readonly isInMaintenance: boolean;
  readonly drainMs: number;
  /** Time since a scheduled event started a drain; null if not draining. */
  readonly drainedMs: number | null;
};

export type LocalMirror = {
  readonly role: "primary" | "secondary" | "none";
  /** On a primary: a peer that is in sync, ready and without a scheduled outage, if any. */
  readonly successor: NodeId | null;
  readonly doubt?: CopyDoubt | null;
  readonly isHandingOver: boolean;
  readonly isInMaintenance: boolean;
  /** A peer also has a scheduled outage. */
  readonly isPeerGoing: boolean;
  /** The extended failure detection timeout announced to the peers; 0 for the normal timeout. */
  readonly patienceMs: number;
};

/** One module's response to an event. */
export type EventDecision = {
  /** The failure detection timeout to request from the peers; 0 for the normal timeout. */
  readonly patienceMs: number;
  /** This machine is about to go down, so no role may be handed over to it. */
  readonly isGoing: boolean;
  readonly switchOver: boolean;
  /** The platform may start the event at once. */
  readonly mayBegin: boolean;
  /** Shown to the operator. */
  readonly reason: string;
};

/**
 * How long before an outage the switchover starts. Some events are announced weeks ahead; this is
 * the longest notice that platforms give for imminent ones.
 */
export const LEAD_MS = 20 * 60_000;
/** A farm node starts its drain this much earlier, to allow for clock skew. */
const FARM_MARGIN_MS = 30_000;
/** Assumed if the platform gives no duration. */
const PAUSE_MS_DEFAULT = 10_000;
const PATIENCE_MS_MIN = 10_000;
/** An event that is still listed this long after its start time is ignored. */
const OVERDUE_MS = 60 * 60_000;

const NO_ACTION = { patienceMs: 0, isGoing: false, switchOver: false, mayBegin: false } as const;

/**
 * `sinceMs` is when this node first saw the event. The role moves only to a ready node without a
 * scheduled outage. The event is approved only when nothing is left to move; otherwise the platform
 * starts it at the end of its notice period.
 */
export function decideAnnounced(
  event: AnnouncedEvent,
  local: LocalModule,
  sinceMs: UnixMs,
  nowMs: UnixMs,
): EventDecision {
  const beginsMs = event.notBeforeMs ?? sinceMs;
  if (nowMs - beginsMs > OVERDUE_MS) {
    return { ...NO_ACTION, reason: `${event.name} is more than an hour overdue: ignored` };
  }
  if (event.impact === "risk") {
    return { ...NO_ACTION, reason: `${event.name}: advisory only, no action taken` };
  }
  if (local.role === "farm") return decideFarmNode(event, local, beginsMs - nowMs);
  switch (event.impact) {
    case "pause":
      return decidePause(event, local);
    case "end":
      return beginsMs - nowMs > LEAD_MS ? postpone(event, beginsMs) : decideEnd(event, local);
  }
}

/**
 * The node drains first, through the balancer's health check or the other nodes. It drains early
 * only if it can then start the event; otherwise it serves until shortly before.
 */
function decideFarmNode(
  event: AnnouncedEvent,
  local: LocalFarm,
  remainingMs: number,
): EventDecision {
  const { name, impact, isAcknowledgeable } = event;
  const { isServing, isInMaintenance, drainMs, drainedMs } = local;
  const approved = { ...NO_ACTION, mayBegin: true };
  if (!isServing)
    return { ...approved, reason: `${name}: this node serves no clients; the event can proceed` };
  if (impact === "pause") {
    return { ...approved, reason: `${name}: not draining for a short VM pause` };
  }
  if (isInMaintenance) {
    return { ...NO_ACTION, reason: `${name}: no automatic drain in maintenance mode` };
  }
  const seconds = drainMs / 1000;
  if (remainingMs > (isAcknowledgeable ? LEAD_MS : drainMs + FARM_MARGIN_MS)) {
    const reason = `${name}: this node will drain shortly before the event`;
    return { ...NO_ACTION, reason };
  }
  return {
    ...NO_ACTION,
    isGoing: true,
    mayBegin: drainedMs !== null && drainedMs >= drainMs,
    reason: `${name}: draining for ${seconds} s before the event`,
  };
}

/** A switchover would interrupt clients for longer than the pause does. */
function decidePause({ name, lastsMs }: AnnouncedEvent, local: LocalMirror): EventDecision {
  if (local.role !== "primary") {
    return {
      ...NO_ACTION,
      mayBegin: true,
      reason: `${name}: this node is not primary; no action needed`,
    };
  }
  // Doubled, in case the pause takes longer than announced.
  const doubledMs = Math.max(PATIENCE_MS_MIN, 2 * (lastsMs ?? PAUSE_MS_DEFAULT));
  const patienceMs = Math.min(PATIENCE_MS_MAX, doubledMs);
  return {
    ...NO_ACTION,
    patienceMs,
    mayBegin: local.patienceMs >= patienceMs && !local.isPeerGoing,
    reason: `${name}: staying primary; failure detection timeout extended to ${patienceMs / 1000} s`,
  };
}

const postpone = ({ name }: AnnouncedEvent, beginsMs: UnixMs): EventDecision => ({
  ...NO_ACTION,
  reason: `${name} not before ${utcText(beginsMs)}: switchover planned ${LEAD_MS / 60_000} minutes earlier`,
});

function decideEnd({ name }: AnnouncedEvent, local: LocalMirror): EventDecision {
  const goingDown = { ...NO_ACTION, isGoing: true };
  if (local.isPeerGoing && local.role !== "primary") {
    return {
      ...goingDown,
      reason: `${name}: not approved early because the peer also has a scheduled outage`,
    };
  }
  if (local.role !== "primary") {
    return {
      ...goingDown,
      mayBegin: true,
      reason: `${name}: this node is not primary; the event can proceed`,
    };
  }
  if (local.isInMaintenance) {
    return { ...goingDown, reason: `${name}: no automatic switchover in maintenance mode` };
  }
  if (local.isHandingOver) return { ...goingDown, reason: `${name}: switchover in progress` };
  if (local.successor === null) {
    const cause = local.isPeerGoing
      ? "the peer also has a scheduled outage"
      : "no other node is in sync and ready";
    return { ...goingDown, reason: `${name}: staying primary because ${cause}` };
  }
  if (local.doubt != null) {
    return { ...goingDown, reason: `${name}: staying primary because ${DOUBT_TEXTS[local.doubt]}` };
  }
  const reason = `${name}: switching over to ${local.successor} before the event`;
  return { ...goingDown, switchOver: true, reason };
}
