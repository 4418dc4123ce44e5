/** Describes a restart or rollback before it runs. Pure. */
import type { VersionChangePreview } from "#model/contract/cluster/versions.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import type { ModuleVersionState, VersionChange } from "./plan-version-change.ts";

interface Resource {
  readonly kind: "directory" | "vip" | "port";
  readonly text: string;
}

type Difference =
  | (Resource & { readonly change: "added" | "removed" })
  | { readonly change: "mode"; readonly kind: "mode"; readonly text: string };

const resourcesOf = (config: ModuleConfig): readonly Resource[] => [
  ...(config.mode === "mirror" ? (config.rfs?.replicated ?? []) : []).map(
    ({ dir }) => ({ kind: "directory", text: `replicated directory ${dir}` }) as const,
  ),
  ...virtualAddressesOf(config).map(
    ({ addr }) => ({ kind: "vip", text: `virtual IP ${addr}` }) as const,
  ),
  ...config.service.ports.map((port) => ({ kind: "port", text: `service port ${port}` }) as const),
];

/** `from` is null for a new module. */
export function differencesOf(from: ModuleConfig | null, to: ModuleConfig): readonly Difference[] {
  const before = from === null ? [] : resourcesOf(from);
  const after = resourcesOf(to);
  const only = (some: readonly Resource[], others: readonly Resource[]): Resource[] =>
    some.filter(({ text }) => !others.some((other) => other.text === text));
  return [
    ...(from === null || from.mode === to.mode
      ? []
      : [{ change: "mode", kind: "mode", text: `${from.mode} -> ${to.mode}` } as const]),
    ...only(after, before).map((resource) => ({ ...resource, change: "added" as const })),
    ...only(before, after).map((resource) => ({ ...resource, change: "removed" as const })),
  ];
}

export const differenceLine = ({ change, text }: Difference): string => `${change}: ${text}`;

export const addsPath = (differences: readonly Difference[]): boolean =>
  differences.some(({ change, kind }) => change === "added" && kind === "directory");

export function previewOf(
  versionState: ModuleVersionState,
  change: VersionChange | null,
  differences: readonly Difference[],
  notes: readonly string[] = [],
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
  const summary = [
    title,
    ...differences.map(differenceLine),
    ...notes,
    ...(dataFrom === null ? [] : [aside]),
    ...steps,
  ];
  return {
    from,
    to,
    restarts,
    summary,
    ...(addsPath(differences) && { addsPath: true }),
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
