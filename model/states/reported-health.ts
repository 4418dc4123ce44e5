/** Derives a module's health from node reports and control plane records. See docs/reference/status.md. */

import type { ModuleReport, NodeReport } from "../contract/agent/report.ts";
import type { AddressView } from "../contract/status/address-view.ts";
import type { FailoverSummary } from "../contract/status/failover.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { awaitsResult, isSwitchoverDue, probeResults } from "../health/probe-results.ts";
import { rulesOutProtected } from "../problems/problem.ts";
import { addressGap } from "./address-gap.ts";
import { copiesDiffer } from "./copies-differ.ts";
import { currentLeadership, type Leadership } from "./freshness.ts";
import { isServing } from "./lifecycle.ts";
import { type Health, type ModuleHealth, moduleHealth } from "./module-health.ts";
import { problemsIn, problemsOf } from "./problems.ts";
import { resyncOf } from "./resync-text.ts";
import { stateViewOf } from "./state-view.ts";

export type HealthEvidence = {
  readonly mode: ModuleReport["mode"];
  /** Every configured node, after `markSuperseded`. */
  readonly nodes: readonly ModuleOnNode[];
  readonly witness: Leadership | null;
  readonly address: AddressView;
  /** A running node receives no heartbeats from its peer. */
  readonly areHeartbeatsLost?: boolean;
  readonly isWanted: boolean;
  readonly isNew?: boolean;
  /** The nodes may run different versions, because they take a compatible one in turn. */
  readonly isChangingInTurn?: boolean;
  readonly lastFailover: FailoverSummary | null;
};

/** An address that has not followed keeps the clients out, so no other cause may hide it. */
export function reportedHealth(evidence: HealthEvidence): ModuleHealth {
  const result = healthOfReports(evidence);
  const failure = addressFailure(evidence.address);
  const isServed = result.health === "Unprotected" || result.health === "Recovering";
  if (failure === null || !isServed || result.why.includes(failure.slice(0, 100))) return result;
  return { ...result, why: `${failure.replace(/\.$/, "")}. ${result.why}`.slice(0, 800) };
}

/** The arp driver only repeats, with a delay, what the nodes report. */
export const addressFailure = ({
  driver,
  state,
  text,
}: HealthEvidence["address"]): string | null =>
  state === "failed" && driver !== "arp" ? `The address cannot be moved: ${text}` : null;

function healthOfReports(evidence: HealthEvidence): ModuleHealth {
  const { nodes } = evidence;
  const leadership = currentLeadership(evidence.witness, nodes);
  const transition = transitionOf(evidence, leadership);
  const withoutPrimary = transition === null ? healthWithoutPrimary(evidence, leadership) : null;
  if (withoutPrimary !== null) return withoutPrimary;
  const reported = nodes.filter(({ report }) => report !== null);
  const problems = problemsOf(nodes);
  return moduleHealth({
    kind: evidence.mode,
    nodes: reported.map((node) => ({
      ...stateViewOf(node),
      nodeId: node.nodeId,
      isStopping: node.report?.quorum?.transition === "stopping",
      reason: node.report?.why ?? "",
    })),
    inSync: leadership?.inSync ?? null,
    primary: leadership?.primary ?? null,
    isWanted: evidence.isWanted,
    isNew: evidence.isNew,
    isTakeoverUnderWay: transition === "takeover",
    isStarting: transition === "start",
    mayServe: mayServe(evidence, leadership),
    resync: resyncOf(nodes),
    problems,
    risks: problems.filter(rulesOutProtected),
    missingEvidence: missingEvidence(evidence) ?? missingProbe(nodes),
  });
}

/**
 * A cut-off primary can serve on a standing vote, a lent vote or a local force, none of which
 * expires. A farm node needs no vote.
 */
function mayServe({ mode, nodes }: HealthEvidence, leadership: Leadership | null): string[] {
  // The pair may have chosen a primary that the witness has not recorded.
  const primaries = [leadership, ...nodes.map(({ report }) => report?.quorum)]
    .filter((view) => (view?.epoch ?? 0) >= (leadership?.epoch ?? 0))
    .map((view) => view?.primary);
  return nodes
    .filter(({ silent, superseded }) => silent && superseded !== true)
    .filter(({ nodeId, report }) =>
      mode === "mirror" ? primaries.includes(nodeId) : report !== null && report.state !== "STOP",
    )
    .map(({ nodeId }) => nodeId);
}

/** The primary does not report, and its secondary has not begun to take over. */
function healthWithoutPrimary(
  { nodes, areHeartbeatsLost }: HealthEvidence,
  leadership: Leadership | null,
): ModuleHealth | null {
  const secondary = nodes.find(({ silent, report }) => !silent && report?.state === "SECOND");
  // A new control plane has no record until both nodes have joined it.
  const primaryId = leadership?.primary ?? secondary?.report?.quorum?.primary;
  const primary = nodes.find(({ nodeId }) => nodeId === primaryId);
  if (primary?.silent !== true || secondary?.report == null) return null;
  if (areHeartbeatsLost !== true) {
    const why = `${primary.nodeId} does not report, but ${secondary.nodeId} still receives its heartbeats.`;
    return { health: "Unknown", why };
  }
  if (!leadership?.inSync.includes(secondary.nodeId) || stateViewOf(secondary).hasFailed)
    return null;
  const { quorum, maintenance, preflight } = secondary.report;
  const isFailoverOff = preflight?.some(({ subject }) => subject === "failover");
  if (quorum?.outdated || quorum?.voteLent || maintenance != null || isFailoverOff) return null;
  const why = `${primary.nodeId} is unreachable; ${secondary.nodeId} is waiting for its lease to expire.`;
  return { health: "Failing over", why };
}

