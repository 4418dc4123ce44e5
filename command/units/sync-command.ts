import type { Command } from "commander";
import type { Session } from "../shared/session.ts";

export function addSyncCommand(module: Command, session: Session): void {
  module
    .command("sync <module>")
    .description("give the standby the packages, units, programs and accounts of the serving node")
    .option("--node <node>", "node to change, such as the target of a move (default: the standby)")
    .option("--all", "also the node's settings, and the packages and accounts of other services")
    .option(
      "--path <paths...>",
      "also every difference in these paths, including data and the standby's own or newer files",
    )
    .option("--dry-run", "only list the differences")
    .action(async (moduleId, options) =>
      (await import("./sync.ts")).sync(session, moduleId, options),
    );
}
