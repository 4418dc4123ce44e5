/** Shared status badges. Each has an icon and a label, so that none relies on colour alone. */
import Box from "@cloudscape-design/components/box";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { Health, ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { HEALTH_STYLES, healthLabel } from "#model/states/module-health.ts";
import type { Tone } from "#model/states/node-state.ts";
import { ageText, durationText, elapsedText, momentText } from "../view/format.ts";
import { appearanceOf, INDICATOR_OF_TONE } from "../view/node-appearance.ts";
import { useCluster } from "./cluster-context.tsx";

/** A stale health is shown as unknown, with its last known value. */
export function HealthBadge({
  health,
  starting,
  label = healthLabel({ health, starting }),
  isStale = false,
}: {
  readonly health: Health;
  readonly starting?: boolean | undefined;
  readonly label?: string;
  readonly isStale?: boolean;
}) {
  if (isStale) return <StatusIndicator type="pending">Unknown (was {label})</StatusIndicator>;
  const { tone } = HEALTH_STYLES[health];
  const type = health === "Failing over" ? "loading" : INDICATOR_OF_TONE[tone];
  return <StatusIndicator type={type}>{label}</StatusIndicator>;
}

export function MaintenanceBadge({ module }: { readonly module: Pick<ModuleView, "maintenance"> }) {
  const { nowMs } = useCluster();
  const { maintenance } = module;
  if (maintenance === null || maintenance.untilMs <= nowMs) return null;
  const { untilMs, by } = maintenance;
  return (
    <span title={`Automatic actions suspended until ${momentText(untilMs)} by ${by}`}>
      <StatusIndicator type="info">
        Maintenance, {durationText(untilMs - nowMs)} left
      </StatusIndicator>
    </span>
  );
}

const COLOR_OF_TONE = {
  success: "text-status-success",
  info: "text-status-info",
  warning: "text-status-warning",
  error: "text-status-error",
  stopped: "text-status-inactive",
  pending: "text-status-inactive",
  progress: "text-status-info",
} as const satisfies Readonly<Record<Tone, string>>;

/** A module's state on one node, with its own shape. */
export function NodeStateBadge({ node }: { readonly node: ModuleOnNode }) {
  const { isStale } = useCluster();
  const { shape, word, tone, help } = appearanceOf(node);
  return (
    <Box variant="span" color={COLOR_OF_TONE[isStale ? "pending" : tone]}>
      <span className="one-line" title={help}>
        <span aria-hidden="true">{shape}</span> {isStale ? `was ${word}` : word}
      </span>
    </Box>
  );
}

/** A relative time, with the absolute time as a tooltip. */
export function Age({ atMs }: { readonly atMs: number }) {
  const { nowMs } = useCluster();
  return (
    <time dateTime={new Date(atMs).toISOString()} title={momentText(atMs)}>
      {ageText(atMs, nowMs)}
    </time>
  );
}

/** The time elapsed: `for 44 s`. */
export function Elapsed({ sinceMs }: { readonly sinceMs: number }) {
  const { nowMs } = useCluster();
  return (
    <time dateTime={new Date(sinceMs).toISOString()} title={momentText(sinceMs)}>
      for {elapsedText(sinceMs, nowMs)}
    </time>
  );
}
