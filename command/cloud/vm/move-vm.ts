/** Deploys the pair, and runs the job that moves the VM's system into its machine. */
import { BY_MODULE, ByModuleSettings } from "#model/contract/cluster/configuration.ts";
import type { Registration } from "#model/contract/cluster/provisioning.ts";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { areEqual } from "#model/shared/equal.ts";
import { needsVip } from "#model/states/address-gap.ts";
import { withOrigin } from "#model/states/public-address.ts";
import { protectOnNodes } from "../../protect/protect.ts";
import { CliError } from "../../shared/exit.ts";
import { requireMovable } from "../address/require-movable.ts";
import { deploy, isUndeployed, removedAttempt, requireOwnStack } from "../deploy-project.ts";
import { toolFor } from "../deploy-tools.ts";
import type { Project } from "../operate/project.ts";
import { saveProjectCopy } from "../operate/project-copy.ts";
import type { Milestone } from "../options.ts";
import { nullIfMissing, registerNodes, storeEndpoints } from "../register-cluster.ts";
import { registrationsIn } from "../stack-outputs.ts";
import { removeUnfinished } from "../unfinished-cluster.ts";
import { cloudFailure, type Takeover } from "./takeover.ts";
import type { VmProject } from "./vm-cloud.ts";

type Pair = Project & VmProject;

/** The stack's settings, in which the VM is the origin of its public address. */
function withVm(registration: Registration, { module }: Takeover, { server }: Pair): Registration {
  const { addressDriver, addressSettings } = registration;
  const settings = { addressDriver, addressSettings: addressSettings ?? undefined };
  const origin = server.publicAddress?.origin;
  return { ...registration, addressSettings: withOrigin(settings, module, origin) };
}

/** A load balancer is healthy only once the machine runs, so only the addresses that move are checked. */
async function requireAddresses(takeover: Takeover, registration: Registration): Promise<void> {
  const { addressDriver, addressSettings } = registration;
  const { module, options } = takeover;
  const entry =
    addressDriver === BY_MODULE
      ? ByModuleSettings.parse(addressSettings).modules[module]
      : { driver: addressDriver, settings: addressSettings ?? undefined };
  const isRouted = needsVip(entry?.driver ?? "");
  if (!isRouted && entry?.public === undefined) return;
  const modules = { [module]: isRouted ? entry : { driver: "none", public: entry?.public } };
  const proposal = { addressDriver: BY_MODULE, addressSettings: { modules } };
  await requireMovable(takeover, proposal, options.timeout);
}

async function prepareCluster(
  takeover: Takeover,
  pair: Pair,
  registration: Registration,
  onMilestone: (reached: Milestone) => void,
): Promise<void> {
  const { session, cluster, cloud, vmCloud, options } = takeover;
  const api = session.api();
  await registerNodes(session, registration, {
    onMilestone,
    ...(options.timeout && { timeout: options.timeout }),
  });
  // An earlier job may have ended before its module was uninstalled, and has then removed the origin.
  const { addressDriver, addressSettings } = registration;
  const { settings, version: seenVersion } = (await api.snapshot()).cluster;
  if (addressSettings && !areEqual(settings.addressSettings, addressSettings))
    await api.call(clusterApi.configure, { body: { addressDriver, addressSettings, seenVersion } });
  await storeEndpoints(api, registration.endpoints ?? []);
  await saveProjectCopy(session, cluster, pair.directory);
  await vmCloud
    .prepareNodes(pair, registration.nodes)
    .catch(cloudFailure(cloud, "prepare the nodes"));
  await requireAddresses(takeover, registration);
}

/** From then on, the pair may have a disk that has served clients. */
const mayHaveServed = ({ state, tasks }: ReceivedJob): boolean =>
  state === "running" ||
  tasks.some(({ steps }) => steps.some((step) => step.kind === "handover" && step.startedAtMs));

/** A rollback removes the module before it copies the machine's changes back to the VM. */
const isUnrestored = (job: ReceivedJob): boolean =>
  mayHaveServed(job) &&
  !job.tasks.some(({ steps }) =>
    steps.some(({ kind, state }) => kind === "restore" && state === "done"),
  );

/** Returns the new job, which is still running only with `--no-wait`. */
export async function moveVm(
  takeover: Takeover,
  pair: Pair,
  earlier: ReceivedJob | undefined,
): Promise<ReceivedJob | undefined> {
  const { session, cluster, module, directory, options, machineBytes } = takeover;
  const tool = toolFor(pair.choices, directory, session);
  await requireOwnStack(pair, options);
  await tool.plan();
  const isNew = (await nullIfMissing(session.api().snapshot())) === null;
  const isFirst = isNew && (await isUndeployed(pair, tool));
  const outputs = await deploy(pair, tool, isFirst);
  const reached = new Set<Milestone>();
  let job: ReceivedJob | undefined;
  try {
    for (const registration of registrationsIn(outputs, cluster))
      await prepareCluster(takeover, pair, withVm(registration, takeover, pair), (one) =>
        reached.add(one),
      );
    const { accept = [], exclude = [], keep = [], sync, verbose, yes, wait, timeout } = options;
    const own = { from: pair.server.address, name: module, size: `${machineBytes / 2 ** 20}M` };
    await protectOnNodes(session, [], {
      ...{ accept, exclude, keep, wait, ...own, machine: true, data: `/data/machines/${module}` },
      ...Object.fromEntries(
        Object.entries({ sync, verbose, yes, timeout }).filter(([, one]) => one),
      ),
      cloudVm: {
        onJob(latest) {
          job = latest;
          if (latest === undefined || mayHaveServed(latest)) reached.add("started");
          else reached.delete("started");
        },
      },
    });
    return job;
  } catch (error) {
    const mayRemove = isFirst && error instanceof CliError && !session.terminal.signal.aborted;
    if (
      mayRemove &&
      (await removeUnfinished(pair, tool, error, { ...(options.yes && { yes: true }) }, reached))
    )
      throw removedAttempt(error);
    const isAbsent = await nullIfMissing(session.api().module(module)).then(
      (view) => view === null,
      () => !reached.has("started"),
    );
    const newest = job ?? earlier;
    session.terminal.err(
      isAbsent && job?.state !== "running" && !(newest && isUnrestored(newest))
        ? `The nodes exist and are billed. Repeat this command to continue, or give up with: mirrorfarm cluster destroy ${cluster} --directory '${directory}'`
        : "The nodes exist and are billed, and may have the newest data. Repeat this command to continue.",
    );
    throw error;
  }
}
