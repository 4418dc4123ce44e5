import { expect, test } from "vitest";
import { decideSavedProject, type SavedProjectFacts } from "./decide-saved-project.ts";

const REPEATED = { isNew: true, difference: undefined, omitsOption: false, isWriteOnly: false };
const difference = "with other settings";

test.each<[Partial<SavedProjectFacts>, string | undefined, string]>([
  [{}, "recheck", "keep"],
  [{ omitsOption: true }, "rewrite", "keep"],
  [{ difference }, "rewrite", "refuse"],
  [{ difference, isWriteOnly: true }, "rewrite", "refuse"],
  [{ omitsOption: true, isWriteOnly: true }, undefined, "keep"],
  [{ isNew: false, omitsOption: true }, undefined, "keep"],
  [{ isNew: false, difference }, undefined, "refuse"],
])("%j gives %s if undeployed, and otherwise %s", (facts, ifUndeployed, otherwise) => {
  const decision = decideSavedProject({ ...REPEATED, ...facts });
  expect([decision.ifUndeployed?.kind, decision.otherwise.kind]).toEqual([ifUndeployed, otherwise]);
});
