/** An in-place restore is a real outage, so its alerts fire, and name the restore as their cause. */

import type { Finding, Observation } from "#model/alerts/conditions.ts";
import { type Incident, RESTORED } from "#model/alerts/decide-alerts.ts";
import type { Job, JobStep } from "#model/contract/jobs/jobs.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { exclusiveJob, listJobs } from "../jobs/engine/job-store.ts";
import { backupScope } from "../jobs/kinds/backup/backup.ts";

const causeOf = ({ id, actor }: Job): string =>
  `${actor} started a restore: see mirrorfarm job ${id}.`;

/** Relabels the failover incidents that were caused by a restore's forced promotion. */
export async function labelRestores(
  cp: ControlPlane,
  clusterId: string,
  failovers: readonly Incident[],
): Promise<Incident[]> {
  const jobs = failovers.length === 0 ? [] : await listJobs(cp, backupScope(clusterId));
  return failovers.map((incident) => {
    const { moduleId, atMs } = incident;
    const isCause = ({ kind, startedAtMs, finishedAtMs = atMs }: JobStep): boolean =>
      kind === "promote" &&
      startedAtMs !== undefined &&
      startedAtMs <= atMs &&
      atMs <= finishedAtMs;
    const job = jobs.find(
      ({ subject, tasks }) => subject === moduleId && tasks[0]?.steps.some(isCause),
    );
    if (job === undefined) return incident;
    return {
      ...incident,
      summary: `${moduleId} ${RESTORED}`,
      detail: causeOf(job),
    };
  });
}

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
