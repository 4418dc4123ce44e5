/** Computes the plan for units: inspects the primary, surveys both nodes, and validates the module. */
import { addressDriverOf, isUsableAsSource } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { Inspection, Survey, type SurveyQuestion } from "#model/contract/protect/inspection.ts";
import type { PlanRequest, ProtectionPlan } from "#model/contract/protect/protect.ts";
import { newModuleValues } from "#model/health/probe-setting.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { applyValues, parametersOf } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import type { NodePair } from "#model/protect/findings.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { routedAddressOf } from "#model/states/address-gap.ts";
import { runningUnits } from "#model/units/plan/check-software.ts";
import {
  choosePaths,
  type ReadyTemplate,
  readyCandidate,
} from "#model/units/plan/choose-template.ts";
import { moduleNameOf, planProtection } from "#model/units/plan/plan-protection.ts";
import { primaryQuestion, standbyQuestion } from "#model/units/plan/survey-questions.ts";
import { templates } from "../drafts/drafts.ts";
import { requireAnswer } from "../inspection/ask-node.ts";
import { type InspectionTarget, installedModules } from "../inspection/installed-modules.ts";
import { completePlan, pairOf, type TimeLeft } from "../inspection/planning.ts";

const INVENTORY_MS = { once: 2_000, resumable: 60_000 };

type Inspected = {
  readonly nodes: NodePair;
  readonly inspection: Inspection;
  readonly isAmbiguous: boolean;
};

export async function computeUnitsPlan(
  target: InspectionTarget,
  given: PlanRequest,
  leftMs: TimeLeft,
): Promise<Result<ProtectionPlan, ApiFailure>> {
  const { cluster } = target;
  const vip = given.vip ?? routedAddressOf(cluster.settings, moduleNameOf(given));
  const request = { ...given, vip };
  const inspected = await inspect(target, request, leftMs(2));
  if (!inspected.ok) return inspected;
  const { nodes, inspection, isAmbiguous } = inspected.value;
  const choice = choosePaths(inspection, request, await readyTemplate(target, inspection, request));
  const name = moduleNameOf(request);
  const isArp = addressDriverOf(cluster.settings, name).driver === "arp";
  const vipCheck = (probes: boolean): Pick<SurveyQuestion, "vip"> =>
    isArp && request.vip !== undefined ? { vip: { address: request.vip, probes } } : {};
  const inventoryMs = INVENTORY_MS[target.resumeKey === undefined ? "once" : "resumable"];
  const primary = await requireAnswer(target, nodes.primary, {
    question: { ...primaryQuestion(inspection, choice), ...vipCheck(true), inventoryMs },
    answer: Survey,
    waitMs: leftMs(1),
  });
  if (!primary.ok) return primary;
  const [standby, modules] = await Promise.all([
    requireAnswer(target, nodes.standby, {
      question: {
        ...standbyQuestion(inspection, choice, primary.value),
        ...vipCheck(false),
        inventoryMs,
      },
      answer: Survey,
      waitMs: leftMs(0),
    }),
    installedModules(target, [nodes.primary, nodes.standby]),
  ]);
  if (!standby.ok) return standby;
  const surveys = { primary: primary.value, standby: standby.value };
  const isCloudAddress = isUsableAsSource(cluster.settings, name) && !isArp;
  const plan = planProtection({
    request,
    nodes,
    inspection,
    choice,
    surveys,
    modules,
    isCloudAddress,
  });
  await completePlan(target, plan, vip);
  if (isAmbiguous) {
    plan.blockers.unshift({
      code: "runs-on-both",
      text: `the application runs on both ${nodes.primary} and ${nodes.standby}, and only one node's data can be kept`,
      remedy: `name the node that has the data: --node ${nodes.primary} or --node ${nodes.standby}`,
    });
  }
  return ok(plan);
}

async function inspect(
  target: InspectionTarget,
  request: PlanRequest,
  waitMs: number,
): Promise<Result<Inspected, ApiFailure>> {
  const pair = pairOf(target, request);
  if (!pair.ok) return pair;
  const [first, second] = pair.value;
  const question = { kind: "inspection" as const, units: request.units, add: request.add ?? [] };
  const ask = (nodeId: string) =>
    requireAnswer(target, nodeId, { question, answer: Inspection, waitMs });
  const [one, other] = await Promise.all([
    ask(first),
    request.dataFrom === undefined ? ask(second) : null,
  ]);
  if (!one.ok) return one;
  if (other?.ok === false) return other;
  const listedOf = ({ units }: Inspection) => units.filter(({ relation }) => relation === "listed");
  const runs = ({ units }: Inspection): boolean => runningUnits(units).length > 0;
  const score = (inspection: Inspection): number =>
    Number(runs(inspection)) * 2 + Number(listedOf(inspection).every(({ exists }) => exists));
  const isSecond = other !== null && score(other.value) > score(one.value) && !runs(one.value);
  const inspection = isSecond ? other.value : one.value;
  const nodes = isSecond
    ? { primary: second, standby: first }
    : { primary: first, standby: second };
  const unknown = listedOf(inspection).find(({ exists }) => !exists);
  if (unknown !== undefined) {
    const remedy = `check the name with systemctl list-units on ${nodes.primary}`;
    return err(
      failure("notFound", `${nodes.primary} has no unit ${unknown.unit}, or it is masked`, remedy),
    );
  }
  return ok({
    nodes,
    inspection,
    isAmbiguous: other !== null && runs(one.value) && runs(other.value),
  });
}

/** Null if no ready template fits, or if it rejects the installation's values. */
async function readyTemplate(
  { validateModule }: InspectionTarget,
  inspection: Inspection,
  request: PlanRequest,
): Promise<ReadyTemplate | null> {
  const candidate = readyCandidate(inspection, request);
  const template = candidate && templates.find(candidate.template);
  if (candidate === null || !template?.ok) return null;
  const files = templates.files(template.value);
  const declared = parametersOf(files);
  const archive = await applyValues(await writeModuleArchive(files), {
    moduleId: moduleNameOf(request),
    given: new Map([...newModuleValues(declared), ...Object.entries(candidate.values)]),
  });
  const validated = archive.ok ? await validateModule(archive.value) : null;
  if (!validated?.ok) return null;
  const parameters = declared.map(({ name }) => name);
  return { ...candidate, parameters, paths: replicatedPathsOf(validated.value.config) };
}
