/** Runs short-lived programs. Long-lived children, and those that need other stdio, use `spawn`. */

import {
  type ExecException,
  type ExecFileOptions,
  execFile,
  type SpawnSyncOptions,
  type SpawnSyncReturns,
  spawnSync,
} from "node:child_process";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";

/** The default of `maxBuffer`: a program that writes more to stdout or stderr is killed. */
const OUTPUT_BYTES_MAX = 2 ** 20;

/** After a stall of this process, timers run before the exit of a punctual program is read. */
const EXIT_READ_MS = 50;

type ProgramResult = {
  /** Null if the exit code is 0. */
  readonly error: (Error & Partial<ExecException>) | null;
  readonly stdout: string;
  readonly stderr: string;
};

export class ProgramTimeout extends Error {
  readonly killed = true;

  constructor(program: string) {
    super(`${program} timed out`);
  }
}

/**
 * Runs a program with empty input. Never rejects. Pass a short `timeout` only if a lease, a fence or
 * failure detection waits for the result.
 */
export function runProgram(
  program: string,
  args: readonly string[],
  { timeout = PROGRAM_MS_MAX, ...options }: ExecFileOptions = {},
): Promise<ProgramResult> {
  const settings = { maxBuffer: OUTPUT_BYTES_MAX, ...options, encoding: "utf8" } as const;
  return new Promise((resolve) => {
    try {
      let expired: ProgramTimeout | undefined;
      const child = execFile(program, args, settings, (error, stdout, stderr) => {
        clearTimeout(timer);
        resolve({ error: expired ?? error, stdout, stderr });
      });
      // Node's own timeout reports success, with part of the output, if the program exits with 0.
      let timer = setTimeout(() => {
        timer = setTimeout(() => {
          expired = new ProgramTimeout(program);
          child.stdout?.destroy();
          child.stderr?.destroy();
          child.kill(options.killSignal);
        }, EXIT_READ_MS);
      }, timeout);
      child.stdin?.end();
    } catch (cause) {
      // Node throws some errors, such as ENOMEM from fork, instead of passing them to the callback.
      const error = cause instanceof Error ? cause : new Error(String(cause));
      resolve({ error, stdout: "", stderr: "" });
    }
  });
}

/** For a program whose failure is an answer, such as "not found". Rejects if it was cut short. */
export async function runToEnd(...call: Parameters<typeof runProgram>): Promise<ProgramResult> {
  const result = await runProgram(...call);
  if (result.error?.killed || result.error?.signal) throw result.error;
  return result;
}

/** Returns the program's stdout, and rejects if the program fails. */
export async function programOutput(...call: Parameters<typeof runProgram>): Promise<string> {
  const { error, stdout } = await runProgram(...call);
  if (error !== null) throw error;
  return stdout;
}

/** Blocks the calling thread. `stdout` and `stderr` are null if the program could not start. */
export function runProgramSync(
  program: string,
  args: readonly string[],
  options: SpawnSyncOptions & { readonly timeout: number },
): SpawnSyncReturns<string> {
  return spawnSync(program, args, { maxBuffer: OUTPUT_BYTES_MAX, ...options, encoding: "utf8" });
}

/** Returns the program's stdout, and rejects with the program's own error text. */
export async function toolOutput(
  [program = "", ...args]: readonly string[],
  options: ExecFileOptions = {},
): Promise<string> {
  const { error, stdout, stderr } = await runProgram(program, args, options);
  if (error === null) return stdout;
  throw new Error(stderr.trim().replaceAll("\n", " ") || error.message.trim(), { cause: error });
}

/**
 * The command gets the caller's input, signals and exit status, and may begin with variables as for
 * env(1). Node ignores SIGPIPE and SIGXFSZ, and makes pipes non-blocking, which the command would inherit.
 */
export function replaceProcess(command: readonly string[]): void {
  for (const stream of [process.stdin, process.stdout, process.stderr])
    Reflect.get(stream, "_handle")?.setBlocking?.(true);
  process.execve?.("/usr/bin/env", ["env", "--default-signal=PIPE,XFSZ", "--", ...command]);
}
