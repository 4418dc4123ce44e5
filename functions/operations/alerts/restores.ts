/** An in-place restore is a real outage, so its alerts fire, and name the restore as their cause. */

import type { Finding, Observation } from "#model/alerts/conditions.ts";
import { type Incident, RESTORED } from "#model/alerts/decide-alerts.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { FailoverSummary } from "#model/contract/status/failover.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { exclusiveJob } from "../jobs/engine/job-store.ts";

const causeOf = ({ id, actor }: Pick<Job, "id" | "actor">): string =>
  `${actor} started a restore: see mirrorfarm job ${id}.`;

/** The texts of the incident that a restore raises in place of a failover. */
export const restoreIncident = (
  moduleId: string,
  { text, jobId, actor }: NonNullable<FailoverSummary["restore"]>,
): Pick<Incident, "summary" | "detail"> => ({
  summary: text.replace(/^Restored/, `${moduleId} ${RESTORED}`),
  detail: causeOf({ id: jobId, actor }),
});

/** Names a running restore as the cause of outage alerts, and suppresses the backup alert. */
export async function withRunningRestore(
  cp: ControlPlane,
  clusterId: string,
  observations: readonly Observation[],
): Promise<readonly Observation[]> {
  const isHealthy = observations.every(
    ({ findings: { down, unprotected, backup } }) =>
      !(down?.isActive || unprotected?.isActive || backup?.isActive),
  );
  const job = isHealthy ? null : await exclusiveJob(cp, clusterId);
  if (job?.kind !== "restore") return observations;
  const withCause = (finding: Finding): Finding =>
    finding && { ...finding, detail: `${causeOf(job)} ${finding.detail}` };
  return observations.map((observation) => {
    if (observation.moduleId !== job.subject) return observation;
    const findings = {
      ...observation.findings,
      down: withCause(observation.findings.down),
      unprotected: withCause(observation.findings.unprotected),
      backup: null,
    };
    return { ...observation, findings };
  });
}
