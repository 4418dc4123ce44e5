import { err, ok, type Result } from "#model/shared/result.ts";
import type { RepairRound, RepairStep } from "../verify/repair-round.ts";

type Obstacle = Extract<RepairStep, { kind: "impossible" }>;

/**
 * The steps to apply in this round, or the one that ends the repair. A delta resync also sends the
 * primary's version of recently written files, so it waits until the secondary's chosen content is in place.
 */
export function selectSteps(
  steps: readonly RepairStep[],
  from: RepairRound["from"],
): Result<readonly RepairStep[], Obstacle> {
  const patches = steps.filter(({ kind }) => kind === "patch");
  if (from === "secondary" && patches.length > 0) return ok(patches);
  const possible = steps.filter(({ kind }) => kind !== "impossible");
  const obstacle = steps
    .filter((step) => step.kind === "impossible")
    .find(
      ({ dependsOnOthers }) =>
        possible.length === 0 || (from === "secondary" && dependsOnOthers !== true),
    );
  return obstacle === undefined ? ok(possible) : err(obstacle);
}
