/**
 * Evaluates a module's failover readiness from its nodes' last reports. Pure. preflights.ts adds
 * the address driver's cloud checks.
 */

import type { PreflightFinding, PreflightOutcome } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleOnNode, ModuleView, NodeView } from "#model/contract/status/snapshot.ts";
import { hasCode, hasTrait } from "#model/problems/problem.ts";
import { PROBLEMS } from "#model/problems/table.ts";
import { utcText } from "#model/shared/utc-text.ts";
import { CHECK_SERVICE } from "#model/states/check-service.ts";
import { copyDoubt, DOUBT_TEXTS, doubtRemedy } from "#model/states/copy-doubt.ts";
import { outcomeOf, problemFinding } from "#model/states/findings.ts";
import { isRedundant } from "#model/states/module-health.ts";
import { problemsOf } from "#model/states/problems.ts";
import { versionText } from "#model/states/reported-health.ts";
import { jobAdvice, restoreAdvice } from "#model/states/safe-advice.ts";
import { areChangingInTurn } from "#model/states/versions-in-turn.ts";
import { probeFindings, switchoverFindings, versionFindings } from "./application-findings.ts";
import { evidenceFindings, type Trial } from "./start-evidence.ts";

/** Signatures correct for skew, but certificates and displayed times use the node's clock. */
const CLOCK_MS_MAX = 30_000;
/** A seven-day certificate is renewed at half life, so less time left means renewal is failing. */
const CERTIFICATE_MS_MIN = 2 * 86_400_000;

export interface PreflightSource {
  readonly module: ModuleView;
  /** Only the module's nodes. */
  readonly nodes: readonly NodeView[];
  readonly nowMs: number;
}

export function standbysOf({
  witness,
  nodes,
}: Pick<ModuleView, "witness" | "nodes">): readonly ModuleOnNode[] {
  const serving = nodes.find(({ report }) => report?.state === "PRIM" || report?.state === "ALONE");
  const primary = witness?.primary ?? serving?.nodeId;
  return nodes.filter(({ nodeId }) => nodeId !== primary);
}

/** Returns one finding per failover prerequisite, in a stable order. */
export function evaluatePreflight(source: PreflightSource): readonly PreflightFinding[] {
  const { module, nodes, nowMs } = source;
  const isMirror = module.configuration.mode === "mirror";
  // Heartbeats have their own findings, one per network.
  const problems = problemsOf(module.nodes).filter((one) => !hasCode("heartbeatsLost")(one));
  const findings = [
    ...problems.map(problemFinding),
    ...(isMirror ? standbysOf(module).map((node) => copyFinding(node, module)) : []),
    ...(isMirror ? standbysOf(module).flatMap(evidenceFindings) : []),
    ...probeFindings(module.nodes),
    ...switchoverFindings(module.nodes),
    ...(isMirror ? versionFindings(module.nodes) : []),
    ...module.nodes.map((node) => versionFinding(node, module)),
    ...nodes.flatMap((node) => [
      connectionFinding(node, nowMs),
      clockFinding(node),
      certificateFinding(node, nowMs),
      ...(isMirror ? linkFindings(node, source) : []),
    ]),
    ...(isMirror ? module.nodes.flatMap(localFindings) : []),
  ];
  return [serviceFinding(module, outcomeOf(findings) === "red"), ...findings];
}

const withOutcome =
  (outcome: PreflightOutcome) =>
  (subject: string, text: string, remedy?: string): PreflightFinding =>
    remedy === undefined ? { subject, text, outcome } : { subject, text, outcome, remedy };
const green = withOutcome("green");
const red = withOutcome("red");
const unknown = withOutcome("unknown");

/** `hasCause`: another finding is red and explains why the module is not Protected. */
function serviceFinding(module: ModuleView, hasCause: boolean): PreflightFinding {
  const { id, health, why, maintenance, starting, job } = module;
  const isUnserved = health === "Down" || module.mayBeDown === true;
  const subject = "service";
  if (maintenance !== null) {
    const text = `in maintenance until ${utcText(maintenance.untilMs)}: automatic failover is disabled`;
    const command = `mirrorfarm module maintenance off ${id}`;
    if (!isUnserved || module.configuration.mode !== "mirror")
      return red(subject, text, job === undefined ? command : jobAdvice(job));
    const cause = [maintenance.by, maintenance.reason.slice(0, 500)].filter(Boolean).join(": ");
    const remedy = `bring the primary back, or allow a failover to the other copy with \`${command}\``;
    return red(subject, `${text} (${cause})`, remedy);
  }
  // A problem that rules out Protected has its own finding.
  if (isRedundant(module)) return green(subject, why);
  if (health === "Failing over" || starting === true) {
    return red(subject, why, "wait until the service is up");
  }
  if (health === "Stopped" || isUnserved) return red(subject, why, outageRemedy(module));
  if (health === "Unknown") return red(subject, why, ASK_NODES);
  return hasCause ? green(subject, why) : { subject, outcome: "red", text: why };
}

