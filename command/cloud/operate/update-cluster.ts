/** `cluster update`: changes a project, and applies it without stopping more than one node at a time. */

import type { UpdateRequest } from "#model/contract/jobs/updates.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { updateApi } from "#model/contract/routes/job.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { confirmPlan } from "../../shared/confirm.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { showJob } from "../../shared/follow-job.ts";
import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";
import { checkAccount } from "../checks/check-account.ts";
import { estimateText } from "../estimate.ts";
import { retireNodes } from "../farm-nodes.ts";
import type { UpdateOptions } from "../options.ts";
import {
  CA_KEY_FILE,
  normalizeInstallScript,
  readProjectFile,
  readSettings,
  updateControlPlane,
  writeSettings,
} from "../project-files.ts";
import { admitNodes, refreshEndpoints, registerNodes } from "../register-cluster.ts";
import { type Edit, editFor } from "./edit-settings.ts";
import { type Cluster, openCluster, openProject } from "./open-cluster.ts";
import type { Project } from "./project.ts";
import { saveProjectCopy } from "./project-copy.ts";
import { type Changes, type Provider, unsafePlan } from "./provider.ts";
import { awaitEarlierUpdate, rollVms } from "./roll-vms.ts";
import { hasGuard, setGuard } from "./terraform-overrides.ts";

const GIB = 2 ** 30;
const UNFINISHED = "An update has not finished. Repeat mirrorfarm cluster update.";

type Update = Cluster & {
  readonly project: Project;
  readonly options: UpdateOptions;
  readonly edit: Edit;
};
type Plan = { readonly changes: Changes; readonly request: UpdateRequest };

const idsOf = ({ nodes }: ClusterSnapshot): string[] => nodes.map(({ id }) => id);

/** The nodes whose VM is replaced although no plan shows a difference, as for a new image. */
function requestedReplacements({ project, options, edit, snapshot }: Update): string[] {
  const all = idsOf(snapshot);
  const pending = project.progress.replace;
  const isRepeat = pending !== undefined && pending.option === options.replace;
  const named = options.replace === "all" ? all : (options.replace?.split(",") ?? []);
  const unknown = named.find((node) => !all.includes(node));
  if (unknown !== undefined)
    throw new CliError(EXIT.usage, `invalid --replace "${unknown}": use all, or ${all.join(", ")}`);
  // A repeated command leaves out the nodes that it has replaced, unless their new VM is down.
  const open = named.filter(
    (id) => !isRepeat || snapshot.nodes.some((node) => node.id === id && node.silent),
  );
  return edit.hasNewImage ? all : [...(pending?.nodes ?? []), ...open];
}

function requireOptionsUsed({ options, edit }: Update, { vmSizes, diskGb }: Changes): void {
  const { settings } = edit;
  const unused =
    (options.vmSize && vmSizes.some((size) => size !== settings.vmSize) && "--vm-size") ||
    (options.diskSize && (diskGb ?? settings.diskGb) !== settings.diskGb && "--disk-size");
  if (unused) throw unsafePlan(`ignores ${unused}`, "change the project's own value instead");
}

/** New VMs install the control plane's release, which must therefore be the cluster's. */
async function outdatedAgent({ project, snapshot }: Update): Promise<string | null> {
  const { version } = await project.session.api().call(sessionApi.health);
  const node = snapshot.nodes.find(({ agentVersion }) => (agentVersion ?? version) !== version);
  return node ? `${node.id} runs agent ${node.agentVersion}, the control plane ${version}` : null;
}

