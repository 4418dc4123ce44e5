/** `mirrorfarm shell` and `mirrorfarm module grow`, which act on a machine that this node serves. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { machineDirectory } from "#model/machine/machine-status.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { ownTerminal, rootCommand } from "../../node-agent/modules/machine/enter-machine.ts";
import { runtimeCommand } from "../../node-agent/modules/machine/machine-paths.ts";
import { replaceProcess } from "../../node-agent/platform/exec-file.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { requireServing } from "./serving-node.ts";

export function addMachineCommands(program: Command, module: Command, session: Session): void {
  program
    .command("shell <module> [command...]")
    .usage("<module> [-- <command...>]")
    .description("on the serving node, open a root shell or run a command in a machine")
    .action((moduleId: string, command: string[]) =>
      runAction(session, "shell", moduleId, () => rootCommand(moduleId, command, ownTerminal())),
    );
  module
    .command("grow <module> <size>")
    .description("on the serving node, enlarge a running machine's disk to a size such as 40G")
    .action((moduleId: string, size: string) =>
      runAction(session, "module grow", moduleId, () => runtimeCommand(moduleId, "grow", size)),
    );
}

async function runAction(
  session: Session,
  name: string,
  moduleId: string,
  commandOf: () => readonly string[],
): Promise<void> {
  await requireServing(session, name, moduleId);
  if (!existsSync(machineDirectory(moduleId))) {
    const remedy = "use this command with a module of the template machine";
    throw new CliError(EXIT.conflict, `${moduleId} is not a machine`, remedy);
  }
  try {
    replaceProcess(commandOf());
  } catch (error) {
    throw new CliError(EXIT.conflict, describeError(error));
  }
}
