import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";

const TOOL_MS_MAX = 3_600_000;

/** Runs a program with this input, which no other account can see. */
export async function feed(
  command: readonly string[],
  input: Iterable<string | Buffer> | AsyncIterable<Buffer>,
): Promise<void> {
  const [program = "", ...args] = command;
  const child = spawn(program, args, {
    cwd: "/",
    stdio: ["pipe", "ignore", "pipe"],
    timeout: TOOL_MS_MAX,
  });
  const [[code], errors, inputError] = await Promise.all([
    once(child, "close"),
    text(child.stderr),
    pipeline(input, child.stdin).catch((error: Error) => error),
  ]);
  if (code !== 0 || inputError)
    throw new Error(`${program} failed: ${errors.trim().slice(-300) || inputError?.message}`);
}
