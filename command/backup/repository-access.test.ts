import { afterEach, expect, test, vi } from "vitest";
import { parseTypedTime } from "#model/backup/typed-time.ts";
import { timeText } from "../shared/terminal.ts";
import { parseKey, parseTime } from "./repository-access.ts";
import { backupTimeText, zoneOf } from "./time-zone.ts";

const AT_MS = Date.UTC(2026, 11, 27, 14, 5);

test.each([
  "2026-12-27 14:05",
  "2026-12-27T14:05:00.000Z",
  "2026-12-27 14:05 UTC",
  "2026-12-27 15:05:00.000123+01",
  "2026-12-27T09:05-0500",
  "1h ago",
  "60 minutes ago",
  "0h59m 60s",
  "14:05",
  "15:05+01:00",
])("--at accepts %s", (text) => expect(parseTime(text, AT_MS + 3_600_000, true)).toBe(AT_MS));

test.each([
  "",
  "1405",
  "14:65",
  "1 month ago",
  "1.5h",
  "2026-12-27-14:05",
  "2026-12-27-14:00",
  "14:05-14:10",
  "Z",
  "01/02/2026",
  "2026-02-30",
  "2026-13-01",
  "2026-12-27 25:00",
])("--at %j is invalid", (text) => expect(parseTime(text, AT_MS, true)).toBeNull());

test("a time in whole seconds includes that second", () => {
  expect(parseTime("2026-12-27 14:05:00 UTC", 0, false)).toBe(AT_MS + 999);
});

test("a key file may repeat its key, but not hold two keys or none", () => {
  expect(["a key\r\n\r\na key\n", "one\ntwo\n", "\n"].map(parseKey)).toEqual(["a key", null, null]);
});

afterEach(() => void vi.unstubAllEnvs());

test("a time of day that is still to come means yesterday", () => {
  expect(parseTime("14:05", AT_MS + 86_000_000, true)).toBe(AT_MS);
});

test.each(["Europe/Berlin", "America/St_Johns", "Australia/Lord_Howe", "JST-9", "UTC"])(
  "in %s, every printed time of a year reads back as the same instant",
  (zone) => {
    vi.stubEnv("TZ", zone);
    const misread = [];
    const texts = {
      backupTimeText: (atMs: number) => backupTimeText(atMs, { isUtc: false }),
      timeText: (atMs: number) => timeText(atMs, false),
    };
    const local = zoneOf(false);
    for (let atMs = Date.UTC(2026, 0, 1); atMs < Date.UTC(2027, 0, 1); atMs += 1_700_001) {
      if (local(atMs - 7_200_000) === local(atMs + 7_200_000) && atMs % 500 !== 0) continue;
      for (const text of Object.values(texts))
        if (parseTime(text(atMs), AT_MS, false) !== atMs) misread.push(text(atMs));
    }
    expect(misread).toEqual([]);
  },
);

test.each([
  [
    "2026-10-25 02:30",
    "occurs twice",
    '"2026-10-25 02:30:00.000+02:00" or "2026-10-25 02:30:00.000+01:00"',
  ],
  [
    "2026-03-29 02:30",
    "does not exist",
    '"2026-03-29 01:30:00.000+01:00" or "2026-03-29 03:30:00.000+02:00"',
  ],
])("%s %s in Berlin, and the error names the choices", (text, problem, choices) => {
  vi.stubEnv("TZ", "Europe/Berlin");
  const time = parseTypedTime(text, AT_MS, zoneOf(false));
  expect(time).toEqual({ ok: false, error: expect.stringContaining(problem) });
  expect(time).toEqual({ ok: false, error: expect.stringContaining(choices) });
});

test.each([":Europe/Berlin", "/usr/share/zoneinfo/Europe/Berlin", "UTC-2"])(
  "TZ=%s is read",
  (zone) => {
    vi.stubEnv("TZ", zone);
    expect(backupTimeText(Date.UTC(2026, 6, 1), { isUtc: false })).toBe(
      "2026-07-01 02:00:00.000+02:00",
    );
  },
);

test.each(["Europe/Berln", "CET-1CEST,M3.5.0,M10.5.0/3", "<+0530>-5:30"])(
  "TZ=%s is an error for a local time only",
  (zone) => {
    vi.stubEnv("TZ", zone);
    expect(() => parseTime("2026-12-27 14:05", AT_MS, false)).toThrow("cannot read the time zone");
    expect(parseTime("2026-12-27 14:05Z", AT_MS, false)).toBe(AT_MS);
  },
);
