// @module-tag extra
import { expect, test } from "vitest";
import { LONG, longUnless, PART } from "#model/testing/length.ts";
import { lacking } from "../../setup/needs.ts";
import { whyNoSite } from "../../site/site.ts";
import { ACTIONS } from "./actions.ts";
import { Soak } from "./soak.ts";

const LACKING = lacking("a site", whyNoSite());
/** Its actions, such as a network pause, overlap least with the `operations` stage. */
const RELEASE_QUARTER = 3;
/** Other tests would lengthen the pauses that a quarter limits. */
const QUARTERS = [1, 2, 3, 4].map((quarter): [string, string[], object] => {
  const names = ACTIONS.filter((_, at) => at % 4 === quarter - 1).map(({ name }) => name);
  return [
    `quarter ${quarter} (runs alone)`,
    names,
    { ...longUnless(quarter === RELEASE_QUARTER, PART), timeout: names.length * 360_000 },
  ];
});
/** A fixed list of steps rather than a duration, so that every machine runs the same ones. */
const RUNS = [
  // A release run has this row on Debian 13, in the `platforms` stage.
  ["three actions", ["enabled-at-boot", "fsfreeze", "vm-pause-alone"], LONG],
  ...QUARTERS,
] satisfies [string, string[], object][];

for (const [title, names, options] of RUNS)
  test.skipIf(LACKING !== "")(
    `${title}: an operator loses no commit and causes no needless outage${LACKING}`,
    options,
    async ({ signal }) => {
      const soak = new Soak({
        seed: 1,
        minutes: Number.POSITIVE_INFINITY,
        steps: names.length,
        actions: ACTIONS.filter(({ name }) => names.includes(name)),
        failover: "power-cut",
      });
      signal.addEventListener("abort", () => soak.interrupt());
      const { steps, commits, rotations } = await soak.run();
      expect(steps.toSorted()).toEqual(names.toSorted());
      expect(Math.min(...Object.values(commits))).toBeGreaterThan(100);
      expect(rotations).toBeGreaterThan(10);
    },
  );
