/** What is left of an upgrade. It is advice, because adjacent releases fail over together. */
import { agentSupports, isSupportedRelease } from "#model/contract/agent/capabilities.ts";
import type { Preflight, PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { withFindings } from "#model/states/findings.ts";
import type { JobDeps } from "../jobs/engine/job-deps.ts";
import { type Survey, surveyCluster } from "../jobs/kinds/upgrade/survey-cluster.ts";

function upgradeRemedy(clusterId: string, reports: Survey["reports"]): string {
  for (const [nodeId, { report }] of reports) {
    if (!agentSupports(report, "patch"))
      return `upgrade by hand, because ${nodeId} does not run its agent as a systemd service on Linux`;
  }
  return upgradeCommand(clusterId);
}

const upgradeCommand = (clusterId: string): string => `mirrorfarm --cluster ${clusterId} upgrade`;

export async function withUpgradeFindings(
  deps: JobDeps & { readonly version: string },
  clusterId: string,
  preflight: Preflight,
): Promise<Preflight> {
  const { moduleId } = preflight;
  const survey = await surveyCluster(deps, clusterId, deps.version, moduleId);
  if (survey === null) return preflight;
  const { cluster, reports, pending, obstacles } = survey;
  const nodes = cluster.modules[0]?.nodes ?? [];
  // Such a node has a problem of its own, whose remedy comes first.
  const isUnsupported = [...reports].some(
    ([id, { report }]) => nodes.includes(id) && !isSupportedRelease(report.agentVersion),
  );
  if (isUnsupported) return preflight;
  const command = upgradeRemedy(clusterId, reports);
  const findings = pending.flatMap(({ kind, subject, text }): PreflightFinding[] => {
    const isModule = kind === "template" || kind === "edited";
    if (!isModule && !nodes.includes(subject)) return [];
    const remedy = (isModule && obstacles.get(subject)) || command;
    const name = isModule ? "template" : `upgrade of ${subject}`;
    const actions = remedy === upgradeCommand(clusterId) ? { actions: ["upgrade"] } : {};
    return [{ subject: name, outcome: "green", text, remedy, ...actions }];
  });
  return withFindings(preflight, findings, `Its upgrade to ${deps.version} is not finished.`);
}
