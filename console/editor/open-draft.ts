import { ARCHIVE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import type { DraftBase } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { type ApiClient, describeProblem } from "../api/client.ts";
import { uploadPieces } from "../api/upload-pieces.ts";
import { bytesText } from "../view/format.ts";
import { type Draft, newDraft } from "./draft.ts";

/** Allows for a slow uplink. */
const PIECE_MS_MAX = 120_000;

async function upload(
  api: ApiClient,
  clusterId: string,
  file: File,
): Promise<Result<DraftBase, string>> {
  if (file.size === 0) return err(`${file.name} is empty.`);
  if (file.size > ARCHIVE_BYTES_MAX) {
    return err(`${file.name} exceeds the limit of ${bytesText(ARCHIVE_BYTES_MAX)}.`);
  }
  const pieces = await uploadPieces(api, clusterId, file, PIECE_MS_MAX);
  return pieces.ok ? ok({ pieces: pieces.value }) : err(describeProblem(pieces.error));
}

export async function openDraft(
  api: ApiClient,
  clusterId: string,
  moduleId: string,
  from: File | DraftBase,
): Promise<Result<Draft, string>> {
  const base = from instanceof File ? await upload(api, clusterId, from) : ok(from);
  if (!base.ok) return base;
  // Skip discovery on the nodes: its results depend on the nodes and values chosen later.
  const body = { base: base.value, discover: false };
  const response = await api.call(moduleApi.validateDraft, { c: clusterId, m: moduleId, body });
  return response.ok
    ? ok(newDraft(base.value, response.value.source))
    : err(describeProblem(response.error));
}
