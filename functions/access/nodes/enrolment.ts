/**
 * Enrols nodes with single-use tokens. A token is stored as a hash, expires and names one cluster
 * and node. It is consumed by a conditional write, so only one of two concurrent requests succeeds.
 */

import { createHash } from "node:crypto";
import {
  type EnrolAnswer,
  type EnrolRequest,
  parseEnrolmentToken,
  TOKEN_LIFE_MS,
  type TokenAnswer,
  type TokenRequest,
} from "#model/contract/access/enrolment.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { declareNode } from "../../state/change-cluster.ts";
import type { Versioned } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE, type NodeRecord, type TokenRecord } from "../../state/records.ts";
import { clusterTopic } from "../../state/signals.ts";
import { saveFormerKey } from "../../witness/arbiter/former-keys.ts";
import { type CertificateAuthority, type ProvenKey, proveKey } from "./certificate-authority.ts";
import type { Incumbents } from "./incumbents.ts";
import { predecessorOf } from "./predecessor.ts";
import { isRevoked } from "./revocation.ts";

/** Unused tokens per cluster. */
const TOKENS_MAX = 500;
/** Used and expired tokens are retained for troubleshooting: so many per cluster, for a day. */
const ENDED_MAX = 100;
const ENDED_MS_MAX = 24 * 3_600_000;
/** Tokens that one request deletes. */
const PRUNED_MAX = 50;

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** Creates a token and declares its node. The secret appears only in the response. */
export async function makeToken(
  cp: ControlPlane,
  ca: CertificateAuthority,
  clusterId: string,
  request: TokenRequest,
  issuer: { readonly by: string; readonly agentUrl: string },
): Promise<Result<TokenAnswer, ApiFailure>> {
  if ((await pruneTokens(cp, clusterId)) >= TOKENS_MAX) {
    const text = `too many unused join tokens in ${clusterId} (limit ${TOKENS_MAX})`;
    return err(failure("tooMany", text, "revoke some with mirrorfarm token revoke"));
  }
  const declared = await declareNode(cp, clusterId, request.node, request.addresses);
  if (!declared.ok) return declared;
  const secret = Buffer.from(cp.random.bytes(32)).toString("base64url");
  const record: TokenRecord = {
    id: cp.random.id("token"),
    clusterId,
    node: request.node,
    expiresAtMs: cp.clock.nowMs() + (request.expiresInMs ?? TOKEN_LIFE_MS),
    usedAtMs: null,
    madeBy: issuer.by,
    createdAtMs: cp.clock.nowMs(),
    isRecovery: request.isRecovery,
  };
  await cp.tokens.write(EVERYWHERE, sha256(secret), 0, record);
  const { id, node, expiresAtMs } = record;
  const token = `mft1.${secret}.${ca.fingerprint}`;
  return ok({ id, token, node, expiresAtMs, agentUrl: issuer.agentUrl });
}

const BAD_TOKEN = failure(
  "badToken",
  "invalid join token: unknown, already used, expired, or created for another node",
  "request a new one",
);

/** The record of a token that this node can still use. */
export async function findToken(
  cp: ControlPlane,
  ca: CertificateAuthority,
  request: Pick<EnrolRequest, "token" | "nodeId">,
): Promise<Result<Versioned<TokenRecord>, ApiFailure>> {
  const parsed = parseEnrolmentToken(request.token);
  if (parsed === null || parsed.caFingerprint !== ca.fingerprint) return err(BAD_TOKEN);
  const id = sha256(parsed.secret);
  const token = await cp.tokens.read(EVERYWHERE, id);
  const nowMs = cp.clock.nowMs();
  if (token === null || token.value.usedAtMs !== null || token.value.expiresAtMs <= nowMs) {
    return err(BAD_TOKEN);
  }
  // A wrong name or bad request does not consume the token, so the user can correct a typo.
  if (token.value.node !== request.nodeId) return err(BAD_TOKEN);
  return ok(token);
}

/** Exchanges a token and a signing request for a certificate. */
export async function enrol(
  cp: ControlPlane,
  ca: CertificateAuthority,
  incumbents: Incumbents,
  request: EnrolRequest,
): Promise<Result<EnrolAnswer, ApiFailure>> {
  const found = await findToken(cp, ca, request);
  if (!found.ok) return found;
  const token = found.value;
  const key = await proveKey(request.csr);
  if (!key.ok) return err(invalidField("csr", `certificate request: ${key.error}`));
  const used = { ...token.value, usedAtMs: cp.clock.nowMs() };
  if (!(await cp.tokens.write(EVERYWHERE, token.id, token.version, used))) return err(BAD_TOKEN);
  const { clusterId, node: nodeId } = token.value;
  const text = `${nodeId} enrolled with a token created by ${token.value.madeBy}`;
  return admitNode(cp, ca, incumbents, { clusterId, nodeId, key: key.value, text });
}

export interface Admission {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly key: ProvenKey;
  /** The attested cloud instance. */
  readonly machine?: string;
  /** The key that the node must still have when it is saved. If absent, any key is replaced. */
  readonly expectedKey?: string | null;
  /** The event message. */
  readonly text: string;
}

