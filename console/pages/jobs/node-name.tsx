import Badge from "@cloudscape-design/components/badge";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { openDrains } from "#model/jobs/job-text.ts";

const LABELS: Partial<Record<ReceivedJob["state"], string>> = {
  running: "Draining",
  done: "Drained",
};

/** A node's name, marked from its drain until its undrain. */
export function NodeName({
  nodeId,
  jobs,
}: {
  readonly nodeId: string;
  readonly jobs: readonly ReceivedJob[] | null;
}) {
  const [drain] = openDrains(jobs ?? [], nodeId);
  if (drain === undefined) return nodeId;
  return (
    <>
      {nodeId} <Badge color="blue">{LABELS[drain.state] ?? "Drain incomplete"}</Badge>
    </>
  );
}
