/** `mirrorfarm shell`, which enters a machine that this node serves, and `mirrorfarm module grow`. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { machineDirectory } from "#model/machine/machine-status.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { ownTerminal, rootCommand } from "../../node-agent/modules/machine/enter-machine.ts";
import { replaceProcess } from "../../node-agent/platform/exec-file.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { withJobOptions } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { requireServing } from "./serving-node.ts";

export function addMachineCommands(program: Command, module: Command, session: Session): void {
  program
    .command("shell <module> [command...]")
    .usage("<module> [-- <command...>]")
    .description("on the serving node, open a root shell or run a command in a machine")
    .action((moduleId: string, command: string[]) => openShell(session, moduleId, command));
  withJobOptions(module.command("grow <module> <size>"))
    .description("enlarge a running machine's disk to a size such as 40G, if both nodes have room")
    .option("--alone", "grow even if the other node does not report its room")
    .action(async (moduleId, size, options) =>
      (await import("../machine/grow.ts")).grow(session, moduleId, size, options),
    );
}

async function openShell(session: Session, moduleId: string, command: string[]): Promise<void> {
  const words = ["shell", moduleId, ...(command.length > 0 ? ["--", ...command] : [])];
  await requireServing(session, moduleId, words);
  if (!existsSync(machineDirectory(moduleId))) {
    const remedy = "use this command with a module of the template machine";
    throw new CliError(EXIT.conflict, `${moduleId} is not a machine`, remedy);
  }
  try {
    replaceProcess(rootCommand(moduleId, command, ownTerminal()));
  } catch (error) {
    throw new CliError(EXIT.conflict, describeError(error));
  }
}
