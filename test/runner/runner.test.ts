import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { assert, describe, expect, test } from "vitest";
import { folderForTest } from "../setup/temporary-folder.ts";
import { History } from "./history.ts";
import { emptyResult, type Job, keyOf, type Result } from "./job.ts";
import { type Machine, remedyFor, stagesNotRun } from "./machine.ts";
import { parseDurations, refreshDurations, slicesOf } from "./rotation.ts";
import { mayRepeat, nextBatch } from "./schedule.ts";
import { STAGES } from "./stages.ts";
import { summaryOf } from "./summary.ts";

function job(name = "lab", selection = "main"): Job {
  const stage = STAGES.find((one) => one.name === name);
  assert(stage);
  return { stage, file: "a.test.ts", selection };
}
const result = (values: Partial<Result>): Result => ({ ...emptyResult(job()), ...values });
const USER: Machine = { isLinux: true, isPrivileged: false, rootLacks: null };
const failures = [{ name: "it saves", errors: ["expected 1 to be 2"] }];

describe("the summary", () => {
  test("names failures, and counts the tests that no job of their file selected", () => {
    const core = result({ registered: 10, passed: 2, wallSeconds: 70, cpuSeconds: 9 });
    const part = result({ registered: 10, passed: 3, failures, skipped: ["c (optional: g++)"] });
    expect(summaryOf([core, part], [result({ failures })], [], USER)).toEqual([
      "lab           70 s     9 s CPU  5 passed, 1 failed, 3 left out",
      "",
      "WITHOUT: lab: c (optional: g++)",
      "UNSTEADY: lab: a.test.ts: it saves: expected 1 to be 2",
      "FAILED: lab: a.test.ts: it saves: expected 1 to be 2",
      "5 passed, 1 failed, 3 left out",
    ]);
  });

  test("ends with the skipped tests by requirement, and the command that runs them", () => {
    const results = [
      result({ skipped: ["a (needs root)", "b (needs root)", "c"] }),
      result({ stage: "browser", skipped: ["d (needs Chromium)"] }),
    ];
    expect(summaryOf(results, [], ["posix (needs root)"], USER).at(-1)).toBe(
      "NOT RUN: 2 tests of lab (needs root), 1 test of lab (skipped), 1 test of browser (needs Chromium), posix (needs root). To run what needs root: sudo npm test -- lab posix",
    );
  });
});

test.each([
  ["test/system/systemd/fence", "Test timed out", 1, false],
  ["test/system/browser/playground", "expected 12 to be 13", 1, false],
  ["node-agent/storage/engine/pair", "Test timed out", 1, false],
  ["test/system/contract/store", "expected 2 to be 1", 1, false],
  ["test/system/contract/store", "Test timed out", 1, true],
  ["test/system/browser/pages", "expected 12 to be 13", 4, true],
  ["test/system/browser/pages", "expected 12 to be 13", 5, false],
  ["console/a", "stopped after 40 minutes", 1, false],
  ["console/a", "unhandled: closed", 1, false],
])("%s with the error %j in %i files is repeated: %s", (file, error, count, isRepeated) => {
  const failed = result({ file, failures: [{ name: "one", errors: [error] }] });
  expect(mayRepeat(Array(count).fill(failed))).toBe(isRepeated);
});

test.each([
  [job(), [job(), job("sim")], true],
  [job(), [job(), job()], false],
  [job("posix"), [job("sim")], false],
  [job("unit"), [job("check"), job("smoke")], false],
  [job("unit"), [job("check")], true],
  [job("install"), [job("clouds")], false],
  [job("lab", "(runs alone)"), [job()], false],
  [job(), [job("lab", "(runs alone)")], false],
  [job("lab", "(runs alone)"), [], true],
])("a job starts only beside jobs that leave room for it (%#)", (next, running, starts) => {
  expect(
    nextBatch(
      [[next]],
      running.map((one) => [one]),
      2,
    ) !== undefined,
  ).toBe(starts);
});

describe("a machine", () => {
  const jobs = [
    job("check"),
    { ...job("unit"), file: "model/quorum/record.test.ts" },
    { ...job("unit"), file: "node-agent/platform/linux/adapters.test.ts" },
    job("smoke"),
    job("lab"),
  ];

  test.each<[Partial<Machine>, string[]]>([
    [{ isPrivileged: true }, []],
    [{ rootLacks: "CAP_SYS_ADMIN" }, ["lab (needs root)"]],
    [
      { isLinux: false },
      ["1 file of unit (needs Linux)", "smoke (needs Linux)", "lab (needs Linux)"],
    ],
  ])("with %j leaves out %j", (machine, expected) => {
    expect(stagesNotRun(jobs, { ...USER, ...machine })).toEqual(expected);
  });

  test("whose root lacks capabilities is not advised to use sudo", () => {
    expect(remedyFor("lab (needs root)", { ...USER, rootLacks: "CAP_SYS_ADMIN" })).toBe(
      ". Root lacks CAP_SYS_ADMIN here. To run the rest, use the dev container in .devcontainer",
    );
  });
});

describe("the rotation", () => {
  const rows = (...seconds: number[]): Result[] =>
    seconds.map((extraSeconds) => result({ selection: `${extraSeconds}`, extraSeconds }));

  test("balances the slices, gives a long job its own, and omits one that is too long", () => {
    const slices = slicesOf([job()], rows(0, 60, 90, 150, 180, 420, 5_000));
    expect(slices.map((jobs) => jobs.map(({ selection }) => selection).join())).toEqual([
      "420",
      "180,60",
      "150,90",
    ]);
  });

  test("saves no commit in the table", () => {
    const pass = { ...result({ extraSeconds: 5, wallSeconds: 7 }), commit: "1a2b3c4" };
    expect(refreshDurations([], [pass], ["a.test.ts"])).toBe(
      "extra\twall\tcpu\tfile\tselection\n5\t7\t-\ta.test.ts\tmain\n",
    );
  });

  test("takes new times only from passes, and forgets removed parts and files", () => {
    const old = [...rows(1, 2, 3), result({ file: "gone", extraSeconds: 4 })];
    const results = [
      result({ parts: ["1", "2"] }),
      result({ selection: "1", extraSeconds: 10 }),
      result({ selection: "2", extraSeconds: 20, failures }),
    ];
    const table = parseDurations(refreshDurations(old, results, ["a.test.ts"]));
    expect(table.map((row) => `${keyOf(row)}: ${row.extraSeconds}`)).toEqual([
      "a.test.ts > 1: 10",
      "a.test.ts > 2: 2",
    ]);
  });
});

test("a job is due again after a new commit, a failure or a skipped test, also after torn writes", () => {
  const path = join(folderForTest("history-"), "results");
  const after = (commit: string, values: Partial<Result>): string => {
    appendFileSync(path, '\n{"stage":');
    new History(path, commit).add({ ...result(values), commit, log: "a.log" });
    return new History(path, "new").lineOf(job()).replace(/ +/g, " ");
  };
  expect(after("old", {})).toBe("due old a.test.ts");
  expect(after("new", { skipped: ["a (needs root)"] })).toBe("due old a.test.ts");
  expect(after("new", {})).toBe("passed new a.test.ts");
  expect(after("new", { failures })).toBe("FAILED new a.test.ts (a.log)");
  expect(after("new", {})).toBe("UNSTEADY new a.test.ts (a.log)");
});
