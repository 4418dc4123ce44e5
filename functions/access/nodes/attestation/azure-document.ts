/**
 * Verifies Azure's attested document ("Azure Instance Metadata Service", Attested data). It is
 * PKCS#7 (RFC 2315) over the VM's identity and a ten-digit nonce, signed with a publicly issued
 * certificate for `metadata.azure.com`. Intermediate CAs change without notice and are not
 * embedded, so they are fetched from each certificate's issuer URL.
 */
import { X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { Certificate, ContentInfo, SignedData } from "pkijs";
import * as z from "zod/mini";
import { type AttestedMachine, azureNonce } from "#model/contract/access/attested-join.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { fetchBounded } from "./fetch-bounded.ts";

const SIGNER = "metadata.azure.com";
/** Owners of Azure's root CAs ("Azure Certificate Authority details"). */
const ROOT_OWNERS = /^O=(DigiCert Inc|Microsoft Corporation)$/m;
/** The only issuer URLs that are fetched, since the certificate is untrusted input. */
const ALLOWED_ISSUER_URL =
  /^http:\/\/((www|caissuers)\.microsoft\.com\/pkiops\/certs|cacerts\.digicert\.com)\/[\w .%()-]{1,120}\.(crt|cer)$/;
/** A chain has two intermediates when an older root cross-signs a new one. */
const INTERMEDIATES_MAX = 4;
const CACHE_SIZE_MAX = 32;

/** Azure puts the signature algorithm in the digest algorithm field. */
const SHA256_WITH_RSA = "1.2.840.113549.1.1.11";
const SHA256 = "2.16.840.1.101.3.4.2.1";

const Claims = z.object({
  nonce: z.string(),
  vmId: z.string(),
  subscriptionId: z.string(),
  /** `11/20/18 22:08:24 -0000` */
  timeStamp: z.object({ expiresOn: z.string() }),
});

export interface AzureTrust {
  readonly roots: readonly X509Certificate[];
  /** Fetches a CA certificate in DER. */
  fetchCertificate(url: string): Promise<Uint8Array>;
}

/** Trusts the public roots that issue for Azure, and caches intermediates. */
export function publicAzureTrust(): AzureTrust {
  const cache = new Map<string, Uint8Array>();
  return {
    roots: rootCertificates
      .map((pem) => new X509Certificate(pem))
      .filter(({ subject }) => ROOT_OWNERS.test(subject)),
    async fetchCertificate(url) {
      const known = cache.get(url);
      if (known !== undefined) return known;
      const response = await fetchBounded(url);
      if (!response.ok) throw new Error(`${url}: HTTP ${response.status}`);
      const certificate = new Uint8Array(await response.arrayBuffer());
      if (cache.size >= CACHE_SIZE_MAX) cache.clear();
      cache.set(url, certificate);
      return certificate;
    },
  };
}

export async function identifyAzureMachine(
  document: string,
  statementSha256: string,
  trust: AzureTrust,
  nowMs: number,
): Promise<Result<AttestedMachine, ApiFailure>> {
  const signed = parseDocument(document);
  if (signed === null) return refuse("the attested document is not PKCS#7 with one signer");
  let claims: Result<string, string>;
  try {
    claims = await verifiedContent(signed, trust, new Date(nowMs));
  } catch (cause) {
    return err(
      failure("unavailable", `cannot fetch a CA certificate: ${String(cause)}`, "try again"),
    );
  }
  if (!claims.ok) return refuse(claims.error);
  const parsed = Claims.safeParse(JSON.parse(claims.value));
  if (!parsed.success) return refuse("the attested document is malformed");
  const { nonce, vmId, subscriptionId, timeStamp } = parsed.data;
  if (nonce !== azureNonce(statementSha256))
    return refuse("the attested document does not match the challenge");
  // Negated, so that an unparsable time counts as expired.
  if (!(Date.parse(timeStamp.expiresOn) > nowMs))
    return refuse("the attested document has expired");
  const [vm, subscription] = [vmId.toLowerCase(), subscriptionId.toLowerCase()];
  return ok({ cloud: "azure", subscription, vm });
}

function parseDocument(document: string): SignedData | null {
  try {
    const { content } = ContentInfo.fromBER(Buffer.from(document, "base64"));
    const signed = new SignedData({ schema: content });
    return signed.signerInfos.length === 1 ? signed : null;
  } catch {
    return null;
  }
}

/** Rejects if an intermediate certificate cannot be fetched. */
async function verifiedContent(
  signed: SignedData,
  trust: AzureTrust,
  checkDate: Date,
): Promise<Result<string, string>> {
  const embedded = (signed.certificates ?? []).flatMap((certificate) =>
    certificate instanceof Certificate ? [certificate] : [],
  );
  const intermediates = await Promise.all(
    embedded.map((certificate) => fetchIntermediates(asX509(certificate), trust)),
  );
  signed.certificates = [...embedded, ...intermediates.flat().map(asCertificate)];
  for (const { digestAlgorithm } of signed.signerInfos) {
    if (digestAlgorithm.algorithmId === SHA256_WITH_RSA) digestAlgorithm.algorithmId = SHA256;
  }
  const trustedCerts = trust.roots.map(asCertificate);
  const options = { signer: 0, checkChain: true, trustedCerts, checkDate };
  try {
    const verification = await signed.verify({ ...options, extendedMode: true });
    const { signatureVerified, signerCertificate } = verification;
    if (signatureVerified !== true || !signerCertificate)
      return err("the signature does not match");
    // Check the actual signer's name, because the document may embed other certificates.
    const signer = asX509(signerCertificate);
    const names = [SIGNER, `attested.${SIGNER}`];
    const isAzureSigner = names.some((name) => signer.checkHost(name) !== undefined);
    if (!isAzureSigner) return err(`the signer is not ${SIGNER}`);
  } catch (cause) {
    return err(cause instanceof Error ? cause.message : "verification failed");
  }
  const content = signed.encapContentInfo.eContent?.getValue() ?? new ArrayBuffer(0);
  return ok(Buffer.from(content).toString("utf8"));
}

async function fetchIntermediates(
  leaf: X509Certificate,
  { roots, fetchCertificate }: AzureTrust,
): Promise<readonly X509Certificate[]> {
  const found: X509Certificate[] = [];
  let last = leaf;
  while (found.length < INTERMEDIATES_MAX && !roots.some((root) => last.checkIssued(root))) {
    const url = /^CA Issuers - URI:(.+)$/m.exec(last.infoAccess ?? "")?.[1];
    if (url === undefined || !ALLOWED_ISSUER_URL.test(url)) break;
    last = new X509Certificate(await fetchCertificate(url));
    found.push(last);
  }
  return found;
}

const asX509 = (certificate: Certificate): X509Certificate =>
  new X509Certificate(Buffer.from(certificate.toSchema(true).toBER()));
const asCertificate = (certificate: X509Certificate): Certificate =>
  Certificate.fromBER(certificate.raw);

const refuse = (reason: string): Result<never, ApiFailure> =>
  err(failure("forbidden", `cannot verify the Azure instance identity: ${reason}`));
