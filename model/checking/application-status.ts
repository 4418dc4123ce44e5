/** Whether a module's application is up on one node, from its scripts and checkers. */

import type { ModuleConfig } from "../module/config.ts";
import { isRunning, type ModuleState, rolesOf } from "../states/lifecycle.ts";
import { isActive } from "./watches.ts";

export type CheckerEvidence = {
  readonly name: string;
  /** `init`: no result since the last start. */
  readonly status: string;
  readonly detail: string;
  /** No result is expected, so the checker counts only if it has one. */
  readonly isOptional?: boolean;
  /** With `down`: how long the checks had been failing at the latest result. */
  readonly failingForMs?: number | undefined;
};

export type ApplicationFacts = {
  readonly state: ModuleState;
  readonly runsScripts: boolean;
  readonly checkers: readonly CheckerEvidence[];
  /** The error of a start script whose role is still active. */
  readonly startError: string | null;
  /** See `hasUncheckedFailure`. */
  readonly isFailureUnchecked?: boolean;
};

export type ApplicationStatus =
  | { readonly kind: "stopped" | "starting" | "up" }
  | { readonly kind: "failed"; readonly problem: Failure };

type Failure = { readonly code: "startFailed" | "applicationDown"; readonly text: string };

/** The checkers that test the application in the selected roles. Network checkers are excluded. */
export function applicationCheckers(
  config: ModuleConfig,
  isOfRole: (watchClass: string) => boolean,
): readonly string[] {
  const checks = config.checks
    .filter(
      ({ kind, when }) => ["tcp", "http", "command", "custom"].includes(kind) && isOfRole(when),
    )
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
  return applicationCheckers(
    config,
    (watchClass) => watchClass !== "pre" && isActive(watchClass, state),
  )
    .map(evidenceOf)
    .filter(
      ({ name, status, isOptional }) =>
        status === "up" || status === "down" || !(isOptional || optional.includes(name)),
    );
}

/** Whether a mirror's `start_X` failed with no checker of class X to override that exit code. */
export function hasUncheckedFailure(
  config: ModuleConfig,
  state: ModuleState,
  failedScripts: readonly string[],
  checkers: readonly CheckerEvidence[],
): boolean {
  if (config.mode !== "mirror") return false;
  return rolesOf(state)
    .filter((role) => failedScripts.includes(`start_${role}`))
    .some((role) => {
      const ofRole = applicationCheckers(config, (watchClass) => watchClass === role);
      return !checkers.some(({ name }) => ofRole.includes(name));
    });
}

/** Checker results take precedence over the scripts' exit codes. */
export function applicationStatus(facts: ApplicationFacts): ApplicationStatus {
  const { checkers, startError } = facts;
  const areAllUp = checkers.every(({ status }) => status === "up");
  const isConfirmed = areAllUp && checkers.length > 0 && !facts.isFailureUnchecked;
  if (startError !== null && !isConfirmed) return failed("startFailed", startError);
  if (!isRunning(facts.state)) return { kind: "stopped" };
  if (facts.runsScripts) return { kind: "starting" };
  const down = checkers.find(({ status }) => status === "down");
  if (down !== undefined) return failed("applicationDown", describeDown(down));
  return { kind: areAllUp ? "up" : "starting" };
}

const describeDown = ({ name, detail }: CheckerEvidence): string =>
  `checker ${name} is down (${detail})`;

const failed = (code: Failure["code"], text: string): ApplicationStatus => ({
  kind: "failed",
  problem: { code, text },
});
