/** `mirrorfarm shell` and `mirrorfarm module grow`, which act on a machine that this node serves. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { machineCommand, machineDirectory } from "#model/machine/machine-status.ts";
import { replaceProcess, requireServing } from "../local/serving-node.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";

export function addMachineCommands(program: Command, module: Command, session: Session): void {
  program
    .command("shell <module> [command...]")
    .usage("<module> [-- <command...>]")
    .description("on the serving node, open a root shell or run a command in a machine")
    .action((moduleId: string, command: string[]) =>
      runAction(session, "shell", moduleId, ["enter", ...command]),
    );
  module
    .command("grow <module> <size>")
    .description("on the serving node, enlarge a running machine's disk to a size such as 40G")
    .action((moduleId: string, size: string) =>
      runAction(session, "module grow", moduleId, ["grow", size]),
    );
}

async function runAction(
  session: Session,
  name: string,
  moduleId: string,
  action: readonly string[],
): Promise<void> {
  await requireServing(session, name, moduleId);
  if (!existsSync(machineDirectory(moduleId))) {
    const remedy = "use this command with a module of the template machine";
    throw new CliError(EXIT.conflict, `${moduleId} is not a machine`, remedy);
  }
  replaceProcess([...machineCommand(moduleId), ...action]);
}
