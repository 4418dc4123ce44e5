/** The steps that move roles and clients between nodes, and check the result. Pure. */

import type { RunningComparison } from "#model/contract/status/comparison.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { probeResults } from "#model/health/probe-results.ts";
import { secondsText } from "#model/jobs/drill-report.ts";
import { copiesDiffer } from "#model/states/copies-differ.ts";
import { copyDoubt, DOUBT_TEXTS, doubtRemedy } from "#model/states/copy-doubt.ts";
import { currentStep } from "../engine/decide-task.ts";
import { step as newStep } from "../engine/plan.ts";
import {
  APPLICATION_MS_MAX,
  awaitCommand,
  done,
  failed,
  healthText,
  isHealthy,
  isReady,
  nodeOf,
  provisional,
  type StepContext,
  type StepRule,
  serviceFailure,
  skipped,
  type Verdict,
  wait,
} from "../engine/step-rule.ts";

const ADDRESS_MS_MAX = 5 * 60_000;

function isServing(view: ModuleView, nodeId: string | undefined): boolean {
  const node = nodeOf(view, nodeId);
  const quorum = node?.report?.quorum;
  return (
    view.witness?.primary === nodeId &&
    isReady(node, "PRIM", "ALONE") &&
    quorum?.epoch === view.witness?.epoch &&
    quorum?.transition == null
  );
}

const hasStandby = (view: ModuleView): boolean =>
  view.nodes.some(
    (node) => isReady(node, "SECOND") && node.report?.quorum?.epoch === view.witness?.epoch,
  );

/** A probe fails until the cloud has moved the address, and for a short time afterwards. */
function afterFailedProbe({ address, witness }: ModuleView, text: string): Verdict {
  if (["arp", "none"].includes(address.driver)) return failed(text);
  const isMoving = address.epoch !== witness?.epoch || address.state === "requested";
  return isMoving ? wait(text) : provisional(failed(text));
}

/** Inserts one comparison before a switchover. It has no stage, so a patch can still be cancelled. */
function verifyFirst({ task, step: { node, module }, moduleId }: StepContext): Verdict {
  if (task.steps[currentStep(task) - 1]?.kind !== "compare") {
    return {
      kind: "prerequisite",
      step: { ...newStep("compare", node), ...(module && { module }) },
    };
  }
  return provisional(
    failed(`${DOUBT_TEXTS.unverified}: run ${doubtRemedy("unverified", moduleId)}`),
  );
}

/** With `awaitsInterruption`, the step waits for the events that show how long no node served. */
export function checkSwitch(context: StepContext, awaitsInterruption = false): Verdict {
  const { job, view, step, operation, startedAtMs } = context;
  const { node } = step;
  if (operation === null && job.stopReason !== undefined) {
    return { kind: "unknown", text: `Not attempted: ${job.stopReason}.` };
  }
  if (operation === null && copyDoubt(view.nodes) === "unverified") return verifyFirst(context);
  const target = view.nodes.filter(({ nodeId }) => nodeId === node);
  const failure = operation === null ? null : serviceFailure(target, startedAtMs);
  const probe = probeResults(view.nodes).find((result) => result.target === node)?.outcome;
  if (failure !== null)
    return probe === "failed" ? afterFailedProbe(view, failure) : failed(failure);
  const pending = awaitCommand(context, { kind: "switchover", node });
  if (pending !== null) return pending;
  if (view.witness?.primary !== node && (view.witness?.epoch ?? 0) > (operation?.epoch ?? 0) + 1) {
    return failed(`${node} did not remain primary. ${healthText(view)}`);
  }
  if (!isServing(view, node) || !hasStandby(view) || probe === "pending")
    return wait(healthText(view));
  const text = `The application is running on ${node}, and the other node is in sync.`;
  const last = view.lastFailover;
  const serviceDownMs = last?.epochAfter === view.witness?.epoch ? last?.serviceDownMs : null;
  // The events may arrive after the reports.
  if (serviceDownMs == null) return { ...done(text), isProvisional: awaitsInterruption };
  const { state, driver } = view.address;
  return {
    ...done(`${text} Interruption: ${secondsText(serviceDownMs)}.`),
    serviceDownMs,
    // The interruption is not over until the cloud has moved the address.
    isProvisional: awaitsInterruption && state === "requested" && driver !== "arp",
  };
}

/** After a failure, the original node may already be primary again, or may never have switched. */
function checkReturn(context: StepContext): Verdict {
  const { job, view, step, operation, startedAtMs } = context;
  const { node } = step;
  if (job.stopReason !== undefined) return skipped(healthText(view));
  if (operation !== null) {
    const pending = awaitCommand(context, { kind: "switchover", node });
    if (pending !== null) return pending;
  }
  const isCurrent = (nodeOf(view, node)?.receivedAtMs ?? 0) >= startedAtMs;
  if (isCurrent && isServing(view, node)) return done(`The application is running on ${node}.`);
  // The other node need not be Ready: its application may be what failed.
  const other = nodeOf(view, view.witness?.primary ?? undefined);
  const canSwitch =
    other?.silent === false &&
    other.report?.state === "PRIM" &&
    other.report.readiness !== "Transient" &&
    other.report.quorum?.transition == null &&
    isReady(nodeOf(view, node), "SECOND");
  if (operation !== null || !canSwitch) return wait(healthText(view));
  return { kind: "command", request: { kind: "switchover", node } };
}