/** Registers the key as the node's identity. The caller must have authorized the admission. */
export async function admitNode(
  cp: ControlPlane,
  ca: CertificateAuthority,
  incumbents: Incumbents,
  admission: Admission,
): Promise<Result<EnrolAnswer, ApiFailure>> {
  const { clusterId, nodeId, key, text } = admission;
  if (await isRevoked(cp, clusterId, key.publicKey)) {
    return err(
      failure(
        "forbidden",
        "this key was revoked",
        "run mirrorfarm join --force to create a new key",
      ),
    );
  }
  const issued = await ca.issueForNode(clusterId, nodeId, key);
  const known = await cp.nodes.read(clusterId, nodeId);
  const isSameKey = known?.value.publicKey === key.publicKey;
  const predecessor = isSameKey ? null : await predecessorOf(cp, clusterId, nodeId);
  if (known !== null && !isSameKey) {
    const retired = await saveFormerKey(cp.records, clusterId, known.value);
    if (!retired.ok) return retired;
  }
  const identity = { ...admission, publicKey: key.publicKey };
  const saved = await saveIdentity(cp, identity, issued.notAfterMs);
  if (!saved.ok) return saved;
  // Release the previous machine's claim, so that the holder of the new key can run the node.
  if (!isSameKey) await incumbents.release(clusterId, nodeId);
  await cp.events.emit(clusterId, { kind: "nodeEnrolled", severity: "U", nodeId, text });
  const response = enrolResponse(cp, ca, { clusterId, nodeId }, issued);
  return ok(predecessor === null ? response : { ...response, predecessor });
}

/** Issues a new certificate for the node's registered key. */
export async function renew(
  cp: ControlPlane,
  ca: CertificateAuthority,
  { clusterId, nodeId }: { readonly clusterId: string; readonly nodeId: string },
  csr: string,
): Promise<Result<EnrolAnswer, ApiFailure>> {
  const key = await proveKey(csr);
  if (!key.ok) return err(invalidField("csr", `certificate request: ${key.error}`));
  const known = await cp.nodes.read(clusterId, nodeId);
  if (known?.value.publicKey !== key.value.publicKey) {
    return err(
      failure(
        "forbidden",
        "a certificate renewal must use the same key",
        "join again to use a new key",
      ),
    );
  }
  const issued = await ca.issueForNode(clusterId, nodeId, key.value);
  // After a concurrent revocation, withhold the certificate and do not restore the key.
  const expected = { clusterId, ...known.value, expectedKey: key.value.publicKey };
  const saved = await saveIdentity(cp, expected, issued.notAfterMs);
  if (!saved.ok) return saved;
  const response = enrolResponse(cp, ca, { clusterId, nodeId }, issued);
  const awaitedNodes = (await unrecoveredNodes(cp, clusterId)).filter((id) => id !== nodeId);
  return ok(awaitedNodes.length === 0 ? response : { ...response, awaitedNodes });
}

/** Members of a recovered cluster whose agents have never reported to this control plane. */
async function unrecoveredNodes(cp: ControlPlane, clusterId: string): Promise<string[]> {
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (cluster?.recovery === undefined) return [];
  const members = new Set(cluster.settings.nodes.map(({ id }) => id));
  const reported = new Set((await cp.reports.list(clusterId)).map(({ id }) => id));
  return cluster.recovery.nodes
    .map(({ id }) => id)
    .filter((id) => members.has(id) && !reported.has(id));
}

function enrolResponse(
  cp: ControlPlane,
  ca: CertificateAuthority,
  node: { readonly clusterId: string; readonly nodeId: string },
  issued: { certificatePem: string; notBeforeMs: number; notAfterMs: number },
): EnrolAnswer {
  const { certificatePem: certificate, notBeforeMs, notAfterMs } = issued;
  const serverTimeMs = cp.clock.nowMs();
  const caCertificate = ca.certificatePem;
  return { ...node, certificate, caCertificate, notBeforeMs, notAfterMs, serverTimeMs };
}

interface Identity extends Pick<Admission, "clusterId" | "nodeId" | "expectedKey"> {
  readonly publicKey: string;
  readonly machine?: string | undefined;
}

async function saveIdentity(
  cp: ControlPlane,
  { clusterId, nodeId, publicKey, machine, expectedKey }: Identity,
  certificateEndsAtMs: number,
): Promise<Result<NodeRecord, ApiFailure>> {
  const saved = await cp.nodes.change(clusterId, nodeId, (current) => {
    const isSameKey = current?.publicKey === publicKey;
    const isExpectedKey = expectedKey === undefined || expectedKey === (current?.publicKey ?? null);
    if (!isExpectedKey && !isSameKey) {
      return err(
        failure("conflict", `the identity of ${nodeId} was changed concurrently`, "try again"),
      );
    }
    const enrolledAtMs = isSameKey ? current.enrolledAtMs : cp.clock.nowMs();
    const attested = machine === undefined ? {} : { machine };
    return ok({ nodeId, publicKey, enrolledAtMs, certificateEndsAtMs, ...attested });
  });
  cp.signals.notify(clusterTopic(clusterId));
  return saved;
}

/** Deletes old tokens, and returns how many usable ones the cluster has. */
async function pruneTokens(cp: ControlPlane, clusterId: string): Promise<number> {
  const nowMs = cp.clock.nowMs();
  const endOf = ({ value }: Versioned<TokenRecord>): number => value.usedAtMs ?? value.expiresAtMs;
  const all = await cp.tokens.list(EVERYWHERE);
  const own = all.filter(({ value }) => value.clusterId === clusterId);
  const ended = own.filter((token) => endOf(token) <= nowMs).sort((a, b) => endOf(b) - endOf(a));
  const old = all.filter((token) => endOf(token) < nowMs - ENDED_MS_MAX);
  const pruned = [...new Set([...ended.slice(ENDED_MAX), ...old])].slice(0, PRUNED_MAX);
  await Promise.all(pruned.map(({ id, version }) => cp.tokens.remove(EVERYWHERE, id, version)));
  return own.length - ended.length;
}
