import { ARCHIVE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import type { RolloutRequest } from "#model/contract/jobs/jobs.ts";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { rolloutApi } from "#model/contract/routes/job.ts";
import type { Result } from "#model/shared/result.ts";
import type { ApiClient, ApiProblem } from "../../api/client.ts";
import { uploadPieces } from "../../api/upload-pieces.ts";

export const whyNotArchive = ({ size }: File): string | null =>
  size > 0 && size <= ARCHIVE_BYTES_MAX
    ? null
    : `The file has ${size} bytes; a module has 1 to ${ARCHIVE_BYTES_MAX}.`;

/** Uploads the file to the canary, then starts the rollout. */
export async function startRollout(
  api: ApiClient,
  file: File,
  request: Omit<RolloutRequest, "pieces">,
): Promise<Result<ReceivedJob, ApiProblem>> {
  const pieces = await uploadPieces(api, request.clusters[0] ?? "", file);
  if (!pieces.ok) return pieces;
  return api.call(rolloutApi.start, { body: { ...request, pieces: pieces.value } });
}
