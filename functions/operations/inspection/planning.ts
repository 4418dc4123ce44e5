/** The steps that the plans of a machine and of units share. */
import { type ApiFailure, invalidField } from "#model/contract/errors.ts";
import type { PlanFinding, PlanRequest, ProtectionPlan } from "#model/contract/protect/protect.ts";
import { parametersOf } from "#model/module-file/module-parameters.ts";
import { byImpact, finding } from "#model/protect/findings.ts";
import { isSyncMode } from "#model/replication/sync-modes.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { cloudArpRefusal } from "../configuration/cloud-arp-refusal.ts";
import { templates, validateDraft } from "../drafts/drafts.ts";
import { vacantNodeOf } from "../machine/vacant-standby.ts";
import type { InspectionTarget } from "./installed-modules.ts";

/** The time for a node's answer, given the number of questions that follow it. */
export type TimeLeft = (questions: number) => number;

/** Adds what only the control plane knows. */
export async function completePlan(
  target: InspectionTarget,
  plan: ProtectionPlan,
  address: string | undefined,
): Promise<void> {
  plan.replication = await replicationOf(target, plan);
  const planned = { moduleId: plan.name, address, nodes: [plan.primary, plan.standby] };
  const refusal = await cloudArpRefusal(target.cp, target.cluster.settings, planned);
  if (refusal !== null) {
    const { message: text, remedy = "" } = refusal;
    plan.blockers.unshift({ code: "arp-in-cloud", text, remedy });
  }
  if (plan.blockers.length === 0) plan.blockers.push(...(await moduleErrors(target, plan)));
}

async function replicationOf(
  { cp, cluster }: InspectionTarget,
  { template, primary, standby }: ProtectionPlan,
): Promise<ProtectionPlan["replication"]> {
  const found = templates.find(template);
  const parameters = found.ok ? parametersOf(templates.files(found.value)) : [];
  const mode = parameters.find(({ name }) => name === "sync")?.default;
  const { links = [] } = (await cp.reports.read(cluster.settings.id, primary))?.value.report ?? {};
  return {
    defaultSync: isSyncMode(mode) ? mode : "write",
    roundTripMs: links.find(({ peer, up }) => up && peer === standby)?.roundTripMs ?? null,
  };
}

export function pairOf(
  { cluster }: InspectionTarget,
  { nodes, dataFrom }: PlanRequest,
): Result<readonly [string, string], ApiFailure> {
  const all = cluster.settings.nodes.map(({ id }) => id);
  const [first, second, third] = new Set(nodes ?? all);
  if (first === undefined || second === undefined || third !== undefined) {
    const remedy =
      all.length < 2 ? "add a node to the cluster" : `choose two of ${all.join(", ")} with --nodes`;
    return err(invalidField("nodes", "a mirror needs exactly two nodes", remedy));
  }
  if (dataFrom === undefined || dataFrom === first) return ok([first, second]);
  if (dataFrom === second) return ok([second, first]);
  return err(
    invalidField(
      "dataFrom",
      `${dataFrom} is not one of the module's nodes`,
      `use ${first} or ${second}`,
    ),
  );
}

/** The errors that installing the module would report, such as a virtual IP that is taken. */
async function moduleErrors(
  target: InspectionTarget,
  plan: ProtectionPlan,
): Promise<PlanFinding[]> {
  const { name, template, values, primary, standby } = plan;
  const validation = await validateDraft(
    { ...target, moduleId: name, vacantNode: vacantNodeOf(plan) },
    { base: { template }, values, nodes: [primary, standby], discover: false },
  );
  const errors = validation.ok
    ? validation.value.problems.filter(({ severity }) => severity === "error")
    : [validation.error];
  const findings = errors.map(({ message }) => finding("module-invalid", message));
  return byImpact(findings).blockers;
}
