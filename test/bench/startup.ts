/** Start-up time of the packaged command, relative to an empty run of the same Node. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { layOutAgent } from "../../packaging/agent/agent-package.ts";

const ROUNDS = 31;

function timeMs(file: string, args: readonly string[]): number {
  const startMs = performance.now();
  execFileSync(file, args, { env: { PATH: process.env["PATH"] } });
  return performance.now() - startMs;
}

/** The ratios of alternating runs, by command line. */
export async function benchStartup(): Promise<Record<string, number[]>> {
  const folder = mkdtempSync(join(tmpdir(), "startup-"));
  const ratio = (args: string): number =>
    timeMs(join(folder, "bin/mirrorfarm"), args.split(" ")) /
    timeMs(join(folder, "bin/node"), ["-e", "0"]);
  try {
    await layOutAgent(folder);
    return Object.fromEntries(
      ["--help", "status --help"].map((args) => [
        `mirrorfarm ${args}`,
        Array.from({ length: ROUNDS }, () => ratio(args)),
      ]),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
}
