/** Runs short-lived programs. Long-lived children, and those that need other stdio, use `spawn`. */
import {
  type ExecFileException,
  type ExecFileOptions,
  execFile,
  type SpawnSyncOptions,
  type SpawnSyncReturns,
  spawnSync,
} from "node:child_process";

/** The default of `maxBuffer`: a program that writes more to stdout or stderr is killed. */
const OUTPUT_BYTES_MAX = 2 ** 20;

/** Milliseconds until the program is killed. */
type Timeout = { readonly timeout: number };

type ProgramResult = {
  /** Null if the exit code is 0. */
  readonly error: ExecFileException | null;
  readonly stdout: string;
  readonly stderr: string;
};

export class ProgramTimeout extends Error {
  constructor(program: string) {
    super(`${program} timed out`);
  }
}

/** Runs a program with empty input. Never rejects. */
export function runProgram(
  program: string,
  args: readonly string[],
  options: ExecFileOptions & Timeout,
): Promise<ProgramResult> {
  const settings = { maxBuffer: OUTPUT_BYTES_MAX, ...options, encoding: "utf8" } as const;
  return new Promise((resolve) => {
    try {
      const child = execFile(program, args, settings, (error, stdout, stderr) =>
        resolve({ error, stdout, stderr }),
      );
      child.stdin?.end();
    } catch (cause) {
      // Node throws some errors, such as ENOMEM from fork, instead of passing them to the callback.
      const error = cause instanceof Error ? cause : new Error(String(cause));
      resolve({ error, stdout: "", stderr: "" });
    }
  });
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
  options: SpawnSyncOptions & Timeout,
): SpawnSyncReturns<string> {
  return spawnSync(program, args, { maxBuffer: OUTPUT_BYTES_MAX, ...options, encoding: "utf8" });
}
