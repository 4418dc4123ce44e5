import { describe, expect, test } from "vitest";
import { ChangeRecord, RECORD_LIMITS } from "./change-record.ts";
import { planResync, type TargetRecord } from "./decide-resync.ts";
import { type DirtySnapshot, NOTHING } from "./dirty-set.ts";

const bytes = (text: string): Uint8Array => Uint8Array.from(text, (c) => c.charCodeAt(0));
const pathsIn = (changes: DirtySnapshot | null): string[] =>
  (changes?.entries ?? []).map(({ path }) => String.fromCharCode(...path));

describe("a change record", () => {
  test("returns the changes since each point until a later point is settled", () => {
    const record = new ChangeRecord("");
    record.begin("x:0");
    record.changedDirectory(0, bytes("first"));
    record.begin("x:9");
    record.changedDirectory(0, bytes("second"));
    expect(pathsIn(record.since("x:0"))).toEqual(["first", "second"]);
    expect(pathsIn(record.since("x:9"))).toEqual(["second"]);
    record.settle("x:9");
    expect(record.since("x:0")).toBeNull();
    expect(pathsIn(record.since("x:9"))).toEqual(["second"]);
  });

  test("gives a reason for being unavailable before its first point and after it is lost", () => {
    const record = new ChangeRecord("was never in sync");
    record.changedDirectory(0, bytes("a"));
    expect(record.whyNone).toBe("was never in sync");
    record.begin("x:0");
    expect(record.whyNone).toBeNull();
    record.lose("disk failed");
    expect([record.whyNone, record.since("x:0")]).toEqual(["disk failed", null]);
    expect(record.all().everything).toBe(true);
  });

  test("records a file by inode if it loses a name after a change in an earlier generation", () => {
    const record = new ChangeRecord("");
    record.begin("x:0");
    record.changedFile(0, bytes("a"), { inode: 7 });
    record.begin("x:9");
    record.lostName(0, 7);
    record.lostName(0, 8);
    expect(record.since("x:9")?.sought).toEqual([{ tree: 0, inode: 7 }]);
  });

  test("tracks the whole directory on overflow, and bounds its number of points", () => {
    const record = new ChangeRecord("", { ...RECORD_LIMITS, entriesMax: 3 });
    record.begin("x:0");
    for (let at = 0; at < 5; at += 1) record.changedDirectory(0, bytes(`${at}`));
    expect(record.since("x:0")?.entries).toMatchObject([{ path: bytes(""), subtree: true }]);
    for (let at = 0; at < 40; at += 1) record.begin(`y:${at}`);
    expect(record.points.length).toBeLessThanOrEqual(16);
    expect(record.since("x:0")).toBeNull();
  });

  test("attributes all changes restored from a log to every point", () => {
    const record = new ChangeRecord("");
    const entry = { tree: 0, path: bytes("a"), listing: true, subtree: false };
    const changes = { ...NOTHING, entries: [{ ...entry, ranges: [], inodes: [] }] };
    record.restore(["x:0", "x:9"], changes);
    expect(pathsIn(record.since("x:0"))).toEqual(["a"]);
    expect(pathsIn(record.since("x:9"))).toEqual(["a"]);
  });
});

describe("planResync", () => {
  const own = new ChangeRecord("");
  own.begin("x:0");
  own.changedDirectory(0, bytes("ours"));
  const hot = new ChangeRecord("");
  hot.begin("");
  hot.changedDirectory(0, bytes("theirs"));
  const target: TargetRecord = { kind: "record", point: "x:0", hot: hot.all() };

  test.each([
    ["there is no record", { target: { kind: "none", why: "there is no record" } as const }],
    ["different checkpoints", { target: { ...target, point: "older:0" } }],
    ["the OS died", { own: new ChangeRecord("the OS died") }],
    ["overflowed", { target: { ...target, hot: { ...NOTHING, everything: true } } }],
  ])("plans a full resync with the reason: %s", (why, changed) => {
    const records = { own, target, ...changed };
    const plan = planResync(records.own, records.target);
    expect(plan).toMatchObject({ kind: "full", places: { everything: true } });
    expect(plan.why).toContain(why);
  });
});
