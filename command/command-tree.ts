import { Command, CommanderError } from "commander";
import { host } from "../node-agent/platform/host.ts";
import { partsOf } from "./command-parts.ts";
import { addAliases } from "./help/aliases.ts";
import { layOutHelp } from "./help/layout.ts";
import { CliError, EXIT } from "./shared/exit.ts";
import { shareGlobalOptions } from "./shared/global-options.ts";
import { describeDefaults } from "./shared/help-defaults.ts";
import { type RunPorts, Session } from "./shared/session.ts";
import type { Terminal } from "./shared/terminal.ts";

const DEFAULT_STATE = host.stateDirectory;

const EXAMPLES = `
Examples:
  mirrorfarm cluster create prod node1=10.0.0.11 node2=10.0.0.12
  mirrorfarm protect --machine --from 10.0.0.5
  mirrorfarm status -w
  mirrorfarm module switch shop
  mirrorfarm --local status            (on a node, if the control plane is unreachable)

Environment: MIRRORFARM_URL, MIRRORFARM_SECRET, MIRRORFARM_CLUSTER, HTTPS_PROXY, NO_PROXY, NO_COLOR.
Exit status: 0 success, 1 failure, 2 usage error, 3 not found, 4 refused by a safety check,
5 access denied, 6 timed out (still running), 7 unreachable, 8 state conflict, 130 interrupted.
  status --exit-code: 10 unprotected, 20 down, failing over or unknown.
  doctor: 10 inconclusive, 20 a check has failed.
  apply --dry-run, module diff --exit-code: 10 differences found.
  A command that runs your program, such as module exec, returns that program's status.`;

function rootCommand(ports: RunPorts): { program: Command; session: Session } {
  const program = new Command("mirrorfarm");
  const session = new Session(ports, program);
  const { terminal } = session;
  program
    .description("High availability for any application on two or more ordinary machines.")
    .option("--json", "print output as JSON")
    .option("--utc", "show times in UTC")
    .option("--cluster <name>", "cluster name, required if there are several")
    .option("--local", "connect to this node's agent instead of the control plane")
    .option("--state <directory>", "this node's state directory", DEFAULT_STATE)
    .addHelpText("after", EXAMPLES)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out(text.trimEnd()),
      writeErr: (text) => terminal.err(text.trimEnd()),
    });
  return { program, session };
}

async function addCommands(program: Command, session: Session, name?: string): Promise<void> {
  for (const add of await Promise.all(partsOf(name).map((load) => load()))) add(program, session);
  addAliases(program);
  layOutHelp(program);
  describeDefaults(program);
  shareGlobalOptions(program);
}

/** With `name`, only that top-level command is complete. */
export async function buildProgram(ports: RunPorts, name?: string): Promise<Command> {
  const { program, session } = rootCommand(ports);
  await addCommands(program, session, name);
  return program;
}

/** The first word after the global options. Undefined if another option, such as --help, precedes it. */
function commandName(program: Command, args: readonly string[]): string | undefined {
  const { operands } = program.passThroughOptions().parseOptions([...args]);
  program.passThroughOptions(false);
  return operands[0];
}

/** Runs one command line (without `node` and the file) and resolves with its exit status. */
export async function run(args: readonly string[], ports: RunPorts): Promise<number> {
  const { program, session } = rootCommand(ports);
  try {
    await addCommands(program, session, commandName(program, args));
    await program.parseAsync(args, { from: "user" });
    return session.status;
  } catch (cause) {
    return reportError(cause, session.terminal);
  }
}

function reportError(cause: unknown, terminal: Terminal): number {
  if (cause instanceof CliError) {
    terminal.err(cause.textWithRemedy);
    return cause.status;
  }
  if (cause instanceof CommanderError) return cause.exitCode === 0 ? EXIT.done : EXIT.usage;
  if (terminal.signal.aborted) return EXIT.interrupted;
  throw cause;
}
