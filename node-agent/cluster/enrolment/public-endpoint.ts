import { createHash, verify, X509Certificate } from "node:crypto";
import { PublicEndpoint, publicEndpointStatement } from "#model/contract/agent/public-endpoint.ts";
import { agentApi } from "#model/contract/routes/agent.ts";
import { HttpsCaller } from "../control-plane/https-call.ts";

const CALL_MS_MAX = 10_000;
const RESPONSE_BYTES_MAX = 16_384;

/**
 * Asks an endpoint with a public certificate to prove that it belongs to the CA with this
 * fingerprint (SHA-256, hex). Returns the CA's certificate, or null without a valid proof.
 */
export async function verifyPublicEndpoint(
  url: URL,
  caFingerprint: string,
): Promise<string | null> {
  const caller = new HttpsCaller(url.origin, null);
  try {
    const response = await caller.call({
      method: "GET",
      path: agentApi.publicEndpoint.path,
      headers: { accept: "application/json" },
      body: null,
      timeoutMs: CALL_MS_MAX,
      responseBytesMax: RESPONSE_BYTES_MAX,
    });
    if (!response.ok || response.value.status !== 200) return null;
    const proof = PublicEndpoint.parse(JSON.parse(response.value.body.toString("utf8")));
    const ca = new X509Certificate(proof.caCertificate);
    const isKnown = createHash("sha256").update(ca.raw).digest("hex") === caFingerprint;
    // The signature must cover this URL, because anyone can replay the proof of another one.
    const statement = Buffer.from(publicEndpointStatement(url.origin));
    const signature = Buffer.from(proof.signature, "base64");
    return isKnown && verify("sha256", statement, ca.publicKey, signature) ? ca.toString() : null;
  } catch {
    return null;
  } finally {
    caller.close();
  }
}
