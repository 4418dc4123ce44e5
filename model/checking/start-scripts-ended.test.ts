import { expect, test } from "vitest";
import { haveStartScriptsEnded } from "./start-scripts-ended.ts";

test.each([
  ["PRIM", "NotReady", true, true],
  ["ALONE", "Transient", true, true],
  ["ALONE", "Transient", false, false],
  ["SECOND", "Ready", true, false],
  ["PRIM", "Ready", undefined, true],
  ["PRIM", "Transient", undefined, false],
] as const)("%s %s with scriptsEnded %s: %s", (state, readiness, scriptsEnded, expected) => {
  expect(haveStartScriptsEnded({ state, readiness, scriptsEnded })).toBe(expected);
});
