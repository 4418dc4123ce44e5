import { createHash, X509Certificate } from "node:crypto";
import { request } from "node:https";
import { connect, type DetailedPeerCertificate } from "node:tls";
import type * as z from "zod/mini";
import { CONTROL_PLANE_DNS_NAME } from "#model/contract/access/enrolment.ts";
import { ApiError } from "#model/contract/errors.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { pinnedTlsOptions } from "../control-plane/https-call.ts";
import { ProxyAwareAgent, tunnelOptions } from "../control-plane/proxy-agent.ts";
import { verifyPublicEndpoint } from "./public-endpoint.ts";

/**
 * A node's first contact with a control plane, when it knows only the fingerprint of the cluster's
 * CA. The node reads the chain of an unverified handshake and takes the CA certificate with that
 * fingerprint. It sends data only on later connections, which trust that CA alone. A public
 * endpoint shows another chain, so there the CA must have signed the URL (public-endpoint.ts).
 */
const CONNECT_MS_MAX = 10_000;
const RESPONSE_BYTES_MAX = 262_144;
const CHAIN_MAX = 8;

export type EnrolError =
  | { readonly kind: "badToken"; readonly message: string }
  | { readonly kind: "unreachable"; readonly message: string }
  /** The server's CA does not match the fingerprint. */
  | { readonly kind: "wrongControlPlane"; readonly message: string }
  | { readonly kind: "refused"; readonly message: string };

/** A control plane whose CA was recognized. */
export type KnownControlPlane = {
  readonly url: URL;
  readonly caPem: string;
  /** The endpoint has a public certificate, and the cluster's CA has signed its URL. */
  readonly usesPublicCa: boolean;
};

/** Finds the control plane at an https:// address by the fingerprint of its CA (SHA-256, hex). */
export async function findControlPlane(
  address: string,
  caFingerprint: string,
): Promise<Result<KnownControlPlane, EnrolError>> {
  const url = URL.parse(address);
  if (url?.protocol !== "https:") {
    return err({
      kind: "unreachable",
      message: `invalid control plane URL ${address}: use https://`,
    });
  }
  const ca = await fetchPinnedCa(url, caFingerprint);
  if (ca.ok) return ok({ url, caPem: ca.value, usesPublicCa: false });
  const caPem = await verifyPublicEndpoint(url, caFingerprint);
  return caPem === null ? ca : ok({ url, caPem, usesPublicCa: true });
}

const sha256Hex = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

/** The certificate of this fingerprint in the chain that the server shows, as PEM. */
function fetchPinnedCa(url: URL, fingerprint: string): Promise<Result<string, EnrolError>> {
  const { promise, resolve } = Promise.withResolvers<Result<string, EnrolError>>();
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const port = Number(url.port || 443);
  const socket = connect({
    ...tunnelOptions(host, port),
    host,
    port,
    servername: CONTROL_PLANE_DNS_NAME,
    // This connection only reads the certificate chain, and sends no data.
    rejectUnauthorized: false,
    minVersion: "TLSv1.2",
  });
  socket.setTimeout(CONNECT_MS_MAX);
  const finish = (result: Result<string, EnrolError>): void => {
    socket.destroy();
    resolve(result);
  };
  socket.once("secureConnect", () => {
    const pem = findInChain(socket.getPeerCertificate(true), fingerprint);
    if (pem !== null) return finish(ok(pem));
    const message =
      `${url.host} is not the expected control plane: no CA in ` +
      "its certificate chain matches the fingerprint";
    finish(err({ kind: "wrongControlPlane", message }));
  });
  socket.once("timeout", () => {
    finish(err({ kind: "unreachable", message: `${url.host} is not responding` }));
  });
  socket.on("error", (cause) => {
    finish(err({ kind: "unreachable", message: `${url.host}: ${cause.message}` }));
  });
  return promise;
}

function findInChain(leaf: DetailedPeerCertificate, fingerprint: string): string | null {
  let certificate: DetailedPeerCertificate | undefined = leaf;
  for (let depth = 0; depth < CHAIN_MAX && certificate?.raw !== undefined; depth += 1) {
    if (sha256Hex(certificate.raw) === fingerprint) {
      return new X509Certificate(certificate.raw).toString();
    }
    certificate = certificate.issuerCertificate;
  }
  return null;
}

/** Sends an unsigned request, for a node that has no identity yet. */
export function postUnsigned<T>(
  { url, caPem, usesPublicCa }: KnownControlPlane,
  path: string,
  body: object,
  schema: z.ZodMiniType<T>,
): Promise<Result<T, EnrolError>> {
  const { promise, resolve } = Promise.withResolvers<Result<T, EnrolError>>();
  const failed = (cause: Error): void => {
    const detail = cause.name === "AbortError" ? " is not responding" : `: ${cause.message}`;
    resolve(err({ kind: "unreachable", message: url.host + detail }));
  };
  const outgoing = request(new URL(path, url), {
    method: "POST",
    headers: { "content-type": "application/json", accept: "application/json" },
    ...(usesPublicCa ? {} : pinnedTlsOptions(caPem)),
    agent: new ProxyAwareAgent(),
    signal: AbortSignal.timeout(CONNECT_MS_MAX),
  });
  outgoing.on("error", failed);
  outgoing.on("response", (incoming) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    incoming.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > RESPONSE_BYTES_MAX) incoming.destroy(new Error("the response is too large"));
      else chunks.push(chunk);
    });
    incoming.on("error", failed);
    incoming.on("end", () => {
      const text = Buffer.concat(chunks).toString("utf8");
      resolve(parseResponse(incoming.statusCode ?? 0, text, schema));
    });
  });
  outgoing.end(JSON.stringify(body));
  return promise;
}

function parseResponse<T>(
  status: number,
  text: string,
  schema: z.ZodMiniType<T>,
): Result<T, EnrolError> {
  const json = parseJson(text);
  if (status >= 200 && status < 300) {
    const response = schema.safeParse(json);
    if (response.success) return ok(response.data);
  }
  const error = ApiError.safeParse(json);
  if (!error.success) {
    return err({ kind: "refused", message: `the control plane returned HTTP ${status}` });
  }
  const { code, message, remedy } = error.data;
  const fullMessage = remedy === "" ? message : `${message} (${remedy})`;
  return err({ kind: code === "badToken" ? "badToken" : "refused", message: fullMessage });
}