/** Whether the primary role is moving to another node, or the module is starting where it is. */
function transitionOf(
  { nodes, lastFailover: last }: HealthEvidence,
  leadership: Leadership | null,
): "takeover" | "start" | null {
  const primary = leadership?.primary ?? null;
  const current = nodes.filter(({ silent }) => !silent);
  const isMoving = current.some(({ nodeId, report }) => {
    const transition = report?.quorum?.transition;
    const isSuccessor = primary !== null && nodeId !== primary;
    return transition === "handingOver" || (transition === "promoting" && isSuccessor);
  });
  if (isMoving || nodes.some((node) => node.superseded && node.nodeId === primary)) {
    return "takeover";
  }
  const candidates = current.filter(({ nodeId }) => primary === null || nodeId === primary);
  if (!candidates.some(({ report }) => isStartingUp(report))) return null;
  const epoch = leadership?.epoch ?? 0;
  // The event of a new epoch is written after the witness record.
  if (last === null || last.epochAfter < epoch) return epoch > 1 ? "takeover" : "start";
  return last.kind !== "start" && last.serviceDownMs === null ? "takeover" : "start";
}

function isStartingUp(report: ModuleReport | null): boolean {
  if (report === null || report.state === "STOP") return false;
  const { readiness, quorum } = report;
  if (readiness === "Transient") return quorum?.transition !== "stopping";
  if (quorum === null || quorum.fenced) return false;
  return quorum.transition === "checking" || quorum.transition === "promoting";
}

/** Why a module is not Protected although every node is in the right state; null if it is. */
function missingEvidence(evidence: HealthEvidence): string | null {
  const { mode, nodes, address, isChangingInTurn } = evidence;
  for (const { nodeId, report } of nodes) {
    const reason =
      report === null ? "has not reported the module's status" : whyUnprotected(report);
    if (reason !== null) return `${nodeId} ${reason}.`;
  }
  const versions = nodes.map(runningVersion);
  if (new Set(versions).size > 1 && !isChangingInTurn) {
    const each = nodes.map(({ nodeId }, index) => `${nodeId} version ${versions[index]}`);
    return `The nodes run different versions: ${each.join(", ")}.`;
  }
  const difference = copiesDiffer(nodes)?.text;
  if (difference !== undefined)
    return `${difference.charAt(0).toUpperCase()}${difference.slice(1)}.`;
  // The arp driver only repeats, with a delay, what the reports above have shown.
  if (address.driver === "arp" || address.driver === "none") return null;
  if (address.state === "failed") return addressFailure(address);
  const reason = addressGap({ address, nodes });
  if (reason !== null) return `${reason}.`;
  const primary = nodes.find(({ report }) => report?.state === "PRIM")?.nodeId;
  const isElsewhere = address.state === "confirmed" && (address.wantedNode ?? primary) !== primary;
  if (mode !== "mirror" || (address.state !== "requested" && !isElsewhere)) return null;
  return `The address has not reached the primary yet: ${address.text}`;
}

function missingProbe(nodes: readonly ModuleOnNode[]): string | null {
  const pending = probeResults(nodes).find(({ outcome }) => outcome === "pending");
  return pending === undefined ? null : `Running on ${pending.target}; ${pending.text}.`;
}

const runningVersion = ({ version, report }: ModuleOnNode): number | undefined =>
  version?.running ?? report?.configurationVersion;

/** The running and pending versions of a module on one node. */
export function versionText(node: ModuleOnNode): string {
  const pending = node.version?.pending ?? null;
  const running = `${runningVersion(node) ?? "none"}`;
  return pending === null ? running : `${running} (${pending} pending)`;
}

function whyUnprotected({
  state,
  quorum,
  replication,
  vips,
  preflight,
}: ModuleReport): string | null {
  if (quorum?.outdated || replication?.halfWritten) return "has an outdated copy";
  if (replication?.attached === false) return "has no replication connection";
  if (quorum?.voteLent) return "has lent its vote to the primary, and cannot take over by itself";
  if (quorum?.transition != null) return "is changing its role";
  const absent = isServing(state) ? vips.find(({ present }) => !present) : undefined;
  if (absent !== undefined) return `does not have the virtual IP ${absent.address}`;
  const failed = preflight?.find(
    ({ subject, outcome }) => outcome === "red" && REQUIRED_CHECKS.includes(subject),
  );
  return failed === undefined ? null : `failed the ${failed.subject} check: ${failed.text}`;
}

/** A node that fails one of these local checks cannot serve. Low disk space is only a warning. */
const REQUIRED_CHECKS = ["scripts", "virtual IP", "virtual address"];

/** Health from one node's report alone, for status without the control plane. */
export function localHealth(node: NodeReport, report: ModuleReport): Health {
  const { state, readiness } = report;
  const problems = problemsIn(node, report.moduleId);
  const impacts = problems.map(({ impact }) => impact);
  if (state === "STOP") return impacts.includes("service") ? "Down" : "Stopped";
  if (state === "WAIT") return "Unknown";
  if (isServing(state) && (readiness !== "Ready" || impacts.includes("service"))) return "Down";
  const isPaired = (state === "PRIM" || state === "SECOND") && readiness === "Ready";
  const hasNoProblem = whyUnprotected(report) === null && !problems.some(rulesOutProtected);
  return isPaired && hasNoProblem && passesProbes(report) ? "Protected" : "Unprotected";
}

const passesProbes = (report: ModuleReport): boolean =>
  !awaitsResult({ report, silent: false }, report.quorum?.primary ?? "") &&
  (report.hasClients === true ||
    (!report.probes?.some(({ outcome }) => outcome === "failed") && !isSwitchoverDue(report)));
