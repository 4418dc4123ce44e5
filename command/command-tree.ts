import { Command, CommanderError } from "commander";
import { host } from "../node-agent/platform/host.ts";
import { addLoginCommands } from "./access/login-commands.ts";
import { addProviderCommands } from "./access/provider-commands.ts";
import { addUserAndKeyCommands } from "./access/user-commands.ts";
import { addAlertCommands } from "./alert/alert-commands.ts";
import { addApplyCommands } from "./apply/commands.ts";
import { addBackupCommands } from "./backup/backup-commands.ts";
import { addAddressCommands } from "./cluster/address-commands.ts";
import { addClusterCommands } from "./cluster/cluster-commands.ts";
import { addRecoverCommand } from "./cluster/recover-command.ts";
import { addAliases } from "./help/aliases.ts";
import { addCompletionCommand } from "./help/completion-command.ts";
import { layOutHelp } from "./help/layout.ts";
import { addJobCommands } from "./job/job-commands.ts";
import { addMachineCommands } from "./local/machine-commands.ts";
import { addExecCommand } from "./local/module-exec.ts";
import { addActionCommands } from "./module/action-commands.ts";
import { addAuthoringCommands } from "./module/authoring-commands.ts";
import { addCheckerCommands } from "./module/checker-commands.ts";
import { addFileCommands } from "./module/file-commands.ts";
import { addPathCommands } from "./module/path-commands.ts";
import { addSetCommand } from "./module/set-command.ts";
import { addVersionCommands } from "./module/version-commands.ts";
import { addCredentialCommands } from "./node/credential-commands.ts";
import { addNodeCommands } from "./node/node-commands.ts";
import { addProtectCommand } from "./protect/protect-command.ts";
import { addRehearseCommand } from "./protect/rehearse-command.ts";
import { addReplicationCommands } from "./replication/replication-commands.ts";
import { CliError, EXIT } from "./shared/exit.ts";
import { shareGlobalOptions } from "./shared/global-options.ts";
import { describeDefaults } from "./shared/help-defaults.ts";
import { type RunPorts, Session } from "./shared/session.ts";
import type { Terminal } from "./shared/terminal.ts";
import { addDiagnosticCommands } from "./status/diagnostic-commands.ts";
import { addDoctorCommand } from "./status/doctor-command.ts";
import { addListCommand } from "./status/list-commands.ts";
import { addStatusCommands } from "./status/status-commands.ts";
import { addSyncCommand } from "./units/sync-command.ts";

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
5 access denied, 6 timed out (still running), 7 unreachable, 8 state conflict, 130 interrupted.`;

export function buildProgram(ports: RunPorts): { program: Command; session: Session } {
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
  addProtectCommand(program, session);
  addStatusCommands(program, session);
  addDoctorCommand(program, session);
  addRehearseCommand(program, session);
  addClusterCommands(program, session);
  addRecoverCommand(program, session);
  addApplyCommands(program, session);
  const module = program
    .command("module")
    .description("install and operate modules (applications)");
  addListCommand(module, session, "modules");
  addAuthoringCommands(module, session);
  addFileCommands(module, session);
  addSetCommand(module, session);
  addActionCommands(module, session);
  addVersionCommands(module, session);
  addPathCommands(module, session);
  addSyncCommand(module, session);
  addExecCommand(module, session);
  addMachineCommands(program, module, session);
  addReplicationCommands(program, session);
  addBackupCommands(program, session);
  addCheckerCommands(program, session);
  addDiagnosticCommands(program, session);
  addNodeCommands(program, session);
  addCredentialCommands(program, session);
  addJobCommands(program, session);
  addAddressCommands(program, session);
  addAlertCommands(program, session);
  addUserAndKeyCommands(program, session);
  addProviderCommands(program, session);
  addLoginCommands(program, session);
  addCompletionCommand(program, session);
  addAliases(program);
  layOutHelp(program);
  describeDefaults(program);
  shareGlobalOptions(program);
  return { program, session };
}

/** Runs one command line (without `node` and the file) and resolves with its exit status. */
export async function run(args: readonly string[], ports: RunPorts): Promise<number> {
  const { program, session } = buildProgram(ports);
  try {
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
