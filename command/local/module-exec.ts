/** `mirrorfarm module exec`: runs an application's own tool with the application's host name. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { replaceProcess } from "../../node-agent/platform/exec-file.ts";
import type { Session } from "../shared/session.ts";
import { requireServing } from "./serving-node.ts";

const ENTER = join(import.meta.dirname, "module-exec.sh");

export function addExecCommand(module: Command, session: Session): void {
  module
    .command("exec <module> <command...>")
    .usage("<module> -- <command...>")
    .description("on the serving node, run a command with the application's host name")
    .action((moduleId: string, command: string[]) => execute(session, moduleId, command));
}

async function execute(session: Session, moduleId: string, command: string[]): Promise<void> {
  await requireServing(session, moduleId, ["module", "exec", moduleId, "--", ...command]);
  const { identityDirectory } = await import(
    "../../node-agent/modules/identity/identity-directory.ts"
  );
  const directory = identityDirectory(moduleId);
  const prefix = existsSync(`${directory}/hostname`)
    ? ["unshare", "--uts", "--mount", "--propagation=slave", "/bin/sh", ENTER, directory]
    : [];
  replaceProcess([...prefix, ...command]);
}
