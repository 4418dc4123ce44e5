import { expect, test } from "vitest";
import { nextStep, type SourceState } from "./source-watch.ts";

const HOUR_MS = 3_600_000;
const released = (isMuted: boolean, heard: string, unclaimedMs = 0, releasedMs = unclaimedMs) =>
  ({
    phase: "released",
    isMuted,
    heard: new Set(heard.split(" ")),
    unclaimedMs,
    releasedMs,
  }) as SourceState;

test.each<[string, SourceState, string | null]>([
  ["waits for a job", { phase: "serving", silentMs: HOUR_MS }, null],
  ["has no job for hours", { phase: "serving", silentMs: 4 * HOUR_MS }, "exit"],
  ["is stopped", { phase: "stopped", silentMs: 5_000 }, null],
  ["is stopped, and has lost its node", { phase: "stopped", silentMs: 31_000 }, "resume"],
  ["hears its machine", released(true, "holder", 0, HOUR_MS), null],
  ["is called back", released(true, "return"), "unmute"],
  ["is called back while its machine runs", released(true, "return holder"), null],
  ["hears no machine", released(true, "", 96_000), "reclaim"],
  ["has its address back, and hears no node", released(false, "", 100 * HOUR_MS), null],
  ["has its address back, and hears its machine", released(false, "holder"), "mute"],
  ["is no longer needed", released(true, "holder switchOff"), "switchOff"],
  ["has missed that signal", released(true, "holder", 0, 73 * HOUR_MS), "switchOff"],
])("a server that %s", (_, state, step) => {
  expect(nextStep(state)).toBe(step);
});
