/** Runs the commands of docs/guides/fleet.md in a shell. */
import { execFile } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Ajv } from "ajv";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { shellBlocks } from "../../test/site/shell-blocks.ts";
import { FleetRig } from "./testing/fleet-rig.ts";

const ROOT = join(import.meta.dirname, "../..");
const PAGE = readFileSync(join(ROOT, "docs/guides/fleet.md"), "utf8");

test("the guide's commands work as written", async () => {
  await using rig = await FleetRig.start();
  const read = (name: string): string => readFileSync(join(rig.folder, name), "utf8");
  rig.save("fleet.yaml", /```yaml\n(.*?)```/s.exec(PAGE)?.[1] ?? "");
  const program = `#!/bin/sh\nexec "${process.execPath}" "${ROOT}/command/main.ts" "$@"\n`;
  chmodSync(rig.save("bin/mirrorfarm", program), 0o755);
  const env = { ...rig.environment, PATH: `${rig.folder}/bin:/usr/bin:/bin` };
  const follow = async (heading: string): Promise<string> => {
    const script = shellBlocks(PAGE).find((block) => block.heading === heading)?.script;
    const options = { cwd: rig.folder, env };
    return (await promisify(execFile)("sh", ["-ec", `exec 2>&1\n${script}`], options)).stdout;
  };

  const applied = await follow("Apply a file");
  const sample = /--yes\n(.*?)```/s.exec(PAGE)?.[1]?.split("\n") ?? [];
  for (const line of sample) expect(applied).toContain(line.replace(/….*/, ""));
  expect(applied.match(/^# Run on .*\n.*echo mft1\./gm)).toHaveLength(4);
  expect(await follow("Check for drift")).toMatch(/4 differences.*\nexit status 10/);
  expect(await follow("Start from existing clusters")).toContain("no differences");

  await follow("Check the file in your editor");
  const isValid = new Ajv({ strict: false }).compile(JSON.parse(read("fleet.schema.json")));
  for (const name of ["fleet.yaml", "exported.yaml"])
    expect(isValid(parse(read(name))), JSON.stringify(isValid.errors)).toBe(true);
  expect(isValid(parse(read("fleet.yaml").replace("timers:", "timer:")))).toBe(false);
  expect(isValid(parse(read("fleet.yaml").replace("every: 1h", "every: 1")))).toBe(false);
});
