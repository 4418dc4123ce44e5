/** `patch` and `upgrade`, which change the nodes of clusters one at a time. */

import { type Command, Option } from "commander";
import { type PatchRequest, ROLLOUT_CLUSTERS_MAX } from "#model/contract/jobs/jobs.ts";
import { RebootPolicy } from "#model/contract/jobs/patching.ts";
import { patchApi, upgradeApi } from "#model/contract/routes/job.ts";
import type { FleetRow } from "#model/contract/status/fleet.ts";
import { withJobOptions } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { cancelJob } from "./cancel-job.ts";
import { type ClusterOptions, chosenOrCurrent, withWaveOptions } from "./choose-clusters.ts";
import { collectPackage, type DeliveryOptions, deliveryOf } from "./delivery-options.ts";
import { runParts, START_MS_MAX } from "./job-parts.ts";

type Kind = "patch" | "upgrade";
type Options = ClusterOptions & { readonly cancel?: string };
type UpgradeOptions = Options & { readonly rehearsal: boolean };
type PatchOptions = UpgradeOptions & Pick<PatchRequest, "reboot" | "only"> & DeliveryOptions;

function withClusterOptions(command: Command, kind: Kind): Command {
  command
    .option("--clusters <names>", "comma-separated clusters, in order (default: the current one)")
    .option("--all", "every cluster");
  return withWaveOptions(command, kind).addOption(
    new Option("--cancel <id>", `stop a running ${kind} after its current nodes`).conflicts([
      "dryRun",
      "clusters",
      "all",
      "canary",
    ]),
  );
}

export function addPatchCommands(program: Command, session: Session): void {
  const patch = withJobOptions(program.command("patch"))
    .description(
      "upgrade the packages of machines and nodes (mirrors switch over once), or deliver software to a machine",
    )
    .addOption(
      new Option(
        "--reboot <when>",
        "when to reboot a node or a machine; auto: if its packages need that",
      )
        .choices(RebootPolicy.options)
        .default("auto"),
    )
    .addOption(
      new Option("--only <part>", "leave the other part alone")
        .choices(["nodes", "machines"])
        .conflicts("machine"),
    )
    .option("--machine <module>", "patch only this machine")
    .option(
      "--package <name>",
      "install NAME or NAME=VERSION in that machine, instead of all upgrades (repeatable)",
      collectPackage,
    )
    .option("--script <file>", "run this script as root in that machine, instead of all upgrades")
    .option("--no-rehearsal", "change a machine without first trying that in a copy");
  withClusterOptions(patch, "patch").action((options: PatchOptions) =>
    options.cancel === undefined
      ? startPatch(session, options)
      : cancelJob(session, options.cancel, "patch"),
  );
  const upgrade = withJobOptions(program.command("upgrade"))
    .description(
      "bring the nodes and templates to the control plane's release (mirrors switch over once)",
    )
    .option("--no-rehearsal", "switch over without first starting the application in a copy");
  withClusterOptions(upgrade, "upgrade").action((options: UpgradeOptions) =>
    options.cancel === undefined
      ? startUpgrade(session, options)
      : cancelJob(session, options.cancel, "upgrade"),
  );
}

async function startPatch(session: Session, options: PatchOptions): Promise<void> {
  const { batch, reboot, only, dryRun, now: ignoreWindows } = options;
  const machines = {
    only,
    ...(await deliveryOf(options)),
    ...(!options.rehearsal && { rehearse: false }),
  };
  await runParts(session, await chosenOrCurrent(session, options), options, (clusters) =>
    session
      .api()
      .call(
        patchApi.start,
        { body: { clusters, batch, reboot, dryRun, ignoreWindows, ...machines } },
        START_MS_MAX,
      ),
  );
}

async function startUpgrade(session: Session, options: UpgradeOptions): Promise<void> {
  const { batch, rehearsal: rehearse, dryRun, now: ignoreWindows } = options;
  const parts = await chosenOrCurrent(session, options, upgradeOrder);
  await runParts(session, parts, options, (clusters) =>
    session
      .api()
      .call(
        upgradeApi.start,
        { body: { clusters, batch, rehearse, dryRun, ignoreWindows } },
        START_MS_MAX,
      ),
  );
}

/**
 * The default canary does not depend on health or progress, so a repeated command cannot bypass the
 * one that has failed. A fleet that exceeds one job is narrowed to the clusters that need an upgrade.
 */
export function upgradeOrder(rows: readonly FleetRow[], canary: string | undefined): string[] {
  const first = canary ?? (rows.find(({ moduleNames }) => moduleNames.length > 0) ?? rows[0])?.id;
  const isNeeded = ({ pendingUpgrades = [] }: FleetRow): boolean =>
    rows.length <= ROLLOUT_CLUSTERS_MAX || pendingUpgrades.some(({ kind }) => kind !== "edited");
  return [...new Set([first ?? [], rows.filter(isNeeded).map(({ id }) => id)].flat())];
}
