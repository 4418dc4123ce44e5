/** An agent of 0.6.0 does not report `choosesCopy`. Its texts no longer change, so they imply it. */
import { agentSupports } from "../contract/agent/capabilities.ts";
import type { NodeReport } from "../contract/agent/report.ts";

const fieldOf = (advice = "") =>
  /force-primary|name the good copy/.test(advice) ? { choosesCopy: true } : {};

export function withMarkedAdvice<Report extends Pick<NodeReport, "capabilities" | "modules">>(
  report: Report,
): Report {
  if (agentSupports(report, "markedAdvice")) return report;
  const modules = report.modules.map((module) => ({
    ...module,
    ...fieldOf(module.why),
    problems: module.problems?.map((problem) => ({ ...problem, ...fieldOf(problem.remedy) })),
  }));
  return { ...report, modules };
}