async function planUpdate(update: Update, requested: readonly string[]): Promise<Plan> {
  const { project, provider, snapshot, options } = update;
  const api = project.session.api();
  const outdated = await outdatedAgent(update);
  if (outdated === null)
    updateControlPlane(project.directory, await api.call(cloudApi.provisioning));
  normalizeInstallScript(project.directory);
  const changes = await provider.plan();
  requireOptionsUsed(update, changes);
  const remaining = idsOf(snapshot).filter((id) => !changes.remove.includes(id));
  const replace = remaining.filter(
    (id) => [...requested, ...changes.replace].includes(id) && !changes.create.includes(id),
  );
  const restart = remaining.filter((id) => changes.restart.includes(id) && !replace.includes(id));
  if (outdated !== null && (replace.length + changes.create.length > 0 || options.diskSize))
    throw new CliError(EXIT.refused, outdated, "run mirrorfarm patch first");
  const mirror = snapshot.modules.find(
    ({ configuration: { mode, nodes } }) =>
      mode !== "farm" && nodes.some((id) => changes.remove.includes(id)),
  );
  if (mirror !== undefined) throw unsafePlan(`would remove a node of ${mirror.id}`);
  if (changes.deletedDisks.length > 0 && options.deleteData !== true) {
    const disks = changes.deletedDisks.join(", ");
    throw unsafePlan(`would delete the data disks of removed nodes: ${disks}`, "add --delete-data");
  }
  // Every update completes an earlier growth, unless only that would need a node that is down.
  const skipsGrowth =
    options.diskSize === undefined &&
    snapshot.nodes.some(
      ({ id, silent }) => silent && ![...restart, ...replace, ...changes.create].includes(id),
    );
  const diskBytes = changes.diskGb === null || skipsGrowth ? undefined : changes.diskGb * GIB;
  const request = { restart, replace, diskBytes };
  await api.call(updateApi.start, { body: { ...request, dryRun: true } });
  return { changes, request };
}

function describe({ changes: { create, remove }, request: { restart, replace } }: Plan): string {
  const parts = Object.entries({
    Create: create,
    Remove: remove,
    Restart: restart,
    Replace: replace,
  })
    .filter(([, nodes]) => nodes.length > 0)
    .map(([verb, nodes]) => `${verb} the VM of ${nodes.join(" and ")}.`);
  const order =
    restart.length + replace.length > 0
      ? "One node is out of service at a time."
      : "No VM restarts.";
  return [...parts, order].join(" ");
}

/** Google assigns a public address only with its endpoint, so no earlier certificate can cover it. */
function certificateNotice({ project, snapshot, edit }: Update): string {
  const isFirstPublic =
    project.choices.cloud === "gcp" &&
    edit.settings.publicClients.length > 0 &&
    !snapshot.cluster.settings.endpoints?.some(({ isPublic }) => isPublic);
  return isFirstPublic && readProjectFile(project.directory, CA_KEY_FILE) !== null
    ? " The database restarts once, with a certificate for the public address."
    : "";
}

/** A size that the account cannot get would otherwise fail only after a node has stopped. */
async function checkNewSizes({ project, options, edit }: Update): Promise<void> {
  const { session, choices, directory } = project;
  const { vmSize, diskSize, nodes, checks } = options;
  // The other values of a project of release 0.3.0 are unknown.
  if ((vmSize ?? diskSize ?? nodes) === undefined || readSettings(directory) === null) return;
  const { url } = await session.api().call(cloudApi.provisioning);
  const subject = {
    choices: { ...choices, subnets: undefined },
    settings: edit.settings,
    environment: session.environment,
    controlPlane: new URL(url).hostname,
    isDeployed: true,
    keepsVms: options.replace !== "all" && !edit.hasNewImage,
  };
  await checkAccount(session, subject, checks !== false);
  session.terminal.err(estimateText(choices, edit.settings));
}

/** Returns null after a dry run. The project is left as it was unless the plan is confirmed. */
async function confirmedPlan(update: Update): Promise<Plan | null> {
  const { project, provider, options, edit } = update;
  const requested = requestedReplacements(update);
  const [wasGuarded, { replace }] = [hasGuard(project), project.progress];
  let plan: Plan | null = null;
  try {
    if (project.choices.cloud !== "aws") setGuard(project, UNFINISHED);
    // Before the edit, after which a repeated command would see no new image.
    if (edit.hasNewImage) project.saveProgress({ replace: { nodes: requested } });
    project.write(edit.file, edit.after);
    const planned = await planUpdate(update, requested);
    project.session.terminal.err(describe(planned) + certificateNotice(update));
    if (options.dryRun !== true && options.yes !== true)
      await confirmPlan(project.session.terminal);
    if (options.dryRun !== true) plan = planned;
  } finally {
    if (plan === null) {
      project.write(edit.file, edit.before);
      if (edit.hasNewImage) project.saveProgress({ replace });
      await provider.discard();
      if (!wasGuarded) setGuard(project, null);
    }
  }
  return plan;
}

