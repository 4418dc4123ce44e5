import { expect, test } from "vitest";
import { conditionOf, crontabAt } from "./cron-jobs.ts";
import * as copy from "./job-copy.ts";

const PATH = "/var/spool/cron/crontabs/root";
const OFF = "#mirrorfarm-shop# ";
const divide = (text: string, path = PATH) =>
  copy.divide(crontabAt(path, text), "shop", ({ command }) => command.includes("shop"));
const parts = (text: string) => [{ path: PATH, text }];

test.each([
  [PATH, "# f\xfcr den Shop\nSHELL=/usr/bin/python3\n\n@daily shop\n"],
  [PATH, "A=1\n@daily shop\n@daily backup\n# note\n@hourly shop 2\n"],
  ["/etc/cron.daily/shop", "#!/usr/bin/python3\nshop()\n"],
])("commenting the jobs of %s out and in again restores each byte: %#", (path, text) => {
  const own = copy.partOf(divide(text, path));
  const off = copy.withParts(divide(text, path), own, "shop", false);
  expect(off.split("\n").filter((line) => /^[^#].*shop/.test(line))).toEqual([]);
  expect(copy.withParts(divide(off, path), own, "shop", true)).toBe(text);
});

test("a new copy replaces the old jobs, and keeps the node's own with their variables", () => {
  const standby = divide(`A=1\n@daily backup\n${OFF}@daily old\n`);
  expect(copy.withParts(standby, parts("B=2\n@daily new\n"), "shop", false)).toBe(
    `A=1\n@daily backup\n${OFF}B=2\n${OFF}@daily new\n`,
  );
  expect(copy.withParts(standby, [], "shop", false)).toBe("A=1\n@daily backup\n");
});

test("a job that a deploy adds again while it is commented out runs once", () => {
  const stopped = divide(`${OFF}@daily shop\n@daily shop\n`);
  expect(copy.withParts(stopped, copy.partOf(stopped), "shop", true)).toBe("@daily shop\n");
});

test("a crontab does not grow with each switchover", () => {
  const texts = ["A=1\n@daily one\n# mine\n@daily shop\n", "A=2\nB=3\n@daily two\n"];
  const rounds = Array.from({ length: 6 }, (_, round) => {
    const [from, to] = [round % 2, (round + 1) % 2];
    const own = copy.partOf(divide(texts[from] ?? ""));
    texts[to] = copy.withParts(divide(texts[to] ?? ""), own, "shop", true);
    return [...texts];
  });
  expect(rounds[5]).toEqual(rounds[3]);
  expect(texts[1]).toContain("# mine\n");
  expect(texts[1]).toMatch(/A=1\n(?!.*A=2).*@daily shop/s);
});

const [A, B, C] = [parts("@daily a\n"), parts("@daily b\n"), parts("@daily c\n")];
test.each([
  ["a standby follows a change", false, [A, A], [B, A], B, []],
  ["a standby follows a deletion", false, [A, A], [[], A], [], []],
  ["a primary keeps its change", true, [B, A], [A, A], B, []],
  ["a new standby gives a primary nothing", true, [A, A], [B, undefined], A, []],
  ["a primary takes the former primary's last change", true, [A, A], [B, A], B, []],
  ["the former primary keeps that change meanwhile", false, [B, A], [A, A], B, []],
  ["a primary without a copy takes it", true, [[], undefined], [A, undefined], A, []],
  ["if both have changed, the former primary's job is kept apart", false, [B, A], [C, A], C, B],
] as const)("%s", (_, isPrimary, own, peer, expected, unsent) => {
  const [ours, theirs] = [own, peer].map(([parts, base]) => ({ parts: [...parts], base }));
  if (ours === undefined || theirs === undefined) throw new Error("no copy");
  expect(copy.nextCopy(ours, theirs, isPrimary)).toMatchObject({ parts: expected, unsent });
});

test("the form of 0.5.0, which names the owner of a user's crontab, converts back", () => {
  const part = { path: PATH, text: "PATH=/x\n* * * * * root run\n" };
  const older = { path: PATH, text: `PATH=/x\n* * * * * root ${conditionOf("shop")} root run\n` };
  expect(copy.fromConditional(older, "shop")).toEqual(part);
});
