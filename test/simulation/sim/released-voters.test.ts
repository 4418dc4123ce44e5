import { execFile, spawnSync } from "node:child_process";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { IS_LONG } from "#model/testing/length.ts";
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

describe.skipIf(!hasRelease).each(IS_LONG ? ["a", "b", "witness", "b,witness"] : ["b,witness"])(
  "with the last release as %s (needs the git history)",
  { timeout: IS_LONG ? 1_800_000 : 180_000 },
  (voters) => {
    test("exploration finds no violation", async () => {
      const result = await run(voters, `../explore/cli.ts --faults ${IS_LONG ? 2 : 1}`);
      expect(result).toMatchObject({ violation: null, isComplete: true });
    });

    test("simulation finds no violation", async () => {
      const seeds = IS_LONG ? 100 : 3;
      const result = await run(voters, `cli.ts --seeds ${seeds} --kinds ${KINDS} --tie-breaker`);
      expect(result).toMatchObject({ seeds, violations: [] });
    });
  },
);
