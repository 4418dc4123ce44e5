import type { ProtectSettings } from "#model/contract/protect/protect-job.ts";
import { step } from "../jobs/engine/plan.ts";
import { hasBegun, type ProtectMethod, START_MS_MAX } from "../jobs/kinds/protect/protection.ts";

export const unitsMethod = ({ primary, standby, manifest }: ProtectSettings): ProtectMethod => ({
  beforeCreate: [
    step("record", primary),
    ...(manifest ? [step("obtain", standby)] : []),
    step("accounts", standby),
    ...(manifest ? [step("provision", standby)] : []),
  ],
  afterHandover: [],
  afterProtected: [],
  handoverMsMax: START_MS_MAX,
  failedOverAdvice: `Start the application there, and not on ${primary}`,
  unchangedText: "Nothing was changed.",
  releaseOrder: (task) =>
    hasBegun(task, "resume")
      ? ["disable", "Disable the units there, because they would start on an old copy of the data"]
      : ["restore", "Its units may be stopped"],
});
