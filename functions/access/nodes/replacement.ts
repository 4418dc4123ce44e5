/** Replaces a node's machine. The new machine inherits the name but no data. */
import type { TokenAnswer, TokenRequest } from "#model/contract/access/enrolment.ts";
import type { ApiFailure } from "#model/contract/errors.ts";
import { ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { CertificateAuthority } from "./certificate-authority.ts";
import { makeToken } from "./enrolment.ts";
import type { Incumbents } from "./incumbents.ts";
import { revokeNode } from "./revocation.ts";

/**
 * Revokes the old machine's key and creates a token for the new one. Rules for attested joins stay
 * in force, but exclude the old machine.
 */
export async function replaceNode(
  cp: ControlPlane,
  ca: CertificateAuthority,
  incumbents: Incumbents,
  clusterId: string,
  request: TokenRequest,
  issuer: { readonly by: string; readonly agentUrl: string },
): Promise<Result<TokenAnswer, ApiFailure>> {
  const freed = await releaseNode(cp, incumbents, clusterId, request.node, issuer.by);
  return freed.ok ? makeToken(cp, ca, clusterId, request, issuer) : freed;
}

/** Revokes the node's key, if it has one, so that another machine can join under its name. */
export async function releaseNode(
  cp: ControlPlane,
  incumbents: Incumbents,
  clusterId: string,
  nodeId: string,
  actor: string,
): Promise<Result<unknown, ApiFailure>> {
  if ((await cp.nodes.read(clusterId, nodeId)) === null) return ok(null);
  return revokeNode(cp, incumbents, clusterId, nodeId, { actor, isReplaced: true });
}
