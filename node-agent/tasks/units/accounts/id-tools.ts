/** Runs the programs that change accounts and the owners of files. */
import { runProgram } from "../../../platform/exec-file.ts";
import { IdChangeError } from "./account-ids.ts";

/** In the state directory. The agent and `node set-ids` share it, so either can finish a change. */
export const JOURNAL_FILE = "set-ids.json";

export const TOOL_OPTIONS = {
  cwd: "/",
  // find refuses -execdir if PATH has a relative entry.
  env: { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" },
  maxBuffer: 64 * 1024 * 1024,
  timeout: 3_600_000,
};

/** Despite -ignore_readdir_race, find exits with 1 if a directory is removed during the search. */
const ONLY_VANISHED_PATHS = /^((find: '\/|chown: ).*: No such file or directory\n)+$/u;

export async function runTool(
  command: string,
  args: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const { error, stdout, stderr } = await runProgram(command, args, { ...TOOL_OPTIONS, signal });
  if (error === null || (error.code === 1 && ONLY_VANISHED_PATHS.test(stderr))) return stdout;
  const status = signal.aborted ? "interrupted" : "failed";
  const reason = (stderr.trim() || error.message).slice(0, 1000);
  throw new IdChangeError(status, reason, "repeat this command to finish the change");
}
