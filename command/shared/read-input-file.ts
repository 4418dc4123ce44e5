import { readSafely } from "../../node-agent/cluster/operator-files.ts";
import { CliError, EXIT } from "./exit.ts";

export async function readInputFile(file: string): Promise<Buffer> {
  try {
    return await readSafely(file);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new CliError(EXIT.notFound, `cannot read ${file}: ${reason}`);
  }
}
