/** How nodes rebuild their cluster on a new control plane, when the old one is lost without a backup. */
import * as z from "zod/mini";
import { EnrolmentToken } from "../access/enrolment.ts";
import { ARCHIVE_BYTES_MAX, NodeConfiguration } from "../cluster/configuration.ts";
import { ModuleName, NodeName, Sha256Hex } from "../common.ts";

/** Small, because a request is read before its token is checked. */
export const RECOVERY_PIECE_BYTES = 262_144;
export const RECOVERY_REQUEST_BYTES_MAX = 2 * RECOVERY_PIECE_BYTES;

export const RecoveryPiece = z.object({
  token: EnrolmentToken,
  nodeId: NodeName,
  bytes: z.base64(),
});
export type RecoveryPiece = z.infer<typeof RecoveryPiece>;

export const RecoveryRequest = z.object({
  token: EnrolmentToken,
  nodeId: NodeName,
  /** The node's last configuration, with the module versions that it has installed. */
  configuration: NodeConfiguration,
  /** The uploaded pieces of each module's archive, in order. */
  archives: z.record(
    ModuleName,
    z.array(Sha256Hex).check(z.maxLength(ARCHIVE_BYTES_MAX / RECOVERY_PIECE_BYTES)),
  ),
});
export type RecoveryRequest = z.infer<typeof RecoveryRequest>;
