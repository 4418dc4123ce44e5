/** Every run must register the same tests, so that the summary can count those that it leaves out. */
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseDurations } from "./rotation.ts";
import { filesOf, STAGES } from "./stages.ts";

const staged = new Set(STAGES.flatMap(filesOf));
const files = globSync("**/*.{ts,tsx}", { exclude: ["node_modules", "dist"] });
const sources = files
  .filter((file) => /test/.test(file) && !/^test\/run|^model\/testing\/length/.test(file))
  .map((file) => ({ file, text: readFileSync(file, "utf8") }));

test("every test file belongs to a stage", () => {
  expect(files.filter((file) => /\.test\.tsx?$/.test(file) && !staged.has(file))).toEqual([]);
});

test("the table of durations names only existing files", () => {
  const rows = parseDurations(readFileSync(new URL("durations.tsv", import.meta.url), "utf8"));
  expect(rows.filter(({ file }) => !staged.has(file))).toEqual([]);
});

test.each([
  [
    "asks for the kind of run",
    /env\W+MIRRORFARM_LONG|\bIS_LONG\b/,
    'process.env["MIRRORFARM_LONG"]',
  ],
  [
    "registers tests under a top-level condition",
    /^if \(.*\)( \{)?\s+(test|describe)\w*[.(]/m,
    "if (isRoot) {\n  test(",
  ],
  [
    "returns before it registers a test",
    /^( +)if \(.*\) return;\n+\1(test|describe)\w*[.(]/m,
    "  if (!isRoot) return;\n\n  test(",
  ],
  [
    "chooses tests by the length of the run",
    /\b(if |runIf|skipIf|each)\(\s*.*shortOrLong/,
    "test.each(ROWS.slice(shortOrLong(1, 0)))",
  ],
])("no test file %s", (_, pattern, example) => {
  expect(example).toMatch(pattern);
  const offenders = sources.filter(({ text }) => pattern.test(text)).map(({ file }) => file);
  expect(offenders, "use EXTRA, PART or LONG of model/testing/length.ts, or skipIf").toEqual([]);
});

test("no test decides by its uid, which says nothing about root's capabilities in a container", () => {
  const offenders = sources
    .filter(
      ({ file, text }) =>
        staged.has(file) && /(gete?uid\?\.|If\(effectiveUid)\(\) [!=]== 0/.test(text),
    )
    .map(({ file }) => file);
  expect(offenders, "use IS_PRIVILEGED of node-agent/platform/testing/privileges.ts").toEqual([]);
});

test("the set-up knows the packages of every stage", () => {
  const args = ["packaging/setup.mjs", "--stages", "--list", ...STAGES.map(({ name }) => name)];
  expect(spawnSync(process.execPath, args, { encoding: "utf8" })).toMatchObject({
    status: 0,
    stderr: "",
  });
});
