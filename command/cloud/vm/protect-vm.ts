/** `protect --machine --from VM --cloud`. A repetition continues wherever an earlier run has ended. */
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { hasOrigin, withOrigin } from "#model/states/public-address.ts";
import { followProtection } from "../../protect/protect.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";
import type { Choices } from "../choices.ts";
import { isUndeployed } from "../deploy-project.ts";
import { Project } from "../operate/project.ts";
import { lockProject } from "../operate/project-lock.ts";
import { requireSameProject } from "../operate/same-project.ts";
import { readChoices, updateControlPlane } from "../project-files.ts";
import { nullIfMissing } from "../register-cluster.ts";
import { describeResult, moduleOf } from "./describe-pair.ts";
import { moveVm } from "./move-vm.ts";
import { proposePair } from "./propose-pair.ts";
import { newestJob } from "./running-job.ts";
import { cloudFailure, readTakeover, type Takeover, type VmOptions } from "./takeover.ts";
import type { VmProject } from "./vm-cloud.ts";

/** Null after a dry run. */
async function openPair(takeover: Takeover): Promise<Choices | null> {
  const { session, cluster, module, directory, controlPlane, found, options } = takeover;
  const saved = readChoices(directory);
  const exists = (await nullIfMissing(session.api().snapshot())) !== null;
  if (saved === null && exists)
    throw new CliError(
      EXIT.conflict,
      `cluster ${cluster} already exists`,
      "choose another --name; to continue an earlier run, name its project with --directory",
    );
  if (saved === null) return await proposePair(takeover, null);
  const project = new Project(session, directory, saved);
  if (
    saved.cluster !== cluster ||
    moduleOf(saved) !== module ||
    saved.server?.id !== found.server.id
  )
    throw new CliError(
      EXIT.conflict,
      `${directory} belongs to another VM or name`,
      "choose another --name or --directory",
    );
  project.requireNotDestroyed();
  updateControlPlane(directory, controlPlane);
  if (exists) await requireSameProject(project);
  else if (await isUndeployed(project)) return await proposePair(takeover, saved);
  session.terminal.err(
    options.dryRun
      ? `Dry run: ${directory} is deployed, and this command would continue with it.`
      : `Continuing with ${directory}`,
  );
  return options.dryRun ? null : saved;
}

/** The newest job for the module, which this command then follows if it is running. */
async function earlierJob({
  session,
  module,
  options,
}: Takeover): Promise<ReceivedJob | undefined> {
  const job = await newestJob(session, module);
  if (job?.state !== "running") return job;
  const ended = await followProtection(session, job, options);
  if (ended.state === "done" || ended.state === "running") return ended;
  throw new CliError(
    EXIT.failed,
    plain(`${module} is not protected. ${ended.text}`),
    "repeat this command",
  );
}

/** An operator may have gone back to the VM since, so only a machine that has its clients ends it. */
async function requireServing(
  { session, module }: Takeover,
  { server }: VmProject,
  job?: ReceivedJob,
) {
  const { cluster, modules } = await session.api().snapshot();
  const view = modules.find(({ id }) => id === module);
  const isUp = view?.nodes.some(
    ({ silent, report }) => !silent && report && isServing(report.state),
  );
  const hasAddress = server.publicAddress === undefined || view?.address.state === "confirmed";
  // A job that cannot roll back keeps the machine, which then has the only current data.
  const isSafe = (job?.state ?? "done") === "done" || view?.health === "Protected";
  if (isSafe && isUp && hasAddress) {
    const { settings, version: seenVersion } = cluster;
    const addressSettings = withOrigin(settings, module, undefined);
    const body = { addressDriver: settings.addressDriver, addressSettings, seenVersion };
    if (hasOrigin(settings, module)) await session.api().call(clusterApi.configure, { body });
    return settings;
  }
  const cause = `${module} is ${view?.health}: ${view?.why}`;
  throw new CliError(
    EXIT.failed,
    plain(`the VM ${server.name} is left as it is, because the machine does not serve. ${cause}`),
    "start or repair the machine as mirrorfarm status says, and then repeat this command",
  );
}

export async function protectVm(
  parent: Session,
  units: readonly string[],
  options: VmOptions,
): Promise<void> {
  const takeover = await readTakeover(parent, units, options);
  const { session, cloud, cluster, module, directory, vmCloud } = takeover;
  const choices = await openPair(takeover);
  if (choices?.server === undefined) return;
  const { server } = choices;
  const pair = Object.assign(new Project(session, directory, choices), { server });
  using _lock = lockProject(directory);
  let job = await earlierJob(takeover);
  if (job?.state !== "running" && (await nullIfMissing(session.api().module(module))) === null)
    job = await moveVm(takeover, pair, job);
  if (job?.state === "running") {
    const text = `Repeat this command when the job has ended, to stop the VM ${plain(server.name)}.`;
    return parent.terminal.out(parent.json ? JSON.stringify({ cluster, module, job }) : text);
  }
  const { endpoints = [] } = await requireServing(takeover, pair, job);
  await vmCloud.stopVm(pair).catch(cloudFailure(cloud, `stop the VM ${plain(server.name)}`));
  const destroy = `mirrorfarm cluster destroy ${cluster} --directory '${directory}'`;
  const wayBack = [destroy, ...vmCloud.restartCommands(pair)];
  parent.terminal.out(
    parent.json
      ? JSON.stringify({ cluster, module, job, endpoints, wayBack })
      : `${plain(job?.state === "done" ? job.text : `${module} serves.`)}\n${describeResult(choices, server, endpoints, wayBack)}`,
  );
}
