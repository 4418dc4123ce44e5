/** Jobs with one task per cluster. The first cluster is the canary, alone in its wave. */
import type { Job, JobTask, StepKind } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { withState } from "./decide-job.ts";
import { type JobDeps, readViews } from "./job-deps.ts";
import type { JobLabels } from "./job-kind.ts";
import { healthText, isHealthy } from "./step-rule.ts";

export const waveOf = (clusterIndex: number, batch: number): number =>
  Math.ceil(clusterIndex / batch);

export const skippedCanary = ({ tasks: [canary] }: Job): string | null =>
  canary?.state === "skipped" ? `The canary ${canary.clusterId} was skipped: ${canary.text}` : null;

/** The canary has run the change longest, so it is checked again before every wave. */
export async function checkCanary(
  deps: JobDeps,
  { tasks: [canary] }: Job,
  isAffected: (view: ModuleView) => boolean,
): Promise<string | null> {
  if (canary?.state !== "done") return null;
  const views = await readViews(deps, canary.clusterId);
  const unhealthy = views.find((view) => isAffected(view) && !isHealthy(view));
  if (unhealthy === undefined) return null;
  const text = healthText(unhealthy).replace(/\.$/, "");
  return `on the canary ${canary.clusterId}, ${text}`.slice(0, 800);
}

export const hasDoneStep = ({ steps }: JobTask, ...kinds: readonly StepKind[]): boolean =>
  steps.some(({ kind, state }) => state === "done" && kinds.includes(kind));

/** `participle` ends the text "2 of 5 clusters …". */
export function clusterLabels(participle: string): Omit<JobLabels, "eventSubject"> {
  const countText = (job: Job): string => {
    const done = withState(job, "done");
    const { length: unchanged } = done.filter(({ isChanged }) => isChanged === false);
    const rest = unchanged > 0 ? `, ${unchanged} unchanged` : "";
    return `${done.length - unchanged} of ${job.tasks.length} clusters ${participle}${rest}`;
  };
  return {
    task: ({ clusterId }) => clusterId,
    progress(job, running, isStopping) {
      const names = running.map(({ clusterId }) => clusterId).join(", ");
      const verb = isStopping ? "stopping after" : "updating";
      return `${countText(job)}; ${verb} ${names}`.slice(0, 1000);
    },
    result(job, cause) {
      const skipped = withState(job, "skipped").length;
      const count = `${countText(job)}${skipped > 0 ? `, ${skipped} skipped` : ""}.`;
      return cause === null ? count : `${count} ${cause}`;
    },
  };
}
