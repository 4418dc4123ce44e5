import { runTool } from "../vip/network-tool.ts";

/** Returns the program's output, or throws its own error text. */
export async function runOrThrow(program: string, ...args: readonly string[]): Promise<string> {
  const result = await runTool(program, args);
  if (result.ok) return result.value;
  const { message } = result.error;
  throw message.startsWith(program) ? result.error : new Error(`${program}: ${message}`);
}
