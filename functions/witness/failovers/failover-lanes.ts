/** The rows (lanes) of a failover chart: each node's role, the service, the address and the epoch. */
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture } from "#model/contract/status/failover.ts";

type Lane = FailoverPicture["lanes"][number];
type Span = Lane["spans"][number];
const SPANS_MAX = 100;

export interface LaneSource {
  readonly before: readonly EventRecord[];
  /** The events between the start and the end of the outage. */
  readonly shown: readonly EventRecord[];
  /** The `epochChanged` event. */
  readonly change: EventRecord;
  readonly startedAtMs: number;
  readonly endMs: number;
  readonly isUp: boolean;
}

interface Transition {
  readonly atMs: number;
  readonly state: string;
  readonly tone: Span["tone"];
}

/** All lanes, nodes first. */
export function buildLanes(source: LaneSource): Lane[] {
  const { change, startedAtMs, endMs, isUp } = source;
  const fromNode = String(change.data?.["fromNode"] ?? "");
  const toNode = String(change.data?.["toNode"] ?? "");
  const service: Transition[] = [{ atMs: startedAtMs, state: "down", tone: "bad" }];
  if (isUp) service.push({ atMs: endMs, state: "up", tone: "good" });
  const epochs: Transition[] = [
    { atMs: startedAtMs, state: `epoch ${change.data?.["epochBefore"] ?? "?"}`, tone: "idle" },
    { atMs: change.atMs, state: `epoch ${change.data?.["epoch"] ?? "?"}`, tone: "good" },
  ];
  const nodes = [fromNode, toNode].filter((node) => node !== "");
  return [
    ...[...new Set(nodes)].map((node) => lane(node, nodeTransitions(source, node), source)),
    lane("service", service, source),
    lane("address", addressTransitions(source, fromNode), source),
    lane("witness", epochs, source),
  ];
}

function nodeTransitions(
  { before, shown, startedAtMs, change }: LaneSource,
  node: string,
): Transition[] {
  const wasPrimary = node === change.data?.["fromNode"];
  const known = before.findLast(
    (event) => event.nodeId === node && event.kind === "stateChanged" && event.atMs < startedAtMs,
  );
  const first = String(known?.data?.["to"] ?? (wasPrimary ? "PRIM" : "SECOND"));
  const transitions: Transition[] = [
    { atMs: startedAtMs, state: first, tone: toneOf(first, true) },
  ];
  for (const event of shown) {
    if (event.kind === "peerLost" && event.data?.["peer"] === node) {
      transitions.push({ atMs: event.atMs, state: "unreachable", tone: "bad" });
    }
    if (event.nodeId !== node) continue;
    if (event.kind === "fenced")
      transitions.push({ atMs: event.atMs, state: "fenced", tone: "bad" });
    if (event.kind !== "stateChanged") continue;
    const state = String(event.data?.["to"] ?? "?");
    transitions.push({
      atMs: event.atMs,
      state,
      tone: toneOf(state, event.data?.["ready"] === "Ready"),
    });
  }
  return transitions;
}

function addressTransitions({ shown, startedAtMs }: LaneSource, fromNode: string): Transition[] {
  const transitions: Transition[] = [
    { atMs: startedAtMs, state: fromNode || "nowhere", tone: "idle" },
  ];
  for (const event of shown) {
    const to = String(event.data?.["toNode"] ?? event.nodeId ?? "?");
    if (event.kind === "addressMoved")
      transitions.push({ atMs: event.atMs, state: to, tone: "busy" });
    if (event.kind === "addressConfirmed") {
      transitions.push({ atMs: event.atMs, state: `${to} confirmed`, tone: "good" });
    }
    if (event.kind === "addressFailed") {
      transitions.push({ atMs: event.atMs, state: "failed", tone: "bad" });
    }
  }
  return transitions;
}

function toneOf(state: string, isReady: boolean): Span["tone"] {
  if (state === "STOP") return "idle";
  if (state === "WAIT") return "warning";
  if (!isReady) return "busy";
  return state === "ALONE" ? "warning" : "good";
}

/** Each span lasts until the next transition, or until the end of the timeline. */
function lane(id: string, transitions: readonly Transition[], { endMs }: LaneSource): Lane {
  const spans = transitions.map(({ atMs, state, tone }, index): Span => {
    const toMs = Math.max(atMs, transitions[index + 1]?.atMs ?? endMs);
    return { fromMs: atMs, toMs, state, tone };
  });
  return { id, spans: spans.slice(0, SPANS_MAX) };
}