function checkAddress({ view, step: { node } }: StepContext): Verdict {
  const { address, witness } = view;
  const isMovedByDriver = !["arp", "none"].includes(address.driver);
  const vips = nodeOf(view, node)?.report?.vips ?? [];
  if (vips.length === 0 && !isMovedByDriver) return skipped("The module has no virtual IP.");
  if (witness?.primary !== node) return failed(`${node} is no longer primary.`);
  for (const { nodeId, report, silent } of view.nodes) {
    if (silent) return wait(`${nodeId} is not reporting.`);
    if (nodeId !== node && isMovedByDriver) continue;
    const wrong = report?.vips.find(({ present }) => present !== (nodeId === node));
    if (wrong === undefined) continue;
    return wait(`${nodeId} ${wrong.present ? "still has" : "does not have"} ${wrong.address}.`);
  }
  if (!isMovedByDriver) {
    return done(`Only ${node} has ${vips.map((vip) => vip.address).join(", ")} on its interface.`);
  }
  if (address.epoch !== witness?.epoch) return wait(`${address.driver} has not reported the move.`);
  const text = `${address.driver}: ${address.text}`;
  if (address.state === "failed") return failed(text);
  return address.state === "confirmed" && address.wantedNode === node ? done(text) : wait(text);
}

function checkCopies(context: StepContext): Verdict {
  const pending = awaitCommand(context, { kind: "verify" });
  if (pending !== null) return pending;
  const all = context.view.nodes.flatMap(({ report, silent }) =>
    silent ? [] : (report?.replication?.comparison ?? []),
  );
  const id = context.operation?.id;
  const last = all.find((comparison) => comparison.last?.id === id)?.last;
  if (last != null) {
    const kinds = { equal: "done", different: "failed", unknown: "unknown" } as const;
    return { kind: kinds[last.outcome], text: last.text };
  }
  const running = all.find((comparison) => comparison.running?.id === id)?.running;
  if (running == null) {
    return provisional({ kind: "unknown", text: "No node is reporting the comparison." });
  }
  return awaitComparison(running);
}

const awaitComparison = ({ doneBytes, totalBytes }: RunningComparison): Verdict =>
  wait(`${5 * Math.floor((20 * doneBytes) / Math.max(1, totalBytes))} % compared.`);

/** The comparison before a switchover names its target, and awaits one that is already running. */
function checkComparison(context: StepContext): Verdict {
  const { job, view, step, operation } = context;
  if (step.node === undefined) return checkCopies(context);
  if (job.stopReason !== undefined) return skipped(`Not awaited: ${job.stopReason}.`);
  const difference = copiesDiffer(view.nodes);
  if (difference !== null) return failed(difference.text);
  if (operation !== null) return checkCopies(context);
  const comparison = nodeOf(view, view.witness?.primary ?? undefined)?.report?.replication
    ?.comparison;
  if (comparison?.running != null) return awaitComparison(comparison.running);
  const { last } = comparison ?? {};
  if (last?.outcome !== "equal") return checkCopies(context);
  // The secondary may report a new result later than the primary.
  const isVerified = last.endedAtMs >= context.startedAtMs || copyDoubt(view.nodes) === null;
  return isVerified ? done(last.text) : checkCopies(context);
}

const checkFarmTraffic =
  (kind: "drain" | "start") =>
  (context: StepContext): Verdict => {
    const { view, step } = context;
    const pending = awaitCommand(context, { kind, node: step.node });
    if (pending !== null) return pending;
    const node = nodeOf(view, step.node);
    const isDraining = node?.report?.farm?.drain != null;
    if (kind === "drain" && isDraining) return done(`${step.node} takes no new connections.`);
    if (kind === "start" && !isDraining && isReady(node, "UP")) {
      return done(`${step.node} takes new connections.`);
    }
    return wait(healthText(view));
  };

const checkHealth = ({ view }: StepContext): Verdict =>
  (isHealthy(view) ? done : wait)(healthText(view));

export const ROLE_STEPS = {
  switch: { limitMs: APPLICATION_MS_MAX, check: checkSwitch },
  return: { limitMs: APPLICATION_MS_MAX, check: checkReturn },
  address: { limitMs: ADDRESS_MS_MAX, check: checkAddress },
  compare: { limitMs: 86_400_000, check: checkComparison },
  healthy: { limitMs: ADDRESS_MS_MAX, check: checkHealth },
  drain: { limitMs: ADDRESS_MS_MAX, check: checkFarmTraffic("drain") },
  start: { limitMs: APPLICATION_MS_MAX, check: checkFarmTraffic("start") },
} satisfies Record<string, StepRule>;
