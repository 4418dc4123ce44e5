import { covers } from "#model/checking/suspensions.ts";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { type CheckerFacts, RESOURCES_MAX } from "#model/contract/agent/report.ts";
import { done, type Outcome, refused } from "../../platform/reports/outcome.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import type { CheckerSuspensions } from "./checker-suspensions.ts";

export const checkerFacts = (suspensions: CheckerSuspensions): CheckerFacts[] =>
  suspensions.resources.slice(0, RESOURCES_MAX).map((name) => ({
    name: sentence(name),
    isEnabled: suspensions.of(name) === undefined,
    disabledUntilMs: suspensions.of(name)?.untilMs ?? null,
  }));

export function runCheckerCommand(
  { kind, checker = "", forMs }: NodeCommand,
  suspensions: CheckerSuspensions,
): Outcome {
  const names = [...suspensions.resources, "errd", "checker"];
  if (!names.includes(checker)) {
    return refused(sentence(`unknown checker "${checker}": use ${names.join(", ")}`));
  }
  const affected = suspensions.resources.filter((name) => covers(checker, name));
  const isDisabled = kind === "checker-disable";
  if (isDisabled) suspensions.suspend(checker, forMs);
  else suspensions.resume(checker);
  return done(sentence(`${isDisabled ? "disabled" : "enabled"}: ${affected.join(", ") || "none"}`));
}
