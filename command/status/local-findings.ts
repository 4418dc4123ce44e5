/** The advice of `--local status` and `--local doctor`, from this node's report alone. */

import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { Preflight, PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { hasCode, hasTrait } from "#model/problems/problem.ts";
import { CHECK_SERVICE } from "#model/states/check-service.ts";
import { outcomeOf, problemFinding } from "#model/states/findings.ts";
import { lostWritesProblems } from "#model/states/lost-writes.ts";
import { problemsIn } from "#model/states/problems.ts";
import { localHealth } from "#model/states/reported-health.ts";
import type { LocalStatus } from "../local/local-agent.ts";
import { localLossText } from "../module/force-consequence.ts";
import { withLocalChoice } from "./local-choice.ts";

type Recovery = { readonly warnings: readonly string[]; readonly command: string };

/** The command that makes a stranded node serve; null for any other node. */
export function recoveryOf(
  status: LocalStatus,
  { moduleId, quorum, peer = "the other node" }: ModuleReport,
  localCli: string,
): Recovery | null {
  if (quorum?.stranded === undefined) return null;
  const { lacksWitness, isAddressElsewhere } = quorum.stranded;
  const { nodeId } = status;
  const missing = lacksWitness ? `${peer} or the control plane` : peer;
  const warnings = [
    `${moduleId} is not served by ${nodeId}, which cannot reach ${missing}. Restoring the connection loses no data.`,
    `${peer} may still be serving. If both nodes serve, the writes of one are set aside later, and never merged.`,
    localLossText(status, moduleId),
    ...(isAddressElsewhere
      ? [`Only the control plane moves the virtual IP, so route it to ${nodeId} yourself.`]
      : []),
    ...(lacksWitness
      ? []
      : [
          `If mirrorfarm status shows ${peer} as reporting, repair the network between the nodes instead.`,
        ]),
    `First ${CHECK_SERVICE}. If it answers, force nothing.`,
    `If the service is down, make sure that ${peer} is powered off, and only then run:`,
  ];
  const options = `--to ${nodeId}${lacksWitness ? " --without-witness" : ""} --yes --confirm ${moduleId}`;
  return { warnings, command: `${localCli} module force-primary ${moduleId} ${options}` };
}

function stoppedRemedy(
  { moduleId, stoppedByJob, problems = [] }: ModuleReport,
  localCli: string,
): string {
  if (stoppedByJob !== undefined)
    return `see whether that job still runs, and what it advises: mirrorfarm job ${stoppedByJob}`;
  if (problems.some(hasCode("restoreUnfinished"))) return "finish or undo the restore";
  return `${localCli} module start ${moduleId}`;
}

function serviceFinding(
  status: LocalStatus,
  module: ModuleReport,
  localCli: string,
): PreflightFinding {
  const { moduleId, state, why, maintenance } = module;
  const text = `${state}: ${why}`;
  const red = { subject: "service", outcome: "red", text } as const;
  const recovery = recoveryOf(status, module, localCli);
  if (recovery !== null)
    return { ...red, remedy: [...recovery.warnings, recovery.command].join(" ") };
  if (state === "STOP") return { ...red, remedy: stoppedRemedy(module, localCli) };
  if (maintenance != null)
    return { ...red, remedy: `${localCli} module maintenance off ${moduleId}` };
  const health = localHealth(status.report, module);
  // One node of a farm is never Protected by its own report.
  const isHealthy = health === (module.mode === "mirror" ? "Protected" : "Unprotected");
  return isHealthy ? { ...red, outcome: "green" } : red;
}

/** Never green, because a failover also depends on the other nodes and on the control plane. */
export function localPreflight(status: LocalStatus, moduleId: string, localCli: string): Preflight {
  const { nodeId, report } = status;
  const module = report.modules.find((one) => one.moduleId === moduleId) ?? null;
  const problems = [
    ...problemsIn(report, moduleId),
    ...lostWritesProblems(nodeId, module, localCli),
  ];
  const findings: PreflightFinding[] = [
    ...(module?.preflight ?? []).map((one) => ({ ...one, subject: `${one.subject} on ${nodeId}` })),
    { subject: "other nodes and cloud", outcome: "unknown", text: "not checked with --local" },
    ...problems.map((problem) =>
      problemFinding({
        ...withLocalChoice(problem, localCli),
        nodeId,
        ...(hasTrait("failsLocalDoctor")(problem) ? { failsDoctor: true } : {}),
      }),
    ),
    ...(module === null ? [] : [serviceFinding(status, module, localCli)]),
  ];
  const failed = findings.filter(({ outcome }) => outcome === "red").length;
  const text = `Checked ${moduleId} on ${nodeId} only: ${failed} of ${findings.length} checks failed.`;
  return { moduleId, atMs: report.sentAtMs, outcome: outcomeOf(findings), text, findings };
}
