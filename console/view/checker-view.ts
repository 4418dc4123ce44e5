import type { ResourceFacts } from "#model/contract/agent/report.ts";
import type { CheckerChange, RuleView } from "#model/contract/diagnostics/checker-history.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";

export interface CheckerRow {
  readonly id: string;
  readonly name: string;
  readonly nodeId: string;
  /** Null: it does not run on this node now. */
  readonly result: ResourceFacts | null;
  /** False while the node's reports are missing. */
  readonly isCurrent: boolean;
  readonly isEnabled: boolean;
  /** How often it went down in the recorded history. */
  readonly failures: number;
  readonly rules: readonly RuleView[];
}

export function checkerRows(
  module: ModuleView,
  rules: readonly RuleView[],
  changes: readonly CheckerChange[],
): CheckerRow[] {
  const rows = module.nodes.flatMap(({ nodeId, report, silent }) => {
    const { resources = [], checkers = [] } = report ?? {};
    return [...new Set([...checkers, ...resources].map(({ name }) => name))].map((name) => ({
      id: `${name} ${nodeId}`,
      name,
      nodeId,
      result: resources.find((resource) => resource.name === name) ?? null,
      isCurrent: !silent,
      isEnabled: checkers.find((checker) => checker.name === name)?.isEnabled ?? true,
      failures: changes.filter(
        (change) => change.nodeId === nodeId && change.resource === name && change.value === "down",
      ).length,
      rules: rules.filter(({ resources: read }) => read.some((pattern) => matches(pattern, name))),
    }));
  });
  return rows.sort((a, b) => a.id.localeCompare(b.id));
}

const matches = (pattern: string, name: string): boolean =>
  /\.[?*]$/.test(pattern) ? name.startsWith(pattern.slice(0, -1)) : pattern === name;
