import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { listEnabledUnits, listUnitFiles } from "./unit-files.ts";

const LAYOUT = `lib=lib/systemd/system etc=etc/systemd/system
  mkdir -p $lib/a.target.wants $etc/{a.target.wants,b.service.requires,on.service.d}
  touch $lib/{on,off,static,masked,aliased}.service $etc/own.timer
  ln -s /$lib/static.service $lib/a.target.wants/
  ln -s /$lib/{on,masked,removed}.service $etc/a.target.wants/
  ln -s /$etc/own.timer $etc/b.service.requires/
  ln -s /$lib/aliased.service $etc/alias.service
  ln -s /dev/null $etc/masked.service`;

test("a unit file is enabled if /etc links to it and does not mask it", async () => {
  const root = mkdtempSync(join(tmpdir(), "unit-files-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  execFileSync("bash", ["--norc", "-ec", LAYOUT], { cwd: root });
  expect(await listUnitFiles(root)).toHaveLength(7);
  expect(await listEnabledUnits(root)).toEqual(["aliased.service", "on.service", "own.timer"]);
});
