/** The repository is the only catalogue of backups, and only nodes can reach it. */
import { CLOCK_TOLERANCE_MS, mergeLists } from "#model/backup/timeline.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import {
  type BackupList,
  type ListedBackup,
  ReadAnswer,
} from "#model/contract/jobs/backup-lists.ts";
import type { ReadRequest } from "#model/contract/jobs/backups.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { askNodes } from "../diagnostics/ask-nodes.ts";
import { checkRepository } from "./backup-settings.ts";

/** The module need not be installed. */
export async function readBackups(
  cp: ControlPlane,
  { settings, modules }: ClusterRecord,
  moduleId: string,
  request: ReadRequest,
  signal: AbortSignal,
): Promise<Result<BackupList, ApiFailure>> {
  const from = checkRepository(request.from);
  if (!from.ok) return from;
  const { readId = cp.random.id("read"), archive } = request;
  const nodeIds =
    modules.find(({ id }) => id === moduleId)?.nodes ?? settings.nodes.map(({ id }) => id);
  const isServerClockConfirmed = (await cp.reports.list(settings.id)).some(
    ({ value }) => Math.abs(value.offsetMs) <= CLOCK_TOLERANCE_MS,
  );
  const { answers, missing } = await askNodes(cp, {
    clusterId: settings.id,
    nodeIds: nodeIds.filter((id) => id === (archive?.node ?? id)),
    question: () => ({
      ...request,
      kind: "backups",
      from: from.value,
      moduleId,
      readId,
      isServerClockConfirmed,
    }),
    answer: ReadAnswer,
    signal,
  });
  const errors = answers.flatMap(({ nodeId, value }) =>
    value.error ? `${nodeId}: ${value.error}` : [],
  );
  const warnings = [
    ...errors,
    ...answers.flatMap(({ nodeId, value }) => (value.warning ? `${nodeId}: ${value.warning}` : [])),
    ...missing.map(({ text }) => text),
  ];
  const isPending = answers.some(({ value }) => value.isPending);
  const backups = mergeAnswers(answers);
  // An empty list from one node proves nothing if another node failed, because each may have its
  // own directory.
  if (answers.length === 0 || (errors.length > 0 && backups.length === 0 && !isPending)) {
    return err(failure("refused", warnings[0] ?? "no node has joined"));
  }
  const lostOn = answers.find(({ value }) => value.isLost)?.nodeId;
  const notes = answers.find(({ value }) => value.notes)?.value.notes;
  return ok({
    readId,
    isPending,
    backups,
    archive: answers[0]?.value.archive,
    notes,
    warnings,
    unanswered: missing.map(({ nodeId }) => nodeId),
    lostOn,
  });
}

function mergeAnswers(
  answers: readonly { readonly nodeId: string; readonly value: ReadAnswer }[],
): ListedBackup[] {
  let merged: ListedBackup[] = [];
  for (const { nodeId, value } of answers) {
    const known = new Map(merged.map((backup) => [backup.id, backup]));
    const { backups = [] } = value;
    for (const { id, window, isBase } of backups) {
      const listed = known.get(id);
      listed?.nodes.push(nodeId);
      // One node may have read the repository later.
      if (listed && isBase) listed.isBase = true;
      if (listed && window && window.toMs > (listed.window?.toMs ?? 0)) listed.window = window;
    }
    const added = backups.flatMap((backup) =>
      known.has(backup.id) ? [] : { ...backup, nodes: [nodeId] },
    );
    merged = mergeLists(merged, added);
  }
  return merged;
}
