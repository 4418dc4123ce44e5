import { execFile, spawnSync } from "node:child_process";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { partUnless, shortOrLong } from "#model/testing/length.ts";
import { LAST_RELEASE } from "../../setup/last-release.ts";

const cwd = import.meta.dirname;
const hasRelease = spawnSync("git", ["cat-file", "-e", LAST_RELEASE], { cwd }).status === 0;
const KINDS =
  "witnessThenPeer,powerCut,isolate,lostReplies,storeRestored,crashPoint,switchover,stopStart,forceInIsolation";

async function run(voters: string, command: string): Promise<unknown> {
  const args = ["--import", "./released-voters.ts", ...command.split(" "), "--json"];
  const env = { ...process.env, MIRRORFARM_RELEASED: voters };
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env });
  return JSON.parse(stdout);
}

for (const voters of ["a", "b", "witness", "b,witness"])
  describe.skipIf(!hasRelease)(
    `with the last release as ${voters} (needs the git history)`,
    { ...partUnless(voters === "b,witness"), timeout: shortOrLong(600_000, 1_800_000) },
    () => {
      test("exploration finds no violation", async () => {
        const result = await run(voters, `../explore/cli.ts --faults ${shortOrLong(1, 2)}`);
        expect(result).toMatchObject({ violation: null, isComplete: true });
      });

      test("simulation finds no violation", async () => {
        const seeds = shortOrLong(3, 100);
        const result = await run(voters, `cli.ts --seeds ${seeds} --kinds ${KINDS} --tie-breaker`);
        expect(result).toMatchObject({ seeds, violations: [] });
      });
    },
  );
