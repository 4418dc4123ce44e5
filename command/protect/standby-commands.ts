import type { Command } from "commander";
import type { Session } from "../shared/session.ts";

export function addRehearseCommand(program: Command, session: Session): void {
  program
    .command("rehearse <module> [command...]")
    .usage("<module> [options] [-- <command...>]")
    .description(
      "start the application in a disposable copy of the secondary; on that node, also run a command in the copy",
    )
    .option(
      "--at <time>",
      'use the backup of this time, such as "2026-12-27 14:05", 14:05, an age such as 1h30m, or latest',
    )
    .action(async (moduleId, command, options) =>
      (await import("./rehearse.ts")).rehearse(session, moduleId, command, options),
    );
}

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
