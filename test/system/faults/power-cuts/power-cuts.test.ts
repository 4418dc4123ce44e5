/** Random power cuts of either or both nodes. `MIRRORFARM_SEED` repeats a plan, and `MIRRORFARM_CUTS` sets its length. */
import { randomInt } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { longUnless, partUnless, ROUNDS, shortOrLong } from "#model/testing/length.ts";
import { Lab } from "../../../lab/lab.ts";
import { planRounds } from "./plan.ts";
import { PowerCutRig } from "./rig.ts";

const SEED = Number(process.env["MIRRORFARM_SEED"] || shortOrLong(2, randomInt(1e9)));
const CUTS = Number(process.env["MIRRORFARM_CUTS"] || shortOrLong(3, 100 * ROUNDS));
const DISKS = {
  "empty ext4": { dataDiskMiB: 2048 },
  "nearly full ext4": { dataDiskMiB: 2048, dataDiskMkfs: ["mkfs.ext4", "-m", "0"] },
  "nearly full XFS": { dataDiskMiB: 2048, dataDiskMkfs: ["mkfs.xfs"] },
};
const RUNS = [
  ["disk", "nearly full ext4"],
  ["write", "nearly full ext4"],
  ["disk", "nearly full XFS"],
  ["write", "nearly full XFS"],
  ["disk", "empty ext4"],
  ["write", "empty ext4"],
] as const;
/** Each sync mode and each disk. */
const RELEASE_RUNS = [0, 3, 4];
const COMMIT_INTERVAL_MS = 20;

async function cutAndCheck(rig: PowerCutRig, seed: number): Promise<void> {
  await rig.sql.waitForCommits(5);
  for (const round of planRounds(seed, CUTS)) {
    for (const cut of round) {
      await rig.cut(cut);
      console.log(`${new Date().toISOString()} cut ${rig.counts.cuts}: ${JSON.stringify(cut)}`);
    }
    await Promise.all([rig.recover(), rig.sql.waitForCommits(5)]);
    expect(rig.lostWrites).toBe("");
    expect(await rig.differences()).toBe("");
    await rig.purge();
  }
}

for (const [at, [sync, disk]] of RUNS.entries())
  test(
    `sync=${sync} on ${disk}: power cuts lose no flushed write and leave equal copies`,
    longUnless(RELEASE_RUNS.includes(at), partUnless(at === 0)),
    async () => {
      console.log(`MIRRORFARM_SEED=${SEED} MIRRORFARM_CUTS=${CUTS}`);
      const lab = await Lab.up(DISKS[disk]);
      const rig = new PowerCutRig(lab);
      onTestFinished(() => rig.close().finally(() => lab.down()));
      const seed = SEED + at;
      const stop = new AbortController();
      try {
        await rig.start(sync, seed);
        if (disk !== "empty ext4") await rig.fillDisks();
        const tasks = [rig.sql.run(stop.signal, COMMIT_INTERVAL_MS), cutAndCheck(rig, seed)];
        await Promise.all(tasks.map((task) => task.finally(() => stop.abort())));
        await expect.poll(() => rig.fsstressRuns, { timeout: 60_000 }).toBeGreaterThan(0);
        expect(rig.counts.lostUnflushedFiles).toBeGreaterThan(0);
        expect(rig.fullResyncs(), "only the first sync is a full one").toHaveLength(1);
        expect(rig.spaceErrors()).toEqual([]);
        // A single resync can end before its cut.
        expect(rig.counts.interruptedResyncs).toBeGreaterThanOrEqual(Math.floor(CUTS / 20));
      } catch (error) {
        console.log(rig.logs());
        throw error;
      } finally {
        console.log({
          ...rig.counts,
          commits: rig.sql.commits,
          fsstressRuns: rig.fsstressRuns,
          fullResyncs: rig.fullResyncs(),
        });
      }
    },
  );
