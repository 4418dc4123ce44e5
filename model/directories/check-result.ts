/** Turns findings about single directories into the status of a copy and a problem to report. */
import type { NodeProblem } from "../contract/status/problems.ts";
import type { CopyStatus } from "../quorum/copy-status.ts";
import type { Finding } from "./identity.ts";

export type CopyCheckResult = {
  readonly status: CopyStatus | null;
  readonly problem: NodeProblem | null;
};

type Names = { readonly moduleId: string; readonly nodeId: string };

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
  failure("unusable", "mountFailed", cause, "fix the cause; the mount is retried automatically");

/** `isConfirmed`: an operator has requested a resync into the directories, on whatever disk. */
export function checkResultOf(
  findings: readonly Finding[],
  isConfirmed: boolean,
  { moduleId, nodeId }: Names,
): CopyCheckResult {
  const first = (kind: Finding["kind"]) => findings.find((finding) => finding.kind === kind);
  const force = `mirrorfarm module force-primary ${moduleId} --to`;
  const missing = first("missing");
  if (missing !== undefined) {
    const remedy = `mount the disk or a replacement; ${nodeId} then continues automatically`;
    return failure("unusable", "directoryMissing", missing.text, remedy);
  }
  const unconfirmed = first("unconfirmed");
  if (unconfirmed !== undefined && !isConfirmed) {
    const remedy =
      `mount the right disk. After a deliberate move, serve these files with \`${force} ${nodeId}\`` +
      ` or overwrite them with \`mirrorfarm replication resync ${moduleId} --node ${nodeId} --full\``;
    return failure("unconfirmed", "directoryMissing", unconfirmed.text, remedy);
  }
  const replaced = unconfirmed ?? first("replaced") ?? first("emptied");
  if (replaced !== undefined) {
    const remedy =
      "a running primary repairs this copy automatically. Otherwise mount the original disk, " +
      `or choose the copy to serve with \`${force} NODE\``;
    return failure("replaced", "directoryReplaced", replaced.text, remedy);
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
  const start = `\`mirrorfarm module start ${moduleId} --data-from NODE\``;
  const problem: NodeProblem = {
    code: "directoryAdded",
    impact: "failover",
    text: `${reported.text} and has files`,
    remedy: status.areAllNew
      ? `name the good copy with ${start}; files that differ on the other node are set aside`
      : `copy the files to keep to the last primary, then name that node with ${start}`,
  };
  return { status, problem };
}

function failure(
  kind: "unusable" | "unconfirmed" | "replaced",
  code: string,
  text: string,
  remedy: string,
): CopyCheckResult {
  return { status: { kind, reason: text }, problem: { code, impact: "service", text, remedy } };
}
