/** `node guard-main.ts -- COMMAND ARGS…` starts the agent with that command and supervises it. */
import { join } from "node:path";
import { hasCompiledCode, restartCompiled } from "../platform/compiled-code/compiled-code.ts";
import { installedPath } from "../platform/installation.ts";

const OWN_AGENT = join(import.meta.dirname, "..", "main");
const AGENTS = [OWN_AGENT, installedPath(OWN_AGENT)];

/** Null if the command is not the agent, or its options are invalid. */
async function stateDirectoryOf([, program, ...args]: readonly string[]): Promise<string | null> {
  if (!AGENTS.includes(program?.replace(/\.[jt]s$/, "") ?? "")) return null;
  // Imported only before the restart, because it would double the guard's memory permanently.
  const { readSettings } = await import("../cluster/configuration/settings.ts");
  const settings = readSettings(args);
  return settings.ok ? settings.value.stateDirectory : null;
}

const separator = process.argv.indexOf("--");
const command = separator < 0 ? [] : process.argv.slice(separator + 1);
const stateDirectory = hasCompiledCode() ? null : await stateDirectoryOf(command);
if (stateDirectory !== null) restartCompiled(stateDirectory);
const { runGuard } = await import("./run-guard.ts");
await runGuard(command);
