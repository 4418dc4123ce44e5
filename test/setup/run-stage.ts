/** Runs one stage of `npm test` in its own process group. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readReport, type StageReport } from "./stage-report.ts";

const KILL_AFTER_MS = 20_000;
/** With autogroups, nice(1) alone has no effect between sessions (sched(7)). */
const LOW_PRIORITY = 'echo 5 2>/dev/null >/proc/self/autogroup; exec nice -n 5 "$@"';
const running = new Set<ChildProcess>();

function signalGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // The group has already exited.
  }
}

export function stopStages(signal: NodeJS.Signals): void {
  for (const child of running) signalGroup(child, signal);
}

type Limits = { readonly limitMs: number; readonly isBackground: boolean };
type Exit = { readonly code: number; readonly hasTimedOut: boolean };

/** Forwards the command's output, and terminates it after `limitMs`. */
function runCommand(
  command: readonly string[],
  environment: NodeJS.ProcessEnv,
  { limitMs, isBackground }: Limits,
): Promise<Exit> {
  const [program = "", ...args] = isBackground
    ? ["sh", "-c", LOW_PRIORITY, "sh", ...command]
    : command;
  const { promise, resolve } = Promise.withResolvers<Exit>();
  const env = { ...process.env, ...environment };
  const child = spawn(program, args, {
    // Piped, so that only one stage redraws the terminal.
    stdio: ["ignore", isBackground ? "pipe" : "inherit", "inherit"],
    env,
    detached: true,
  });
  child.stdout?.pipe(process.stdout, { end: false });
  running.add(child);
  let hasTimedOut = false;
  const timer = setTimeout(() => {
    hasTimedOut = true;
    signalGroup(child, "SIGTERM");
    setTimeout(() => signalGroup(child, "SIGKILL"), KILL_AFTER_MS).unref();
  }, limitMs);
  const end = (code: number) => {
    clearTimeout(timer);
    // Kill descendants that ignored SIGTERM.
    if (hasTimedOut) signalGroup(child, "SIGKILL");
    running.delete(child);
    resolve({ code, hasTimedOut });
  };
  child.on("error", (error) => {
    console.log(`cannot run ${program}: ${error.message}`);
    end(127);
  });
  child.on("exit", (code) => end(code ?? 1));
  return promise;
}

/** `npm run check`, which counts as one test. */
export async function runCheck(limits: Limits): Promise<StageReport> {
  const { code, hasTimedOut } = await runCommand(["npm", "run", "--silent", "check"], {}, limits);
  if (hasTimedOut) reportTimeout("check", limits.limitMs, []);
  const hasPassed = code === 0 && !hasTimedOut;
  const emptyLists = { failures: [], passedNames: [], skipped: [], running: [] };
  return { passed: hasPassed ? 1 : 0, failed: hasPassed ? 0 : 1, ...emptyLists };
}

/** Runs a Vitest project, or only the given files, sequentially. */
export async function runProject(
  name: string,
  environment: NodeJS.ProcessEnv,
  limits: Limits,
  files: readonly string[] = [],
): Promise<StageReport> {
  const folder = mkdtempSync(join(tmpdir(), "mirrorfarm-test-"));
  const path = join(folder, "report");
  const fileArgs = files.length > 0 ? ["--no-file-parallelism", ...files] : [];
  const command = ["vitest", "run", "--project", name, "--passWithNoTests", ...fileArgs];
  if (!environment["MIRRORFARM_LONG"]) command.push("--tags-filter=!extra && !part");
  const stageEnvironment = { ...environment, MIRRORFARM_STAGE_REPORT: path };
  const { code, hasTimedOut } = await runCommand(command, stageEnvironment, limits);
  const report = readReport(path);
  rmSync(folder, { recursive: true, force: true });
  if (hasTimedOut) reportTimeout(name, limits.limitMs, report.running);
  // Vitest can fail without a failed test, as on an unhandled exception or a load error.
  const hasPassed = code === 0 && !hasTimedOut;
  return { ...report, failed: Math.max(report.failed, hasPassed ? 0 : 1) };
}

function reportTimeout(name: string, limitMs: number, tests: readonly string[]): void {
  const minutes = (limitMs / 60_000).toFixed(1);
  console.log(`\n${name} was stopped after ${minutes} minutes: something in it hangs`);
  for (const test of tests) console.log(`  had not ended: ${test}`);
}
