/** Continuous backups to a directory across switchovers, with two real engines. */
// @module-tag extra
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import { ArchiveRig, type Moment } from "./testing/archive-rig.ts";

const TICKS_MAX = 40;

/** The first base has a window, without which no gap is listed. */
async function createRig(isShared = false): Promise<ArchiveRig> {
  const rig = await ArchiveRig.create();
  if (!isShared) await rig.separateTargets();
  await rig.archiveUpTo(Date.now());
  return rig;
}

/** The file needs several frames of the link. */
async function write(rig: ArchiveRig, name: string): Promise<Moment> {
  writeFileSync(`${rig.live()}/${name}`, randomBytes(200_000));
  return await rig.moment();
}

/** Resolves with a moment at which no node is primary. */
async function switchOver(rig: ArchiveRig): Promise<Moment> {
  const before = await rig.moment();
  let atMs = 0;
  await rig.promotePeer(async () => {
    rig.pair[rig.primary === "a" ? "b" : "a"].dropLease();
    await sleep(50);
    atMs = Date.now();
    await sleep(2);
  });
  return { ...before, atMs };
}

/** Runs the timer until the gaps have closed, and returns those that remain. */
async function remainingGaps(rig: ArchiveRig, ticksMax = TICKS_MAX): Promise<number> {
  for (let ticks = 0; ; ticks += 1) {
    const gaps = (await rig.periods()).filter(({ isGap }) => isGap).length;
    if (gaps === 0 || ticks === ticksMax) return gaps;
    rig.passedMs += 10_000;
    await rig.tick();
  }
}

async function expectRestored(rig: ArchiveRig, moments: readonly Moment[]): Promise<void> {
  await rig.archiveUpTo(moments.at(-1)?.atMs ?? 0);
  expect(await remainingGaps(rig)).toBe(0);
  for (const moment of moments) expect(await rig.restore(moment.atMs)).toEqual(moment);
}

describe.skipIf(!canMount)("separate directories (needs root)", { timeout: 600_000 }, () => {
  test("a switchover leaves no gap, even if the old primary is down until the next base", async () => {
    const rig = await createRig();
    const moments = [await switchOver(rig), await write(rig, "before the base")];
    rig.stoppedAgent = "a";
    await rig.archiveUpTo(Date.now());
    await rig.takeBase();
    moments.push(await write(rig, "after the base"));
    rig.stoppedAgent = null;
    for (const side of ["a", "b"] as const) rig.agents[side] = rig.newAgent(side);
    await expectRestored(rig, moments);
  });

  test("a switchover back before the new primary has a base leaves no gap", EXTRA, async () => {
    const rig = await createRig();
    await switchOver(rig);
    const moments = [await write(rig, "on the second node")];
    await rig.rejoin();
    moments.push(await switchOver(rig), await write(rig, "on the first node"));
    await rig.takeBase();
    await expectRestored(rig, [...moments, await write(rig, "after the base")]);
    expect((await rig.listed()).map(({ side }) => side)).not.toContain("b");
  });

  test("an interrupted copy is reported once, and repeated", EXTRA, async () => {
    const rig = await createRig();
    const moments = [await switchOver(rig), await write(rig, "file")];
    let chunks = 0;
    rig.onAnswer = (answer) => {
      if (answer.data === undefined || ++chunks === 1) return answer;
      throw new Error("the link was interrupted");
    };
    await rig.archiveUpTo(Date.now());
    expect(await remainingGaps(rig, 6)).toBe(1);
    expect(chunks).toBeGreaterThan(2);
    expect(rig.events.filter((text) => text.includes("link was interrupted"))).toHaveLength(1);
    rig.onAnswer = (answer) => answer;
    await expectRestored(rig, moments);
  });

  test("a segment that arrives damaged is neither stored nor copied again", EXTRA, async () => {
    const rig = await createRig();
    const { atMs } = await switchOver(rig);
    let copies = 0;
    rig.onAnswer = (answer) => {
      if (answer.data === undefined) return answer;
      copies += 1;
      return { data: randomBytes(100).toString("base64") };
    };
    await rig.archiveUpTo(Date.now());
    expect([await remainingGaps(rig, 3), copies]).toEqual([1, 1]);
    await expect(rig.restore(atMs)).rejects.toThrow("is not restorable");
  });
});

describe.skipIf(!canMount)("a shared directory (needs root)", { timeout: 600_000 }, () => {
  test("an old primary that is back closes the gap without a copy", EXTRA, async () => {
    const rig = await createRig(true);
    const moments = [await switchOver(rig), await write(rig, "before the base")];
    rig.stoppedAgent = "a";
    await rig.archiveUpTo(Date.now());
    expect(await remainingGaps(rig, 0)).toBe(1);
    let chunks = 0;
    rig.onAnswer = (answer) => {
      if (answer.data !== undefined) chunks += 1;
      return answer;
    };
    rig.stoppedAgent = null;
    await expectRestored(rig, moments);
    expect(chunks).toBe(0);
  });
});
