/** A protection turns running systemd units into a mirror module, or leaves them as they were. */
import type { Job, JobStep } from "#model/contract/jobs/jobs.ts";
import { stepTitle } from "#model/jobs/job-text.ts";
import { joinAdvice } from "#model/machine/adoption/plan-text.ts";
import { type JobKind, moduleLabels } from "../../engine/job-kind.ts";
import { PROTECT_STEPS } from "./protect-steps.ts";
import { ROLLBACK_STEPS } from "./rollback-steps.ts";

export const protectScope = (clusterId: string): string => `${clusterId}@protections`;

const isOnNode = ({ kind }: JobStep): boolean => ["restore", "release", "launch"].includes(kind);

/** Says why the job failed, and where the application runs now. */
function resultText({ subject, protect, tasks }: Job): string {
  const steps = tasks[0]?.steps ?? [];
  const [cause, ...stops] = steps.filter(({ state }) => state === "failed" || state === "unknown");
  if (cause === undefined && protect?.machine?.isAlone)
    return `${subject} serves on ${protect.primary}, and is Unprotected until ${protect.standby} joins. ${joinAdvice(protect.standby, protect.machine.from)}`;
  if (cause === undefined) {
    const warning = steps.find(({ isWarning }) => isWarning)?.text;
    const nodes = `${protect?.primary} and ${protect?.standby}`;
    if (warning !== undefined)
      return `${subject} is mirrored on ${nodes}, but Unprotected. WARNING: a failover would probably fail. ${warning}`;
    const health = steps.find(({ kind }) => kind === "protected")?.text ?? "";
    return health.startsWith(`${subject} is Unprotected`)
      ? `${subject} is mirrored on ${nodes}. WARNING: ${health}`.slice(0, 1000)
      : `${subject} is Protected on ${nodes}.`;
  }
  const outcome = steps
    .filter((step) => stops.includes(step) || (isOnNode(step) && step.state === "done"))
    .filter(({ kind }) => kind !== "release" || !protect?.machine?.isAlone)
    .map((step) =>
      stops.includes(step)
        ? `The rollback stopped at "${stepTitle(step)}": ${step.text}`
        : `On ${(step.kind === "restore" && protect?.machine?.from) || step.node}: ${step.text}`,
    );
  return [`Step "${stepTitle(cause)}" failed: ${cause.text}`, ...outcome].join(" ").slice(0, 1000);
}

export const PROTECT: JobKind = {
  scope: protectScope,
  isExclusive: () => true,
  steps: { ...PROTECT_STEPS, ...ROLLBACK_STEPS },
  labels: moduleLabels(resultText),
};
