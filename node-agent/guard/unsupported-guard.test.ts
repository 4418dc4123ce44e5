import { resolve } from "node:path";
import { expect, test } from "vitest";
import { isUnsupportedGuard } from "./unsupported-guard.ts";

test("a guard is unsupported only if it runs the installation's Node of 0.5.0", () => {
  const root = resolve(process.execPath, "../..");
  expect(isUnsupportedGuard(process.pid, root, process.version)).toBe(true);
  expect(isUnsupportedGuard(process.pid, root)).toBe(false);
  expect(isUnsupportedGuard(process.pid, "/opt/other", process.version)).toBe(false);
});
