/**
 * The cluster CA, which is the agents' only trust anchor. A node certificate binds a key to a
 * cluster and a node, and its seven-day lifetime limits the damage of a theft. Certificates are
 * X.509 (RFC 5280) with P-256 keys.
 */
// The certificate library reads decorator metadata, so this import comes before it.
import "reflect-metadata";
import { createHash, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import {
  AsnEcSignatureFormatter,
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Pkcs10CertificateRequest,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";
import {
  CERTIFICATE_DAYS,
  CONTROL_PLANE_DNS_NAME,
  nodeUri,
} from "#model/contract/access/enrolment.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { CaKey } from "./ca-key.ts";

const P256 = { name: "ECDSA", namedCurve: "P-256" } as const;
const SIGN = { name: "ECDSA", hash: "SHA-256" } as const;
const DAY_MS = 24 * 3_600_000;
const CA_NAME = "CN=Mirrorfarm cluster CA";
const CA_DAYS = 3650;
/** Keeps a new certificate valid on a node whose clock is behind. */
const BACKDATE_MS = 5 * 60_000;

interface IssuedCertificate {
  readonly certificatePem: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}
/** A key whose possession was proved by a signing request. */
export interface ProvenKey {
  readonly csr: Pkcs10CertificateRequest;
  /** SubjectPublicKeyInfo, DER in base64. */
  readonly publicKey: string;
}
interface ServerCertificate extends IssuedCertificate {
  readonly keyPem: string;
}
export interface CertificateAuthority {
  readonly certificatePem: string;
  /** SHA-256 of the certificate's DER, in hex. Enrolment tokens carry it. */
  readonly fingerprint: string;
  issueForNode(clusterId: string, nodeId: string, key: ProvenKey): Promise<IssuedCertificate>;
  /** A fresh key and certificate for the listener that agents call. */
  issueForListener(names: readonly string[]): Promise<ServerCertificate>;
  /** ECDSA with SHA-256, in DER. */
  sign(text: string): Promise<Uint8Array>;
}

/** Called once per control plane: replacing the CA requires every node to enrol again. */
export async function createCaCertificate(key: CaKey, nowMs: number): Promise<string> {
  const publicKey = await importPublicKey(key);
  const certificate = await X509CertificateGenerator.create(
    {
      serialNumber: randomSerial(),
      subject: CA_NAME,
      issuer: CA_NAME,
      notBefore: new Date(nowMs - BACKDATE_MS),
      notAfter: new Date(nowMs + CA_DAYS * DAY_MS),
      signingAlgorithm: SIGN,
      signingKey: publicKey,
      publicKey,
      extensions: [
        // No further CA below this one (pathLenConstraint 0).
        new BasicConstraintsExtension(true, 0, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
        await SubjectKeyIdentifierExtension.create(publicKey),
      ],
    },
    cryptoSigningWith(key),
  );
  return certificate.toString("pem");
}

export async function openCa(
  caPem: string,
  key: CaKey,
  nowMs: () => number,
): Promise<CertificateAuthority> {
  const ca = new X509Certificate(caPem);
  const signingKey = await ca.publicKey.export(P256, ["verify"]);
  const crypto = cryptoSigningWith(key);
  const issue = async (
    publicKey: webcrypto.CryptoKey,
    names: { type: "dns" | "ip" | "url"; value: string }[],
  ): Promise<IssuedCertificate> => {
    const notBeforeMs = nowMs() - BACKDATE_MS;
    const notAfterMs = nowMs() + CERTIFICATE_DAYS * DAY_MS;
    const extensions = [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      // An agent can be the client or the server of a peer connection.
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      new SubjectAlternativeNameExtension(names),
      await SubjectKeyIdentifierExtension.create(publicKey),
      await AuthorityKeyIdentifierExtension.create(ca),
    ];
    const certificate = await X509CertificateGenerator.create(
      {
        serialNumber: randomSerial(),
        subject: `CN=${names[0]?.value ?? ""}`,
        issuer: ca.subject,
        notBefore: new Date(notBeforeMs),
        notAfter: new Date(notAfterMs),
        signingAlgorithm: SIGN,
        signingKey,
        publicKey,
        extensions,
      },
      crypto,
    );
    return { certificatePem: certificate.toString("pem"), notBeforeMs, notAfterMs };
  };
  return {
    certificatePem: caPem,
    fingerprint: createHash("sha256").update(new Uint8Array(ca.rawData)).digest("hex"),
    sign: (text) => key.sign(Buffer.from(text)),
    async issueForNode(clusterId, nodeId, { csr }) {
      return issue(await csr.publicKey.export(P256, ["verify"]), [
        { type: "dns", value: nodeId },
        { type: "url", value: nodeUri(clusterId, nodeId) },
      ]);
    },
    async issueForListener(extraNames) {
      const keys = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
      const issued = await issue(keys.publicKey, [
        { type: "dns", value: CONTROL_PLANE_DNS_NAME },
        ...extraNames.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const),
      ]);
      return { ...issued, keyPem: await privateKeyPem(keys.privateKey) };
    },
  };
}

/** Checks that a signing request is self-signed with a P-256 key. */
export async function proveKey(csrPem: string): Promise<Result<ProvenKey, string>> {
  try {
    const csr = new Pkcs10CertificateRequest(csrPem);
    const algorithm: { name: string; namedCurve?: string } = csr.publicKey.algorithm;
    if (algorithm.name !== "ECDSA" || algorithm.namedCurve !== "P-256") {
      return err("the key is not P-256");
    }
    if (!(await csr.verify())) return err("the request is not signed by its own key");
    return ok({ csr, publicKey: Buffer.from(csr.publicKey.rawData).toString("base64") });
  } catch {
    // The parser throws many error types for malformed input.
    return err("not a certificate request");
  }
}

/** RFC 5280 4.1.2.2: positive, at most 20 octets, unpredictable. */
function randomSerial(): string {
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return Buffer.from(bytes).toString("hex");
}

async function privateKeyPem(key: webcrypto.CryptoKey): Promise<string> {
  const der = Buffer.from(await webcrypto.subtle.exportKey("pkcs8", key)).toString("base64");
  const lines = der.match(/.{1,64}/g) ?? [];
  return ["-----BEGIN PRIVATE KEY-----", ...lines, "-----END PRIVATE KEY-----", ""].join("\n");
}

const importPublicKey = async (key: CaKey): Promise<webcrypto.CryptoKey> =>
  webcrypto.subtle.importKey("spki", new Uint8Array(await key.publicKey()), P256, true, ["verify"]);

/**
 * A WebCrypto provider that delegates signing to `key`. The certificate generator expects a local
 * key, but the CA key may be in KMS.
 */
function cryptoSigningWith(key: CaKey): typeof webcrypto {
  const sign: webcrypto.SubtleCrypto["sign"] = async (_algorithm, _key, text) => {
    const bytes = ArrayBuffer.isView(text)
      ? new Uint8Array(text.buffer, text.byteOffset, text.byteLength)
      : new Uint8Array(text);
    const signature = new Uint8Array(await key.sign(bytes));
    return new AsnEcSignatureFormatter().toWebSignature(P256, signature) ?? signature.buffer;
  };
  const subtle = withOverride(webcrypto.subtle, "sign", sign);
  return withOverride(webcrypto, "subtle", subtle);
}

/** Overrides one property. Methods stay bound to the original object. */
const withOverride = <T extends object, K extends keyof T>(target: T, name: K, value: T[K]): T =>
  new Proxy(target, {
    get(_, property) {
      const found: unknown = property === name ? value : Reflect.get(target, property);
      return typeof found === "function" ? found.bind(target) : found;
    },
  });
