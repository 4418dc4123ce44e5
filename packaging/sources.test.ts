import { expect, test } from "vitest";
import { findEntryPoints, productFiles, SOURCE_PATH } from "./sources.ts";

test.each([
  ['new URL("./a-thread.ts", base)', true],
  [`new URL(\`./\${kind}-thread.ts\`, base)`, true],
  ['join(ROOT, "functions", "local.ts")', true],
  ['import { a } from "./a.ts";', false],
  ['import "./a.ts";', false],
  ['await import(\n  "./a.ts"\n);', false],
  ['path.endsWith(".ts")', false],
  ['const MARKER = "a-main.ts"; // verbatim', false],
])("%j is detected as a program's path: %s", (source, expected) => {
  expect(source.search(SOURCE_PATH) >= 0).toBe(expected);
});

test("every process and worker of the agent is discovered", () => {
  const files = productFiles("command", "node-agent");
  const programs = files.filter((path) => /-(main|thread|worker)\.ts$/.test(path));
  const entries = findEntryPoints(files);
  const imported = ["node-agent/agent/wiring/agent-main.ts"];
  const namedByPackaging = ["node-agent/cli/cli-main.ts", "node-agent/cli/windows/install-main.ts"];
  const undiscovered = programs.filter((path) => !entries.includes(path));
  expect(undiscovered).toEqual([...imported, ...namedByPackaging]);
});
