/** Runs an update job, and changes each VM when the job has taken its node out of service. */
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import type { UpdateProgress, UpdateRequest } from "#model/contract/jobs/updates.ts";
import { updateApi } from "#model/contract/routes/job.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { jobsOfKind } from "../../job/job-list.ts";
import { followJob } from "../../shared/follow-job.ts";
import type { Session } from "../../shared/session.ts";
import { waitWhile } from "../wait-while.ts";

/** Well below the silence after which the job gives up. */
const PROGRESS_MS = 10_000;
const OPERATION_MS_MAX = 5 * 60_000;
const WAIT = { wait: true, timeout: 86_400_000 };

/** An update whose command was killed ends by itself, and starts its node again. */
export async function awaitEarlierUpdate(session: Session): Promise<void> {
  const [last] = await jobsOfKind(session.api(), "update");
  if (last === undefined) return;
  if (last.state === "running") {
    session.terminal.err("waiting for an earlier update to end");
    await followJob(session, last, WAIT);
  }
  // A failed update may have tried to start a node whose VM is gone.
  await waitWhile(session, OPERATION_MS_MAX, async () => {
    const { operations } = await session.api().snapshot();
    const isBusy = operations.some(
      ({ operation }) => operation.state === "running" && operation.job?.id === last.id,
    );
    return isBusy ? "waiting for the last command of an earlier update to end" : null;
  });
}

export async function rollVms(
  session: Session,
  request: UpdateRequest,
  changeVm: (node: string) => Promise<string>,
): Promise<ReceivedJob> {
  const api = session.api();
  const started = await api.call(updateApi.start, { body: request });
  const changes = new Map<string, Promise<void>>();
  let progress: UpdateProgress = {};
  // A failed request needs no handling, because the next one repeats it.
  const send = (): Promise<unknown> =>
    api.call(updateApi.progress, { id: started.id, body: progress }).catch(() => undefined);
  const change = async (node: string): Promise<void> => {
    const result = await changeVm(node).then(
      (text) => ({ node, isDone: true, text }),
      (error: unknown) => ({ node, isDone: false, text: describeError(error).slice(0, 400) }),
    );
    progress = { result };
    await send();
  };
  const timer = setInterval(send, PROGRESS_MS);
  try {
    return await followJob(session, started, WAIT, ({ tasks }) => {
      const { kind, node = "" } = tasks[0]?.steps.find(({ state }) => state === "running") ?? {};
      if (kind === "machine" && !changes.has(node)) changes.set(node, change(node));
    });
  } finally {
    await Promise.all(changes.values());
    clearInterval(timer);
  }
}
