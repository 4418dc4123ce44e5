/** The model of testing/restore-model.ts on two real engines. MIRRORFARM_SEEDS=FIRST-LAST selects the sequences. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { assert, test } from "vitest";
import { baseFor } from "#model/backup/restore-point.ts";
import { cases, extraUnless } from "#model/testing/length.ts";
import { changeRandomly, digestAt } from "../../storage/engine/testing/disk-changes.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import type { RestoreJob } from "./module-restores.ts";
import { backupOrigin } from "./restore-origins.ts";
import { findSource } from "./restore-source.ts";
import { ArchiveRig } from "./testing/archive-rig.ts";
import { runSequence, type World } from "./testing/restore-model.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const HOUR_MS = 3_600_000;
/** Each step is an event and a restore. Most of the time goes into bases, so few sequences are long. */
const stepsOf = (seed: number): number => (seed % 20 === 0 ? 6 : 2);
const [first = 1, last = cases(5)] = process.env["MIRRORFARM_SEEDS"]?.split("-").map(Number) ?? [];

async function createWorld(): Promise<World> {
  const rig = await ArchiveRig.create("daily=7,monthly=12");
  rig.hearsPeer = false;
  const repository = rig.repository.open();
  const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);
  let jobCount = 0;

  /** Both engines run on one machine, so the directories of each node have their own `root`. */
  async function prepare(atMs: number, root: string, isForeign: boolean) {
    const backupId = baseFor(await rig.listed(), atMs)?.id;
    const { backup, changes } = await findSource(repository, { backupId, atMs });
    const paths = backup.paths.map((one) => ({ ...one, path: join(root, basename(one.path)) }));
    const restores = new RestoreRig(`${root}/state`, "");
    const present = isForeign
      ? paths.map(({ path }) => path)
      : rig.trees.map((tree) => rig.live(tree));
    restores.trees = present.map((path) => ({ path, notReplicated: [] }));
    restores.repository = repository;
    const hold = (id: string, logIds: readonly string[]) =>
      restores.restores.hold(repository, id, logIds);
    const access = { repository, folder: restores.folder, isForeign, ...(!isForeign && { hold }) };
    const newJob = (): RestoreJob => {
      jobCount += 1;
      const origin = () => backupOrigin(access, { backup: { ...backup, paths }, changes });
      return { jobId: `job${jobCount}`, repository, origin };
    };
    return { restores, newJob };
  }

  async function restoreInPlace(atMs: number, crash?: number): Promise<void> {
    const primary = rig.pair[rig.primary];
    const { restores, newJob } = await prepare(atMs, primary.folder, false);
    let job = newJob();
    restores.engine = primary.engine;
    await restores.stage(job);
    await rig.restart(async () => {
      restores.engine = null;
      if (crash !== undefined) {
        let left = Math.floor(crash * 60);
        restores.onStep = () => {
          left -= 1;
          assert(left >= 0, "crashed");
        };
        await restores.swap(job).catch((error: Error) => assert.include(error.message, "crashed"));
        restores.onStep = () => undefined;
        restores.restart();
        if (Math.floor(crash * 1000) % 2 === 0) job = newJob();
      }
      await restores.swap(job);
    });
  }

  return {
    async write(seed) {
      for (const tree of rig.trees) await changeRandomly(rig.live(tree), seed + tree, 10);
    },
    async changePaths(count) {
      await rig.restart(async () => {
        rig.trees = numbers(count);
      });
    },
    restart: () => rig.restart(async () => undefined),
    async failOver() {
      await rig.rejoin();
      await rig.promotePeer();
    },
    interruptRestore: restoreInPlace,
    async expire() {
      rig.passedMs += 13 * HOUR_MS;
      await rig.takeBase();
    },
    restoreInPlace,
    async restoreOnEmptyMachines(atMs) {
      const root = mkdtempSync(`${rig.repository.base}/empty-`);
      const { restores, newJob } = await prepare(atMs, root, true);
      for (const path of restores.paths) mkdirSync(path);
      await restores.restore(newJob());
      const digests = restores.paths.toSorted().map(digestAt);
      rmSync(root, { recursive: true });
      return digests;
    },
    awaitArchive: () => rig.archiveUpTo(Date.now()),
    periods: () => rig.periods(),
    digests: async () => (await rig.moment()).digests,
    retention: () => ({ nowMs: performance.now() + rig.passedMs, ageMs: 24 * HOUR_MS }),
  };
}

for (let seed = first; seed <= last; seed += 1)
  test.runIf(canMount)(
    `seed ${seed}: each restorable time is restored exactly (needs root and FUSE)`,
    { ...extraUnless(seed === 1), timeout: 900_000 },
    async () => void (await runSequence(await createWorld(), seed, stepsOf(seed))),
  );
