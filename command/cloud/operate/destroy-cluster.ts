/** `cluster destroy`: removes a cluster from the control plane, and deletes its cloud resources. */

import type { Registration } from "#model/contract/cluster/provisioning.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { removeModule } from "../../module/remove-module.ts";
import { confirmDanger } from "../../shared/confirm.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";
import type { DestroyOptions } from "../options.ts";
import { nullIfMissing, requireSameNodes } from "../register-cluster.ts";
import { moduleOf, wayBackLines } from "../vm/describe-pair.ts";
import { vmCloudOf } from "../vm/open-cloud.ts";
import { requireNoJob } from "../vm/running-job.ts";
import { waitWhile } from "../wait-while.ts";
import { openProject, providerOf } from "./open-cluster.ts";
import type { Project } from "./project.ts";
import type { Deletion, Provider } from "./provider.ts";
import { awaitEarlierUpdate } from "./roll-vms.ts";
import { hasGuard, setGuard } from "./terraform-overrides.ts";

const UNINSTALL_MS_MAX = 5 * 60_000;
const UNFINISHED = "A deletion has not finished. Repeat mirrorfarm cluster destroy.";

const consequences = (name: string, { data, backups }: Deletion): string[] => [
  `This stops the applications of ${name}, and deletes the cluster with its VMs and its endpoint.`,
  data ? "The data disks are deleted for good." : "The data disks stay.",
  backups ? "The backups are deleted for good." : "Backups stay, and need their recovery key.",
];

/** The applications stop gracefully first, so that the disks that stay are consistent. */
async function unregister(session: Session, { modules }: ClusterSnapshot): Promise<void> {
  for (const view of modules) await removeModule(session, view, { leavesUnit: false });
  // The deletion is refused while a node's last report lists a module.
  await waitWhile(session, UNINSTALL_MS_MAX, () =>
    session
      .api()
      .call(clusterApi.remove, {})
      .then(
        () => null,
        (error: unknown) => {
          if (error instanceof CliError && error.status === EXIT.refused) return error.message;
          throw error;
        },
      ),
  );
}

/** The nodes that have taken a VM's place may be in load balancers that the project does not manage. */
async function withdrawNodes({ session, choices }: Project, registration: Registration | null) {
  const { server, cloud } = choices;
  if (server === undefined || registration === null) return;
  await (await vmCloudOf(cloud)).withdrawNodes({ session, choices, server }, registration.nodes);
}

async function wayBack({ session, choices }: Project): Promise<string[]> {
  const { server, cloud } = choices;
  if (server === undefined) return [];
  const commands = (await vmCloudOf(cloud)).restartCommands({ session, choices, server });
  return wayBackLines(choices, server, commands).map(plain);
}

/**
 * Also deletes the data disks and the bucket, without a plan or a confirmation. Removes only the modules
 * of `snapshot`, so that a newer one blocks the deletion. Returns what is still billed.
 */
export async function unregisterAndDestroy(
  project: Project,
  provider: Provider,
  registration: Registration,
  snapshot: ClusterSnapshot | null,
): Promise<readonly string[]> {
  if (snapshot !== null) await unregister(project.session, snapshot);
  await withdrawNodes(project, registration);
  project.saveProgress({ isUnregistered: true });
  return provider.destroy({ data: true, backups: true });
}

export async function destroyCluster(
  parent: Session,
  name: string,
  options: DestroyOptions,
): Promise<void> {
  const { yes = false, confirm = null, deleteData = false, deleteBackups = false } = options;
  const deletion = { data: deleteData, backups: deleteBackups };
  using project = await openProject(parent, name, options);
  const { session, directory } = project;
  const provider = await providerOf(project);
  const snapshot = project.progress.isUnregistered
    ? null
    : await nullIfMissing(session.api().snapshot());
  const registration = await provider.registration();
  if (snapshot !== null) {
    if (registration === null) {
      const remedy = `check the cloud account, or remove only the registration with mirrorfarm cluster delete ${name}`;
      throw new CliError(
        EXIT.conflict,
        `${directory} has no deployed resources of ${name}`,
        remedy,
      );
    }
    if (snapshot.nodes.length > 0) await requireSameNodes(session.api(), registration, snapshot);
    if (project.choices.server) await requireNoJob(session, moduleOf(project.choices));
    await awaitEarlierUpdate(session);
  }
  const wasGuarded = hasGuard(project);
  try {
    if (project.choices.cloud !== "aws" && !wasGuarded) setGuard(project, UNFINISHED);
    if (!(await provider.planDestroy(deletion))) {
      throw new CliError(
        EXIT.notFound,
        `found no resources of ${name}, so nothing was deleted`,
        project.choices.cloud === "aws"
          ? "if it was deployed, select its account with AWS_PROFILE"
          : `if it was deployed, check the Terraform state of ${directory}`,
      );
    }
    await confirmDanger(parent.terminal, name, consequences(name, deletion), { yes, confirm });
  } finally {
    await provider.discard();
    if (!wasGuarded) setGuard(project, null);
  }
  if (snapshot !== null) await unregister(session, snapshot);
  project.saveProgress({ isUnregistered: true });
  await withdrawNodes(project, registration);
  const billed = await provider.destroy(deletion);
  const text =
    billed.length === 0
      ? ["Nothing is billed for it any more."]
      : ["Still billed:", ...billed.map((resource) => `  ${plain(resource)}`)];
  if (snapshot?.modules.length) text.push(...(await wayBack(project)));
  parent.terminal.out(
    parent.json
      ? JSON.stringify({ destroyed: name, billed })
      : [`${name} is destroyed.`, ...text].join("\n"),
  );
}
