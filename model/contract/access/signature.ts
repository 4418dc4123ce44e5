/**
 * Agent request signing: ECDSA P-256 with SHA-256 by the node key, over the canonical request. A
 * hash covers the body, and a timestamp and nonce prevent replays. Signatures are IEEE P1363 (r‖s,
 * 64 bytes) in base64url, as WebCrypto produces them. The scheme is a simplified form of RFC 9421
 * (HTTP Message Signatures), section 2.5.
 */
import * as z from "zod/mini";
import { ClusterName, NodeName } from "../common.ts";

/** Header names, lower case as HTTP/2 and fetch send them. */
export const SIGNATURE_HEADERS = {
  /** `cluster/node`. */
  node: "mirrorfarm-node",
  /** Milliseconds since 1970, decimal. */
  time: "mirrorfarm-time",
  nonce: "mirrorfarm-nonce",
  signature: "mirrorfarm-signature",
} as const;

/** The signer's public key (SPKI, base64). It grants nothing: it lets a rejection say `keyRevoked`. */
export const PUBLIC_KEY_HEADER = "mirrorfarm-public-key";

/** Beyond this skew, the server rejects the request and returns its own time. */
export const CLOCK_SKEW_MS_MAX = 300_000;

export interface SignedRequest {
  readonly method: string;
  /** Path and query exactly as on the request line, e.g. `/v1/nodes/self/commands?waitMs=25000`. */
  readonly path: string;
  /** SHA-256 of the body, lower-case hex; of the empty string when there is no body. */
  readonly bodySha256: string;
  readonly timeMs: number;
  readonly nonce: string;
  /** `cluster/node`, as in the header. */
  readonly node: string;
}

/** The signed text. No part can contain a line feed, so different requests give different text. */
export function canonicalRequest(request: SignedRequest): string {
  const { method, path, bodySha256, timeMs, nonce, node } = request;
  return ["mirrorfarm-request-1", method, path, bodySha256, `${timeMs}`, nonce, node].join("\n");
}

/**
 * A request target with its parameters sorted by name and encoded in one way, because a CDN may
 * reorder or re-encode them. Agents send and sign this form, which a server that compares bytes
 * accepts too. Repeated names keep their order. A malformed query is returned unchanged.
 */
export function canonicalTarget(target: string): string {
  const start = target.indexOf("?");
  if (start < 0) return target;
  const recode = (text: string) =>
    encodeURIComponent(decodeURIComponent(text.replaceAll("+", " ")));
  try {
    const query = target
      .slice(start + 1)
      .split("&")
      .filter((parameter) => parameter !== "")
      .map((parameter) => parameter.split("="))
      .map(([name = "", ...value]) => ({ name: recode(name), value: recode(value.join("=")) }))
      .sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
      .map(({ name, value }) => `${name}=${value}`)
      .join("&");
    return target.slice(0, start) + (query === "" ? "" : `?${query}`);
  } catch {
    return target;
  }
}

/** The four headers, checked for form only. */
export const SignatureHeaders = z.object({
  node: z.string().check(z.maxLength(130), z.regex(/^[a-z0-9.-]+\/[a-z0-9.-]+$/)),
  timeMs: z.string().check(z.regex(/^[0-9]{1,15}$/)),
  nonce: z.string().check(z.regex(/^[A-Za-z0-9_-]{16,64}$/)),
  signature: z.string().check(z.regex(/^[A-Za-z0-9_-]{86}$/)),
});
export type SignatureHeaders = z.infer<typeof SignatureHeaders>;

export const signerName = (clusterId: string, nodeId: string): string => `${clusterId}/${nodeId}`;

/** The inverse of {@link signerName}; null if the text is malformed. */
export function parseSigner(text: string): { clusterId: string; nodeId: string } | null {
  const [cluster, node, ...rest] = text.split("/");
  const clusterId = ClusterName.safeParse(cluster);
  const nodeId = NodeName.safeParse(node);
  if (rest.length > 0 || !clusterId.success || !nodeId.success) return null;
  return { clusterId: clusterId.data, nodeId: nodeId.data };
}

/** Signed as a GET when an agent opens the push channel, whatever the channel's URL. */
export const PUSH_TARGET = "/v1/nodes/self/push";
