/**
 * Describes an action before the user confirms it: its effects on clients, possible data loss and
 * the equivalent CLI command. The plan is advisory; the control plane validates the request again.
 */

import type { CommandKind, CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { hasCode } from "#model/problems/problem.ts";
import { copiesDiffer } from "#model/states/copies-differ.ts";
import { copyDoubt, DOUBT_TEXTS } from "#model/states/copy-doubt.ts";
import { isRunning } from "#model/states/lifecycle.ts";
import { newerCopyText, stillServingText } from "#model/states/newer-copy.ts";
import { problemsOf } from "#model/states/problems.ts";
import type { ApiProblem } from "../api/client.ts";
import { awaitsAddedData, isFirstStart } from "../view/attention.ts";
import { runningComparison } from "../view/comparison-view.ts";
import { ageText, bytesText, durationText } from "../view/format.ts";
import { servingNodeOf } from "../view/node-appearance.ts";
import { isFarmKind, planFarmAction } from "./farm-plan.ts";
import { DURATIONS, planMaintenance, planMaintenanceEnd } from "./maintenance-plan.ts";

export interface ActionIntent {
  readonly moduleId: string;
  readonly kind: Exclude<
    CommandKind,
    "full-resync" | "hold" | "repair" | `${"aside" | "checker"}-${string}`
  >;
  readonly node: string | null;
  /** The control plane has refused this switchover, unless the user confirms it. */
  readonly needsConfirmation?: boolean;
}
export interface ActionPlan {
  readonly title: string;
  readonly button: string;
  /** The confirmation required. `choice` asks which node has the data. */
  readonly level: "none" | "choice" | "duration" | "simple" | "consequences" | "typed";
  readonly sentences: readonly string[];
  readonly checks: readonly {
    readonly text: string;
    readonly isMet: boolean;
    /** Unmet, it does not block the action. */
    readonly isWarning?: boolean;
  }[];
  /** Possible data loss, quantified if known. */
  readonly loss: readonly string[];
  /** The reason why the action is unavailable, or null. */
  readonly blocked: string | null;
}
export interface PlanContext {
  readonly module: ModuleView;
  readonly operations: readonly Operation[];
  readonly nowMs: number;
}

const VERB = {
  start: "Start",
  stop: "Stop",
  restart: "Restart",
  drain: "Drain",
  switchover: "Switch over",
  "force-primary": "Force primary",
  "maintenance-on": "Begin maintenance",
  "maintenance-off": "End maintenance",
  verify: "Verify replicas",
  "verify-cancel": "Cancel verification",
} as const;

const VERSION_CHANGE = {
  level: "consequences",
  sentences: ["This restart applies the pending version."],
} as const;

export const appliesVersion = ({ kind, node }: ActionIntent, { nodes }: ModuleView): boolean =>
  kind === "restart" && node === null && nodes.some(({ version }) => version?.pending != null);

export function planAction(intent: ActionIntent, context: PlanContext): ActionPlan {
  const defaults = {
    title: titleOf(intent),
    button: VERB[intent.kind],
    level: "simple",
    sentences: [],
    checks: [],
    loss: [],
    blocked: null,
  } as const;
  const { module } = context;
  const isFarmAction = module.configuration.mode !== "mirror" && isFarmKind(intent.kind);
  const specific = isFarmAction
    ? planFarmAction(intent.kind, intent.node, module)
    : PLANS[intent.kind](intent, context);
  const plan = { ...defaults, ...(appliesVersion(intent, module) ? VERSION_CHANGE : specific) };
  const isInProgress = context.operations.some(
    ({ state, kind, moduleId, node = null }) =>
      state === "running" &&
      kind === intent.kind &&
      moduleId === intent.moduleId &&
      (node === intent.node || node === null || intent.node === null),
  );
  return isInProgress ? { ...plan, blocked: "This operation is already in progress." } : plan;
}

function titleOf({ kind, node, moduleId }: ActionIntent): string {
  if (kind === "force-primary") return `Force ${node} primary of ${moduleId}`;
  if (kind === "maintenance-on" || kind === "maintenance-off" || kind.startsWith("verify"))
    return `${VERB[kind]} of ${moduleId}`;
  const where = node === null ? "" : kind === "switchover" ? ` to ${node}` : ` on ${node}`;
  return `${VERB[kind]} ${moduleId}${where}`;
}

type Planner = (intent: ActionIntent, context: PlanContext) => Partial<ActionPlan>;

const PLANS: Readonly<Record<ActionIntent["kind"], Planner>> = {
  start: planStart,
  stop: planStop,
  restart: planRestart,
  drain: (_, { module }) => ({
    blocked: `Only farm modules can be drained; ${module.id} is a mirror module.`,
  }),
  switchover: planSwitchover,
  "force-primary": planForce,
  "maintenance-on": (_, { module }) => planMaintenance(module),
  "maintenance-off": (_, { module }) => planMaintenanceEnd(module),
  verify: (_, { module }) => planComparison(module),
  "verify-cancel": (_, { module }) => ({
    level: "none",
    blocked: runningComparison(module) === null ? "No verification is running." : null,
  }),
};

/** The nodes an action is for: the named one, or all. */
const targets = ({ node }: ActionIntent, module: ModuleView): readonly ModuleOnNode[] =>
  module.nodes.filter(({ nodeId }) => node === null || nodeId === node);
const stateOf = (node: ModuleOnNode | undefined) => node?.report?.state ?? null;

function planStart(intent: ActionIntent, { module }: PlanContext): Partial<ActionPlan> {
  if (isFirstStart(module)) {
    return {
      level: "choice",
      sentences: [
        "This is the module's first start. Select the node to replicate from.",
        "Existing files on the other node are set aside there, not merged or deleted.",
      ],
    };
  }
  if (awaitsAddedData(module)) {
    return {
      level: "choice",
      sentences: [
        "This version adds a replicated path. Select the node to replicate it from.",
        "Differing files on the other node are set aside there, not merged or deleted.",
      ],
    };
  }
  const isStarted = targets(intent, module).every(
    (node) => !["STOP", null].includes(stateOf(node)),
  );
  return { level: "none", blocked: isStarted ? "The module is already started." : null };
}

function planStop(intent: ActionIntent, { module }: PlanContext): Partial<ActionPlan> {
  const selected = targets(intent, module);
  const primary = servingNodeOf(module);
  const isStopped = selected.every((node) => stateOf(node) === "STOP");
  const blocked = isStopped ? "The module is already stopped." : null;
  if (primary === null || !selected.includes(primary)) {
    return {
      blocked,
      sentences: [
        "Clients are not affected.",
        "Data is not replicated until the node is started again.",
      ],
    };
  }
  if (intent.node !== null && module.nodes.length > 1) {
    return {
      blocked,
      level: "consequences",
      sentences: [
        module.maintenance === null
          ? `${primary.nodeId} is the primary. Stopping it triggers a failover if the secondary is eligible.`
          : `${primary.nodeId} is the primary. Failover is disabled during maintenance: switch over first.`,
        "Clients are disconnected and must reconnect.",
      ],
      checks: peerChecks(module, primary),
    };
  }
  return {
    blocked,
    level: "consequences",
    sentences: [
      `${primary.nodeId} is the primary. The service will be down until the module is started again.`,
      module.health === "Protected"
        ? "The secondary receives the last writes, so either node can start again."
        : `The module is not Protected, so the next start may need ${primary.nodeId}.`,
    ],
  };
}

function planRestart(intent: ActionIntent, { module }: PlanContext): Partial<ActionPlan> {
  const primary = servingNodeOf(module);
  const selected = intent.node === null ? primary : targets(intent, module)[0];
  const state = stateOf(selected ?? undefined);
  const isUp = state !== null && isRunning(state);
  return {
    blocked: isUp ? null : "The module is not running on the selected nodes.",
    sentences: [
      `The stop and start scripts run on ${selected?.nodeId ?? "the active node"}, which keeps its role.`,
      ...(selected === primary ? ["The service is down while the application restarts."] : []),
    ],
  };
}

function planSwitchover(intent: ActionIntent, { module }: PlanContext): Partial<ActionPlan> {
  const primary = servingNodeOf(module);
  if (module.configuration.mode !== "mirror") {
    return {
      blocked: `Only mirror modules have a primary; ${module.id} is a ${module.configuration.mode} module.`,
    };
  }
  if (primary === null) return { blocked: "There is no primary to switch over from." };
  if (intent.node === primary.nodeId)
    return { blocked: `${primary.nodeId} is already the primary.` };
  const checks = peerChecks(module, primary);
  const unmet = checks.find((check) => !check.isMet && !check.isWarning);
  const peer = module.nodes.find((node) => node !== primary)?.nodeId ?? "the other node";
  const last = module.lastFailover;
  const took =
    last?.kind === "switchover" && last.serviceDownMs !== null
      ? `The last switchover took ${durationText(last.serviceDownMs)}.`
      : "This takes as long as the application needs to stop and to start.";
  return {
    level: intent.needsConfirmation ? "typed" : "consequences",
    ...(intent.needsConfirmation && { button: "Switch over anyway" }),
    blocked: unmet === undefined ? null : `Cannot switch over: ${unmet.text}.`,
    sentences: [
      `The application stops on ${primary.nodeId} and starts on ${peer}. No write is lost.`,
      `Clients are disconnected and must reconnect. ${took}`,
    ],
    checks,
  };
}

/** Whether a switchover's refusal can be overridden by a confirmation. */
export const asksForConfirmation = (intent: ActionIntent, problem: ApiProblem | null): boolean =>
  intent.kind === "switchover" && problem?.kind === "refused" && problem.cause === "unconfirmed";

function planComparison(module: ModuleView): Partial<ActionPlan> {
  const isAttached = servingNodeOf(module)?.report?.replication?.attached === true;
  const blocked = !isAttached
    ? "Verification requires an in-sync secondary."
    : runningComparison(module) === null
      ? null
      : "A verification is already running.";
  return {
    blocked,
    sentences: [
      "Both nodes read and compare all replicated data. The application keeps running and no data is changed.",
      "Differences are reported here and in the event log.",
    ],
  };
}

/** The preconditions for an immediate takeover by the peer. */
function peerChecks(module: ModuleView, primary: ModuleOnNode): ActionPlan["checks"] {
  const peer = module.nodes.find((node) => node !== primary);
  if (peer === undefined) return [{ text: "there is no other node", isMet: false }];
  const { nodeId, report, silent } = peer;
  const isSecond = !silent && report?.state === "SECOND";
  const isInSync = module.witness?.inSync.includes(nodeId) ?? false;
  const isCopying = report?.replication?.resync != null;
  const hasDifferences = copiesDiffer(module.nodes) !== null;
  const lagMs = primary.report?.replication?.lagMs ?? 0;
  return [
    {
      text: isSecond ? `${nodeId} is SECOND` : `${nodeId} is not SECOND`,
      isMet: isSecond,
    },
    {
      text: isInSync
        ? `${nodeId} is in sync (lag ${durationText(lagMs)})`
        : `${nodeId} is not in the in-sync set`,
      isMet: isInSync,
    },
    ...(copyDoubt(module.nodes) === "unverified"
      ? [{ text: `${DOUBT_TEXTS.unverified} (see Replication)`, isMet: false, isWarning: true }]
      : []),
    ...problemsOf([peer])
      .filter(hasCode("standbyStartFailed"))
      .map(({ text }) => ({ text, isMet: false, isWarning: true })),
    ...(hasDifferences
      ? [
          {
            text: "verification found differences between the replicas (see Replication)",
            isMet: false,
          },
        ]
      : []),
    {
      text: isCopying ? `${nodeId} is still resyncing` : "no resync is running",
      isMet: !isCopying,
    },
  ];
}

function planForce(intent: ActionIntent, context: PlanContext): Partial<ActionPlan> {
  const { module, nowMs } = context;
  const node = intent.node ?? "";
  const primary = servingNodeOf(module);
  const others = module.nodes.filter(({ nodeId }) => nodeId !== node);
  const lastReports = others.map(({ nodeId, receivedAtMs, report }) => {
    const when =
      receivedAtMs === null
        ? "has never reported"
        : `last reported ${ageText(receivedAtMs, nowMs)}`;
    return `${nodeId} ${when}${report === null ? "" : ` as ${report.state}`}: make sure it is powered off.`;
  });
  return {
    level: "typed",
    blocked:
      primary === null ? null : `${primary.nodeId} is the active primary: switch over instead.`,
    sentences: [
      `This promotes ${node} to primary even if its data is out of date.`,
      ...lastReports,
      newerCopyText(module.id, module.witness?.primary ?? null, module.nodes),
      stillServingText(node, module.nodes),
    ].filter((sentence) => sentence !== null),
    loss: lossOf(node, context),
  };
}

/** The text comes from the control plane; only the elapsed time is computed here. */
function lossOf(node: string, { module, nowMs }: PlanContext): readonly string[] {
  const loss = module.nodes.find(({ nodeId }) => nodeId === node)?.possibleLoss ?? null;
  if (loss === null) return [`The amount of data missing on ${node} is unknown.`];
  if (loss.sinceMs === null) return [loss.text];
  const elapsedMs = Math.max(0, nowMs - loss.sinceMs);
  const amount =
    loss.bytes === null
      ? ""
      : ` At least ${loss.changes} changes (${bytesText(loss.bytes)}) are missing.`;
  return [loss.text, `Up to ${durationText(elapsedMs)} of writes may be lost.${amount}`];
}

export function requestOf(
  { kind, node, moduleId, needsConfirmation }: ActionIntent,
  seenEpoch: number | null,
  dataFrom: string | null,
  forMs: number | null = null,
): CommandRequest {
  if (kind === "maintenance-off" || kind === "verify" || kind === "verify-cancel") return { kind };
  if (kind === "maintenance-on") return { kind, ...(forMs === null ? {} : { forMs }) };
  return {
    kind,
    ...(node === null ? {} : { node }),
    ...(dataFrom === null ? {} : { dataFrom }),
    ...(seenEpoch === null ? {} : { seenEpoch }),
    ...(kind === "start" && node === null ? { keepsVersion: true } : {}),
    ...(kind === "force-primary" || needsConfirmation ? { confirm: moduleId } : {}),
  };
}

/** The equivalent CLI command. */
export function commandLine(
  { kind, node, moduleId, needsConfirmation }: ActionIntent,
  dataFrom: string | null,
  forMs: number | null = null,
): string {
  if (kind === "maintenance-off") return `mirrorfarm module maintenance off ${moduleId}`;
  if (kind === "maintenance-on") {
    const option = DURATIONS.find(({ ms }) => ms === forMs)?.option ?? "TIME";
    return `mirrorfarm module maintenance on ${moduleId} --for ${option}`;
  }
  if (kind === "verify") return `mirrorfarm replication verify ${moduleId}`;
  if (kind === "verify-cancel") return `mirrorfarm replication verify ${moduleId} --cancel`;
  const verb = kind === "switchover" ? "switch" : kind;
  const nodeOption = kind === "switchover" || kind === "force-primary" ? "--to" : "--node";
  return [
    `mirrorfarm module ${verb} ${moduleId}`,
    ...(node === null ? [] : [`${nodeOption} ${node}`]),
    ...(dataFrom === null ? [] : [`--data-from ${dataFrom}`]),
    ...(kind === "start" && node === null ? ["--keep-version"] : []),
    ...(needsConfirmation ? [`--confirm ${moduleId}`] : []),
  ].join(" ");
}
