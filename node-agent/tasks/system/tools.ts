import { runToEnd } from "../../platform/exec-file.ts";

const OPTIONS = { cwd: "/", maxBuffer: 32 * 2 ** 20 };

/** Runs a program that only reads. Rejects unless it exits with 0 or one of `allowedCodes`. */
export async function query(
  program: string,
  args: readonly string[],
  allowedCodes: readonly (number | string)[] = [],
): Promise<string> {
  const { error, stdout, stderr } = await runToEnd(program, args, OPTIONS);
  if (error === null || allowedCodes.includes(error.code ?? "")) return stdout;
  const reason = stderr.trim() || error.message;
  throw new Error(`${program} failed: ${reason.slice(0, 300)}`);
}

export const linesOf = (text: string): string[] => text.split("\n").filter((line) => line !== "");
