import { Sha256 } from "@smithy/core/checksum";
import { SignatureV4 } from "@smithy/signature-v4";
import * as z from "zod/mini";
import {
  azureNonce,
  type Evidence,
  FORM_TYPE,
  gcpAudience,
  IDENTITY_QUERY,
  STATEMENT_HEADER,
  tokenServiceHost,
} from "#model/contract/access/attested-join.ts";
import type { Cloud } from "../cloud-events/announced-events.ts";
import { Ec2Metadata } from "../cloud-events/ec2-metadata.ts";
import {
  type MetadataRequest,
  requestMetadata,
  unexpected,
} from "../cloud-events/metadata-service.ts";

/**
 * The cloud's proof of this machine's identity. Each cloud has a metadata service that only the
 * machine can reach, and through which it can sign a short value: here, `statementSha256`.
 */
export type EvidenceSource = { readonly cloud: Cloud; readonly url: string };

/** Rejects if the metadata service is unreachable or the machine has no cloud identity. */
export function collectEvidence(
  { cloud, url }: EvidenceSource,
  statementSha256: string,
  signal: AbortSignal,
): Promise<Evidence> {
  if (cloud === "aws") return fromAws(url, statementSha256, signal);
  const read: Read = async (path, options = {}) => {
    const response = await requestMetadata(
      url,
      { path, timeoutMs: TIMEOUT_MS, ...options },
      signal,
    );
    if (response.status !== 200) throw unexpected(path, response);
    return response.text;
  };
  return (cloud === "azure" ? fromAzure : fromGcp)(read, statementSha256);
}

/** The first response can be slow just after a boot. */
const TIMEOUT_MS = 10_000;

type Read = (path: string, options?: Omit<MetadataRequest, "path">) => Promise<string>;

const Credentials = z.object({
  AccessKeyId: z.string(),
  SecretAccessKey: z.string(),
  Token: z.string(),
});

/** "Retrieve security credentials from instance metadata", EC2 user guide. */
async function fromAws(
  url: string,
  statementSha256: string,
  signal: AbortSignal,
): Promise<Evidence> {
  const metadata = new Ec2Metadata(url, TIMEOUT_MS);
  const read = async (item: string): Promise<string> => {
    const text = await metadata.read(item, signal);
    if (text !== null) return text.trim();
    throw new Error(`instance metadata ${item} not found (HTTP 404): attach an instance profile`);
  };
  const region = await read("placement/region");
  const role = await read("iam/security-credentials/");
  const text = await read(`iam/security-credentials/${role}`);
  const { AccessKeyId, SecretAccessKey, Token } = Credentials.parse(JSON.parse(text));
  const signer = new SignatureV4({
    service: "sts",
    region,
    sha256: Sha256,
    // A header with the body's hash would be signed too, and the control plane sends none.
    applyChecksum: false,
    credentials: {
      accessKeyId: AccessKeyId,
      secretAccessKey: SecretAccessKey,
      sessionToken: Token,
    },
  });
  const hostname = tokenServiceHost(region);
  // The control plane rebuilds this exact request, so the evidence holds only the variable parts.
  const signed = await signer.sign({
    method: "POST",
    protocol: "https:",
    hostname,
    path: "/",
    query: {},
    body: IDENTITY_QUERY,
    headers: { host: hostname, "content-type": FORM_TYPE, [STATEMENT_HEADER]: statementSha256 },
  });
  const { authorization = "", "x-amz-date": date = "" } = signed.headers;
  return { cloud: "aws", region, date, securityToken: Token, authorization };
}

/** "Azure Instance Metadata Service", Attested data. */
async function fromAzure(read: Read, statementSha256: string): Promise<Evidence> {
  const nonce = azureNonce(statementSha256);
  const path = `/metadata/attested/document?api-version=2021-02-01&nonce=${nonce}`;
  const text = await read(path, { headers: { Metadata: "true" } });
  const { signature: document } = z.object({ signature: z.string() }).parse(JSON.parse(text));
  return { cloud: "azure", document };
}

/** "Verify the identity of instances", Compute Engine. */
async function fromGcp(read: Read, statementSha256: string): Promise<Evidence> {
  const query = new URLSearchParams({ audience: gcpAudience(statementSha256), format: "full" });
  const path = `/computeMetadata/v1/instance/service-accounts/default/identity?${query}`;
  const token = await read(path, { headers: { "Metadata-Flavor": "Google" } });
  return { cloud: "gcp", token: token.trim() };
}
