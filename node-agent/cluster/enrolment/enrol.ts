import { EnrolAnswer, parseEnrolmentToken } from "#model/contract/access/enrolment.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import type { NodeId } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { createCertificateRequest, createNodeKey } from "../identity/certificate-request.ts";
import { loadOrCreateKey, type NodeIdentity, storeIdentity } from "../identity/identity-store.ts";
import {
  type EnrolError,
  findControlPlane,
  type KnownControlPlane,
  postUnsigned,
} from "./first-contact.ts";

export type EnrolOptions = {
  readonly stateDirectory: string;
  readonly controlPlaneUrl: string;
  readonly token: string;
  readonly nodeId: NodeId;
  /** Replaces the key of an earlier identity, so that a copy of that key is useless. */
  readonly hasNewKey?: boolean;
};

/** Finds the control plane at `url`, if its CA matches the token's fingerprint. */
export async function findByToken(
  url: string,
  token: string,
): Promise<Result<KnownControlPlane, EnrolError>> {
  const parts = parseEnrolmentToken(token);
  if (parts === null)
    return err({
      kind: "badToken",
      message: "malformed join token: copy the whole token from mirrorfarm token create",
    });
  return await findControlPlane(url, parts.caFingerprint);
}

/** Enrols this node with a one-time token, and stores its identity. */
export async function enrol(options: EnrolOptions): Promise<Result<NodeIdentity, EnrolError>> {
  const { stateDirectory, controlPlaneUrl, nodeId } = options;
  const token = options.token.trim();
  const found = await findByToken(controlPlaneUrl, token);
  if (!found.ok) return found;
  // A new key is stored only with its certificate, so that a failure leaves the old identity
  // intact.
  const keyPem = options.hasNewKey ? createNodeKey() : await loadOrCreateKey(stateDirectory);
  const csr = await createCertificateRequest(keyPem, nodeId);
  const body = { token, nodeId, csr };
  const response = await postUnsigned(found.value, enrolmentApi.enrol.path, body, EnrolAnswer);
  if (!response.ok) return response;
  return ok(await storeEnrolment(stateDirectory, found.value, keyPem, response.value));
}

/** Stores the control plane's response as this machine's identity. */
export async function storeEnrolment(
  stateDirectory: string,
  { url, usesPublicCa }: KnownControlPlane,
  keyPem: string,
  enrolment: EnrolAnswer,
): Promise<NodeIdentity> {
  const { clusterId, nodeId, certificate, caCertificate, notBeforeMs, notAfterMs } = enrolment;
  const identity: NodeIdentity = {
    clusterId,
    nodeId,
    controlPlaneUrl: url.origin,
    usesPublicCa,
    keyPem,
    certificatePem: certificate,
    caPem: caCertificate,
    notBeforeMs,
    notAfterMs,
  };
  // Must precede the identity, which allows an agent to start.
  if (enrolment.predecessor !== undefined) {
    // Imported late, because the CLI also runs on machines without the agent's code.
    const { markCopiesLost } = await import("./lost-copies.ts");
    markCopiesLost(stateDirectory, nodeId, enrolment.predecessor);
  }
  await storeIdentity(stateDirectory, identity);
  return identity;
}
