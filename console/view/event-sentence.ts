/**
 * Describes an event by its kind and data, in a sentence that names its subject. An event without a
 * rule, or without the data that its rule needs, shows its logged text.
 */
import type { EventRecord } from "#model/contract/status/events.ts";
import { bytesText, durationText, listText } from "./format.ts";

export interface LoggedEvent
  extends Pick<EventRecord, "kind" | "text" | "data" | "nodeId" | "moduleId"> {
  readonly actor?: string;
}

/** An event's data as text. Null values are left out. */
type Fields = Readonly<Partial<Record<string, string>>>;
/** Falsy if data is missing. A line break separates clauses, and "this node" is replaced afterwards. */
type Rule = (fields: Fields, event: LoggedEvent) => string | false | undefined;

const REACHED: Readonly<Record<string, string>> = {
  PRIM: "this node is primary and replicates its writes",
  ALONE: "this node is primary, without a secondary",
  SECOND: "this node is secondary",
  WAIT: "this node is waiting",
  STOP: "The module is stopped on this node",
  UP: "The module is running on this node",
};

function transition(from: string, to: string): string {
  const wasPrimary = from === "PRIM" || from === "ALONE";
  if (to === "STOP") return "is stopping the module";
  if (to === "SECOND") return "is becoming secondary";
  if (to === "WAIT") return wasPrimary ? "is giving up the primary role" : "has to wait";
  if (!wasPrimary) return "is becoming primary";
  return to === "PRIM" ? "is resuming replication" : "continues without a secondary";
}

const ACTIONS: Readonly<Record<string, string>> = {
  restart: "restart the application",
  stopstart: "stop and start the module",
  stop: "stop the module",
  wait: "wait",
  swap: "switch over",
};
const actionText = (action = ""): string => ACTIONS[action] ?? `run the action ${action}`;

const COMMANDS: Readonly<Record<string, string>> = {
  start: "start",
  stop: "stop",
  restart: "restart",
  switchover: "switchover",
  drain: "drain",
  "force-primary": "forced promotion",
  "full-resync": "full resync",
  verify: "comparison",
  repair: "repair",
  restore: "start on the restored data",
};
/** `switchover of shop`. */
const commandText = (kind = "", module = ""): string =>
  COMMANDS[kind] === undefined ? `command ${kind} for ${module}` : `${COMMANDS[kind]} of ${module}`;

const CHECKER_RESULTS: Readonly<Record<string, string>> = { up: "passes", down: "fails" };
const RESYNC_FAILURES: Readonly<Record<string, string>> = {
  channelClosed: "The resync was interrupted: its connection closed",
  cancelled: "The resync was cancelled",
};
const msText = (digits: string): string => durationText(Number(digits));

const stateChanged: Rule = ({ from, to, ready, why }) => {
  if (from === undefined || to === undefined) return false;
  if (ready === "Ready") return REACHED[to] ?? `this node is in state ${to}`;
  return why && `this node ${transition(from, to)}\nStatus: ${why}`;
};

const inSyncChanged: Rule = ({ inSync }) => {
  if (!inSync) return false;
  const nodes = inSync.split(",");
  return nodes.length === 1
    ? `The witness recorded that only ${inSync} has the current data`
    : `The witness recorded ${listText(nodes)} as in sync`;
};

/** `durationMs` is added by event-rows.ts. */
const resyncFinished: Rule = ({ durationMs, isFull, bytesSent, bytesChecked, why }, { text }) => {
  if (bytesSent === undefined) return durationMs && `${text}\nDuration: ${msText(durationMs)}`;
  const time = durationMs === undefined ? "" : ` in ${msText(durationMs)}`;
  const size = `${bytesText(Number(bytesSent))} sent, ${bytesText(Number(bytesChecked))} compared`;
  return isFull === "true"
    ? `A full resync finished${time} (${size})\n${why ? `Reason: ${why}` : ""}`
    : `The resync finished${time} (${size})`;
};

const commandAsked: Rule = ({ name, node, why }, event) => {
  const request = `${eventSource(event)} requested`;
  if (name === undefined || why === undefined) return `${request} ${event.text}`;
  const target = node === undefined ? "" : ` ${name === "switchover" ? "to" : "on"} ${node}`;
  return `${request} the ${commandText(name, event.moduleId)}${target}\n${why}`;
};

/** By kind. */
const RULES: Readonly<Record<string, Rule>> = {
  stateChanged,
  scriptStarted: ({ script }) => script && `this node is running ${script}`,
  scriptEnded: ({ script, exitCode, why }) =>
    exitCode === "0"
      ? `The script ${script} succeeded on this node`
      : why && `The script ${script} failed on this node: ${why}`,
  resourceChanged: ({ resource, to = "", why }) =>
    why !== undefined &&
    `The checker ${resource} ${CHECKER_RESULTS[to] ?? "has no result"} on this node${why && `: ${why}`}`,
  actionTaken: ({ action, why }) => why && `this node will ${actionText(action)}\n${why}`,
  actionHeldBack: ({ action, why }) =>
    why && `During maintenance, this node did not ${actionText(action)}\n${why}`,
  peerLost: ({ peer, silentMs }) =>
    silentMs && `this node has had no heartbeat from ${peer} for ${msText(silentMs)}`,
  peerBack: ({ peer }) => peer && `this node is receiving heartbeats from ${peer}`,
  promotionAsked: () => "this node asked the witness to promote it",
  copyPromoted: () => "this node now serves its own copy",
  fenced: (_, { text }) => `this node does not serve\n${text}`,
  addressMoved: ({ address, toNode }) => address && `${toNode} took the address ${address}`,
  addressRemoved: ({ address, toNode }) => address && `${toNode} released the address ${address}`,
  inSyncChanged,
  resyncStarted: () => "this node is resyncing the secondary",
  resyncFinished,
  commandAsked,
  decided: ({ topic, why }) =>
    topic === "resyncFailed" && why && (RESYNC_FAILURES[why] ?? `The resync failed: ${why}`),
};

/** The node or user that an event came from. */
export const eventSource = ({ nodeId, actor = "" }: LoggedEvent): string =>
  actor.startsWith("person:")
    ? actor.slice("person:".length)
    : (nodeId ?? (actor === "witness" ? actor : "control plane"));

/** The logged text keeps its case, because it can begin with a name. */
export function eventSentence(event: LoggedEvent): string {
  const { kind, text, nodeId, data = {} } = event;
  const fields = Object.entries(data).flatMap(([key, value]) =>
    value === null ? [] : [[key, String(value)] as const],
  );
  const rule = Object.hasOwn(RULES, kind) ? RULES[kind] : undefined;
  const reworded = rule?.(Object.fromEntries(fields), event) || text;
  const named =
    nodeId === undefined
      ? reworded
      : reworded.replace(/\bthis (node|copy)\b/g, (_, noun) =>
          noun === "node" ? nodeId : `${nodeId}'s copy`,
        );
  return named
    .replace(/\.?\n+(?=[A-Z])/g, ". ")
    .replace(/\.?\n+(?=.)/g, "; ")
    .trimEnd()
    .replace(/[^.!?…]$/u, "$&.");
}
