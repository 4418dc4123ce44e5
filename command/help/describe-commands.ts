/** The help of every command as data, for the man page, the reference and the completion scripts. */
import type { Command } from "commander";
import { type CommandHelp, PROGRAMS } from "../programs.ts";

/** Adds what `main.ts` handles before the client starts. */
export function withPrograms(program: Command): Command {
  program.option("-V, --version", "print the version");
  for (const { name, summary } of PROGRAMS) {
    program.command(name).description(summary).helpGroup("Services and deployment:");
  }
  return program;
}

/** The output of `--help`, including examples. */
export function helpText(command: Command): string {
  const parts: string[] = [];
  command.configureOutput({ writeOut: (text) => parts.push(text), getOutHelpWidth: () => 80 });
  command.outputHelp();
  return parts.join("").trimEnd();
}

export function describeCommands(command: Command, path = command.name()): CommandHelp[] {
  const visible = command.createHelp().visibleCommands(command);
  const children = command.commands.filter((child) => visible.includes(child));
  return [
    {
      path,
      text: helpText(command),
      subcommands: children.map((child) => child.name()),
      options: [...command.options.flatMap(({ long }) => long ?? []), "--help"],
      nodeOptions: command.options.flatMap(({ flags }) => /(\S+) <node>$/.exec(flags)?.[1] ?? []),
      operand: command.registeredArguments[0]?.name(),
    },
    ...children.flatMap((child) => describeCommands(child, `${path} ${child.name()}`)),
  ];
}