function outageRemedy(module: ModuleView): string {
  const { id, job, nodes, mayBeDown, failedRestore } = module;
  if (job !== undefined) return jobAdvice(job);
  if (failedRestore !== undefined) return restoreAdvice(failedRestore).slice(0, 1000);
  const force = forceRemedy(module);
  if (force !== null) return force;
  if (hasProblems(module)) return FIX_PROBLEMS;
  if (nodes.some(({ silent, report }) => !silent && report?.state === "STOP"))
    return `mirrorfarm module start ${id}`;
  return mayBeDown ? ASK_NODES : FIX_CAUSE;
}

/** For a node that waits for an unreachable peer, which a start cannot change. */
function forceRemedy({ id, nodes }: ModuleView): string | null {
  const lost = nodes.find(({ silent }) => silent);
  const waiting = nodes.find(
    ({ silent, report }) =>
      !silent && (report?.quorum?.voteLent || report?.quorum?.stranded?.lacksWitness === false),
  );
  if (lost === undefined || waiting?.report?.state !== "WAIT") return null;
  return `reconnect or start ${lost.nodeId}, which loses no data. If you cannot, ${CHECK_SERVICE}; only if it is down, power ${lost.nodeId} off and run: mirrorfarm module force-primary ${id} --to ${waiting.nodeId}`;
}

const ASK_NODES = "run mirrorfarm --local status on each node";
const FIX_CAUSE = "remove the cause that the reason names";
const FIX_PROBLEMS = "fix the reported problems first";

const hasProblems = ({ nodes }: ModuleView): boolean =>
  problemsOf(nodes).some(({ impact }) => impact !== "none");

function copyFinding(
  { nodeId, report, silent }: ModuleOnNode,
  module: ModuleView,
): PreflightFinding {
  const subject = `data on ${nodeId}`;
  if (report === null || silent) return unknown(subject, `${nodeId} is not reporting`);
  const isReady = report.state === "SECOND" && report.readiness === "Ready";
  if (isReady && report.replication?.attached === true) {
    if (report.quorum?.voteLent) {
      const text = "in sync, but the tie-breaker has lent its vote to the primary";
      return red(subject, text, "restore the primary's connection to the control plane");
    }
    const doubt = copyDoubt(module.nodes);
    if (doubt === "unverified")
      return unknown(subject, DOUBT_TEXTS[doubt], doubtRemedy(doubt, module.id));
    const isManual =
      module.maintenance !== null || report.preflight?.some((one) => one.subject === "failover");
    if (doubt === null)
      return green(subject, isManual ? "in sync" : "in sync, and ready to take over");
    const repair = doubtRemedy(doubt, module.id);
    return red(
      subject,
      "a verification has found files that differ: mirrorfarm status names the first",
      repair,
    );
  }
  if (module.job !== undefined)
    return red(subject, `not in sync (${report.state})`, jobAdvice(module.job));
  if (module.failedRestore !== undefined)
    return red(subject, `not in sync (${report.state})`, outageRemedy(module));
  if (hasProblems(module)) return red(subject, `not in sync (${report.state})`, FIX_PROBLEMS);
  const isResyncing = report.replication?.resync != null || report.readiness === "Transient";
  const isStopped = report.state === "STOP";
  const action = isStopped ? `mirrorfarm module start ${module.id} --node ${nodeId}` : FIX_CAUSE;
  const remedy = isResyncing ? "wait for the resync to finish" : action;
  return red(subject, `${report.state}: ${report.why}`, forceRemedy(module) ?? remedy);
}

function versionFinding(node: ModuleOnNode, module: ModuleView): PreflightFinding {
  const { id, nodes, configuration } = module;
  const subject = `module version on ${node.nodeId}`;
  if (node.silent || node.report === null) return unknown(subject, "not reported");
  const text = `running ${versionText(node)}`;
  if (node.version?.pending == null) return green(subject, text);
  if (areChangingInTurn(configuration, nodes)) return green(subject, text);
  const running = nodes.flatMap(({ silent, version }) => (silent ? [] : (version?.running ?? [])));
  const outcome = new Set(running).size > 1 ? "red" : "green";
  return { subject, outcome, text, remedy: `mirrorfarm module restart ${id}` };
}

