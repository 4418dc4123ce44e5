/**
 * Builds failover timelines from events. Each epoch change yields one timeline, with the
 * surrounding events and the downtime. Pure, so that the console, the CLI and exports agree.
 */
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture, FailoverSummary } from "#model/contract/status/failover.ts";
import { buildLanes } from "./failover-lanes.ts";
import { lastFlush, writesAtRisk } from "./writes-at-risk.ts";

/** How far back to search for a failover's cause, but never past the previous failover. */
const BEFORE_MS_MAX = 60_000;
/** How long after the epoch change to search for the service's recovery. */
const AFTER_MS_MAX = 60 * 60_000;
/** An outage that began longer before the epoch change is a stopped module, not a failover. */
const DOWN_BEFORE_MS_MAX = 60 * 60_000;
/** A quick handover can end before the old primary's next probe. */
const PROBE_DELAY_MS_MAX = 1_000;
const MARKS_MAX = 200;
/** An epoch change that is logged even later finds only the events that arrive with it. */
const LATE_MS_MAX = 60 * 60_000;
/** Enough to find the previous change, and to recognize an epoch that is logged twice. */
const CHANGES_KEPT = 8;

export const TIMELINE_KINDS: ReadonlySet<string> = new Set([
  "heartbeatLost",
  "peerLost",
  "promotionAsked",
  "voteRefused",
  "epochChanged",
  "copyPromoted",
  "writesFlushed",
  "inSyncChanged",
  "stateChanged",
  "fenced",
  "thawed",
  "addressMoved",
  "addressRemoved",
  "addressConfirmed",
  "addressFailed",
  "scriptStarted",
  "scriptEnded",
  "serviceUp",
  "serviceDown",
  "probeFailed",
  "probeCleared",
  "resourceChanged",
  "actionTaken",
  "commandAsked",
  "commandFinished",
  "nodeSilent",
  "agentStarted",
]);

type Data = NonNullable<EventRecord["data"]>;
const data = (event: EventRecord): Data => event.data ?? {};
const text = (value: unknown): string | null => (typeof value === "string" ? value : null);
const count = (value: unknown): number => (typeof value === "number" ? value : 0);

/** One change of epoch and the events around it. */
interface Window {
  readonly change: EventRecord;
  readonly before: readonly EventRecord[];
  readonly after: readonly EventRecord[];
  /** The old primary's report that its service stopped answering, if it could send one. */
  readonly down: EventRecord | undefined;
  /** The whole module had stopped, and the other node had every write. */
  readonly isAfterStop: boolean;
}

/** Every failover of a module, newest first. `events` are one cluster's, in order of `seq`. */
export function failoverTimelines(
  events: readonly EventRecord[],
  moduleId: string,
): readonly FailoverPicture[] {
  return windows(eventsOf(events, moduleId)).map(timeline).reverse();
}

/** Events of the nodes themselves (their heartbeats) belong to every module on them. */
const eventsOf = (events: readonly EventRecord[], moduleId: string): EventRecord[] =>
  events.filter(
    (event) => TIMELINE_KINDS.has(event.kind) && (event.moduleId ?? moduleId) === moduleId,
  );

/** The events that determine each module's newest timeline, and those that will follow. */
export function eventsForNewest(events: readonly EventRecord[], nowMs: number): EventRecord[] {
  const reachMs = DOWN_BEFORE_MS_MAX + BEFORE_MS_MAX;
  const kept = new Set(events.filter(({ atMs }) => atMs >= nowMs - LATE_MS_MAX - reachMs));
  for (const moduleId of new Set(events.flatMap((event) => event.moduleId ?? []))) {
    const own = eventsOf(events, moduleId);
    const changes = epochChanges(own).slice(-CHANGES_KEPT);
    for (const change of changes) kept.add(change).add(firstUp(change, own) ?? change);
    const atMs = changes.at(-1)?.atMs ?? nowMs;
    const earlier = own.filter((event) => event.atMs < atMs - reachMs);
    const near = own.filter(
      (event) => event.atMs >= atMs - reachMs && event.atMs < atMs + AFTER_MS_MAX,
    );
    for (const event of [...lastOfStop(earlier), ...near, ...lastOfStop(own)]) kept.add(event);
  }
  return events.filter((event) => kept.has(event));
}

/** What `flushOfStop` needs, however long the module has been stopped. */
function lastOfStop(events: readonly EventRecord[]): Iterable<EventRecord> {
  const needed = events.filter(
    (event) => event.kind === "writesFlushed" || isServing(event) || isStart(event),
  );
  return new Map(needed.map((event) => [`${event.kind} ${event.nodeId}`, event])).values();
}

