/**
 * A seeded model of a module's history. After each random event, it restores a random time that the
 * listing calls restorable, and compares the files with those that it saw at that time.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { assert, expect } from "vitest";
import type { Period } from "#model/backup/restore-point.ts";
import { randomOf } from "../../../storage/resync/testing/random-writer.ts";

const EVENTS = [
  "write",
  "changePaths",
  "restart",
  "failOver",
  "interruptRestore",
  "expire",
] as const;

/** A digest of each replicated directory, in the order in which they were added. */
export type Digests = readonly string[];

export type World = {
  write(seed: number): Promise<void>;
  /** Adds or removes directories at the end of the list. */
  changePaths(count: number): Promise<void>;
  restart(): Promise<void>;
  failOver(): Promise<void>;
  /** Crashes in a restore to that time, and then brings it to its end. `choice` is from 0 to 1. */
  interruptRestore(atMs: number, choice: number): Promise<void>;
  /** Lets time pass, and takes a base. */
  expire(): Promise<void>;
  restoreInPlace(atMs: number): Promise<void>;
  /** Returns what the new machines have. */
  restoreOnEmptyMachines(atMs: number): Promise<Digests>;
  /** Resolves once the present time is restorable. */
  awaitArchive(): Promise<void>;
  periods(): Promise<readonly Period[]>;
  digests(): Promise<Digests>;
  /** The clock by which backups expire, and the age up to which none may. */
  retention(): { readonly nowMs: number; readonly ageMs: number };
};

/** A time in which the files did not change. */
type Quiet = {
  readonly fromMs: number;
  readonly toMs: number;
  readonly digests: Digests;
  readonly seenMs: number;
};

/** Returns the events, for the log. */
export async function runSequence(world: World, seed: number, steps: number): Promise<string[]> {
  const random = randomOf(seed);
  const below = (bound: number): number => Math.floor(random() * bound);
  const history: Quiet[] = [];
  const trace: string[] = [];
  const covers = (periods: readonly Period[], atMs: number): boolean =>
    periods.some(({ isGap, fromMs, toMs }) => !isGap && fromMs <= atMs && atMs <= toMs);
  const writeAndRecord = async (): Promise<Digests> => {
    await world.write(1 + below(2 ** 30));
    const [digests, seenMs] = [await world.digests(), world.retention().nowMs];
    const fromMs = Date.now() + 5;
    await sleep(20);
    const toMs = Date.now() - 5;
    await world.awaitArchive();
    history.push({ fromMs, toMs, digests, seenMs });
    return digests;
  };
  const choose = async (): Promise<{ atMs: number; digests: Digests }> => {
    const [periods, { nowMs, ageMs }] = [await world.periods(), world.retention()];
    const lost = history.filter(
      ({ toMs, seenMs }) => nowMs - seenMs < ageMs && !covers(periods, toMs),
    );
    expect(lost, `seed ${seed}: no recent time expires (${trace})`).toEqual([]);
    const times = history
      .map(({ fromMs, toMs, digests }) => ({ atMs: fromMs + below(toMs - fromMs), digests }))
      .filter(({ atMs }) => covers(periods, atMs));
    const time = times[below(times.length)];
    assert(time, `seed ${seed}: a time is restorable (${trace})`);
    return time;
  };
  const expectRestored = async (wanted: Digests, before: Digests): Promise<void> =>
    expect(await world.digests(), `seed ${seed}: ${trace}`).toEqual(
      before.map((kept, at) => wanted[at] ?? kept),
    );

  await world.awaitArchive();
  await writeAndRecord();
  for (let step = 0; step < steps; step += 1) {
    const event = EVENTS[below(EVENTS.length)] ?? "write";
    trace.push(event);
    const before = await world.digests();
    if (event === "changePaths") await world.changePaths(1 + ((before.length + below(2)) % 3));
    else if (event === "interruptRestore") {
      const { atMs, digests } = await choose();
      await world.interruptRestore(atMs, random());
      await expectRestored(digests, before);
    } else if (event !== "write") await world[event]();
    await world.awaitArchive();
    const present = await writeAndRecord();
    const { atMs, digests } = await choose();
    const isInPlace = random() < 0.6;
    trace.push(isInPlace ? "in place" : "on empty machines");
    if (isInPlace) {
      await world.restoreInPlace(atMs);
      await expectRestored(digests, present);
    } else
      expect(await world.restoreOnEmptyMachines(atMs), `seed ${seed}: ${trace}`).toEqual(digests);
  }
  return trace;
}
