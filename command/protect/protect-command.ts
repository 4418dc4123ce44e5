import { type Command, Option } from "commander";
import { SYNC_MODES } from "#model/replication/sync-modes.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export function addProtectCommand(program: Command, session: Session): void {
  program
    .command("protect [units...]")
    .description("protect a running server or its units: inspect, show the plan, and apply it")
    .addOption(
      new Option(
        "--machine",
        "move everything that runs on a server into a machine, instead of units",
      ).conflicts(["add", "generic", "output", "cancel"]),
    )
    .addOption(
      new Option(
        "--from <address>",
        "the server that moves, and whose address the machine takes (default: --node itself)",
      ).conflicts(["vip", "vip6", "cloudAddress", "routedAddress"]),
    )
    .option(
      "--accept <loss>",
      "accept a loss that blocks the plan, such as snap (repeatable)",
      collect,
    )
    .option("--size <size>", "size of the machine's disk, such as 40G (default: with room to grow)")
    .option("--vip6 <address>", "the machine's IPv6 address, beside --vip")
    .option("--data <path>", "directory of the machine's disk (default: /srv/machines/NAME)")
    .option("--keep <unit>", "leave this unit out of the machine (repeatable)", collect)
    .option("--vip <address>", "virtual IP that moves with the application")
    .addOption(
      new Option(
        "--cloud-address",
        "on cloud VMs, create an internal load balancer with your cloud credentials",
      ).conflicts(["vip", "output", "cancel"]),
    )
    .addOption(
      new Option("--routed-address <ip>", "on AWS, route this address to the primary instead")
        .implies({ cloudAddress: true })
        .conflicts(["vip", "output", "cancel"]),
    )
    .option("--ports <list>", "TCP ports of the cloud address (default: those that are open)")
    .option("--clients <ranges>", "private ranges that may use it (default: by the VM's rules)")
    .option("--aws-issuer <url>", "on Azure, let a control plane in AWS check the load balancer")
    .option("--directory <path>", "the project of the cloud address (default: mirrorfarm-CLUSTER)")
    .option("--name <module>", "module name (default: from the first unit, or the host name)")
    .option(
      "--node <node>",
      "node that has or receives the data (default: the only node that runs the units)",
    )
    .option("--nodes <names>", "the two nodes, separated by a comma, if the cluster has more")
    .option("--add <path>", "also replicate this directory or file (repeatable)", collect)
    .option("--exclude <path>", "do not replicate this path (repeatable)", collect)
    .option("--generic", "use the generic template even if a ready module fits")
    .addOption(
      new Option(
        "--sync <mode>",
        "replication mode; disk is recommended (default: the template's)",
      ).choices(SYNC_MODES),
    )
    .option("--verbose", "show the evidence for each line of the plan")
    .option("--dry-run", "only show the plan")
    .option("-y, --yes", "skip the confirmation prompt")
    .option("--no-wait", "return without waiting for completion")
    .option("--timeout <time>", "roll back unless Protected within this time", durationOption)
    .addOption(
      new Option(
        "-o, --output <path>",
        "write a .safe file or folder for other clusters, and change nothing",
      ).conflicts("dryRun"),
    )
    .addOption(
      new Option("--cancel <job>", "roll back a running job").conflicts(["dryRun", "output"]),
    )
    .action(async (units, options) =>
      (await import("./protect.ts")).protect(session, units, options),
    );
}
