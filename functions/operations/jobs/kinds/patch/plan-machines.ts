/** The steps that patch a cluster's machines, and the way back after a failure. Pure. */
import type { Job, JobStep, JobTask, StepKind } from "#model/contract/jobs/jobs.ts";
import { MACHINE_PATCH_FOLDER, type MachinePatchSettings } from "#model/contract/jobs/patching.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { step } from "../../engine/plan.ts";

/** Above the stages of any number of nodes and modules. */
const FIRST_STAGE = 100_000;

export const isMachineView = ({ nodes }: ModuleView): boolean =>
  nodes.some(({ report }) => report?.machine !== undefined);

export const machinesOf = (
  views: readonly ModuleView[],
  settings: MachinePatchSettings | undefined,
): readonly ModuleView[] =>
  settings === undefined
    ? []
    : views.filter((view) => isMachineView(view) && view.id === (settings.module ?? view.id));

/** Why the machines cannot be patched, apart from their health. */
export function machineObstacle(
  views: readonly ModuleView[],
  settings: MachinePatchSettings | undefined,
): string | null {
  if (settings?.module === undefined) return null;
  const [machine] = machinesOf(views, settings);
  if (machine === undefined) return `there is no machine ${settings.module}.`;
  return machine.health === "Stopped" ? `${machine.id} is stopped.` : null;
}

/**
 * The machines change before the nodes, and restart after them, because a switchover restarts a
 * machine anyway. A cancellation takes effect only between two stages.
 */
export function withMachineSteps(
  machines: readonly ModuleView[],
  rehearses: boolean,
  nodeSteps: readonly JobStep[],
): JobStep[] {
  const stagesOf = (offset: number, stages: readonly (readonly StepKind[])[]): JobStep[] =>
    machines.flatMap(({ id: module, health }, index) =>
      (health === "Stopped" ? [] : stages).flatMap((kinds, position) => {
        const stage = FIRST_STAGE + 10 * index + offset + position;
        return kinds.map((kind) => ({
          ...step(kind),
          module,
          stage,
          isInside: kind !== "protected",
        }));
      }),
    );
  return [
    ...stagesOf(0, [["download"], rehearses ? ["rehearse"] : [], ["upgrade", "confirm"]]),
    ...nodeSteps,
    ...stagesOf(3, [["reboot", "confirm", "protected"]]),
  ];
}

/** Empty unless the task has failed after it began to change a machine. */
export function wayBack({ machinePatch }: Job, { clusterId, state, steps }: JobTask): string {
  // A step has a node only once it has begun. Before that, `undo` belongs to an earlier patch.
  const changes = steps.filter(
    ({ kind, isInside, node }) => isInside && kind === "upgrade" && node !== undefined,
  );
  const failedModule = steps.find(({ state }) => state === "failed" || state === "unknown")?.module;
  const change = changes.find(({ module }) => module === failedModule);
  if (change === undefined || (state !== "failed" && state !== "unknown")) return "";
  const { module, startedAtMs = 0, backup } = change;
  const { packages = [], script } = machinePatch ?? {};
  const point = backup?.isArchived
    ? `--at ${new Date(startedAtMs).toISOString().slice(0, 19)}Z`
    : `--id ${backup?.id}`;
  return [
    script !== undefined &&
      (change.state === "done"
        ? "Deliver another script to revert this one."
        : "The script may have run in part: repeat the command, or deliver a script that corrects the machine."),
    (script === undefined || packages.length > 0) &&
      `To bring back the previous packages, run mirrorfarm shell ${module} -- ${MACHINE_PATCH_FOLDER}/undo on the serving node.`,
    backup &&
      `To take the whole machine back, with its data, run mirrorfarm --cluster ${clusterId} backup restore ${module} ${point}`,
  ]
    .filter(Boolean)
    .join(" ");
}
