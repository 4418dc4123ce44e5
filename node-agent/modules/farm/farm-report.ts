import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { FarmState } from "#model/farm/farm-state.ts";
import { newProblem, type Problem } from "#model/problems/problem.ts";
import type { Maintenance } from "#model/quorum/maintenance.ts";
import type { BootMs, NodeId, UnixMs } from "#model/shared/ids.ts";
import { statusOf } from "#model/states/node-state.ts";
import type { InstalledModule } from "../../cluster/configuration/module-store.ts";
import { reportedProblems } from "../../platform/reports/problem-list.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import { checkerFacts } from "../lifecycle/checker-commands.ts";
import { addressFacts, maintenanceFacts, resourceFacts } from "../lifecycle/report-facts.ts";
import type { Service } from "../lifecycle/service.ts";

export type FarmReportInputs = {
  readonly installed: InstalledModule;
  readonly nodeId: NodeId;
  readonly service: Service;
  readonly state: FarmState;
  readonly why: string;
  readonly weight: number;
  readonly sinceMs: UnixMs;
  readonly maintenance: Maintenance | null;
  readonly unreachableNodes: readonly NodeId[];
  readonly rulesError: string | null;
  readonly isRevoked: boolean;
  readonly now: { readonly bootMs: BootMs; readonly unixMs: UnixMs };
};

export function farmReport(inputs: FarmReportInputs): ModuleReport {
  const { installed, service, state, weight, now } = inputs;
  const { view, checks } = service;
  const isTrafficDisabled =
    view.state === "UP" &&
    !view.runsScripts &&
    installed.config.vip?.scriptControl &&
    service.store.record.isTrafficDisabled;
  return {
    moduleId: installed.moduleId,
    mode: installed.config.mode,
    state: view.state,
    readiness: statusOf({
      state: view.state,
      runsScripts: view.runsScripts || view.state !== view.target || service.application.isStarting,
      isResynchronising: false,
      awaitsFirstResults: checks.awaitsFirstResults,
    }),
    why: sentence(inputs.why),
    sinceMs: inputs.sinceMs,
    quorum: null,
    replication: null,
    vips: addressFacts(service, 0),
    resources: resourceFacts(service),
    checkers: checkerFacts(service.checks.suspensions),
    configurationVersion: installed.version,
    maintenance: maintenanceFacts(inputs.maintenance, now),
    farm: { weight, drain: drainOf(state, now) },
    warnings: installed.warnings.slice(0, 20).map(sentence),
    // Problems do not affect `readiness`, so a script's exit code alone moves no clients.
    problems: reportedProblems([
      ...(inputs.isRevoked ? [KEY_REVOKED] : []),
      ...(inputs.rulesError === null ? [] : [rulesFailed(inputs.rulesError)]),
      ...service.application.problems({ moduleId: installed.moduleId, nodeId: inputs.nodeId }),
      ...service.checks.problems,
      ...(isTrafficDisabled ? [TRAFFIC_DISABLED] : []),
      ...service.addresses.problems.all,
      ...(inputs.unreachableNodes.length > 0 ? [heartbeatsLost(inputs.unreachableNodes)] : []),
    ]),
  };
}

const TRAFFIC_DISABLED = newProblem(
  "trafficDisabled",
  "the module's scripts have not enabled traffic (<vip scriptcontrol>)",
);
const KEY_REVOKED = newProblem(
  "keyRevoked",
  "this node's key is revoked, so it takes no new clients",
);

const rulesFailed = (error: string): Problem =>
  newProblem("farmRulesFailed", `cannot load the nftables rules of the virtual IP: ${error}`);

const heartbeatsLost = (nodes: readonly NodeId[]): Problem =>
  newProblem(
    "farmHeartbeatsLost",
    `farm heartbeats (UDP port 7403 by default) get no answer from ${nodes.join(", ")}`,
  );

function drainOf(
  { phase, drainedSinceMs, drainEndsMs }: FarmState,
  now: FarmReportInputs["now"],
): { untilMs: UnixMs | null } | null {
  if (phase === "draining") {
    return { untilMs: Math.round((now.unixMs + drainEndsMs - now.bootMs) / 1000) * 1000 };
  }
  return phase === "up" && drainedSinceMs !== null ? { untilMs: null } : null;
}
