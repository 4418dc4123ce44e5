/**
 * Node enrolment. An operator creates a single-use token for one cluster and node. The node sends
 * it with a signing request, and later renews the certificate at half life. The token includes the
 * CA's fingerprint, so that even the first connection is authenticated.
 */
import * as z from "zod/mini";
import { allowing } from "#model/shared/validation.ts";
import {
  Address,
  ClusterName,
  Epoch,
  Id,
  MODULES_MAX,
  ModuleName,
  NODES_MAX,
  NodeName,
  Pem,
  UnixMs,
  Word,
} from "../common.ts";

/** `mft1.<secret, base64url>.<SHA-256 of the CA certificate's DER, hex>`. */
export const EnrolmentToken = z
  .string()
  .check(
    z.regex(
      /^mft1\.[A-Za-z0-9_-]{43}\.[0-9a-f]{64}$/,
      allowing("the complete enrolment token, which starts with mft1."),
    ),
  );

/** Returns null if the token is malformed. */
export function parseEnrolmentToken(
  token: string,
): { secret: string; caFingerprint: string } | null {
  if (!EnrolmentToken.safeParse(token).success) return null;
  const [, secret = "", caFingerprint = ""] = token.split(".");
  return { secret, caFingerprint };
}

/**
 * The URI in a node's certificate. It includes the cluster, because one CA may serve several
 * clusters whose nodes must not trust each other.
 */
export const nodeUri = (clusterId: string, nodeId: string): string =>
  `spiffe://mirrorfarm/cluster/${clusterId}/node/${nodeId}`;

/** The DNS name in the certificate of the control plane's listener for agents. */
export const CONTROL_PLANE_DNS_NAME = "control-plane.mirrorfarm";

/** Where a node is reachable, per network of the cluster. */
export const NodeAddresses = z
  .record(Word, Address)
  .check(z.refine((addresses) => Object.keys(addresses).length <= 8, "more than 8 networks"));
export type NodeAddresses = z.infer<typeof NodeAddresses>;

/** Request and response of `PUT /v1/clusters/:c/nodes/:n/addresses`. */
export const AddressChange = z.object({ addresses: NodeAddresses });

export const TokenRequest = z.object({
  node: NodeName,
  /** Declares the node in the cluster when it is not there yet. */
  addresses: z.optional(NodeAddresses),
  expiresInMs: z.optional(z.int().check(z.minimum(60_000), z.maximum(7 * 24 * 3_600_000))),
  /** The token also lets the node upload its configuration and modules (recovery.ts). */
  isRecovery: z.optional(z.boolean()),
});
export type TokenRequest = z.infer<typeof TokenRequest>;

/** `POST /v1/clusters/:c/nodes/:n/revocation`; `confirm` is the node's name. */
export const RevokeRequest = z.object({ confirm: z.optional(z.string()) });
/** `POST /v1/clusters/:c/nodes/:n/replacement`. Set `addresses` if the new machine's differ. */
export const ReplaceRequest = z.object({
  confirm: z.optional(z.string()),
  addresses: z.optional(NodeAddresses),
  expiresInMs: TokenRequest.shape.expiresInMs,
});

/** Shown once; only a hash is kept. */
export const TokenAnswer = z.object({
  id: Id,
  token: EnrolmentToken,
  node: NodeName,
  expiresAtMs: UnixMs,
  /** The agent listener's URL. */
  agentUrl: z.string().check(z.maxLength(300)),
  /** A shell line that installs the agent, joins with this token and starts the agent. */
  joinCommand: z.optional(z.string().check(z.maxLength(2000))),
});
export type TokenAnswer = z.infer<typeof TokenAnswer>;

export const EnrolRequest = z.object({
  token: EnrolmentToken,
  nodeId: NodeName,
  /** PKCS#10, P-256; the names in it are ignored, the token decides them. */
  csr: Pem,
});
export type EnrolRequest = z.infer<typeof EnrolRequest>;

/** From the last report of a mirror's last primary. `identities` identify its directories. */
const LastServed = z.object({
  epoch: Epoch,
  historyId: Id,
  identities: z.record(z.string(), z.string()),
});
export type LastServed = z.infer<typeof LastServed>;

/** The mirrors of which the node's previous machine had copies. */
const Predecessor = z.object({
  modules: z
    .array(z.object({ id: ModuleName, isWanted: z.boolean(), lastServed: z.optional(LastServed) }))
    .check(z.maxLength(MODULES_MAX)),
  /** The node's farm and light modules that are started. */
  startedFarms: z.optional(z.array(ModuleName).check(z.maxLength(MODULES_MAX))),
});
export type Predecessor = z.infer<typeof Predecessor>;

export const EnrolAnswer = z.object({
  clusterId: ClusterName,
  nodeId: NodeName,
  certificate: Pem,
  caCertificate: Pem,
  /** Validity of the certificate; renew at half of it. */
  notBeforeMs: UnixMs,
  notAfterMs: UnixMs,
  serverTimeMs: UnixMs,
  predecessor: z.optional(Predecessor),
  /** At a renewal in a recovered cluster: the nodes that may still trust only the former CA. */
  awaitedNodes: z.optional(z.array(NodeName).check(z.maxLength(NODES_MAX))),
});
export type EnrolAnswer = z.infer<typeof EnrolAnswer>;

/** `POST /v1/nodes/self/certificate`: a new certificate for the same key. */
export const RenewRequest = z.object({ csr: Pem });
export type RenewRequest = z.infer<typeof RenewRequest>;
export const CERTIFICATE_DAYS = 7;
export const TOKEN_LIFE_MS = 24 * 3_600_000;
