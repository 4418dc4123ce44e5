/** Decides whether a secondary's copy is in doubt, which rules out a planned switchover to it. */

import type { ModuleReport } from "../contract/agent/report.ts";
import { copiesDiffer } from "./copies-differ.ts";

export type CopyDoubt = "different" | "unverified";

export const DOUBT_TEXTS: Readonly<Record<CopyDoubt, string>> = {
  different: "a verification has found differences between the copies",
  unverified: "the copies have not been verified since the upgrade",
};

export const doubtRemedy = (doubt: CopyDoubt, moduleId: string): string =>
  doubt === "different"
    ? `mirrorfarm replication repair ${moduleId} PATH --from NODE`
    : `mirrorfarm replication verify ${moduleId}`;

/** A periodic verification raises no doubt until it finds a difference. */
export function copyDoubt(
  nodes: readonly { readonly nodeId: string; readonly report: ModuleReport | null }[],
): CopyDoubt | null {
  if (copiesDiffer(nodes) !== null) return "different";
  const facts = nodes.flatMap(({ report }) => report?.replication?.comparison ?? []);
  const primary = nodes.find(({ nodeId, report }) => report?.quorum?.primary === nodeId);
  const isUnverified =
    primary?.report?.replication?.comparison?.isUnverified ?? facts.some((one) => one.isUnverified);
  return isUnverified ? "unverified" : null;
}
