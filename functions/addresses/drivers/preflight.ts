/**
 * Checks, without changing anything, that the address could move to a node: plans as if that node
 * were primary, then dry-runs the plan.
 */
import type { PreflightFinding, PreflightOutcome } from "#model/contract/diagnostics/preflight.ts";
import type { Call, DesiredAddress, Problem } from "../reconciler/address-driver.ts";
import { problemOf } from "./call-failed.ts";
import type { Finding, Mechanism } from "./planned-driver.ts";

/**
 * Returns up to two findings per resource: whether the move is possible, and whether it is
 * permitted.
 */
export async function preflightOf<Target, Observed, Action>(
  mechanism: Mechanism<Target, Observed, Action>,
  desired: DesiredAddress,
  call: Call,
): Promise<readonly PreflightFinding[]> {
  const target = mechanism.target(desired);
  if (target === null) return [];
  let observed: Observed;
  try {
    observed = await mechanism.observe(target, desired, call);
  } catch (thrown) {
    return [{ ...problemFinding("virtual IP location", problemOf(thrown)), topic: "access" }];
  }
  const plan = mechanism.planPreflight ?? mechanism.plan;
  const lines = plan(target, desired, observed).map(async (finding) => {
    const move = moveFinding(finding, desired.nodeId);
    if (!("action" in finding)) return [move];
    const { id, action } = finding;
    const permission = await permissionFinding(mechanism, { id, action, target, desired }, call);
    return [move, { ...permission, topic: "access" }];
  });
  return (
    await Promise.all([
      ...lines,
      inspectionFindings(mechanism, { target, desired, observed }, call),
    ])
  ).flat();
}

/** A failed inspection is only unknown, because a move does not need these read permissions. */
async function inspectionFindings<Target, Observed, Action>(
  mechanism: Mechanism<Target, Observed, Action>,
  { target, desired, observed }: { target: Target; desired: DesiredAddress; observed: Observed },
  call: Call,
): Promise<readonly PreflightFinding[]> {
  try {
    return (await mechanism.inspect?.(target, desired, observed, call)) ?? [];
  } catch (thrown) {
    const subject = `other prerequisites for a move to ${desired.nodeId}`;
    return [{ subject, outcome: "unknown", text: problemOf(thrown).text }];
  }
}

/** Whether a node has capacity for the address. `label` names the limited resource. */
export function capacityFinding(
  nodeId: string,
  { taken, max, label }: { readonly taken: number; readonly max: number; readonly label: string },
  remedy: string,
): PreflightFinding {
  const subject = `address capacity on ${nodeId}`;
  if (taken < max) return { subject, outcome: "green", text: `${taken} of ${max} ${label} taken` };
  return { subject, outcome: "red", text: `all ${max} ${label} are taken`, remedy };
}

function moveFinding(finding: Finding<unknown>, nodeId: string): PreflightFinding {
  const subject = `${finding.id} to ${nodeId}`;
  if ("problem" in finding) return problemFinding(subject, finding.problem);
  if (finding.state === "unknown") return { subject, outcome: "unknown", text: finding.text };
  const text = finding.state === "agrees" ? finding.text : `${finding.text}, and can move`;
  return { subject, outcome: "green", text };
}

interface AccessCheck<Target, Action> {
  readonly id: string;
  readonly action: Action;
  readonly target: Target;
  readonly desired: DesiredAddress;
}

async function permissionFinding<Target, Observed, Action>(
  { kind, checkAccess }: Mechanism<Target, Observed, Action>,
  { id, action, target, desired }: AccessCheck<Target, Action>,
  call: Call,
): Promise<PreflightFinding> {
  const subject = `permission to move ${id} to ${desired.nodeId}`;
  if (checkAccess === undefined) {
    const text = `the cloud has no dry run for the calls of ${kind}`;
    return { subject, outcome: "unknown", text, remedy: "test with a switchover" };
  }
  try {
    await checkAccess(action, target, desired, call);
    return { subject, outcome: "green", text: "allowed by the cloud provider" };
  } catch (thrown) {
    return problemFinding(subject, problemOf(thrown));
  }
}

const OUTCOMES: Readonly<Record<Problem["kind"], PreflightOutcome>> = {
  config: "red",
  auth: "red",
  // A transient error does not predict the outcome of a failover.
  retry: "unknown",
  reread: "unknown",
  unknown: "unknown",
  wait: "unknown",
};

const problemFinding = (subject: string, { kind, text }: Problem): PreflightFinding => ({
  subject,
  outcome: OUTCOMES[kind],
  text,
  ...(kind === "auth"
    ? { remedy: "run mirrorfarm address permissions to list the required permissions" }
    : {}),
});
