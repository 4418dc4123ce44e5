import { Argument, type Command } from "commander";
import type { Session } from "../shared/session.ts";
import { bashCompletion, zshCompletion } from "./completion-scripts.ts";
import { describeCommands, withPrograms } from "./describe-commands.ts";

const SCRIPTS = { bash: bashCompletion, zsh: zshCompletion };

export function addCompletionCommand(program: Command, session: Session): void {
  program
    .command("completion")
    .description("print a shell's completion script; the system packages install these")
    .addArgument(new Argument("<shell>", "the shell").choices(Object.keys(SCRIPTS)))
    .action((shell: keyof typeof SCRIPTS) =>
      session.terminal.out(SCRIPTS[shell](describeCommands(withPrograms(program))).trimEnd()),
    );
}
