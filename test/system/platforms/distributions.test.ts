/** Runs existing site tests with nodes of each Debian release. */
// @module-tag extra
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { longUnless, PART } from "#model/testing/length.ts";
import { ROOT } from "../../../packaging/sources.ts";
import { run } from "../../lab/command.ts";
import { debianRoot } from "./debian-root.ts";

const FILE_MS_MAX = 1_200_000;
const READY_MODULES = "test/system/systemd/ready-modules/ready-modules.test.ts";

/** Expects each of the `titles` to match a test that passes. */
async function expectToPass(
  file: string,
  titles: readonly string[],
  environment: Record<string, string>,
): Promise<void> {
  const vitest = join(ROOT, "node_modules/vitest/vitest.mjs");
  const { code, stdout, stderr } = await run(
    "env",
    [
      "-u",
      "MIRRORFARM_LONG",
      "NO_COLOR=1",
      vitest,
      "run",
      file,
      "--reporter=verbose",
      "-t",
      titles.join("|"),
    ],
    { environment, limitMs: FILE_MS_MAX },
  );
  if (code !== 0) console.log(stdout, stderr);
  expect(code, file).toBe(0);
  for (const title of titles) {
    expect(stdout).toMatch(new RegExp(`✓ .*${title}`));
    expect(stdout, "no test may be skipped").not.toMatch(new RegExp(`↓ .*${title}`));
  }
}

/** The last column names the Debian versions on which `test:release` runs the row. */
const RUNS: readonly (readonly [string, string, string[], number[]])[] = [
  ["getting started", "test/system/systemd/getting-started.test.ts", ["."], []],
  ["fencing", "test/system/systemd/fence.test.ts", ["."], []],
  [
    "the MariaDB and Redis modules",
    READY_MODULES,
    ["the mariadb module", "the redis module"],
    [11],
  ],
  ["a soak of two databases and a farm", "test/system/soak/soak.test.ts", ["three actions"], [13]],
];

describe.each([11, 12, 13] as const)("Debian %i", (release) => {
  for (const [name, file, titles, releases] of RUNS)
    test(name, longUnless(releases.includes(release), PART), async () => {
      await expectToPass(file, titles, {
        MIRRORFARM_SITE_ROOT: await debianRoot(release, "full"),
      });
    });
});

test("during an OS upgrade, a mirror and a farm run on Debian 12 and 13 together", async () => {
  await expectToPass(READY_MODULES, ["the mirror module", "the farm module"], {
    MIRRORFARM_NODE_ROOTS: JSON.stringify({
      node1: await debianRoot(12, "full"),
      node2: await debianRoot(13, "full"),
    }),
  });
});
