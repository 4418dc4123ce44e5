import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { Job, JobStep, JobTask } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { openDrains } from "#model/jobs/job-text.ts";
import { step, undo } from "../engine/plan.ts";

export const moveTo = (node: string): JobStep[] => [step("switch", node), step("address", node)];
export const returnTo = (node: string): JobStep[] => [undo("return", node), undo("address", node)];

export function pairOf({
  witness,
  nodes,
}: ModuleView): { primary: string; secondary: string } | null {
  const primary = witness?.primary;
  const secondary = nodes.find(({ nodeId }) => nodeId !== primary)?.nodeId;
  return primary == null || secondary === undefined ? null : { primary, secondary };
}

/** An operator may be about to power a drained node off, so no job makes it primary. */
export function drainedTargetFailure(
  tasks: readonly JobTask[],
  jobs: readonly Job[],
): ApiFailure | null {
  const target = tasks
    .flatMap(({ steps }) => steps.find(({ kind }) => kind === "switch")?.node ?? [])
    .find((node) => openDrains(jobs, node).length > 0);
  if (target === undefined) return null;
  const text = `cannot switch over to ${target}: it is drained`;
  return failure("refused", text, `run mirrorfarm node undrain ${target} first`);
}
