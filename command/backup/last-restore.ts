import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobsOfKind } from "../job/job-list.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { backupTimeText } from "./time-zone.ts";

export type Undo = {
  readonly undo: string;
  readonly node?: string | undefined;
  readonly name: string;
};

const swapOf = ({ tasks }: ReceivedJob) =>
  tasks[0]?.steps.find(({ kind, startedAtMs }) => kind === "swap" && startedAtMs !== undefined);

/** `--undo` names a set, or else means the last restore that began to replace the data. */
export async function chooseUndo(
  session: Session,
  moduleId: string,
  set: string | true,
): Promise<Undo> {
  if (set !== true) {
    const view = (await session.api().snapshot()).modules.find(({ id }) => id === moduleId);
    const holder = view?.nodes.find(({ report }) =>
      report?.aside?.newest.some(({ id }) => id.startsWith(set)),
    );
    return { undo: set, node: holder?.nodeId, name: `set ${set}` };
  }
  const jobs = await jobsOfKind(session.api(), "restore", moduleId);
  const job = jobs.find((one) => swapOf(one) !== undefined);
  if (job === undefined) {
    const hint = `name a set with --undo SET: see mirrorfarm replication aside ls ${moduleId}`;
    throw new CliError(EXIT.notFound, `no recent job has restored ${moduleId} in place`, hint);
  }
  const { node } = swapOf(job) ?? {};
  // The command that failed is being repeated.
  const unfinished = job.state === "done" ? undefined : job.restore?.undo;
  if (unfinished !== undefined)
    return { undo: unfinished, node, name: `the files of ${unfinished}` };
  return {
    undo: job.id,
    node,
    name: `the files from before the restore of ${backupTimeText(job.createdAtMs, session)}`,
  };
}
