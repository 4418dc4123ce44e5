/**
 * Rewords an event's log text as a sentence that names its subject. The stored text stays as it
 * is, because scripts and the CLI read it. A text without a rule is only punctuated.
 */
import { durationText, listText } from "./format.ts";

export interface LoggedEvent {
  readonly kind: string;
  readonly text: string;
  readonly nodeId?: string | undefined;
  readonly actor?: string;
}

/** Rewords the captured parts of a text. "this node" is replaced afterwards. */
type Rule = readonly [pattern: RegExp, reword: (parts: readonly string[], user: string) => string];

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

const OUTCOMES: Readonly<Record<string, string>> = {
  done: "is done",
  "outcome unknown": "has an unknown outcome",
};
const CHECKER_RESULTS: Readonly<Record<string, string>> = { up: "passes", down: "fails" };
const msText = (digits = ""): string => durationText(Number(digits));
const nodesText = (list = ""): string => listText(list.split(", "));

/** By kind. A line break in a result separates clauses. */
const RULES: Readonly<Record<string, readonly Rule[]>> = {
  stateChanged: [
    [/^([A-Z]+) reached$/, ([state = ""]) => REACHED[state] ?? `this node is in state ${state}`],
    [
      /^([A-Z]+) to (PRIM|ALONE|SECOND|WAIT|STOP): (?:primary, alone: |out of sync: |stopping$)?(.*)/,
      ([from = "", to = "", reason]) => `this node ${transition(from, to)}\n${reason}`,
    ],
  ],
  scriptStarted: [[/^Script (\S+) > /, ([script]) => `this node is running ${script}`]],
  scriptEnded: [
    [/^Script (\S+) ended: exited 0$/, ([script]) => `The script ${script} succeeded on this node`],
    [
      /^Script (\S+) ended: exited (\d+)(.*)/,
      ([script, code, rest]) =>
        `The script ${script} failed on this node with exit code ${code}${rest}`,
    ],
    [
      /^Script (\S+) ended: (.*)/,
      ([script, how]) => `The script ${script} failed on this node: ${how}`,
    ],
  ],
  resourceChanged: [
    [
      /^Resource (\S+) set to (\w+): (.*)/,
      ([name, value = "", detail]) =>
        `The checker ${name} ${CHECKER_RESULTS[value] ?? "has no result"} on this node${detail && `: ${detail}`}`,
    ],
  ],
  actionTaken: [
    [/^Action (\w+): (.*)/, ([action, why]) => `this node will ${actionText(action)}\n${why}`],
  ],
  actionHeldBack: [
    [
      /^Maintenance: skipped (\w+): (.*)/,
      ([action, why]) => `During maintenance, this node did not ${actionText(action)}\n${why}`,
    ],
  ],
  peerLost: [
    [
      /^(\S+) is unreachable: no heartbeat for (\d+) ms$/,
      ([peer, ms]) => `this node has had no heartbeat from ${peer} for ${msText(ms)}`,
    ],
  ],
  peerBack: [[/^(receiving heartbeats .*)/, ([text]) => `this node is ${text}`]],
  promotionAsked: [[/^requesting promotion/, () => "this node asked the witness to promote it"]],
  copyPromoted: [[/^serving this node's copy/, () => "this node now serves its own copy"]],
  fenced: [[/^(?:fenced: )?(.*)/, ([why]) => `this node is fenced and does not serve\n${why}`]],
  thawed: [[/^fence lifted/, () => "this node is no longer fenced"]],
  addressMoved: [[/^(\S+) added on (\S+)$/, ([ip, node]) => `${node} took the address ${ip}`]],
  addressRemoved: [
    [/^(\S+) removed from (\S+)$/, ([ip, node]) => `${node} released the address ${ip}`],
  ],
  inSyncChanged: [
    [/^in sync again: (.+, .+)/, ([list]) => `The witness recorded ${nodesText(list)} as in sync`],
    [
      /^(\S+) continues as primary with in-sync set \1$/,
      ([node]) => `The witness recorded that only ${node} has the current data`,
    ],
  ],
  resyncStarted: [[/^(resyncing .*)/, ([text]) => `this node is ${text}`]],
  resyncFinished: [
    [
      /^resync finished( in [^:]+|): the secondary is in sync \((\w+) resync: (.*?); (.*)\)$/,
      ([time, kind, size, why]) =>
        kind === "full"
          ? `A full resync finished${time} (${size})\nReason: ${why}`
          : `The resync finished${time} (${size})`,
    ],
    [/^resync finished( in [^:]+|): the secondary is in sync$/, ([t]) => `The resync finished${t}`],
  ],
  commandAsked: [
    [
      /^([a-z-]+) ([\w-]+)(?: \((\S+)\))?(.*)/,
      ([kind, module, node, rest], user) => {
        const target = node && ` ${kind === "switchover" ? "to" : "on"} ${node}`;
        return `${user} requested the ${commandText(kind, module)}${target}${rest}`;
      },
    ],
  ],
  commandFinished: [
    [
      /^([a-z-]+) ([\w-]+):? (done|failed|timed out|outcome unknown)(?:[.:] |\.?$)(.*)/,
      ([kind, module, outcome = "", rest]) =>
        `The ${commandText(kind, module)} ${OUTCOMES[outcome] ?? outcome}\n${rest}`,
    ],
  ],
  decided: [
    [/^in sync: (.+, .+)/, ([list]) => `${nodesText(list)} are in sync`],
    [/^in sync: (\S+)$/, ([node]) => `Only ${node} has the current data`],
    [/^resync: channelClosed$/, () => "The resync was interrupted: its connection closed"],
    [/^resync: cancelled$/, () => "The resync was cancelled"],
    [/^resync: (.*)/, ([why]) => `The resync failed: ${why}`],
    [/^switchover from (\S+)$/, ([node]) => `this node is taking over from ${node}`],
    [/^released epoch \d+ to (\S+)$/, ([node]) => `this node handed the primary role to ${node}`],
    [/^(marked outdated .*)/, ([text]) => `this node was ${text}`],
    [/^(resuming as \w+ .*)/, ([text]) => `this node is ${text}`],
    [
      /^file operations were paused for (\d+) ms$/,
      ([ms]) => `File operations were paused for ${msText(ms)}`,
    ],
  ],
};

/** The node or user that an event came from. */
export const eventSource = ({ nodeId, actor = "" }: LoggedEvent): string =>
  actor.startsWith("person:")
    ? actor.slice("person:".length)
    : (nodeId ?? (actor === "witness" ? actor : "control plane"));

/** The logged text keeps its case, because it can begin with a name. */
export function eventSentence(event: LoggedEvent): string {
  const { kind, text, nodeId } = event;
  const source = eventSource(event);
  const rules = Object.hasOwn(RULES, kind) && !text.includes("\n") ? (RULES[kind] ?? []) : [];
  const [pattern, reword] = rules.find(([candidate]) => candidate.test(text)) ?? [];
  const parts = (pattern?.exec(text) ?? []).slice(1).map((part) => part ?? "");
  const reworded = reword?.(parts, source) ?? text;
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
