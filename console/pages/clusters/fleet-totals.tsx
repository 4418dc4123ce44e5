import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { FleetTotals } from "#model/contract/status/fleet.ts";
import type { Health } from "#model/contract/status/snapshot.ts";
import { NO_MODULES } from "#model/states/module-health.ts";
import { HealthBadge } from "../../shell/badges.tsx";
import { RouteLink } from "../../shell/route-link.tsx";

const WORST_FIRST: readonly Health[] = [
  "Down",
  "Failing over",
  "Unknown",
  "Unprotected",
  "Recovering",
  "Stopped",
  "Protected",
];

/** How many clusters have each health; a number filters the table. */
export function FleetTotalsPanel({
  totals,
  withoutModules,
  isStale,
}: {
  readonly totals: FleetTotals;
  readonly withoutModules: number;
  readonly isStale: boolean;
}) {
  const emptyCount = Math.min(withoutModules, totals.Unknown ?? 0);
  const shown = [
    ...WORST_FIRST.map((health) => ({
      health,
      label: health,
      count: (totals[health] ?? 0) - (health === "Unknown" ? emptyCount : 0),
    })),
    { health: "Unknown" as const, label: NO_MODULES, count: emptyCount },
  ].filter(({ count }) => count > 0);
  return (
    <Container>
      <SpaceBetween direction="horizontal" size="xxl">
        {shown.map(({ health, label, count }) => (
          <div key={label}>
            <HealthBadge health={health} label={label} isStale={isStale} />
            <div>
              <RouteLink
                href={`/?${new URLSearchParams({ health })}`}
                variant="awsui-value-large"
                ariaLabel={`${count} ${label}: show only these clusters`}
              >
                {count.toLocaleString("en")}
              </RouteLink>
            </div>
          </div>
        ))}
      </SpaceBetween>
    </Container>
  );
}
