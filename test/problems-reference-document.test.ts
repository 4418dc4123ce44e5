/** Checks the commands in the table of problems and in the help's examples, and generates docs/reference/problems.md from it. */

import { expect, test } from "vitest";
import { redactor } from "#model/diagnostics/redact.ts";
import { PLAN_FINDINGS } from "#model/problems/plan-table.ts";
import { codeOf, hasTrait } from "#model/problems/problem.ts";
import { PROBLEMS, type Row } from "#model/problems/table.ts";
import { buildProgram } from "../command/command-tree.ts";
import { EXAMPLES } from "../command/help/layout.ts";
import { PROGRAMS } from "../command/programs.ts";
import { processTerminal } from "../command/shared/terminal.ts";

const rowsOf = (table: Record<string, Row>) =>
  Object.entries(table).map(([key, row]) => ({
    ...row,
    key,
    impact:
      row.impact === "none" && hasTrait("rulesOutProtected")({ code: codeOf(key) })
        ? "none, but Unprotected"
        : row.impact,
    remedy: row.remedy
      .replace("{ids}", "--uid UID --gid GID")
      .replace(/\{(\w+?)(?:Id)?\}/g, (_, name: string) => name.toUpperCase()),
  }));
const ROWS = rowsOf(PROBLEMS);
const COMMANDS = new Set(ROWS.flatMap(({ remedy }) => remedy.match(/mirrorfarm [^`]*/g) ?? []));
/** For the arguments that the parser validates. */
const SAMPLES: Record<string, string> = { UID: "105", GID: "111", DRIVER: "aws-secondary-ip" };

const EXAMPLE_COMMANDS = Object.entries(EXAMPLES).flatMap(([path, lines]) =>
  lines.map((rest) => `mirrorfarm ${path} ${rest.replace(/".*"/, "text").replace(/ >.*/, "")}`),
);

test.each([...COMMANDS, ...EXAMPLE_COMMANDS])("the CLI parses %s", async (command) => {
  const program = await buildProgram({
    terminal: processTerminal(new AbortController().signal),
    environment: {},
    readInput: async () => "",
  });
  // The launcher starts these before the client parses anything.
  for (const { name } of PROGRAMS) program.command(name).action(() => undefined);
  const parsed = new Error("parsed");
  program.hook("preAction", () => Promise.reject(parsed));
  const [, ...args] = command.split(" ").map((word) => SAMPLES[word] ?? word);
  await expect(program.parseAsync(args, { from: "user" })).rejects.toBe(parsed);
});

test("redaction leaves every remedy whole", () => {
  for (const { remedy } of ROWS) expect(redactor()(remedy)).toBe(remedy);
});

test("a purge names its node and set, because another set may be the only copy of its files", () => {
  for (const command of [...COMMANDS].filter((one) => one.includes(" purge ")))
    expect(command).toContain("--node NODE --set SET");
});

test("docs/reference/problems.md matches the table (npm run docs regenerates it)", async () => {
  const cellOf = ({ key }: { key: string }): string => key.replace(/^[\w-]+/, "`$&`");
  const problems = [...Map.groupBy(ROWS, ({ impact, remedy }) => `${impact} | ${remedy}`)]
    .map(([cells, rows]) => {
      const text = cells.replace(/(?<=\|.*)\|/g, "\\|").replace(/<.*?>/g, "`$&`");
      return `| ${rows.map(cellOf).sort().join(", ")} | ${text} |`;
    })
    .sort();
  const findings = [...Map.groupBy(rowsOf(PLAN_FINDINGS), ({ impact }) => impact)]
    .map(([impact, rows]) => {
      const codes = new Set(rows.map(({ key }) => `\`${key.replace(/:.*/, "")}\``));
      return `| ${impact} | ${[...codes].sort().join(", ")} |`;
    })
    .sort();
  await expect(`# Problems

*Generated from \`model/problems/table.ts\` and \`plan-table.ts\`. Do not edit: change the table, then run \`npm run docs\`.*

Status, doctor and the console show each [problem](status.md#problems) with its cause and one of these remedies.
They fill in the words in capitals, except those that you must choose. A code has several rows if its impact or remedy depends on the case.
A problem without a remedy ends by itself, or when you remove the cause that it names.

| code | impact | remedy |
| --- | --- | --- |
${problems.join("\n")}

## Blockers and warnings

The plan of \`mirrorfarm protect\` prints each [finding](units.md#inspection) with its cause and remedy. Its JSON has these codes, some of which have either impact.

| impact | codes |
| --- | --- |
${findings.join("\n")}
`).toMatchFileSnapshot("../docs/reference/problems.md");
});
