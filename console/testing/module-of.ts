import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { type Scenario, snapshotOf } from "./scenarios.ts";

export function moduleOf(scenario: Scenario): ModuleView {
  const [module] = snapshotOf(scenario).modules;
  if (module === undefined) throw new Error(`${scenario} has no module`);
  return module;
}
