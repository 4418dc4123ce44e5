import type { Command } from "commander";
import type { Session } from "../shared/session.ts";

export function addRehearseCommand(program: Command, session: Session): void {
  program
    .command("rehearse <module> [command...]")
    .usage("<module> [-- <command...>]")
    .description(
      "start the application in a disposable copy of the secondary; on that node, also run a command in the copy",
    )
    .action(async (moduleId, command) =>
      (await import("./rehearse.ts")).rehearse(session, moduleId, command),
    );
}

export function addSyncCommand(module: Command, session: Session): void {
  module
    .command("sync <module>")
    .description("give the standby the packages, units, programs and accounts of the serving node")
    .option("--node <node>", "node to change, such as the target of a move (default: the standby)")
    .option("--dry-run", "only list the differences")
    .action(async (moduleId, options) =>
      (await import("./sync.ts")).sync(session, moduleId, options),
    );
}
