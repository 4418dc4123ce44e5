import { err, ok, type Result } from "#model/shared/result.ts";
import { ProgramTimeout, runProgram } from "../../platform/exec-file.ts";

const RUN_MS_MAX = 5_000;
const ERROR_LENGTH_MAX = 300;

/**
 * Runs nft, ss or bridge; returns its output or the first line of its error. Scripts are passed as
 * arguments, because some versions of `nft -f -` refuse a socket, which Node's pipes are.
 * `namespace` is the path of another network namespace.
 */
export async function runTool(
  program: string,
  args: readonly string[],
  namespace?: string,
): Promise<Result<string, Error>> {
  const options = { timeout: RUN_MS_MAX, env: { ...process.env, LC_ALL: "C" } };
  const { error, stdout, stderr } = await (namespace === undefined
    ? runProgram(program, args, options)
    : runProgram("nsenter", [`--net=${namespace}`, program, ...args], options));
  if (error === null) return ok(stdout);
  if (error.code === "ENOENT") return err(new Error(`${program} is not installed`));
  if (error.killed) return err(new ProgramTimeout(program));
  return err(new Error((stderr.split("\n")[0] || error.message).slice(0, ERROR_LENGTH_MAX)));
}
