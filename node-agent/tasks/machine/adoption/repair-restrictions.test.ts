import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { PROGRAMS } from "./repair-restrictions.ts";

test("a running script counts as a program that noexec would stop, and its data file does not", () => {
  const folder = folderForTest("programs-");
  const [script, data] = [join(folder, "run.sh"), join(folder, "data")];
  writeFileSync(script, `#!/bin/sh\n${PROGRAMS}\n`, { mode: 0o755 });
  writeFileSync(data, "");
  const programs = execFileSync(script, [data], { encoding: "utf8" }).split("\n");
  expect(programs.filter((path) => path.startsWith(folder))).toEqual([script]);
});