export function summaryOf(timeline: FailoverPicture): FailoverSummary {
  const { id, module, kind, fromNode, toNode, epochBefore, epochAfter } = timeline;
  const { startedAtMs, serviceDownMs, restore } = timeline;
  return {
    id,
    module,
    kind,
    ...(restore && { restore }),
    fromNode,
    toNode,
    epochBefore,
    epochAfter,
    startedAtMs,
    serviceDownMs,
  };
}

function epochChanges(events: readonly EventRecord[]): EventRecord[] {
  const changes: EventRecord[] = [];
  for (const event of events) {
    if (event.kind !== "epochChanged" || text(data(event)["toNode"]) === null) continue;
    // An epoch is logged twice if the pair decides first and the witness adopts it later.
    const isDuplicate = changes.some((other) => data(other)["epoch"] === data(event)["epoch"]);
    if (!isDuplicate) changes.push(event);
  }
  return changes;
}

function windows(events: readonly EventRecord[]): readonly Window[] {
  const changes = epochChanges(events);
  return changes.map((change, index) => {
    const flush = flushOfStop(events, change);
    const down = flush ? undefined : lastServiceDown(events, change, changes[index - 1]);
    const fromMs = Math.max(
      flush?.atMs ?? 0,
      (down ?? change).atMs - BEFORE_MS_MAX,
      endTimeOf(changes[index - 1], events),
    );
    const toMs = Math.min(
      change.atMs + AFTER_MS_MAX,
      changes[index + 1]?.atMs ?? Number.POSITIVE_INFINITY,
    );
    const near = events.filter((event) => event.atMs >= fromMs && event.atMs < toMs);
    const byTime = inCausalOrder(near, change).sort((a, b) => a.atMs - b.atMs || a.seq - b.seq);
    const position = byTime.indexOf(change);
    const [before, after] = [byTime.slice(0, position), byTime.slice(position + 1)];
    return { change, down, before, after, isAfterStop: flush !== undefined };
  });
}

/** The old primary's last flush, if a start or restart of the module has then chosen the other node. */
function flushOfStop(events: readonly EventRecord[], change: EventRecord): EventRecord | undefined {
  if (kindOf(change) !== "failover") return undefined;
  const earlier = events.filter(({ atMs }) => atMs <= change.atMs);
  return sinceServing(earlier).some(isStart) ? lastFlush(change, earlier) : undefined;
}

const isStart = (event: EventRecord): boolean =>
  event.kind === "commandAsked" && /^(re)?start$/.test(String(data(event)["command"]));
const isServing = (event: EventRecord): boolean =>
  event.kind === "serviceUp" || hasEndedScripts(event);

function lastServiceDown(
  events: readonly EventRecord[],
  change: EventRecord,
  previous: EventRecord | undefined,
): EventRecord | undefined {
  if (kindOf(change) === "start") return undefined;
  const fromMs = Math.max(previous?.atMs ?? 0, change.atMs - DOWN_BEFORE_MS_MAX);
  const last = events.findLast(
    ({ kind, nodeId, atMs }) =>
      (kind === "serviceUp" || kind === "serviceDown") &&
      nodeId === data(change)["fromNode"] &&
      atMs >= fromMs &&
      atMs <= change.atMs + (kind === "serviceDown" ? PROBE_DELAY_MS_MAX : 0),
  );
  return last?.kind === "serviceDown" ? last : undefined;
}

/**
 * A node cannot become primary before it is granted the epoch. If clock error suggests otherwise,
 * the events dated with that clock estimate are shifted to the earliest possible time.
 */
function inCausalOrder(events: readonly EventRecord[], change: EventRecord): EventRecord[] {
  const early = events.find((event) => {
    const { from, to } = data(event);
    const isPrimary = (state: unknown): boolean => state === "PRIM" || state === "ALONE";
    const isPromotion = event.kind === "stateChanged" && isPrimary(to) && !isPrimary(from);
    const earlyMs = change.atMs - event.atMs;
    const isWithinError = earlyMs >= 0 && earlyMs < event.offsetErrMs;
    return isPromotion && isWithinError && event.nodeId === data(change)["toNode"];
  });
  if (early === undefined || change.offsetErrMs === early.offsetErrMs) return [...events];
  const shiftMs = change.atMs + 1 - early.atMs;
  return events.map((event) =>
    event.nodeId === early.nodeId && event.offsetErrMs === early.offsetErrMs
      ? { ...event, atMs: event.atMs + shiftMs }
      : event,
  );
}

/** The end of the previous failover, whose events are excluded. */
function endTimeOf(change: EventRecord | undefined, events: readonly EventRecord[]): number {
  if (change === undefined) return 0;
  return (firstUp(change, events) ?? change).atMs + 1;
}