function connectionFinding(
  { id, enrolled, silent, lastReportAtMs, acceptRemedy }: NodeView,
  nowMs: number,
): PreflightFinding {
  const subject = `control plane connection of ${id}`;
  if (!silent && lastReportAtMs !== null) return green(subject, "connected");
  const since =
    lastReportAtMs === null
      ? "never connected"
      : `no report for ${secondsText(nowMs - lastReportAtMs)}`;
  const remedy =
    acceptRemedy ??
    (enrolled
      ? "check that the node and its agent are running and can reach the control plane"
      : "join that node to the cluster");
  return red(subject, since, remedy);
}

const secondsText = (ms: number): string => `${Math.round(ms / 1000)} s`;

function clockFinding({ id, clockOffsetMs, silent }: NodeView): PreflightFinding {
  const subject = `clock of ${id}`;
  if (clockOffsetMs === null || silent) return unknown(subject, "not measured");
  const text = `${secondsText(Math.abs(clockOffsetMs))} offset from the control plane`;
  if (Math.abs(clockOffsetMs) <= CLOCK_MS_MAX) return green(subject, text);
  return red(subject, text, PROBLEMS.clockWrong.remedy);
}

function certificateFinding(
  { id, addresses, certificateEndsAtMs }: NodeView,
  nowMs: number,
): PreflightFinding {
  const subject = `certificate of ${id}`;
  const option = Object.keys(addresses).length === 0 ? " --address default=ADDRESS" : "";
  const join = `run mirrorfarm token create ${id}${option}, then mirrorfarm join on that node`;
  if (certificateEndsAtMs === null) return red(subject, `${id} has not joined yet`, join);
  const text = `valid until ${utcText(certificateEndsAtMs)}`;
  if (certificateEndsAtMs <= nowMs) {
    const renew = `check the clock of ${id} and its connection to the control plane; it then renews the certificate by itself`;
    return red(subject, `expired: was ${text}`, renew);
  }
  if (certificateEndsAtMs - nowMs >= CERTIFICATE_MS_MIN) return green(subject, text);
  return red(subject, `${text}; renewal is overdue`, `check the agent log on ${id}`);
}

/** One finding per network, so that lost redundancy shows before the last network fails. */
const linkFindings = (
  { id, links, silent }: NodeView,
  source: PreflightSource,
): readonly PreflightFinding[] =>
  links
    .filter(({ peer }) => source.module.nodes.some(({ nodeId }) => nodeId === peer))
    .map(({ peer, network, up, lastHeardMs, isBlocked }) => {
      const subject = `heartbeats of ${peer} on ${id} (${network})`;
      if (silent) return unknown(subject, `${id} is not reporting`);
      if (up) return green(subject, "received");
      const peerNode = source.nodes.find((node) => node.id === peer);
      if (peerNode?.silent !== false && !isBlocked) {
        const remedy = `check that ${peer} and its agent are running`;
        return red(subject, `not received, and ${peer} is not reporting either`, remedy);
      }
      if (problemsOf(source.module.nodes).some(hasTrait("breaksPeerLink"))) {
        return red(subject, "not received: the peer link is down", FIX_PROBLEMS);
      }
      const ports = lastHeardMs === null && !isBlocked ? "TCP 7401 and UDP 7402" : "UDP 7402";
      const remedy = `check the network and firewall between ${peer} and ${id} (${ports} by default)`;
      return red(subject, `not received, although ${peer} is running`, remedy);
    });

/** The results of a node's own script and disk checks. */
function localFindings({ nodeId, report, silent }: ModuleOnNode): readonly PreflightFinding[] {
  if (silent || report?.preflight === undefined) {
    const cause = silent ? "is not reporting" : "has not run its checks yet";
    return [unknown(`scripts and disks on ${nodeId}`, `${nodeId} ${cause}`)];
  }
  return report.preflight.map((finding) => ({
    ...finding,
    subject: `${finding.subject} on ${nodeId}`,
  }));
}

/** With a `trial`, the proof is missing that the standby starts the application. */
export function preflightSummary(
  id: string,
  findings: readonly PreflightFinding[],
  trial: Trial | null,
): string {
  const count = (expected: PreflightOutcome) =>
    findings.filter(({ outcome }) => outcome === expected).length;
  const checks = (n: number) => `${n} ${n === 1 ? "check" : "checks"}`;
  switch (outcomeOf(findings)) {
    case "green":
      return trial === null
        ? `A failover of ${id} would work right now.`
        : `A failover of ${id} to ${trial.nodeId} is not tried, but all checks pass. Try it with ${trial.command}.`;
    case "red":
      return `A failover of ${id} is at risk: ${checks(count("red"))} failed.`;
    case "unknown":
      if (findings.some(({ subject }) => /^(?:standby|system) differs on /u.test(subject)))
        return `A failover of ${id} is uncertain: its nodes are not known to be equal.`;
      return `A failover of ${id} ${trial === null ? "would work as far as checked" : `to ${trial.nodeId} is not tried`}: ${checks(count("unknown"))} inconclusive.`;
  }
}
