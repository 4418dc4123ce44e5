/** The parts of doctor that the control plane and `--local` share. */
import type {
  Preflight,
  PreflightFinding,
  PreflightOutcome,
} from "../contract/diagnostics/preflight.ts";
import { failsDoctor, hasTrait, rulesOutProtected } from "../problems/problem.ts";
import type { LocatedProblem } from "./problems.ts";

export function problemFinding(problem: LocatedProblem): PreflightFinding {
  const { code, nodeId, text, remedy, actions } = problem;
  const isInconclusive = hasTrait("inconclusive")(problem) || rulesOutProtected(problem);
  return {
    subject: `${code.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`).slice(0, 128)} on ${nodeId}`,
    outcome: failsDoctor(problem) ? "red" : isInconclusive ? "unknown" : "green",
    text,
    ...(remedy === undefined ? {} : { remedy }),
    ...(actions && { actions }),
  };
}

/** The first of the worst findings; undefined if all pass. */
export const firstCause = (findings: readonly PreflightFinding[]): PreflightFinding | undefined =>
  findings.find(({ outcome }) => outcome === "red") ??
  findings.find(({ outcome }) => outcome === "unknown");

export const outcomeOf = (findings: readonly PreflightFinding[]): PreflightOutcome =>
  firstCause(findings)?.outcome ?? "green";

/** Appends `sentence` to the summary if anything is added. */
export function withFindings(base: Preflight, added: PreflightFinding[], sentence = ""): Preflight {
  if (added.length === 0) return base;
  const findings = [...base.findings, ...added];
  const text = sentence === "" ? base.text : `${base.text} ${sentence}`;
  return { ...base, findings, text, outcome: outcomeOf(findings) };
}

/** Worst first. */
export const OUTCOMES: readonly PreflightOutcome[] = ["red", "unknown", "green"];
