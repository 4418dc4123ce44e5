import { PIECE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { ok, type Result } from "#model/shared/result.ts";
import type { ApiClient, ApiProblem } from "./client.ts";

/** Uploads a module archive in pieces, and returns their hashes in order. */
export async function uploadPieces(
  api: ApiClient,
  clusterId: string,
  file: File,
  timeoutMs?: number,
): Promise<Result<string[], ApiProblem>> {
  const pieces: string[] = [];
  for (let from = 0; from < file.size; from += PIECE_BYTES_MAX) {
    const bytes = file.slice(from, from + PIECE_BYTES_MAX);
    const piece = await api.sendBytes(moduleApi.uploadPiece, { c: clusterId }, bytes, timeoutMs);
    if (!piece.ok) return piece;
    pieces.push(piece.value.sha256);
  }
  return ok(pieces);
}
