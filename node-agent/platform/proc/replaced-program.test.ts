import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, cpSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { hasReplacedProgram } from "./process-table.ts";

test("a process counts as old once its program is replaced, even by an equal file", async () => {
  const program = join(folderForTest("program-"), "sleep");
  copyFileSync("/bin/sleep", program);
  const child = spawn(program, ["60"]);
  onTestFinished(() => void child.kill());
  await once(child, "spawn");
  expect(hasReplacedProgram(child.pid ?? 0)).toBe(false);
  copyFileSync("/bin/sleep", `${program}.new`);
  renameSync(`${program}.new`, program);
  expect(hasReplacedProgram(child.pid ?? 0)).toBe(true);
});

test("a process counts as old if it runs the Node of another release", async () => {
  const program = join(folderForTest("program-"), "libexec/node");
  cpSync("/bin/sleep", program, { dereference: true });
  const child = spawn(program, ["60"]);
  onTestFinished(() => void child.kill());
  await once(child, "spawn");
  expect(hasReplacedProgram(child.pid ?? 0)).toBe(true);
});
