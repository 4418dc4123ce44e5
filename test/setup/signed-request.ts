/** Signs a request as an agent does, for tests that call the control plane directly. */
import { createHash, type KeyObject, randomBytes, sign } from "node:crypto";
import { canonicalRequest, SIGNATURE_HEADERS } from "#model/contract/access/signature.ts";

/** `node` as `cluster/node`. */
export function signedHeaders(
  privateKey: KeyObject,
  node: string,
  { method, path, body }: { readonly method: string; readonly path: string; readonly body: string },
): Record<string, string> {
  const [timeMs, nonce] = [Date.now(), randomBytes(16).toString("base64url")];
  const bodySha256 = createHash("sha256").update(body).digest("hex");
  const text = canonicalRequest({ method, path, bodySha256, timeMs, nonce, node });
  const key = { key: privateKey, dsaEncoding: "ieee-p1363" } as const;
  return {
    "content-type": "application/json",
    [SIGNATURE_HEADERS.node]: node,
    [SIGNATURE_HEADERS.time]: `${timeMs}`,
    [SIGNATURE_HEADERS.nonce]: nonce,
    [SIGNATURE_HEADERS.signature]: sign("sha256", Buffer.from(text), key).toString("base64url"),
  };
}
