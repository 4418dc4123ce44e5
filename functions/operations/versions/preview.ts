/** Describes a restart or rollback before it runs. Pure. */
import type { VersionChangePreview } from "#model/contract/cluster/versions.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import type { ModuleVersionState, VersionChange } from "./plan-version-change.ts";

const DIRECTORY = "replicated directory";

const resourcesOf = (config: ModuleConfig): readonly string[] => [
  ...(config.mode === "mirror" ? (config.rfs?.replicated ?? []) : []).map(
    ({ dir }) => `${DIRECTORY} ${dir}`,
  ),
  ...virtualAddressesOf(config).map(({ addr }) => `virtual IP ${addr}`),
  ...config.service.ports.map((port) => `service port ${port}`),
];

/** `from` is null for a new module. */
export function describeDifferences(
  from: ModuleConfig | null,
  to: ModuleConfig,
): readonly string[] {
  const before = from === null ? [] : resourcesOf(from);
  const after = resourcesOf(to);
  return [
    ...(from === null || from.mode === to.mode ? [] : [`mode: ${from.mode} -> ${to.mode}`]),
    ...after
      .filter((resource) => !before.includes(resource))
      .map((resource) => `added: ${resource}`),
    ...before
      .filter((resource) => !after.includes(resource))
      .map((resource) => `removed: ${resource}`),
  ];
}

export const addsPath = (differences: readonly string[]): boolean =>
  differences.some((line) => line.startsWith(`added: ${DIRECTORY}`));

export function previewOf(
  versionState: ModuleVersionState,
  change: VersionChange | null,
  differences: readonly string[],
): VersionChangePreview {
  const { active, primary } = versionState;
  const from = active.version;
  const to = change?.target.version ?? from;
  const restarts = change?.target.rollout ?? (primary === null ? active.nodes : [primary]);
  const steps =
    change === null
      ? [`no version is pending; the application restarts on ${restarts.join(", ")}`]
      : describeSteps(versionState, change);
  const title = `${active.id}: version ${from === to ? from : `${from} -> ${to}`}`;
  const dataFrom = addsPath(differences) ? primary : null;
  const aside = `an added path gets the files of ${dataFrom}, unless you name the other node. Differing files are set aside: see mirrorfarm replication aside ls ${active.id}`;
  const summary = [title, ...differences, ...(dataFrom === null ? [] : [aside]), ...steps];
  return {
    from,
    to,
    restarts,
    summary,
    ...(dataFrom !== null && { dataFrom }),
  };
}

function describeSteps(
  { history: { pending }, nodes, primary }: ModuleVersionState,
  { target, phases }: VersionChange,
): readonly string[] {
  const steps = phases.map((phase) => `${phase.kind} on ${phase.nodes.join(" and ")}`);
  const lines = [steps.length === 0 ? "nothing restarts" : `restart: ${steps.join(", then ")}`];
  if (primary !== null && target.rollout?.includes(primary)) {
    lines.push(`the service is unavailable while ${primary} restarts`);
  }
  if (pending !== null && pending.version !== target.version) {
    lines.push(`pending version ${pending.version} is discarded`);
  }
  for (const { id, isUnreachable, isRunning } of nodes) {
    if (isUnreachable) lines.push(`${id} is unreachable and catches up when it returns`);
    else if (!isRunning && !target.rollout?.includes(id)) lines.push(`${id} stays stopped`);
  }
  return lines;
}
