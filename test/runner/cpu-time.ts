/** A Vitest setup file: measures the CPU time of a test file, with its daemons and lab machines. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll } from "vitest";
import { cpuSecondsOf, removedGroups } from "../lab/control-groups.ts";

declare module "vitest" {
  interface TaskMeta {
    cpuSeconds?: number;
  }
}

const parent = process.env["MIRRORFARM_TEST_CGROUP"];
if (parent) {
  const group = join(parent, String(process.pid));
  mkdirSync(group, { recursive: true });
  writeFileSync(join(group, "cgroup.procs"), String(process.pid));
  const used = (): number => cpuSecondsOf(group) + removedGroups.cpuSeconds;
  const before = used();
  // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern for the fixtures.
  afterAll(({}, { meta }) => {
    meta.cpuSeconds = Math.round((used() - before) * 10) / 10;
  });
}
