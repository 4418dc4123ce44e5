/**
 * Verifies the signature of an agent's request against its enrolled public key. To prevent replays,
 * each nonce is remembered for as long as the request's timestamp is acceptable.
 */
import { createHash, createPublicKey, type KeyObject, verify } from "node:crypto";
import {
  CLOCK_SKEW_MS_MAX,
  canonicalRequest,
  canonicalTarget,
  parseSigner,
  SignatureHeaders,
} from "#model/contract/access/signature.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { memoryNonces, type Nonces } from "../../state/nonces.ts";

export interface IncomingRequest {
  readonly method: string;
  readonly path: string;
  readonly body: Uint8Array;
  /** Null where the header is missing. */
  readonly header: (name: "node" | "timeMs" | "nonce" | "signature") => string | null;
}
export interface SignedBy {
  readonly clusterId: string;
  readonly nodeId: string;
}
/** Returns the enrolled key (SubjectPublicKeyInfo, DER in base64), or null for an unknown node. */
export type FindNodeKey = (clusterId: string, nodeId: string) => Promise<string | null>;

/** More than the nodes of one server, which would otherwise miss the cache with every request. */
const CACHED_KEYS_MAX = 10_000;

export class SignatureVerifier {
  readonly #findKey: FindNodeKey;
  readonly #nowMs: () => number;
  readonly #nonces: Nonces;
  /** Cached by key text, because parsing a key costs more than a verification. */
  readonly #keys = new Map<string, KeyObject>();

  constructor(findKey: FindNodeKey, nowMs: () => number, nonces = memoryNonces(nowMs)) {
    this.#findKey = findKey;
    this.#nowMs = nowMs;
    this.#nonces = nonces;
  }

  async verify(request: IncomingRequest): Promise<Result<SignedBy, ApiFailure>> {
    const headers = SignatureHeaders.safeParse({
      node: request.header("node"),
      timeMs: request.header("timeMs"),
      nonce: request.header("nonce"),
      signature: request.header("signature"),
    });
    if (!headers.success) return err(failure("notSignedIn", "the request is not signed"));
    const { node, nonce, signature } = headers.data;
    const timeMs = Number(headers.data.timeMs);
    const signer = parseSigner(node);
    if (signer === null) return err(failure("badSignature", "the signer's name is malformed"));
    const key = await this.#keyOf(signer);
    const { method } = request;
    const bodySha256 = createHash("sha256").update(request.body).digest("hex");
    const signedForms = new Set([request.path, canonicalTarget(request.path)]);
    const isAuthentic =
      key !== null &&
      [...signedForms].some((path) =>
        verify(
          "sha256",
          Buffer.from(canonicalRequest({ method, path, bodySha256, timeMs, nonce, node })),
          { key, dsaEncoding: "ieee-p1363" },
          Buffer.from(signature, "base64url"),
        ),
      );
    // The error does not reveal whether the node exists.
    if (!isAuthentic) return err(failure("badSignature", "the signature does not match", REENROL));
    const clock = this.#checkTimestamp(timeMs);
    if (clock !== null) return err(clock);
    const replay = await this.#claimNonce(node, nonce, timeMs);
    return replay === null ? ok(signer) : err(replay);
  }

  async #keyOf({ clusterId, nodeId }: SignedBy): Promise<KeyObject | null> {
    const text = await this.#findKey(clusterId, nodeId);
    if (text === null) return null;
    const known = this.#keys.get(text);
    if (known !== undefined) return known;
    const key = createPublicKey({ key: Buffer.from(text, "base64"), format: "der", type: "spki" });
    if (this.#keys.size >= CACHED_KEYS_MAX) this.#keys.clear();
    this.#keys.set(text, key);
    return key;
  }

  /** Only authenticated signers get the server's time, which they use to sign again. */
  #checkTimestamp(timeMs: number): ApiFailure | null {
    const nowMs = this.#nowMs();
    const isWithinSkew = Math.abs(nowMs - timeMs) <= CLOCK_SKEW_MS_MAX;
    if (isWithinSkew && timeMs >= this.#nonces.sinceMs) return null;
    const reason = isWithinSkew
      ? "the request was signed before the control plane started"
      : "clock skew: the request's timestamp is out of range";
    return {
      ...failure("clockSkew", reason, "sign again with the server's time"),
      serverTimeMs: nowMs,
    };
  }

  async #claimNonce(node: string, nonce: string, timeMs: number): Promise<ApiFailure | null> {
    // The request's timestamp stays acceptable until this time.
    const expiresAtMs = Math.max(timeMs, this.#nowMs()) + CLOCK_SKEW_MS_MAX;
    const claimed = await this.#nonces.claim(node, nonce, expiresAtMs);
    if (claimed === "seen") return failure("replayed", "replayed request");
    return claimed === "new" ? null : failure("tooMany", "too many requests");
  }
}

const REENROL = "check the node's name; if its key was lost, enrol it again with a new token";
