import { expect, test } from "vitest";
import { ACTIONS } from "./actions.ts";
import { newProblem } from "./problem.ts";
import { PROBLEMS } from "./table.ts";

test.each([
  ["rehearse", "mirrorfarm rehearse "],
  ["dismiss", "dismiss the error with "],
  ["sync", "mirrorfarm module sync "],
  ["add", "mirrorfarm module path add "],
  ["ignore", "mirrorfarm module path ignore "],
  ["switchBack", "switch back first"],
] as const)("exactly the problems whose remedy advises it have the action %s", (action, advice) => {
  const advising = Object.entries(PROBLEMS).filter(([, { remedy }]) => remedy.includes(advice));
  const offering = Object.entries(ACTIONS).filter(([, actions]) => actions.includes(action));
  expect(offering.map(([key]) => key)).toEqual(advising.map(([key]) => key));
});

test("a problem carries the actions of its case", () => {
  const problem = newProblem("standbyDiffers: newer", "curl is newer", { moduleId: "shop" });
  expect(problem.actions).toEqual(["sync", "switchBack"]);
});
