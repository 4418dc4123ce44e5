import type { NodeName } from "../../lab/cluster.ts";
import type { World } from "./world.ts";

/** One scenario of the fault matrix (test/lab/README.md). It begins with the pair in sync. */
export type Scenario = {
  /** Such as `C05`, or a word for a scenario that is not in the fault matrix. */
  readonly id: string;
  readonly title: string;
  /** The scenario steps a wall clock, which some hosts do not support. */
  readonly needsClock?: true;
  /** The scenario is outside the core. */
  readonly isExtra?: true;
  run(world: World, primary: NodeName): Promise<void>;
};

export const asExtra = (scenario: Scenario): Scenario => ({ ...scenario, isExtra: true });