/** The new VM joins once the old one is gone, so no key is revoked while its machine may be needed. */
async function admitNewVms(project: Project, provider: Provider, ids: readonly string[]) {
  const registration = ids.length === 0 ? null : await provider.registration();
  const nodes = registration?.nodes.filter(({ id }) => ids.includes(id)) ?? [];
  await admitNodes(project.session.api(), nodes, true);
}

async function changeVm(update: Update, { replace }: UpdateRequest, node: string): Promise<string> {
  const { project, provider, snapshot } = update;
  const isReplaced = replace.includes(node);
  await provider.changeVm(node, isReplaced);
  const pending = project.progress.replace;
  const nodes = pending?.nodes.filter((id) => id !== node) ?? [];
  if (pending !== undefined) project.saveProgress({ replace: { ...pending, nodes } });
  const wasDown = snapshot.nodes.some(({ id, silent }) => id === node && silent);
  if (isReplaced || wasDown) await admitNewVms(project, provider, [node]);
  if (wasDown && !isReplaced) await provider.setPower([node], true);
  return isReplaced ? "Replaced." : "Restarted.";
}

/** Removes the nodes that a failed update has begun to add, so that they are not billed. */
async function undoNewNodes(
  { project, provider, snapshot, options, edit }: Update,
  changes: Changes,
) {
  const { terminal } = project.session;
  const added = changes.create.filter((id) => !idsOf(snapshot).includes(id));
  if (!provider.removeAdded || !options.nodes || added.length === 0 || terminal.signal.aborted)
    return;
  try {
    writeSettings(project.directory, {
      ...edit.settings,
      nodes: edit.settings.nodes - added.length,
    });
    await provider.removeAdded(added);
    terminal.err(`removed what was created for ${added.join(" and ")}`);
  } catch (error) {
    terminal.err(
      `warning: resources of ${added.join(" and ")} may remain, and are billed: ${plain(describeError(error))}`,
    );
  }
}

async function applyPlan(parent: Session, update: Update, { changes, request }: Plan) {
  const { project, provider, snapshot, options } = update;
  const { session } = project;
  project.saveProgress({ replace: { nodes: request.replace, option: options.replace } });
  await retireNodes(session, changes.remove);
  await provider.applyShared().catch(async (error: unknown) => {
    await undoNewNodes(update, changes);
    throw error;
  });
  const recreated = idsOf(snapshot).filter((id) => changes.create.includes(id));
  await admitNewVms(project, provider, recreated);
  const job = await rollVms(session, request, (node) => changeVm(update, request, node));
  if (job.state === "done") {
    await provider.finish();
    const registration = (await provider.registration()) ?? update.registration;
    await registerNodes(session, registration, options);
    await refreshEndpoints(session, registration, { ...options, directory: project.directory });
    project.saveProgress({ replace: undefined });
    setGuard(project, null);
  }
  showJob(parent, job);
}

export async function updateCluster(
  parent: Session,
  name: string,
  options: UpdateOptions,
): Promise<void> {
  using project = await openProject(parent, name, options);
  if (project.progress.parked !== undefined)
    throw new CliError(EXIT.conflict, `${name} is stopped`, `run mirrorfarm cluster start ${name}`);
  const { modules } = await project.session.api().snapshot();
  const modes = modules.map(({ configuration }) => configuration.mode);
  const edit = editFor(project, modes.includes("mirror") && !modes.includes("farm"), options);
  await awaitEarlierUpdate(project.session);
  const update = { ...(await openCluster(project)), project, options, edit };
  await checkNewSizes(update);
  const plan = await confirmedPlan(update);
  if (plan === null) return parent.terminal.out(parent.json ? "{}" : "Nothing has been changed.");
  try {
    await applyPlan(parent, update, plan);
  } finally {
    await saveProjectCopy(parent, name, project.directory);
  }
}
