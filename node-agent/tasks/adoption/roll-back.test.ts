import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { isOverwritten } from "./roll-back.ts";
import { withTree } from "./views.ts";

test("only an untouched original whose copy has other content counts as overwritten", () => {
  const folder = mkdtempSync(join(tmpdir(), "roll-back-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [node, image] = [join(folder, "node"), join(folder, "image")];
  const start = "x".repeat(2 ** 20);
  for (const root of [node, image]) {
    mkdirSync(root);
    writeFileSync(join(root, "same"), start);
    writeFileSync(join(root, "table"), start + (root === node ? "old" : "new"));
  }
  symlinkSync("table", join(node, "link"));
  for (const name of ["link", "added"]) writeFileSync(join(image, name), "new");
  const find = (copiedAtMs: number): string[] =>
    ["same", "table", "link", "added"].filter((path) =>
      withTree(node, (a) => withTree(image, (b) => isOverwritten(a, b, path, copiedAtMs))),
    );
  expect([find(Date.now() + 60_000), find(0)]).toEqual([["table"], []]);
});
