/** Forms a fleet job's next wave from the clusters whose maintenance windows are open. */
import type { Job, JobTask } from "#model/contract/jobs/jobs.ts";
import { nextOpening, type Opening, parseWindow } from "#model/jobs/maintenance-window.ts";
import { utcText } from "#model/shared/utc-text.ts";
import type { ControlPlane } from "../../../state/control-plane.ts";
import { EVERYWHERE } from "../../../state/records.ts";
import { withState } from "./decide-job.ts";
import { runningFleetJobs } from "./job-store.ts";
import { readEach } from "./read-each.ts";

/** A paused job notices a changed window within this time. */
const RECHECK_MS = 60_000;
const CANARY_WAVE = 0;

/** What delays the clusters that have a maintenance window. Other clusters never wait. */
interface Schedule {
  readonly nowMs: number;
  /** Each cluster's current or next window. */
  readonly openings: ReadonlyMap<string, Opening>;
  /** The clusters in which another job has the first turn. */
  readonly taken: ReadonlySet<string>;
}

export async function withNextWave(cp: ControlPlane, job: Job): Promise<Job> {
  const nowMs = cp.clock.nowMs();
  if (job.ignoresWindows || nowMs < (job.pausedUntilMs ?? 0)) return job;
  const openings = await readOpenings(cp, withState(job, "waiting"), nowMs);
  const fleetJobs = openings.size === 0 ? [] : await runningFleetJobs(cp);
  return chooseWave(job, { nowMs, openings, taken: takenClusters(job, fleetJobs) });
}

async function readOpenings(
  cp: ControlPlane,
  tasks: readonly JobTask[],
  nowMs: number,
): Promise<Map<string, Opening>> {
  // Many clusters share a window, whose opening is computed once.
  const byText = new Map<string, Opening>();
  const entries = await readEach(tasks, async ({ clusterId }) => {
    const text = (await cp.clusters.read(EVERYWHERE, clusterId))?.value.settings.maintenanceWindow;
    if (text === undefined) return null;
    const opening = byText.getOrInsertComputed(text, () => {
      const window = parseWindow(text);
      // A window that this release cannot read is never taken for an open one.
      if (!window.ok) throw new Error(`${clusterId} has the invalid window "${text}"`);
      return nextOpening(window.value, nowMs);
    });
    return [clusterId, opening] as const;
  });
  return new Map(entries.filter((entry) => entry !== null));
}

/** Jobs that wait for the same window would otherwise begin together, and both skip the cluster. */
function takenClusters(job: Job, fleetJobs: readonly Job[]): Set<string> {
  const tasks = fleetJobs.flatMap((other) => {
    if (other.id === job.id) return [];
    const isEarlier = other.createdAtMs < job.createdAtMs;
    return isEarlier ? withState(other, "running", "waiting") : withState(other, "running");
  });
  return new Set(tasks.map(({ clusterId }) => clusterId));
}

/** Why a task cannot begin now; empty if it can. */
function delayText({ clusterId }: JobTask, { nowMs, openings, taken }: Schedule): string {
  const opening = openings.get(clusterId);
  if (opening === undefined) return "";
  if (opening.fromMs > nowMs)
    return `Waiting for the maintenance window at ${utcText(opening.fromMs)}.`;
  return taken.has(clusterId) ? "Waiting for an earlier job." : "";
}

/** The canary stays first and alone. Without windows, the planned waves remain. */
function chooseWave(job: Job, schedule: Schedule): Job {
  const { pausedUntilMs, ...unpaused } = job;
  const waiting = withState(job, "waiting");
  const planned = Map.groupBy(waiting, (task) => task.wave);
  const wave = Math.min(...planned.keys());
  const sizeMax = Math.max(...planned.values().map(({ length }) => length));
  const canaries = planned.get(CANARY_WAVE);
  const candidates = canaries ?? waiting;
  const chosen = candidates.filter((task) => delayText(task, schedule) === "").slice(0, sizeMax);
  if (chosen.length === 0) return pause(job, candidates, schedule) ?? unpaused;
  // After the canary, the remaining tasks fill the following waves in their order.
  const later = waiting.filter((task) => !chosen.includes(task));
  const laterWave = (task: JobTask): number =>
    canaries === undefined ? wave + 1 + Math.floor(later.indexOf(task) / sizeMax) : task.wave;
  const tasks = job.tasks.map((task): JobTask => {
    if (task.state !== "waiting") return task;
    const windowEndsAtMs = schedule.openings.get(task.clusterId)?.toMs;
    return chosen.includes(task)
      ? { ...task, wave, text: "", windowEndsAtMs }
      : { ...task, wave: laterWave(task), text: delayText(task, schedule) };
  });
  return { ...unpaused, tasks };
}

/** Pauses until the first window of the delayed tasks opens, or the next check. Null without tasks. */
function pause(job: Job, delayed: readonly JobTask[], schedule: Schedule): Job | null {
  const { nowMs, openings } = schedule;
  const opensAtMs = ({ clusterId }: JobTask): number => openings.get(clusterId)?.fromMs ?? nowMs;
  const [first] = delayed.toSorted((a, b) => opensAtMs(a) - opensAtMs(b));
  if (first === undefined) return null;
  const recheckAtMs = nowMs + RECHECK_MS;
  const isOpen = opensAtMs(first) <= nowMs;
  return {
    ...job,
    tasks: job.tasks.map((task) =>
      task.state === "waiting" ? { ...task, text: delayText(task, schedule) } : task,
    ),
    text: `${first.clusterId}: ${delayText(first, schedule)}`,
    pausedUntilMs: isOpen ? recheckAtMs : Math.min(opensAtMs(first), recheckAtMs),
  };
}
