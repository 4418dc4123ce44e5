/** The forms that start a patch or an upgrade. The control plane validates their values. Pure. */
import type { FleetRequest, PatchRequest, UpgradeRequest } from "#model/contract/jobs/jobs.ts";
import type { RebootPolicy } from "#model/contract/jobs/patching.ts";
import { commandText } from "./command-text.ts";

export interface FleetForm {
  /** The canary first. */
  readonly clusters: readonly string[];
  /** Empty: the default. */
  readonly batch: string;
  readonly ignoreWindows: boolean;
  readonly rehearse: boolean;
}

export interface PatchForm extends FleetForm {
  /** Only `machine` uses the three fields that follow. */
  readonly scope: "all" | "nodes" | "machines" | "machine";
  readonly machine: string;
  readonly packages: string;
  readonly script: string;
  readonly reboot: RebootPolicy;
}

export const newFleetForm = (clusterId: string | undefined): FleetForm => ({
  clusters: clusterId === undefined ? [] : [clusterId],
  batch: "",
  ignoreWindows: false,
  rehearse: true,
});

export const newPatchForm = (clusterId: string | undefined, machine?: string): PatchForm => ({
  ...newFleetForm(clusterId),
  scope: machine === undefined ? "all" : "machine",
  machine: machine ?? "",
  packages: "",
  script: "",
  reboot: "auto",
});

const fleetRequestOf = ({ clusters, batch, ignoreWindows }: FleetForm): FleetRequest => ({
  clusters: [...clusters],
  batch: batch.trim() === "" ? undefined : Number(batch),
  ignoreWindows: ignoreWindows || undefined,
});

export const upgradeRequestOf = (form: FleetForm): UpgradeRequest => ({
  ...fleetRequestOf(form),
  rehearse: form.rehearse,
});

export function patchRequestOf(form: PatchForm): PatchRequest {
  const { scope, reboot, script } = form;
  const request = { ...fleetRequestOf(form), reboot };
  if (scope === "nodes") return { ...request, only: scope };
  const rehearse = form.rehearse ? undefined : false;
  if (scope !== "machine")
    return { ...request, rehearse, only: scope === "all" ? undefined : scope };
  return {
    ...request,
    rehearse,
    module: form.machine.trim(),
    packages: form.packages.split(/[\s,]+/).filter(Boolean),
    script: script.trim() === "" ? undefined : script,
  };
}

export const fleetCommandOf = (kind: "patch" | "upgrade", request: PatchRequest): string =>
  commandText([kind], {
    clusters: request.clusters.join() || "NAME",
    reboot: request.reboot,
    only: request.only,
    machine: request.module === "" ? "MODULE" : request.module,
    package: request.packages,
    script: request.script && "FILE",
    "no-rehearsal": request.rehearse === false,
    batch: request.batch,
    now: request.ignoreWindows,
  });
