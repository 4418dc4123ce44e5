/** Turns findings about single directories into the status of a copy and a problem to report. */

import { type ModuleAndNode, newProblem, type Problem } from "../problems/problem.ts";
import type { CopyStatus } from "../quorum/copy-status.ts";
import type { Finding } from "./identity.ts";

export type CopyCheckResult = {
  readonly status: CopyStatus | null;
  readonly problem: Problem | null;
};

export const USABLE: CopyCheckResult = { status: null, problem: null };

export const CHECKING: CopyCheckResult = {
  status: { kind: "checking", reason: "running prestart and checking the replicated directories" },
  problem: null,
};

export const EDITED: CopyCheckResult = {
  status: {
    kind: "edited",
    reason: "this copy was changed while it was not replicated: it needs a resync or force-primary",
  },
  problem: null,
};

export const mountFailed = (cause: string): CopyCheckResult =>
  failure("unusable", newProblem("mountFailed", cause));

/** `isConfirmed`: an operator has requested a resync into the directories, on whatever disk. */
export function checkResultOf(
  findings: readonly Finding[],
  isConfirmed: boolean,
  names: ModuleAndNode & { readonly peerId: string; readonly primaryId: string },
): CopyCheckResult {
  const first = (kind: Finding["kind"]) => findings.find((finding) => finding.kind === kind);
  const missing = first("missing");
  if (missing !== undefined) {
    return failure("unusable", newProblem("directoryMissing", missing.text, names));
  }
  const unconfirmed = first("unconfirmed");
  if (unconfirmed !== undefined && !isConfirmed) {
    return failure(
      "unconfirmed",
      newProblem("directoryMissing: other files", unconfirmed.text, names),
    );
  }
  const replaced = unconfirmed ?? first("replaced") ?? first("emptied");
  if (replaced !== undefined) {
    return failure("replaced", newProblem("directoryReplaced", replaced.text, names));
  }
  const added = findings.filter(({ kind }) => kind === "added");
  const reported = added.find(({ hasFiles }) => hasFiles) ?? added[0];
  if (reported === undefined) return USABLE;
  const status: CopyStatus = {
    kind: "added",
    reason: reported.text,
    data: reported.hasFiles ? "hasData" : "empty",
    areAllNew: added.length === findings.length,
  };
  if (!reported.hasFiles) return { status, problem: null };
  const key = status.areAllNew ? "directoryAdded: all are new" : "directoryAdded";
  return { status, problem: newProblem(key, `${reported.text} and has files`, names) };
}

function failure(kind: "unusable" | "unconfirmed" | "replaced", problem: Problem): CopyCheckResult {
  return { status: { kind, reason: problem.text }, problem };
}
