/** Refuses a version that changes what only a new machine would take. */
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { changedCreationParameters, mayHaveDisk, specIn } from "#model/machine/machine-spec.ts";
import { isMachine } from "#model/machine/machine-status.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

/** A machine whose first start has failed has no disk, so its parameters can be corrected. */
export async function creationRefusal(
  cp: ControlPlane,
  clusterId: string,
  moduleId: string,
  before: ModuleConfig,
  after: ModuleConfig,
): Promise<ApiFailure | null> {
  if (!isMachine(before)) return null;
  const [name] = changedCreationParameters(specIn(moduleId, before), specIn(moduleId, after));
  if (name === undefined) return null;
  const hasDisk = (await cp.reports.list(clusterId))
    .flatMap(({ value }) => value.report.modules)
    .some(({ moduleId: id, machine }) => id === moduleId && mayHaveDisk(machine));
  if (!hasDisk) return null;
  const remedies: Record<string, string> = {
    source: `deliver software with mirrorfarm patch --machine ${moduleId} and --package or --script`,
    size: `the disk grows by itself, or with mirrorfarm module grow ${moduleId} SIZE`,
    name: "change the host name inside the machine",
  };
  const text = `parameter ${name} applies only to a new machine, and ${moduleId} exists`;
  return failure("refused", text, remedies[name]);
}
