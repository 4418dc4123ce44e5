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
