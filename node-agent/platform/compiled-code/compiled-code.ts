/**
 * Node's type stripper costs about 12 MB in every process and thread that loads it. So a short-lived
 * process (compile-main.ts) fills Node's compile cache, and the long-lived ones only read it. The
 * cache also speeds up a restart of the agent, during which leases are expiring.
 */
import { mkdirSync } from "node:fs";
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { runProgram, runProgramSync } from "../exec-file.ts";
import { installedCommand } from "../installation.ts";

/** Node reads this at startup, also in threads (nodejs.org, "Module compile cache"). */
const VARIABLE = "NODE_COMPILE_CACHE";
const PROGRAM = join(import.meta.dirname, "compile-main.ts");
/** A timeout is harmless: without the cache, processes only need more time and memory. */
const COMPILE_MS_MAX = 30_000;
/** `--max-semi-space-size`. V8's default of 16 MB per thread is far more than the agent needs. */
const SEMI_SPACE_MB = 1;

/** glibc would give each thread a heap of its own (mallopt(3)), which costs a node 6 MB. */
const ONE_ARENA = { MALLOC_ARENA_MAX: "1" };

export const hasCompiledCode = (): boolean => process.env[VARIABLE] !== undefined;

/** For a process that starts without the agent's environment. V8 rejects code for other options. */
export const compiledCodeVariables = (): Record<string, string> =>
  Object.fromEntries(
    [VARIABLE, "NODE_OPTIONS"].flatMap((name) => {
      const value = process.env[name];
      return value === undefined || !hasCompiledCode() ? [] : [[name, value]];
    }),
  );

/** Null if the state directory cannot be created. The agent reports that error later. */
function codeFolder(stateDirectory: string): string | null {
  try {
    // Only the owner may write here, because the cached code is executed.
    mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
  } catch {
    return null;
  }
  return join(stateDirectory, "code-cache");
}

/** Enables the cache for later imports, threads and children, if it is not enabled yet. */
export function enableCodeCache(stateDirectory: string): void {
  const folder = hasCompiledCode() ? null : codeFolder(stateDirectory);
  if (folder === null) return;
  process.env[VARIABLE] = folder;
  enableCompileCache(folder);
}

/**
 * Fills the cache, then re-executes this program with the cache and a small young generation, which
 * its children inherit. Returns only if that has happened already or is impossible.
 */
export function restartCompiled(stateDirectory: string): void {
  const folder = hasCompiledCode() ? null : codeFolder(stateDirectory);
  if (folder === null) return;
  const options =
    `--max-semi-space-size=${SEMI_SPACE_MB} ${process.env["NODE_OPTIONS"] ?? ""}`.trim();
  // V8 rejects code that was compiled with other options, so both processes get the same.
  const env = { ...process.env, [VARIABLE]: folder, NODE_OPTIONS: options, ...ONE_ARENA };
  runProgramSync(process.execPath, [PROGRAM], { env, stdio: "ignore", timeout: COMPILE_MS_MAX });
  const argv = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  process.execve?.(process.execPath, argv, env);
}

/** Compiles the current release after an upgrade. Also resolves after a failure or a timeout. */
export async function refreshCodeCache(): Promise<void> {
  const [node, program] = installedCommand(PROGRAM);
  if (hasCompiledCode()) await runProgram(node, [program], { timeout: COMPILE_MS_MAX });
}