const firstUp = (change: EventRecord, events: readonly EventRecord[]): EventRecord | undefined =>
  events.find((event) => event.atMs >= change.atMs && isUp(event, change));

/** Whether the event shows that the new primary is serving. */
function isUp(event: EventRecord, change: EventRecord): boolean {
  if (event.nodeId !== text(data(change)["toNode"])) return false;
  if (event.kind === "serviceUp") return true;
  return data(event)["isProbed"] !== true && hasEndedScripts(event);
}

function hasEndedScripts(event: EventRecord): boolean {
  const { to, ready } = data(event);
  return event.kind === "stateChanged" && (to === "PRIM" || to === "ALONE") && ready === "Ready";
}

/** The end of the outage: the new primary's service is up, and any cloud address has moved. */
function outageEndOf({ change, after }: Window): EventRecord | undefined {
  const up = after.find((event) => isUp(event, change));
  if (up === undefined || data(up)["awaitsAddress"] !== true) return up;
  const arrival = after.find(
    (event) => event.kind === "addressConfirmed" && data(event)["epoch"] === data(change)["epoch"],
  );
  return arrival !== undefined && arrival.atMs > up.atMs ? arrival : up;
}

function kindOf(change: EventRecord): FailoverPicture["kind"] {
  const { cause, fromNode, toNode } = data(change);
  if (cause === "force") return "forced";
  if (cause === "release") return "switchover";
  return text(fromNode) === null || fromNode === toNode ? "start" : "failover";
}

function restoreOf(change: EventRecord): FailoverPicture["restore"] {
  const { restored, job, by } = data(change);
  if (typeof restored !== "string") return undefined;
  return { text: restored, jobId: String(job), actor: String(by) };
}

/** Drops earlier outages of the same epoch, which ended when a node reported serving again. */
function sinceServing(before: readonly EventRecord[]): readonly EventRecord[] {
  return before.slice(before.findLastIndex(isServing) + 1);
}

/** Drops the faults that had ended before the one that caused the failover. */
function withoutRecovered(before: readonly EventRecord[]): readonly EventRecord[] {
  return before.filter((event, index) => {
    const later = before.slice(index + 1).filter(({ nodeId }) => nodeId === event.nodeId);
    if (event.kind === "peerLost") return !later.some(({ kind }) => kind === "peerLost");
    if (event.kind !== "actionTaken" || data(event)["action"] !== "restart") return true;
    // The stored events of 0.2.0 have no `serviceUp` after a restart in place.
    return !later.some((other) => other.kind === "resourceChanged" && data(other)["to"] === "up");
  });
}

/** Whether an application failure caused a graceful handover, which then counts as a failover. */
function isFailureHandover({ change, before, down }: Window, trigger: EventRecord): boolean {
  if (kindOf(change) !== "switchover" || trigger.kind === "commandAsked") return false;
  if (down !== undefined && data(down)["isFailure"] === true) return true;
  if (trigger.kind === "actionTaken") return data(trigger)["action"] !== "swap";
  return down === undefined && sinceServing(before).some(({ kind }) => kind === "peerLost");
}

/** The latest command or rule action that can move the role and had not already ended. */
function switchoverCause(
  before: readonly EventRecord[],
  change: EventRecord,
): EventRecord | undefined {
  const { fromNode } = data(change);
  const finished = before.filter(({ kind }) => kind === "commandFinished");
  return before.findLast((event) => {
    const { command, node, operation, action } = data(event);
    if (event.kind === "actionTaken") return event.nodeId === fromNode && action !== "restart";
    if (event.kind !== "commandAsked") return false;
    const end = finished.find((other) => data(other)["operation"] === operation);
    if (end !== undefined && data(end)["state"] === "failed") return false;
    // The primary can finish its stop just before the other node takes over.
    if (command === "stop") return (node ?? fromNode) === fromNode;
    return command === "switchover" && end === undefined;
  });
}

/** The old primary's decision to leave its role, for a switchover that no command explains. */
const isHandover = (event: EventRecord, change: EventRecord): boolean =>
  event.kind === "stateChanged" &&
  event.nodeId === data(change)["fromNode"] &&
  data(event)["from"] === "PRIM";

