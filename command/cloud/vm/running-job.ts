/** The job that moves a VM's system into its machine. */
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { jobsOfKind } from "../../job/job-list.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { nullIfMissing } from "../register-cluster.ts";

export async function newestJob(
  session: Session,
  module: string,
): Promise<ReceivedJob | undefined> {
  const api = session.api();
  const [newest] = (await nullIfMissing(jobsOfKind(api, "protect", module))) ?? [];
  return newest && (await api.call(jobApi.get, { id: newest.id }));
}

/** A deletion of the nodes would end the copy back to the VM halfway. */
export async function requireNoJob(session: Session, module: string): Promise<void> {
  const job = await newestJob(session, module);
  if (job?.state !== "running") return;
  throw new CliError(
    EXIT.refused,
    `the job ${job.id} is still moving the VM into ${module}`,
    `let it end, or give the VM its files and its address back with mirrorfarm protect --cancel ${job.id}`,
  );
}
