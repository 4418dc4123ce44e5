/** The parts of doctor that the control plane and `--local` share. */
import type { PreflightFinding, PreflightOutcome } from "../contract/diagnostics/preflight.ts";
import { WRITES_SET_ASIDE } from "./lost-writes.ts";
import type { LocatedProblem } from "./problems.ts";

export function problemFinding(problem: LocatedProblem): PreflightFinding {
  const { code, nodeId, impact, failsDoctor, text, remedy } = problem;
  // A failover still works, but only while the other Region is up or if the firewall has been
  // fixed. Set-aside writes have their own alert, and must not block a drill.
  const harmless = ["regionUnreachable", "wasUnreachable", WRITES_SET_ASIDE].includes(code)
    ? "unknown"
    : "green";
  return {
    subject: `${code.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`).slice(0, 128)} on ${nodeId}`,
    // A failed self-test needs a repair even if this module does not use the mechanism.
    outcome: impact === "none" && !failsDoctor && !code.startsWith("selfTest") ? harmless : "red",
    text,
    ...(remedy === undefined ? {} : { remedy }),
  };
}

export function outcomeOf(findings: readonly PreflightFinding[]): PreflightOutcome {
  if (findings.some(({ outcome }) => outcome === "red")) return "red";
  return findings.some(({ outcome }) => outcome === "unknown") ? "unknown" : "green";
}
