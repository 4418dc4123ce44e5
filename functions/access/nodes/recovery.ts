/**
 * Rebuilds a cluster from its nodes. A node uploads with its recovery token and spends the token only
 * when it enrols, so an interrupted recovery can be repeated.
 */
import { createHash } from "node:crypto";
import type { RecoveryPiece, RecoveryRequest } from "#model/contract/agent/recovery.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE, type TokenRecord } from "../../state/records.ts";
import { clusterTopic, nodeTopic } from "../../state/signals.ts";
import { joinPieces, storeUnchargedPiece } from "../../state/uploads/archive-pieces.ts";
import { GRACE_MS, retainBlob } from "../../state/uploads/blob-records.ts";
import type { CertificateAuthority } from "./certificate-authority.ts";
import { findToken } from "./enrolment.ts";
import { mergeRecovery } from "./merge-recovery.ts";

/** Prevents a recovery from overwriting a cluster of the same name that was created here. */
export async function refuseRecovery(
  cp: ControlPlane,
  clusterId: string,
): Promise<ApiFailure | null> {
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (cluster === undefined || cluster.recovery !== undefined) return null;
  if (cluster.modules.length === 0 && (await cp.nodes.list(clusterId)).length === 0) return null;
  const text = `cluster ${clusterId} already has nodes or modules on this control plane`;
  return failure("conflict", text, "only a new or empty cluster can be recovered from its nodes");
}

async function authorize(
  cp: ControlPlane,
  ca: CertificateAuthority,
  request: Pick<RecoveryRequest, "token" | "nodeId">,
): Promise<Result<TokenRecord, ApiFailure>> {
  const found = await findToken(cp, ca, request);
  if (!found.ok) return found;
  const token = found.value.value;
  if (token.isRecovery !== true) {
    const remedy = "use the line that mirrorfarm cluster recover prints";
    return err(failure("badToken", "this join token is not a recovery token", remedy));
  }
  const refusal = await refuseRecovery(cp, token.clusterId);
  return refusal === null ? ok(token) : err(refusal);
}

export async function storeRecoveryPiece(
  cp: ControlPlane,
  ca: CertificateAuthority,
  request: RecoveryPiece,
): Promise<Result<{ sha256: string }, ApiFailure>> {
  const token = await authorize(cp, ca, request);
  if (!token.ok) return token;
  const bytes = Buffer.from(request.bytes, "base64");
  return await storeUnchargedPiece(cp, token.value.clusterId, bytes);
}

export async function recoverFromNode(
  cp: ControlPlane,
  ca: CertificateAuthority,
  request: RecoveryRequest,
): Promise<Result<Record<string, never>, ApiFailure>> {
  const token = await authorize(cp, ca, request);
  if (!token.ok) return token;
  const { clusterId, madeBy } = token.value;
  const { nodeId, configuration } = request;
  const { id } = configuration.cluster;
  if (id !== clusterId) {
    const text = `${nodeId} belongs to cluster ${id}, but the token is for ${clusterId}`;
    return err(failure("conflict", text, `run mirrorfarm cluster recover ${id} ${nodeId}`));
  }
  const problem = await storeArchives(cp, clusterId, request);
  if (problem !== null) return err(problem);
  const changed = await cp.clusters.change(EVERYWHERE, clusterId, (current) => {
    if (current === null) return err(failure("notFound", `cluster ${clusterId} not found`));
    const merged = mergeRecovery(current, nodeId, configuration, cp.clock.nowMs());
    if (merged.settings.nodes.some((node) => node.id === nodeId)) return ok(merged);
    return err(failure("conflict", `${nodeId} has been removed from cluster ${clusterId}`));
  });
  if (!changed.ok) return changed;
  cp.signals.notify(clusterTopic(clusterId));
  for (const node of changed.value.settings.nodes) cp.signals.notify(nodeTopic(clusterId, node.id));
  await cp.events.emit(clusterId, {
    kind: "configurationChanged",
    severity: "U",
    nodeId,
    actor: madeBy,
    text: `configuration version ${configuration.version} recovered from ${nodeId}`,
  });
  return ok({});
}

/** Stores exact bytes, because the nodes would treat any difference as a new version. */
async function storeArchives(
  cp: ControlPlane,
  clusterId: string,
  { configuration, archives }: RecoveryRequest,
): Promise<ApiFailure | null> {
  const pieces = new Map(Object.entries(archives));
  for (const { id, sha256 } of configuration.modules) {
    const archive = await joinPieces(cp, clusterId, pieces.get(id) ?? [], new Uint8Array());
    if (!archive.ok) return archive.error;
    if (createHash("sha256").update(archive.value).digest("hex") !== sha256) {
      return failure("badModule", `the archive of ${id} does not match its checksum`);
    }
    const retained = await retainBlob(
      cp,
      sha256,
      archive.value.length,
      cp.clock.nowMs() + GRACE_MS,
    );
    if (!retained.ok) return retained.error;
    await cp.blobs.put(sha256, archive.value);
  }
  return null;
}
