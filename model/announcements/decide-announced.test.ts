import { describe, expect, test } from "vitest";
import { REBOOT as UNSCHEDULED } from "../testing/samples.ts";
import type { AnnouncedEvent } from "./announced-event.ts";
import {
  decideAnnounced,
  LEAD_MS,
  type LocalFarm,
  type LocalMirror,
  type LocalModule,
} from "./decide-announced.ts";

const NOW_MS = 1_800_000_000_000;
const PRIMARY: LocalMirror = {
  role: "primary",
  successor: "node2",
  isHandingOver: false,
  isInMaintenance: false,
  isPeerGoing: false,
  patienceMs: 0,
};
const SECONDARY: LocalMirror = { ...PRIMARY, role: "secondary", successor: null };
const REBOOT: AnnouncedEvent = { ...UNSCHEDULED, notBeforeMs: NOW_MS + 600_000 };
const FREEZE: AnnouncedEvent = { ...REBOOT, impact: "pause", name: "Freeze", lastsMs: 9000 };

const decide = (event: AnnouncedEvent, local: LocalModule, nowMs = NOW_MS) =>
  decideAnnounced(event, local, NOW_MS, nowMs);

describe("a scheduled reboot", () => {
  const NOTHING = { switchOver: false, mayBegin: false, isGoing: true, patienceMs: 0 };

  test.each<[string, LocalModule, change: Partial<typeof NOTHING>, why: RegExp]>([
    [
      "causes no switchover to a copy in doubt",
      { ...PRIMARY, doubt: "unverified" },
      {},
      /staying primary because the copies have not been verified/,
    ],
    ["of a primary causes a switchover", PRIMARY, { switchOver: true }, /switching over to node2/],
    ["of a secondary is approved", SECONDARY, { mayBegin: true }, /can proceed/],
  ])("%s", (_, local, change, reason) => {
    const decision = decide(REBOOT, local);
    expect(decision).toMatchObject({ ...NOTHING, ...change });
    expect(decision.reason).toMatch(reason);
  });

  const BOTH_GOING = /also has a scheduled outage/;
  test.each<[string, Partial<LocalMirror>, why: RegExp]>([
    ["during the switchover", { isHandingOver: true }, /in progress/],
    ["without a successor", { successor: null }, /in sync and ready/],
    ["if the secondary also reboots", { successor: null, isPeerGoing: true }, BOTH_GOING],
    ["in maintenance", { isInMaintenance: true }, /maintenance/],
    ["if the primary also reboots", { ...SECONDARY, isPeerGoing: true }, BOTH_GOING],
  ])("is not approved and causes no switchover %s", (_, change, reason) => {
    const decision = decide(REBOOT, { ...PRIMARY, ...change });
    expect(decision).toMatchObject(NOTHING);
    expect(decision.reason).toMatch(reason);
  });

  test("that is weeks ahead causes no switchover until shortly before", () => {
    const later = { ...REBOOT, notBeforeMs: NOW_MS + 14 * 86_400_000 };
    expect(decide(later, PRIMARY)).toMatchObject({ switchOver: false, isGoing: false });
    expect(decide(later, PRIMARY).reason).toContain("20 minutes earlier");
    const near = later.notBeforeMs - LEAD_MS;
    expect(decide(later, PRIMARY, near).switchOver).toBe(true);
  });

  test("without a start time causes an immediate switchover", () => {
    expect(decide({ ...REBOOT, notBeforeMs: null }, PRIMARY).switchOver).toBe(true);
  });

  test("is ignored once it is an hour overdue", () => {
    const decision = decide(REBOOT, PRIMARY, NOW_MS + 600_000 + 3_600_001);
    expect(decision).toMatchObject({ switchOver: false, isGoing: false });
  });
});

describe("a scheduled pause", () => {
  test("keeps the primary and extends failure detection to twice the announced duration", () => {
    expect(decide(FREEZE, PRIMARY)).toMatchObject({ switchOver: false, patienceMs: 18_000 });
    expect(decide({ ...FREEZE, lastsMs: null }, PRIMARY).patienceMs).toBe(20_000);
    expect(decide({ ...FREEZE, lastsMs: 1 }, PRIMARY).patienceMs).toBe(10_000);
    expect(decide({ ...FREEZE, lastsMs: 1e9 }, PRIMARY).patienceMs).toBe(60_000);
  });

  test("is approved only after the peers have the extended timeout", () => {
    expect(decide(FREEZE, PRIMARY).mayBegin).toBe(false);
    expect(decide(FREEZE, { ...PRIMARY, patienceMs: 18_000 }).mayBegin).toBe(true);
  });

  test("of a secondary is approved at once", () => {
    expect(decide(FREEZE, SECONDARY)).toMatchObject({ patienceMs: 0, mayBegin: true });
  });
});

describe("a farm node", () => {
  const FARM: LocalFarm = {
    role: "farm",
    isServing: true,
    isInMaintenance: false,
    drainMs: 15_000,
    drainedMs: null,
  };

  test.each<[title: string, local: LocalFarm, isGoing: boolean, mayBegin: boolean]>([
    ["drains before a reboot", FARM, true, false],
    ["delays the reboot while it drains", { ...FARM, drainedMs: 14_999 }, true, false],
    ["approves the reboot after the drain", { ...FARM, drainedMs: 15_000 }, true, true],
    ["approves the reboot if it is not serving", { ...FARM, isServing: false }, false, true],
    ["does not drain in maintenance", { ...FARM, isInMaintenance: true }, false, false],
  ])("%s", (_, local, isGoing, mayBegin) => {
    const decision = { isGoing, mayBegin, switchOver: false, patienceMs: 0 };
    expect(decide(REBOOT, local)).toMatchObject(decision);
  });

  test("serves until shortly before an event that cannot be acknowledged", () => {
    const other = { ...REBOOT, isAcknowledgeable: false };
    expect(decide(other, FARM)).toMatchObject({ isGoing: false, mayBegin: false });
    expect(decide(other, FARM, NOW_MS + 556_000).isGoing).toBe(true);
  });

  test("keeps serving before a pause", () => {
    expect(decide(FREEZE, FARM)).toMatchObject({ isGoing: false, mayBegin: true });
  });
});

test("an advisory event causes no action", () => {
  const decision = decide({ ...REBOOT, impact: "risk" }, PRIMARY);
  expect(decision).toMatchObject({ switchOver: false, isGoing: false, mayBegin: false });
});
