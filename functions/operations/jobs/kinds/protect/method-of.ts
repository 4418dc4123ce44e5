import type { ProtectSettings } from "#model/contract/protect/protect-job.ts";
import { machineMethod } from "../../../machine/protect-method.ts";
import { unitsMethod } from "../../../units/protect-method.ts";
import type { ProtectMethod } from "./protection.ts";

export const methodOf = (settings: ProtectSettings): ProtectMethod =>
  settings.machine ? machineMethod(settings, settings.machine) : unitsMethod(settings);
