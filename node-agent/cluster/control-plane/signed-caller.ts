import { createHash, createPublicKey, type KeyObject, randomBytes } from "node:crypto";
import {
  canonicalRequest,
  canonicalTarget,
  PUBLIC_KEY_HEADER,
  SIGNATURE_HEADERS,
  signerName,
} from "#model/contract/access/signature.ts";
import { RUN_HEADER } from "#model/contract/agent/agent-run.ts";
import { PROTOCOL_HEADER, protocolRangeText } from "#model/contract/agent/protocol.ts";
import { ApiError } from "#model/contract/errors.ts";
import type { AgentRun } from "#model/quorum/incumbent.ts";
import type { ClusterId, NodeId } from "#model/shared/ids.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { signText } from "../identity/node-signature.ts";
import { betterSample, type ClockOffset, type ClockSample, clockSample } from "./clock-offset.ts";
import type { HttpResponse, HttpsCaller, TransportFailure } from "./https-call.ts";

const JSON_BYTES_MAX = 4_194_304;

export type Signer = {
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  readonly key: KeyObject;
};

export type NodeCall = {
  readonly method: "GET" | "POST";
  /** Includes the query string. */
  readonly path: string;
  /** Sent as JSON; absent on a GET. */
  readonly json?: unknown;
  readonly timeoutMs: number;
  readonly responseBytesMax?: number;
  readonly signal?: AbortSignal | undefined;
};

/** Only `refused` and `notAllowed` guarantee that the request had no effect. */
export type CallFailure =
  /** The control plane refused the request with an API error. */
  | { readonly kind: "refused"; readonly error: ApiError; readonly status: number }
  /** 401 or 403: the control plane does not accept this node's key, so an operator must act. */
  | { readonly kind: "notAllowed"; readonly detail: string; readonly isRevoked?: boolean }
  /** No valid response: the outcome is unknown. */
  | { readonly kind: "unknown"; readonly detail: string };

export type { ClockOffset };

/**
 * Signs and sends a node's requests. The signature covers method, path, body and time, so each
 * attempt is signed again. The time is corrected by the server's clock, in case this node's is wrong.
 */
export class SignedCaller {
  readonly #signer: Signer;
  readonly #publicKey: string;
  readonly #nowMs: () => number;
  #offset: ClockSample | null = null;
  #run: (() => AgentRun) | null = null;

  constructor(signer: Signer, nowMs: () => number) {
    this.#signer = signer;
    this.#publicKey = createPublicKey(signer.key)
      .export({ type: "spki", format: "der" })
      .toString("base64");
    this.#nowMs = nowMs;
  }

  /** Identifies this agent in every later request. */
  identifyAs(run: () => AgentRun): void {
    this.#run = run;
  }

  /** Server clock minus ours, from the most exact recent answer. */
  get clockOffset(): ClockOffset | null {
    return this.#offset;
  }

  /** Call as soon as an answer arrives, with the server's time in it and the request's duration. */
  noteServerTime(serverTimeMs: number, tookMs: number): void {
    this.#offset = betterSample(this.#offset, clockSample(serverTimeMs, this.#nowMs(), tookMs));
  }

  /** Returns the body of a 2xx response. Retries once after a stale connection or clock skew. */
  async call(caller: HttpsCaller, call: NodeCall): Promise<Result<Buffer, CallFailure>> {
    const first = await this.#attempt(caller, call);
    if (!first.ok && first.error.wasStaleConnection)
      return classify(await this.#attempt(caller, call));
    const result = classify(first);
    if (result.ok || result.error.kind !== "refused") return result;
    const { code, serverTimeMs } = result.error.error;
    if (code !== "clockSkew" || serverTimeMs === undefined) return result;
    const nowMs = this.#nowMs();
    // This sample's precision is unknown, so it is dated to be replaced by the next measurement.
    this.#offset = { ...clockSample(serverTimeMs, nowMs, 0), atMs: Number.NEGATIVE_INFINITY };
    return classify(await this.#attempt(caller, call));
  }

  #attempt(caller: HttpsCaller, call: NodeCall): Promise<Result<HttpResponse, TransportFailure>> {
    const { method, timeoutMs, signal } = call;
    const path = canonicalTarget(call.path);
    const body = call.json === undefined ? null : JSON.stringify(call.json);
    const headers = { ...this.sign(method, path, body), [PUBLIC_KEY_HEADER]: this.#publicKey };
    const responseBytesMax = call.responseBytesMax ?? JSON_BYTES_MAX;
    return caller.call({ method, path, headers, body, timeoutMs, responseBytesMax, signal });
  }

  sign(method: string, path: string, body: string | null): Record<string, string> {
    const { clusterId, nodeId, key } = this.#signer;
    const node = signerName(clusterId, nodeId);
    const nonce = randomBytes(16).toString("base64url");
    const timeMs = Math.max(0, Math.round(this.#nowMs() + (this.#offset?.offsetMs ?? 0)));
    const bodySha256 = createHash("sha256")
      .update(body ?? "")
      .digest("hex");
    const text = canonicalRequest({ method, path, bodySha256, timeMs, nonce, node });
    const headers: Record<string, string> = {
      accept: "application/json",
      [PROTOCOL_HEADER]: protocolRangeText(),
      [SIGNATURE_HEADERS.node]: node,
      [SIGNATURE_HEADERS.time]: `${timeMs}`,
      [SIGNATURE_HEADERS.nonce]: nonce,
      [SIGNATURE_HEADERS.signature]: signText(text, key),
    };
    if (this.#run !== null) headers[RUN_HEADER] = JSON.stringify(this.#run());
    if (body !== null) {
      headers["content-type"] = "application/json";
      headers["content-length"] = `${Buffer.byteLength(body)}`;
    }
    return headers;
  }
}

/** Returns the body of a 2xx response, or classifies the failure. */
function classify(response: Result<HttpResponse, TransportFailure>): Result<Buffer, CallFailure> {
  if (!response.ok) {
    const { kind, detail } = response.error;
    return err({ kind: "unknown", detail: `${kind}: ${detail}` });
  }
  const { status, body } = response.value;
  if (status >= 200 && status < 300) return ok(body);
  const error = ApiError.safeParse(parseJson(String(body)));
  const text = error.success ? `${error.data.code}: ${error.data.message}` : "no reason given";
  const detail = `HTTP ${status}, ${text}`;
  if (error.data?.code === "keyRevoked")
    return err({ kind: "notAllowed", detail, isRevoked: true });
  const isSkew = error.success && error.data.code === "clockSkew";
  if ((status === 401 || status === 403) && !isSkew) return err({ kind: "notAllowed", detail });
  // After a 5xx, a 429 or a proxy's error page, the request may still have had an effect.
  if (status >= 500 || status === 429 || !error.success) return err({ kind: "unknown", detail });
  return err({ kind: "refused", error: error.data, status });
}