/** The earliest time at which the service may have been down, and the event that revealed it. */
function estimatedStartOf({ change, before: all }: Window): { atMs: number; trigger: EventRecord } {
  const kind = kindOf(change);
  const before = withoutRecovered(sinceServing(all));
  const faults = [
    "serviceDown",
    "actionTaken",
    "heartbeatLost",
    "peerLost",
    "fenced",
    "nodeSilent",
  ];
  const cause =
    kind === "switchover"
      ? (switchoverCause(before, change) ?? before.find((event) => isHandover(event, change)))
      : before.find((event) => faults.includes(event.kind));
  const trigger = cause ?? change;
  const lastHeartbeats = before
    .filter((event) => event.kind === "heartbeatLost" || event.kind === "peerLost")
    .map((event) => data(event)["lastHeardAtMs"])
    .filter((atMs) => typeof atMs === "number")
    .filter((atMs) => atMs > change.atMs - BEFORE_MS_MAX && atMs <= change.atMs);
  if (kind === "switchover") {
    // The service runs until the first script after the trigger. Earlier scripts are unrelated.
    const sinceTrigger = before.slice(Math.max(0, before.indexOf(trigger)));
    const stop = sinceTrigger.find((event) => event.kind === "scriptStarted");
    return { atMs: (stop ?? trigger).atMs, trigger };
  }
  return { atMs: Math.max(0, Math.min(trigger.atMs, ...lastHeartbeats)), trigger };
}

/**
 * The start of the outage. The old primary's probe result replaces the estimate, unless the node
 * was unreachable even earlier.
 */
function outageStartOf(window: Window): { atMs: number; trigger: EventRecord } {
  const { change, down, before, isAfterStop } = window;
  if (isAfterStop) {
    const trigger = before.findLast(({ kind }) => kind === "commandAsked") ?? change;
    return { atMs: trigger.atMs, trigger };
  }
  const estimate = estimatedStartOf(window);
  const { trigger } = estimate;
  // A switchover on a failed probe: clients lost the service long before it was stopped.
  if (trigger.kind === "actionTaken" && count(data(trigger)["agoMs"]) > 0) {
    return { atMs: trigger.atMs - count(data(trigger)["agoMs"]), trigger };
  }
  if (down === undefined) return estimate;
  const atMs = Math.min(change.atMs, down.atMs - count(data(down)["agoMs"]));
  const isPlanned = kindOf(change) === "switchover" || restoreOf(change) !== undefined;
  if (!isPlanned && estimate.atMs < atMs) return estimate;
  const isCause = data(down)["isFailure"] === true && estimate.trigger.kind !== "commandAsked";
  return { atMs, trigger: isCause ? down : estimate.trigger };
}

function timeline(window: Window): FailoverPicture {
  const { change, before, after } = window;
  const { epochBefore, epoch, fromNode, toNode } = data(change);
  const restore = restoreOf(change);
  const { atMs: startedAtMs, trigger: firstSign } = outageStartOf(window);
  const trigger = restore === undefined ? firstSign : change;
  const up = outageEndOf(window);
  const detection = before.findLast((event) => ["peerLost", "promotionAsked"].includes(event.kind));
  const decidedMs = change.atMs;
  const detectedMs = Math.min(Math.max(detection?.atMs ?? startedAtMs, startedAtMs), decidedMs);
  const shown = [...before, change, ...after].filter(
    (event) =>
      !["commandFinished", "copyPromoted", "writesFlushed"].includes(event.kind) &&
      event.atMs >= startedAtMs &&
      event.atMs <= (up?.atMs ?? Number.MAX_SAFE_INTEGER),
  );
  const endMs = up?.atMs ?? shown.at(-1)?.atMs ?? decidedMs;
  const module = change.moduleId ?? "unknown";
  const resource = text(data(trigger)["resource"]);
  const kind = isFailureHandover(window, trigger) ? "failover" : kindOf(change);
  return {
    id: `${module}-${count(epoch)}`,
    module,
    kind: window.isAfterStop ? "start" : kind,
    ...(restore && { restore }),
    fromNode: text(fromNode),
    toNode: text(toNode) ?? "",
    epochBefore: count(epochBefore),
    epochAfter: count(epoch),
    trigger: {
      kind: trigger.kind,
      reason: restore?.text ?? trigger.text,
      ...(resource === null ? {} : { resource }),
    },
    startedAtMs,
    serviceDownMs: up === undefined ? null : Math.max(0, up.atMs - startedAtMs),
    ...writesAtRisk(change, [...before, ...after], window.isAfterStop),
    phases: [
      { kind: "detect", fromMs: startedAtMs, toMs: detectedMs },
      { kind: "decide", fromMs: detectedMs, toMs: decidedMs },
      { kind: "start", fromMs: decidedMs, toMs: endMs },
    ],
    marks: shown.slice(0, MARKS_MAX).map((event) => ({
      atMs: event.atMs,
      offsetMs: event.atMs - startedAtMs,
      offsetErrMs: event.offsetErrMs,
      node: event.nodeId ?? null,
      kind: event.kind,
      text: event.text,
      data: event.data,
    })),
    lanes: buildLanes({ before, shown, change, startedAtMs, endMs, isUp: up !== undefined }),
  };
}
