import { globSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { RetiredUnits } from "./retired-units.ts";

function scratchNode(): { root: string; retired: RetiredUnits; entries(): string[] } {
  const root = folderForTest("retired-");
  const entries = (): string[] =>
    ["etc/systemd/system", "etc/mirrorfarm"].flatMap((path) =>
      globSync("*", { cwd: join(root, path) }).sort(),
    );
  return { root, retired: new RetiredUnits(root), entries };
}

test("a later module reinstates only its own units, and the last one removes the marker", () => {
  const { retired, entries } = scratchNode();
  retired.retire("shop", ["db@main.service", "job.timer"], ["c0ffee"], "");
  expect(retired.reinstate(["web.service"])).toBe(false);
  expect(retired.reinstate(["db@.service"])).toBe(true);
  expect(entries()).toEqual(["job.timer.d", "podman-restart.service.d", "shop.retired"]);
  retired.reinstate(["job.timer"]);
  expect(entries()).toEqual([]);
});

test("a second retirement keeps the first one's units, unless an operator has lifted it", () => {
  const { root, retired, entries } = scratchNode();
  for (const unit of ["a.service", "b.service"]) retired.retire("shop", [unit], [], "");
  expect(entries()).toEqual(["a.service.d", "b.service.d", "shop.retired"]);
  rmSync(join(root, "etc/mirrorfarm/shop.retired"));
  retired.retire("shop", ["c.service"], [], "");
  expect(entries()).toEqual(["c.service.d", "shop.retired"]);
});

test("the claim on a superseded unit is told from the claim on a current one", () => {
  const { root, retired } = scratchNode();
  for (const kind of ["serving", "superseded"] as const) {
    const folder = join(root, `etc/systemd/system/${kind}.service.d`);
    mkdirSync(folder, { recursive: true });
    writeFileSync(
      join(folder, "mirrorfarm-db.conf"),
      `ConditionPathExists=/run/mirrorfarm-db.${kind}\n`,
    );
    expect(retired.claims(kind)).toMatchObject([{ unit: `${kind}.service`, moduleId: "db" }]);
  }
});

test("a copy that is replicated again is reinstated, and no other", () => {
  const { retired, entries } = scratchNode();
  retired.retire("shop", ["a.service"], [], "", ["/srv/café/data", "/etc/shop"]);
  retired.retire("moved", ["b.service"], [], "");
  expect(retired.reinstateCopy(["/etc/shop2"])).toBe(false);
  expect(retired.reinstateCopy(["/srv/café"])).toBe(true);
  expect(entries()).toEqual(["b.service.d", "moved.retired"]);
});
