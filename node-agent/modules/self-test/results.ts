/** The results of a node's self-test, as lines of `node check` and as problems for doctor. */

import * as z from "zod/mini";
import { newProblem, type Problem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { type Check, failed, passed, warning } from "../../cluster/checks/check.ts";
import { ProgramTimeout } from "../../platform/exec-file.ts";

export const SelfTestResult = z.object({
  step: z.enum(["Unit", "Address", "PortRules", "FarmRules", "Mount"]),
  outcome: z.enum(["passed", "failed", "unknown"]),
  error: z.optional(z.string()),
});
export type SelfTestResult = z.infer<typeof SelfTestResult>;
export type Step = SelfTestResult["step"];
export const STEPS = SelfTestResult.shape.step.options;

const WORDING: Record<Step, { readonly action: string; readonly fix: string }> = {
  Unit: {
    action: "freeze, kill and restart a unit",
    fix: "see journalctl -u 'mirrorfarm-self-test-*'",
  },
  Address: {
    action: "add and remove an address",
    fix: "check iproute2 and that root has CAP_NET_ADMIN",
  },
  PortRules: {
    action: "load the nftables rules that block ports",
    fix: "check nftables and the kernel's nf_tables modules",
  },
  FarmRules: {
    action: "load the nftables rules of a farm's shared address",
    fix: "use Linux 5.10 or later with nftables' netdev, arp, conntrack and socket support",
  },
  Mount: {
    action: "mount, write and read from disk",
    fix: "check FUSE, free disk space and the kernel log",
  },
};
const ERROR_LENGTH_MAX = 400;

/** A timeout may only mean that the machine is busy, so it is not a failure. */
export function resultOfError(step: Step, cause: unknown): SelfTestResult {
  const error = describeError(cause).slice(0, ERROR_LENGTH_MAX);
  return { step, outcome: cause instanceof ProgramTimeout ? "unknown" : "failed", error };
}

export function checkOf({ step, outcome, error }: SelfTestResult): Check {
  const { action, fix } = WORDING[step];
  if (outcome === "passed") return passed(action);
  if (outcome === "unknown") {
    return warning(`not tested: ${action}: ${error}`, "run mirrorfarm node check again");
  }
  // Mirrors, and farms behind a load balancer, work without the farm rules.
  return (step === "FarmRules" ? warning : failed)(`cannot ${action}: ${error}`, fix);
}

export const problemCode = (step: Step): `selfTest${Step}` => `selfTest${step}`;

/** Its impact depends on the module: see module-problems.ts. */
export const problemOf = (result: SelfTestResult): Problem =>
  newProblem(problemCode(result.step), checkOf(result).text, WORDING[result.step]);
