import { expect, test } from "vitest";
import type { ProcessIo } from "../../platform/proc/process-io.ts";
import { systemTimers } from "../../platform/timers.ts";
import type { Leftover } from "./application-processes.ts";
import { ensureStopped } from "./ensure-stopped.ts";

/** The steps taken against a process that disappears after `killsNeeded` attempts. */
async function escalationSteps(
  killsNeeded: number,
  isDelivered: boolean,
): Promise<readonly string[]> {
  const log: string[] = [];
  let kills = 0;
  const kill = async (): Promise<boolean> => {
    kills += 1;
    log.push("kill");
    return isDelivered;
  };
  const force = async () => {
    log.push("force");
    return "succeeded" as const;
  };
  await ensureStopped(
    { result: "failed", force },
    {
      timers: { after: (_, fire) => systemTimers.after(0, fire) },
      stopTimeoutMs: 60_000,
      leftovers: async () => (kills < killsNeeded ? [{ name: "db", kill }] : []),
      isClosed: () => false,
      log: () => undefined,
      onBlocked: (names) => log.push(`blocked by ${names}`),
    },
  );
  return log;
}

test("a failed stop script is rerun with force even if no process is left", async () => {
  expect(await escalationSteps(0, true)).toEqual(["force"]);
});

test("a process that cannot be killed blocks the stop and is reported until it exits", async () => {
  expect(await escalationSteps(3, false)).toEqual([
    "force",
    "kill",
    "kill",
    "blocked by db",
    "kill",
    "blocked by null",
  ]);
});

test("a killed process that is stuck in the kernel does not block the stop", async () => {
  expect(await escalationSteps(Number.POSITIVE_INFINITY, true)).toEqual(["force", "kill"]);
});

/** The second at which a process that exits at `exitMs` is killed after a stop script, or null. */
async function killTime(
  exitMs: number,
  stateAt: (nowMs: number) => Partial<Leftover>,
): Promise<number | null> {
  let nowMs = 0;
  let killedAtSeconds: number | null = null;
  const kill = async (): Promise<boolean> => {
    killedAtSeconds = Math.floor(nowMs / 1000);
    return true;
  };
  const after = (delayMs: number, fire: () => void) => {
    nowMs += delayMs;
    return systemTimers.after(0, fire);
  };
  await ensureStopped(
    { result: "succeeded", force: null },
    {
      timers: { after },
      stopTimeoutMs: 60_000,
      leftovers: async () => (nowMs < exitMs ? [{ name: "db", kill, ...stateAt(nowMs) }] : []),
      isClosed: () => false,
      log: () => undefined,
      onBlocked: () => undefined,
    },
  );
  return killedAtSeconds;
}

test.each([
  [40_000, false],
  [Number.POSITIVE_INFINITY, true],
])("a unit that systemd stops in %d ms is killed: %s", async (stopMs, expected) => {
  expect((await killTime(stopMs, () => ({ isStopping: true }))) !== null).toBe(expected);
});

test.each([
  ["flushes for 40 s and exits", 40_000, 40_000, null],
  ["is idle", 0, Number.POSITIVE_INFINITY, 10],
  ["writes only as the stop begins", 1_000, Number.POSITIVE_INFINITY, 10],
  ["hangs after flushing for 20 s", 20_000, Number.POSITIVE_INFINITY, 25],
  ["never stops writing", Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY, 70],
])("SIGKILL is timed by the writes of a process that %s", async (_, writeMs, exitMs, expected) => {
  const writing = (nowMs: number) => ({ io: wrote(Math.min(nowMs, writeMs), 10_000) });
  expect(await killTime(exitMs, writing)).toBe(expected);
});

function wrote(calls: number, bytesPerCall: number): ProcessIo {
  const writes = { calls: Math.floor(calls), bytes: Math.floor(calls) * bytesPerCall };
  return { writes, ownWrites: writes, diskBytes: 0, isBlocked: false };
}
const IDLE = wrote(0, 0);

test.each<[string, number | null, (nowMs: number) => ProcessIo]>([
  ["is idle", 12, () => IDLE],
  ["logs 100 lines a second", 12, (ms) => wrote(ms / 10, 120)],
  ["rewrites a status file", 12, (ms) => ({ ...wrote(ms / 10, 30), diskBytes: 409.6 * ms })],
  ["polls with ps", 12, (ms) => ({ ...IDLE, writes: wrote(ms / 250, 4_096).writes })],
  ["writes a page every 2 s", null, (ms) => wrote(ms / 2_000, 8_192)],
  ["begins to flush on SIGTERM", null, (ms) => wrote(Math.max(0, ms - 11_000), 8_192)],
  ["writes a mapped file", null, (ms) => ({ ...IDLE, diskBytes: 1_000 * ms })],
  ["waits in one long fsync", null, () => ({ ...IDLE, isBlocked: true })],
])("a process that outlasts SIGTERM and %s is killed at second %s", async (_, expected, ioAt) => {
  const terminate = (): void => undefined;
  expect(await killTime(50_000, (nowMs) => ({ io: ioAt(nowMs), terminate }))).toBe(expected);
});
