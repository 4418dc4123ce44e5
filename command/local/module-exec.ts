/** `mirrorfarm module exec`: runs an application's own tool with the application's host name. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import type { Session } from "../shared/session.ts";
import { replaceProcess, requireServing } from "./serving-node.ts";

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
  await requireServing(session, "module exec", moduleId);
  const { identityDirectory } = await import(
    "../../node-agent/modules/identity/identity-directory.ts"
  );
  const directory = identityDirectory(moduleId);
  const prefix = existsSync(`${directory}/hostname`)
    ? ["unshare", "--uts", "--mount", "--propagation=slave", "/bin/sh", "-c", ENTER, directory]
    : [];
  replaceProcess([...prefix, ...command]);
}
