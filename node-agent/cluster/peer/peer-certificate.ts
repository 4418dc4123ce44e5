import { createHash, type X509Certificate } from "node:crypto";
import { nodeUri } from "#model/contract/access/enrolment.ts";
import type { ClusterId, NodeId } from "#model/shared/ids.ts";
import { isIssuedBy } from "../identity/authorities.ts";

export type ExpectedPeer = { readonly clusterId: ClusterId; readonly peerId: NodeId };

/** SHA-256 hashes of public keys, as listed in the cluster's configuration. */
export type RevokedKeys = readonly string[];

/** A wire value: the revoked node compares the refusal with this text. */
export const KEY_REVOKED = "the key is revoked";

export const keyHashOf = ({ publicKey }: X509Certificate): string =>
  createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest("hex");

export function isRevoked(certificate: X509Certificate, revoked: RevokedKeys): boolean {
  return revoked.length > 0 && revoked.includes(keyHashOf(certificate));
}

/**
 * Returns null if the cluster's CA issued this certificate to the expected node, or else the
 * reason to refuse it. `KnownKeys` checks the expiry.
 */
export function certificateRefusal(
  certificate: X509Certificate,
  caPem: string,
  expected: ExpectedPeer,
  revoked: RevokedKeys,
): string | null {
  if (!isIssuedBy(certificate, caPem)) return "the certificate is not signed by this cluster's CA";
  if (isRevoked(certificate, revoked)) return KEY_REVOKED;
  return namesNode(certificate, expected)
    ? null
    : `the certificate was not issued to ${expected.peerId}`;
}

/**
 * One CA may serve several clusters, so the DNS name is not enough: the URI names both cluster and
 * node. Names are matched only in the SAN, never in the CN (RFC 6125 §6.4).
 */
export function namesNode(
  certificate: X509Certificate,
  { clusterId, peerId }: ExpectedPeer,
): boolean {
  // Node quotes names with separators in them (as JSON), so a split part is a whole name.
  const names = (certificate.subjectAltName ?? "").split(", ");
  const dnsName = certificate.checkHost(peerId, { subject: "never", wildcards: false });
  return dnsName === peerId && names.includes(`URI:${nodeUri(clusterId, peerId)}`);
}
