/**
 * Coverage of the exploration. It counts the pairs of a role and an event that arrives in it. Roles and
 * events that the explorer never produces are listed with the reason, and role-events.test.ts checks
 * them.
 */
import type { NodeState } from "#model/quorum/node.ts";
import type { NodeEvent } from "#model/quorum/types.ts";

export type RoleKind = NodeState["role"]["kind"];
type EventKind = NodeEvent["kind"];

/** Null if the explorer produces the event; otherwise the reason why it does not. */
const EVENTS: Readonly<Record<Exclude<EventKind, "started">, string | null>> = {
  ticked: null,
  heartbeatViewChanged: null,
  peerStateReceived: null,
  grantingStopped: null,
  signed: null,
  voteAnswered: null,
  voteFailed: null,
  replicationAttached: null,
  replicationDetached: null,
  resyncFinished: null,
  receiverDrained: null,
  peerFlushed: null,
  flushFailed: null,
  serviceStopped: null,
  dataClosed: null,
  commanded: null,
  serviceStarted: "it changes nothing",
  replicationStalled: "the decision treats it like replicationDetached",
  resyncFailed: "an unfinished resync stands for a failed one",
  dataFaulted: "data disks do not fail here (the simulation's do)",
  copyChecked:
    "directories are always valid here (see test/simulation/scenarios/copy-status.test.ts)",
  persistFailed: "state disks do not fail here (the simulation's do)",
  keyRevoked: "no key is revoked here (see test/simulation/scenarios/lone-primary.test.ts)",
  persistRecovered: "it follows persistFailed",
  stateDiskRecovered: "it only shortens the wait after dataFaulted",
  blockingChanged: "there are no checkers here",
  filesChanged: "no disk is restored here",
  watermarksSaved: "no disk is restored here",
  splitbrainAnswered: "there are no checkers here",
  doubtChanged: "it only delays the return to the preferred primary",
  noticeChanged: "it changes timeouts and preferences, never what a node may do",
  timersChanged: "timers are fixed here (see test/simulation/sim/timer-change.test.ts)",
  stallNoticed: "the run with free clocks covers paused clocks",
};

const ROLES: Readonly<Record<RoleKind, string | null>> = {
  stopped: null,
  waiting: null,
  following: null,
  candidate: null,
  leading: null,
  released: null,
  steppingDown: null,
  stopping: null,
  broken: "it begins with persistFailed",
};

export const roleEventName = (role: RoleKind | "unstarted", event: EventKind): string =>
  `${role} × ${event}`;

const keysOf = <K extends string>(reasons: Readonly<Record<K, string | null>>): readonly K[] =>
  Object.keys(reasons) as K[];

export const ALL_ROLES = keysOf(ROLES);
export const ALL_EVENTS = keysOf(EVENTS);

/** `started` is the first event, and occurs only once. */
const FIRST = roleEventName("unstarted", "started");

export const EXPLORED_ROLE_EVENTS: readonly string[] = [
  FIRST,
  ...ALL_ROLES.filter((role) => ROLES[role] === null).flatMap((role) =>
    ALL_EVENTS.filter((event) => EVENTS[event] === null).map((event) => roleEventName(role, event)),
  ),
];

/** The events and roles that are not explored, with their reasons. */
export const UNEXPLORED: readonly string[] = [EVENTS, ROLES].flatMap((reasons) =>
  Object.entries(reasons).flatMap(([name, reason]) =>
    reason === null ? [] : [`${name}: ${reason}`],
  ),
);

export type Coverage = {
  readonly reached: readonly string[];
  readonly unreached: readonly string[];
};

export function coverageOf(roleEvents: readonly string[]): Coverage {
  return {
    reached: EXPLORED_ROLE_EVENTS.filter((roleEvent) => roleEvents.includes(roleEvent)),
    unreached: EXPLORED_ROLE_EVENTS.filter((roleEvent) => !roleEvents.includes(roleEvent)),
  };
}
