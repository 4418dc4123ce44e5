/** `mirrorfarm module grow`: a job, or without a login, the same request to this node's agent. */
import { randomUUID } from "node:crypto";
import type { NodeRun } from "#model/contract/protect/standby.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { parseDiskSize } from "#model/machine/disk-size.ts";
import { localAgent } from "../local/local-agent.ts";
import { requireServing } from "../local/serving-node.ts";
import { pollRun, showRun } from "../protect/follow-run.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followJob, type JobOptions, showJob } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

export async function grow(
  session: Session,
  moduleId: string,
  size: string,
  options: JobOptions & { readonly alone?: boolean },
): Promise<void> {
  const bytes = parseDiskSize(size);
  if (!bytes.ok) throw new CliError(EXIT.usage, plain(bytes.error));
  const settings = { sizeBytes: bytes.value, isAlone: options.alone };
  if (session.hasLogin || options.dryRun) {
    const body = { ...settings, dryRun: options.dryRun };
    const job = await session.api().call(jobApi.grow, { m: moduleId, body });
    return showJob(session, await followJob(session, job, options));
  }
  await requireServing(session, moduleId, ["module", "grow", moduleId, size]);
  const order = { ...settings, kind: "growMachine", runId: randomUUID(), moduleId } as const;
  const ask = (): Promise<NodeRun> => localAgent(session).grow(order);
  showRun(session, await pollRun(session, await ask(), ask));
}
