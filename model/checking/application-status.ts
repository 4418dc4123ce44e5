/** Whether a module's application is up on one node, from its scripts and checkers. */
import type { NodeProblem } from "../contract/problems.ts";
import type { ModuleConfig } from "../module/config.ts";
import { isRunning, type ModuleState } from "../states/lifecycle.ts";
import { isActive } from "./watches.ts";

export type CheckerEvidence = {
  readonly name: string;
  /** `init`: no result since the last start. */
  readonly status: string;
  readonly detail: string;
};

export type ApplicationFacts = {
  readonly state: ModuleState;
  readonly runsScripts: boolean;
  readonly checkers: readonly CheckerEvidence[];
  /** The error of a start script whose role is still active. */
  readonly startError: string | null;
};

export type ApplicationStatus =
  | { readonly kind: "stopped" | "starting" | "up" }
  | { readonly kind: "failed"; readonly problem: NodeProblem };

const RESTART_REMEDY = "fix the script or the application, then run `mirrorfarm module restart`";

/** The resources that show the application in a state. Network and `pre` checkers do not. */
function applicationCheckers(config: ModuleConfig, state: ModuleState): readonly string[] {
  const isOfRole = (watchClass: string) => watchClass !== "pre" && isActive(watchClass, state);
  const checks = config.checks
    .filter(({ kind, when }) => (kind === "tcp" || kind === "custom") && isOfRole(when))
    .map(({ kind, ident }) => `${kind}.${ident}`);
  const processes = (config.errd?.procs ?? [])
    .filter((proc) => isOfRole(proc.class) && (proc.isService || proc.atLeast > 0))
    .map(({ name }) => `proc.${name}`);
  return [...checks, ...processes];
}

/**
 * The results that decide whether the application is up. A custom checker without an action may call
 * `safekit restart` itself and never set its resource, so it counts only once it has a result.
 */
export function applicationEvidence(
  config: ModuleConfig,
  state: ModuleState,
  evidenceOf: (name: string) => CheckerEvidence,
): readonly CheckerEvidence[] {
  const optional = config.checks
    .filter(({ kind, action }) => kind === "custom" && action === "noaction")
    .map(({ ident }) => `custom.${ident}`);
  return applicationCheckers(config, state)
    .map(evidenceOf)
    .filter(({ name, status }) => status === "up" || status === "down" || !optional.includes(name));
}

/** Checkers outrank exit codes; without a checker the exit codes are the only evidence. */
export function applicationStatus(facts: ApplicationFacts): ApplicationStatus {
  const { checkers, startError } = facts;
  const areAllUp = checkers.every(({ status }) => status === "up");
  const isConfirmed = areAllUp && checkers.length > 0;
  if (startError !== null && !isConfirmed) return failed("startFailed", startError);
  if (!isRunning(facts.state)) return { kind: "stopped" };
  if (facts.runsScripts) return { kind: "starting" };
  const down = checkers.find(({ status }) => status === "down");
  if (down !== undefined) return failed("applicationDown", describeDown(down));
  return { kind: areAllUp ? "up" : "starting" };
}

const describeDown = ({ name, detail }: CheckerEvidence): string =>
  `checker ${name} is down (${detail})`;

const failed = (code: string, text: string): ApplicationStatus => ({
  kind: "failed",
  problem: { code, impact: "service", text, remedy: RESTART_REMEDY },
});
