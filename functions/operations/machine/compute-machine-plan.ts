/** Computes the plan for moving a whole system into a machine. */
import { machineDeliveryOf } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import { type MachineQuestion, MachineSurvey } from "#model/contract/protect/machine.ts";
import type { PlanRequest, ProtectionPlan } from "#model/contract/protect/protect.ts";
import {
  dataOf,
  leftOutOf,
  machineNameOf,
  planMachine,
} from "#model/machine/adoption/plan-machine.ts";
import type { NodePair } from "#model/protect/findings.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { routedAddressOf } from "#model/states/address-gap.ts";
import { machineRefusal } from "../configuration/release-refusal.ts";
import { requireAnswer } from "../inspection/ask-node.ts";
import { type InspectionTarget, installedModules } from "../inspection/installed-modules.ts";
import { completePlan, pairOf, type TimeLeft } from "../inspection/planning.ts";
import { receivingNode, sourceRefusal } from "./invite-source.ts";
import { hasJoined, withStandby } from "./vacant-standby.ts";

export async function computeMachinePlan(
  present: InspectionTarget,
  given: PlanRequest,
  leftMs: TimeLeft,
): Promise<Result<ProtectionPlan, ApiFailure>> {
  const { from, vip6 } = given.machine ?? {};
  if (given.dataFrom === undefined && from === undefined)
    return err(
      invalidField(
        "machine.from",
        "name the system that moves",
        "add --from ADDRESS or --node NODE",
      ),
    );
  if (from !== undefined && (given.vip ?? vip6) !== undefined)
    return err(
      invalidField("vip", `the machine takes the addresses of ${from}`, "remove --vip and --vip6"),
    );
  const request = {
    ...given,
    dataFrom: receivingNode(present, given.dataFrom ?? given.nodes?.[0]),
  };
  const target = { ...present, cluster: withStandby(present.cluster) };
  const pair = pairOf(target, request);
  if (!pair.ok) return pair;
  const [primary, standby] = pair.value;
  const plan = await surveyAndPlan(target, request, { primary, standby }, leftMs);
  if (plan.ok) await completePlan(target, plan.value, plan.value.values["vip"]);
  return plan;
}

async function surveyAndPlan(
  target: InspectionTarget,
  given: PlanRequest,
  nodes: NodePair,
  leftMs: TimeLeft,
): Promise<Result<ProtectionPlan, ApiFailure>> {
  const refusal = await machineRefusal(target.cp, target.cluster.settings.id, Object.values(nodes));
  if (refusal !== null) return err(refusal);
  const ask = (nodeId: string, question: Omit<MachineQuestion, "kind">, waitMs = leftMs(0)) =>
    requireAnswer(target, nodeId, {
      question: { kind: "machine", ...question },
      answer: MachineSurvey,
      waitMs,
    });
  const { from, isCloudVm, vip6: address6 } = given.machine ?? {};
  let { name } = given;
  if (name === undefined) {
    const first = await ask(nodes.primary, { data: "/", from }, leftMs(1));
    if (!first.ok) return first;
    name = machineNameOf(first.value.hostname);
  }
  const unfit =
    from === undefined ? null : sourceRefusal(target, { address: from, isCloudVm }, name);
  if (unfit !== null) return err(inField("machine.from", unfit));
  const { settings } = target.cluster;
  const taken = isCloudVm ? undefined : from;
  const request = { ...given, vip: taken ?? given.vip ?? routedAddressOf(settings, name) };
  const delivery = machineDeliveryOf(settings, name);
  const address = delivery === "arp" ? request.vip : undefined;
  const vip = (isPrimary: boolean): Pick<MachineQuestion, "vip"> => {
    const peer = settings.nodes.find(
      ({ id }) => id === (isPrimary ? nodes.standby : nodes.primary),
    );
    const peers = [...Object.values(peer?.addresses ?? {}), ...(from === undefined ? [] : [from])];
    const probes = isPrimary && from === undefined;
    return address === undefined ? {} : { vip: { address, probes, peers, address6 } };
  };
  const modules = await installedModules(target, from === undefined ? [nodes.primary] : []);
  const [data, leftOut] = [dataOf(request, name), leftOutOf(request, name, modules)];
  const hasStandby = await hasJoined(target.cp, settings.id, nodes.standby);
  const [primary, standby] = await Promise.all([
    ask(nodes.primary, { data, leftOut, from, ...vip(true) }),
    hasStandby ? ask(nodes.standby, { data, ...vip(false) }) : ok(undefined),
  ]);
  if (!primary.ok) return primary;
  if (!standby.ok) return standby;
  const { source } = primary.value;
  if (source === undefined)
    return err(failure("conflict", `${nodes.primary} did not describe its system`));
  const surveys = { primary: primary.value, standby: standby.value };
  return ok(planMachine({ request, name, nodes, surveys, source, modules, delivery }));
}
