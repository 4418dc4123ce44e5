/** Runs systemd's command-line tools. */

import { existsSync } from "node:fs";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { ProgramTimeout, runProgram, runProgramSync } from "../exec-file.ts";

const DEFAULTS = { cwd: "/", maxBuffer: 32 * 2 ** 20 };
const ERROR_LENGTH_MAX = 300;

export type ToolLimits = { readonly timeout?: number; readonly maxBuffer?: number };

/** For a call that a fence or failure detection waits for. */
export const URGENT: ToolLimits = { timeout: 5_000 };

/** sd_booted(3). */
export const hasSystemd = (): boolean => existsSync("/run/systemd/system");

export class SystemdTool {
  readonly #program: string;

  constructor(program: string) {
    this.#program = program;
  }

  /** For a caller that runs the tool in another system. */
  command(args: readonly string[]): string[] {
    return [this.#program, ...args];
  }

  /** Never rejects. */
  run(args: readonly string[], limits: ToolLimits = {}): ReturnType<typeof runProgram> {
    // The tools would give up on a busy systemd after 25 s, with an ordinary exit code.
    const env = { ...process.env, SYSTEMD_BUS_TIMEOUT: `${2 * PROGRAM_MS_MAX}ms` };
    return runProgram(this.#program, args, { ...DEFAULTS, env, ...limits });
  }

  /** Returns the standard output, or rejects with the tool's error text in one line. */
  async output(args: readonly string[], limits: ToolLimits = {}): Promise<string> {
    const { error, stdout, stderr } = await this.run(args, limits);
    if (error === null) return stdout;
    if (error.killed) throw new ProgramTimeout(this.#program);
    const reason = (stderr.trim() || error.message.trim()).replaceAll("\n", " ");
    throw new Error(`${this.#program}: ${reason.slice(0, ERROR_LENGTH_MAX)}`);
  }

  runSync(
    args: readonly string[],
    options: Parameters<typeof runProgramSync>[2],
  ): ReturnType<typeof runProgramSync> {
    return runProgramSync(this.#program, args, options);
  }
}

export const systemctl = new SystemdTool("systemctl");
export const journalctl = new SystemdTool("journalctl");
export const systemdRun = new SystemdTool("systemd-run");
export const systemdAnalyze = new SystemdTool("systemd-analyze");

/** Runs systemctl in the system that the command `enter` leads into. Empty if it does not answer in time. */
export async function systemctlIn(
  [program = "", ...enter]: readonly string[],
  args: readonly string[],
  limits: ToolLimits = URGENT,
): Promise<string> {
  const options = { ...DEFAULTS, ...limits, killSignal: "SIGKILL" } as const;
  return (await runProgram(program, [...enter, "systemctl", ...args], options)).stdout.trim();
}

export const systemStateIn = (enter: readonly string[], limits?: ToolLimits): Promise<string> =>
  systemctlIn(enter, ["is-system-running"], limits);

/** The unit's own last lines in that system, without those of systemd. */
export async function journalIn(
  [program = "", ...enter]: readonly string[],
  unit: string,
): Promise<string> {
  const args = ["--boot", "--quiet", "--lines=3", "--output=cat", `_SYSTEMD_UNIT=${unit}`];
  return (await runProgram(program, [...enter, "journalctl", ...args], DEFAULTS)).stdout;
}
