import { beforeEach, describe, expect, test } from "vitest";
import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";
import type { LocalMirror } from "#model/announcements/decide-announced.ts";
import type { MachineNotice } from "#model/quorum/peer-state.ts";
import { REBOOT as UNSCHEDULED } from "#model/testing/samples.ts";
import type { AnnouncedEvents } from "./announced-events.ts";
import { AnnouncementWatch, type CloudEventTarget } from "./announcement-watch.ts";

const REBOOT: AnnouncedEvent = { ...UNSCHEDULED, notBeforeMs: 600_000 };

class Module implements CloudEventTarget {
  here: LocalMirror = {
    role: "primary",
    successor: "node2",
    isHandingOver: false,
    isInMaintenance: false,
    isPeerGoing: false,
    patienceMs: 0,
  };
  lastNotice: MachineNotice | null = null;
  switchovers = 0;

  notice(notice: MachineNotice | null): void {
    this.lastNotice = notice;
    this.here = { ...this.here, patienceMs: notice?.patienceMs ?? 0 };
  }

  beginSwitchover(): string | null {
    this.switchovers += 1;
    return null;
  }
}

let events: readonly AnnouncedEvent[] | Error = [];
let shop: Module;
let texts: string[];
let acknowledged: string[];
let nowMs = 0;
beforeEach(() => {
  [events, texts, acknowledged, nowMs] = [[REBOOT], [], [], 0];
  shop = new Module();
  watch = null;
});

let watch: AnnouncementWatch | null;
/** Ends the watch's current pause. */
let resume: () => void;

/** Polls one second later, and resolves once the events have been applied. */
async function poll(modules = new Map<string, CloudEventTarget>([["shop", shop]])): Promise<void> {
  nowMs += 1000;
  const { promise: applied, resolve: onApplied } = Promise.withResolvers<void>();
  onPause = onApplied;
  if (watch !== null) {
    resume();
    return await applied;
  }
  const source: AnnouncedEvents = {
    cloud: "azure",
    machineId: "vm1",
    pauseMs: 1000,
    poll: async () => {
      if (events instanceof Error) throw events;
      return events;
    },
    acknowledge: async ({ id }) => void acknowledged.push(id),
  };
  watch = new AnnouncementWatch({
    source,
    modules: () => modules,
    nowUnixMs: () => nowMs,
    signal: new AbortController().signal,
    emit: (_moduleId, { text }) => texts.push(text),
    pause: async () => {
      const { promise, resolve } = Promise.withResolvers<void>();
      resume = resolve;
      onPause();
      await promise;
    },
  });
  void watch.follow();
  await applied;
}
let onPause: () => void;

describe("an announced reboot", () => {
  test("causes a switchover, and is acknowledged only after it", async () => {
    await poll();
    await poll();
    expect(shop).toMatchObject({ switchovers: 1, lastNotice: { isGoing: true } });
    expect(acknowledged).toEqual([]);
    shop.here = { ...shop.here, role: "secondary", successor: null };
    await poll();
    await poll();
    expect(acknowledged).toEqual(["1"]);
    events = [];
    await poll();
    expect(shop.lastNotice).toBeNull();
    expect(texts.at(-1)).toBe("Reboot has finished or was cancelled");
  });

  test("waits for every module", async () => {
    const mail = new Module();
    shop.here = { ...shop.here, role: "secondary" };
    await poll(
      new Map([
        ["mail", mail],
        ["shop", shop],
      ]),
    );
    expect([mail.switchovers, acknowledged]).toEqual([1, []]);
  });

  test("retries the switchover while there is no successor, and is logged once", async () => {
    shop.here = { ...shop.here, successor: null };
    await poll();
    await poll();
    expect([shop.switchovers, texts.length]).toEqual([0, 1]);
    shop.here = { ...shop.here, successor: "node2" };
    await poll();
    expect(shop.switchovers).toBe(1);
  });
});

test("a failing metadata service keeps the known events, and is logged once", async () => {
  events = [{ ...REBOOT, impact: "pause" }];
  await poll();
  const { lastNotice } = shop;
  expect(lastNotice?.patienceMs).toBeGreaterThan(0);
  events = new Error("timed out");
  await poll();
  await poll();
  expect(shop.lastNotice).toEqual(lastNotice);
  expect(texts.filter((text) => text.includes("timed out"))).toHaveLength(1);
});
