/** Computes the protection plan of a machine or of units, within the time of one request. */
import type { ApiFailure } from "#model/contract/errors.ts";
import type { PlanRequest, ProtectionPlan } from "#model/contract/protect/protect.ts";
import { PLAN_MS_MAX } from "#model/contract/routes/inspection.ts";
import { err, type Result } from "#model/shared/result.ts";
import { clusterActionRefusal } from "../configuration/support-refusal.ts";
import { computeMachinePlan } from "../machine/compute-machine-plan.ts";
import { computeUnitsPlan } from "../units/compute-units-plan.ts";
import type { InspectionTarget } from "./installed-modules.ts";

/** The nodes' share of the time of a request that cannot be resumed. */
const ANSWERS_MS_MAX = PLAN_MS_MAX - 2_000;
/** Reserved for each of the two surveys. */
const SURVEY_MS_MIN = 4_000;

export async function computePlan(
  target: InspectionTarget,
  given: PlanRequest,
): Promise<Result<ProtectionPlan, ApiFailure>> {
  const { cp } = target;
  const refusal = await clusterActionRefusal(cp, target.cluster.settings.id, "protect");
  if (refusal !== null) return err(refusal);
  const endMs = cp.clock.nowMs() + ANSWERS_MS_MAX;
  const leftMs = (surveys: number): number =>
    Math.max(
      1_000,
      Math.floor((endMs - cp.clock.nowMs() - surveys * SURVEY_MS_MIN) / 1_000) * 1_000,
    );
  const exclude = given.exclude?.map(normalPath);
  if (given.machine === undefined)
    return await computeUnitsPlan(target, { ...given, exclude }, leftMs);
  const machine = { ...given.machine, data: given.machine.data && normalPath(given.machine.data) };
  return await computeMachinePlan(target, { ...given, exclude, machine }, leftMs);
}

const normalPath = (path: string): string => path.replace(/\/+/gu, "/").replace(/(?<=.)\/$/u, "");
