/** Join tokens and certificates as operators see them. */
import * as z from "zod/mini";
import { Id, NodeName, Pem, Sentence, Sha256Hex, UnixMs } from "../common.ts";
import { ACTOR_STATUS } from "./actors.ts";

/** Without the token itself, of which only a hash is stored. */
export const JoinTokenView = z.object({
  id: Id,
  node: NodeName,
  createdBy: Sentence,
  ...ACTOR_STATUS,
  createdAtMs: z.optional(UnixMs),
  expiresAtMs: UnixMs,
});
export type JoinTokenView = z.infer<typeof JoinTokenView>;

export const JoinTokenList = z.object({ tokens: z.array(JoinTokenView) });

export const NodeCertificate = z.object({
  node: NodeName,
  /** Of the public key, which a renewal keeps. */
  keySha256: Sha256Hex,
  joinedAtMs: UnixMs,
  expiresAtMs: UnixMs,
});
export type NodeCertificate = z.infer<typeof NodeCertificate>;

export const CertificateList = z.object({
  authority: z.object({ fingerprint: Sha256Hex, expiresAtMs: UnixMs, certificate: Pem }),
  certificates: z.array(NodeCertificate),
});
export type CertificateList = z.infer<typeof CertificateList>;

/** A certificate is renewed at half of its seven days, so less than this means that renewal fails. */
const RENEWAL_OVERDUE_MS = 2 * 86_400_000;

export function certificateStatus(
  expiresAtMs: number,
  nowMs: number,
): "valid" | "renewal overdue" | "expired" {
  if (expiresAtMs <= nowMs) return "expired";
  return expiresAtMs - nowMs < RENEWAL_OVERDUE_MS ? "renewal overdue" : "valid";
}
