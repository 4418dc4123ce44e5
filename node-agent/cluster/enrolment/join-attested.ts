import { createHash } from "node:crypto";
import { ChallengeAnswer, joinStatement } from "#model/contract/access/attested-join.ts";
import { EnrolAnswer, type NodeAddresses } from "#model/contract/access/enrolment.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import type { ClusterId, NodeId } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { createCertificateRequest } from "../identity/certificate-request.ts";
import { loadOrCreateKey, type NodeIdentity } from "../identity/identity-store.ts";
import { storeEnrolment } from "./enrol.ts";
import { collectEvidence, type EvidenceSource } from "./evidence.ts";
import { type EnrolError, findControlPlane, postUnsigned } from "./first-contact.ts";

/** No option is secret, so all can be placed in a machine's user data. */
export type JoinOptions = {
  readonly stateDirectory: string;
  readonly controlPlaneUrl: string;
  /** SHA-256 of the CA's certificate, in hex. */
  readonly caFingerprint: string;
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  readonly source: EvidenceSource;
  readonly addresses?: NodeAddresses;
  readonly signal: AbortSignal;
};

/** Enrols this node with its cloud's attestation, and stores its identity. */
export async function joinAttested(
  options: JoinOptions,
): Promise<Result<NodeIdentity, EnrolError>> {
  const { stateDirectory, clusterId, nodeId, source, signal, addresses } = options;
  const found = await findControlPlane(options.controlPlaneUrl, options.caFingerprint);
  if (!found.ok) return found;
  const challenge = await postUnsigned(
    found.value,
    enrolmentApi.challenge.path,
    {},
    ChallengeAnswer,
  );
  if (!challenge.ok) return challenge;
  const keyPem = await loadOrCreateKey(stateDirectory);
  const csr = await createCertificateRequest(keyPem, nodeId);
  const request = { clusterId, nodeId, challenge: challenge.value.challenge, csr };
  const statement = createHash("sha256").update(joinStatement(request)).digest("hex");
  let body: object;
  try {
    const evidence = await collectEvidence(source, statement, signal);
    body = { ...request, evidence, ...(addresses === undefined ? {} : { addresses }) };
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    return err({
      kind: "unreachable",
      message: `cannot get the instance identity from ${source.cloud}: ${reason}`,
    });
  }
  const response = await postUnsigned(found.value, enrolmentApi.attest.path, body, EnrolAnswer);
  if (!response.ok) return response;
  return ok(await storeEnrolment(stateDirectory, found.value, keyPem, response.value));
}
