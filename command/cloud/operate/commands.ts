/** The command line of the commands that change a cloud cluster through its project. */
import type { Command } from "commander";
import type { Session } from "../../shared/session.ts";
import {
  type DestroyOptions,
  type StartOptions,
  type StopOptions,
  type UpdateOptions,
  withSettingOptions,
  withTimeout,
} from "../options.ts";

export function addProjectCommands(cluster: Command, session: Session): void {
  const command = (name: string, description: string): Command =>
    cluster
      .command(`${name} <name>`)
      .description(description)
      .option("--directory <path>", "the cluster's project (default: mirrorfarm-NAME)");
  const confirmable = (name: string, description: string): Command =>
    command(name, description)
      .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
      .option("--confirm <name>", "cluster name, to confirm without a prompt");
  withTimeout(withSettingOptions(command("update", "change a cloud cluster, one node at a time")))
    .option("--replace <nodes>", "give these nodes new VMs: comma-separated, or all")
    .option("--delete-data", "allow deleting the data disks of the nodes that --nodes removes")
    .option("--no-checks", "continue although a check of the account fails")
    .option("--dry-run", "only check, and show the plan")
    .option("-y, --yes", "apply the plan without asking")
    .action(async (name: string, options: UpdateOptions) =>
      (await import("./update-cluster.ts")).updateCluster(session, name, options),
    );
  withTimeout(confirmable("stop", "stop a cloud cluster's modules and VMs")).action(
    async (name: string, options: StopOptions) =>
      (await import("./park-cluster.ts")).stopCluster(session, name, options),
  );
  withTimeout(command("start", "start a stopped cloud cluster's VMs and modules")).action(
    async (name: string, options: StartOptions) =>
      (await import("./park-cluster.ts")).startCluster(session, name, options),
  );
  confirmable("destroy", "delete a cluster with its cloud resources; data and backups stay")
    .option("--delete-data", "also delete the data disks")
    .option("--delete-backups", "also delete the project's bucket with all backups")
    .action(async (name: string, options: DestroyOptions) =>
      (await import("./destroy-cluster.ts")).destroyCluster(session, name, options),
    );
  confirmable("restore-project", "restore a lost project directory from the control plane").action(
    async (name: string, options: StopOptions) =>
      (await import("./project-copy.ts")).restoreProject(session, name, options),
  );
}
