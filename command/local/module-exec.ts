/** `mirrorfarm module exec`: runs an application's own tool with the application's host name. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { isServing } from "#model/states/lifecycle.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { localAgent } from "./local-agent.ts";

/** Takes the module's identity directory as $0, and the command as its arguments. */
const ENTER = `hostname -F "$0/hostname" && mount -n -o bind,ro "$0/hosts" /etc/hosts &&
{ [ ! -f /etc/hostname ] || mount -n -o bind,ro "$0/hostname" /etc/hostname; } &&
{ [ ! -S /run/nscd/socket ] || mount -n -o bind /dev/null /run/nscd/socket; } && exec "$@"`;

export function addExecCommand(module: Command, session: Session): void {
  module
    .command("exec <module> <command...>")
    .usage("<module> -- <command...>")
    .description("on the serving node, run a command with the application's host name")
    .action((moduleId: string, command: string[]) => execute(session, moduleId, command));
}

async function execute(session: Session, moduleId: string, command: string[]): Promise<void> {
  if (process.geteuid?.() !== 0 || process.execve === undefined) {
    const remedy = `run it with sudo on the node that serves ${moduleId}`;
    throw new CliError(EXIT.notAllowed, "module exec needs root on a Linux node", remedy);
  }
  const { nodeId, report } = await localAgent(session).status();
  const module = report.modules.find((candidate) => candidate.moduleId === moduleId);
  if (module === undefined)
    throw new CliError(EXIT.notFound, `module ${moduleId} is not installed on ${nodeId}`);
  if (!isServing(module.state)) {
    const text = `${nodeId} does not serve ${moduleId}: its state is ${module.state}`;
    const isStandby = module.state === "SECOND" && module.peer !== undefined;
    const remedy = `run the command on ${isStandby ? module.peer : "the node that serves"}`;
    throw new CliError(EXIT.conflict, text, remedy);
  }
  const { identityDirectory } = await import(
    "../../node-agent/modules/identity/identity-directory.ts"
  );
  const directory = identityDirectory(moduleId);
  const prefix = existsSync(`${directory}/hostname`)
    ? ["unshare", "--uts", "--mount", "--propagation=slave", "/bin/sh", "-c", ENTER, directory]
    : [];
  // The command replaces this process, so it has the caller's input, signals and exit status.
  // Node ignores SIGPIPE and SIGXFSZ, which the command would inherit.
  process.execve("/usr/bin/env", [
    "env",
    "--default-signal=PIPE,XFSZ",
    "--",
    ...prefix,
    ...command,
  ]);
}
