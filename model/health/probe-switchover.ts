/** Decides whether a mirror switches over because its service is unreachable from the other node. */
import type { ModuleReport, ProbeSwitchoverFacts } from "../contract/agent/report.ts";
import { hasTrait } from "../problems/problem.ts";
import type { PublishedProbe } from "../quorum/peer-state.ts";
import type { NodeId } from "../shared/ids.ts";
import type { Result } from "../shared/result.ts";
import { FAILED_AFTER_MS } from "./probe-plan.ts";

const SWITCH_AFTER_MS = 30_000;
/** Counted from the confirmation of the failure. */
export const QUIET_MS_MIN = SWITCH_AFTER_MS - FAILED_AFTER_MS;
/**
 * The secondary's reason against a switchover while its probe fails, but too briefly, without an
 * earlier success, or with the switchover off. The primary already watches for clients then.
 */
export const PROBE_UNCONFIRMED = "probeUnconfirmed";
const REARM_AFTER_MS = 3_600_000;

/**
 * Stored by a node that gave up the primary role because its service was unreachable. `recent`
 * disarms the switchover on both nodes. Either value keeps `defaultprim` from returning the role.
 */
export type UnreachableMark = "recent" | "expired";

/** See probe-filter.ts. */
export type SharedCause = "machine" | "firewall" | "binding";

const SHARED_CAUSE_TEXTS: Readonly<Record<SharedCause, string>> = {
  machine: "the machine itself does not accept the probe, and is the same on both nodes",
  firewall: "both nodes have the same firewall rules",
  binding: "the application listens on another address",
};

export type ClientActivity = {
  /** Since the last sign of a client, or else since counting began. */
  readonly quietForMs: number;
  readonly hasSeenClient: boolean;
  /** Why the probe would fail on the other node too. */
  readonly sharedCause?: SharedCause | null;
};

export type SwitchoverEvidence = {
  readonly peer: NodeId;
  /** Null if the peer publishes none. */
  readonly probe: PublishedProbe | null;
  readonly mark: UnreachableMark | undefined;
  /** Null while the probe does not fail. */
  readonly clients: Result<ClientActivity, string> | null;
  readonly hasFailover: boolean;
  readonly isInMaintenance: boolean;
  readonly hasDisabledChecker: boolean;
  /** The kind of a job that is running in the cluster. */
  readonly job: string | null;
  readonly isPeerInSync: boolean;
  /** Why an attempt in the last minute ended before it had stopped the application. */
  readonly recentError: string | null;
};

export type SwitchoverDecision = ProbeSwitchoverFacts & {
  readonly state: "armed" | "disarmed" | "waiting" | "blocked" | "clientsArrive" | "switching";
};

/** For a primary whose own checkers pass. */
export function decideSwitchover(evidence: SwitchoverEvidence): SwitchoverDecision {
  const { peer, probe, clients } = evidence;
  const obstacle = whyNoSwitchover(evidence);
  if (probe?.failure === undefined || clients === null) {
    const reason =
      obstacle ?? (probe?.isAnswered ? null : `${peer} reports no successful probe of this node`);
    return reason === null
      ? { state: "armed", text: "switches over if the probe fails for 30 s" }
      : { state: "disarmed", text: `no switchover: ${reason}` };
  }
  const isQuiet = clients.ok && clients.value.quietForMs >= QUIET_MS_MIN;
  if (clients.ok && clients.value.hasSeenClient && !isQuiet) {
    return { state: "clientsArrive", text: "no switchover: clients still reach the service" };
  }
  const shared = clients.ok && clients.value.sharedCause;
  const reason = shared
    ? SHARED_CAUSE_TEXTS[shared]
    : (obstacle ?? (clients.ok ? null : `cannot count clients: ${clients.error}`));
  if (reason !== null) return { state: "blocked", text: `no switchover: ${reason}` };
  return isQuiet
    ? { state: "switching", text: `switching over to ${peer}` }
    : {
        state: "waiting",
        text: `switching over to ${peer} after 30 s without a client, unless a checker fails first`,
      };
}

function whyNoSwitchover(evidence: SwitchoverEvidence): string | null {
  const { peer, probe, job } = evidence;
  if (!evidence.hasFailover) return 'the module has failover="off"';
  if (evidence.isInMaintenance) return "the module is in maintenance";
  if (evidence.mark === "recent" || probe?.hasSwitched) {
    return "the module has already switched over once on a failed probe";
  }
  if (evidence.hasDisabledChecker) return "a checker is disabled";
  if (job !== null) return `a ${job} job is running`;
  if (!evidence.isPeerInSync) return `${peer} is not in sync and ready`;
  if (probe?.unfit !== undefined && probe.unfit !== PROBE_UNCONFIRMED)
    return `${peer} is not fit to take over (${probe.unfit})`;
  return evidence.recentError;
}

export type RearmEvidence = {
  /** This node serves, and the other node's probe of it succeeds. */
  readonly isReachablePrimary: boolean;
  /** How long this node's probe of the other node has succeeded without interruption. */
  readonly peerAnsweredForMs: number;
};

/** Only a probe of the marked node itself proves that its fault has ended. */
export function nextMark(
  mark: UnreachableMark | undefined,
  { isReachablePrimary, peerAnsweredForMs }: RearmEvidence,
): UnreachableMark | undefined {
  if (mark === undefined || isReachablePrimary) return undefined;
  return peerAnsweredForMs >= REARM_AFTER_MS ? "expired" : mark;
}

/** The problem code or failed check that makes a start on this node likely to fail. */
export function unfitnessOf({
  problems = [],
  preflight = [],
}: Pick<ModuleReport, "problems" | "preflight">): string | undefined {
  const problem = problems.find(
    (one) => one.impact !== "none" || hasTrait("blocksProbeSwitchover")(one),
  );
  const check = preflight.find(
    ({ subject, outcome }) => outcome === "red" && ["scripts", "virtual IP"].includes(subject),
  );
  return problem?.code ?? check?.subject;
}
