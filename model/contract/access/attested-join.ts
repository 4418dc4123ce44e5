/**
 * Joining with a cloud instance identity instead of a secret. The node requests a challenge, has
 * its cloud sign a statement that includes it, and sends the proof with its signing request. An
 * intercepted proof is useless, because it is bound to one request, key and node, and expires
 * within minutes.
 */
import * as z from "zod/mini";
import { allowing } from "#model/shared/validation.ts";
import { ClusterName, NodeName, Pem, UnixMs } from "../common.ts";
import { NodeAddresses } from "./enrolment.ts";

/** `mfc1.<Unix milliseconds>.<random>.<MAC>`, with the last two parts in base64url. */
export const Challenge = z
  .string()
  .check(z.regex(/^mfc1\.[0-9]{13,15}\.[A-Za-z0-9_-]{22}\.[A-Za-z0-9_-]{43}$/));
export const ChallengeAnswer = z.object({ challenge: Challenge, expiresAtMs: UnixMs });
export const CHALLENGE_LIFE_MS = 5 * 60_000;

const Base64 = z.string().check(z.regex(/^[A-Za-z0-9+/=\s]+$/), z.maxLength(24_000));

/** Proof of an instance's identity. */
export const Evidence = z.discriminatedUnion("cloud", [
  /**
   * A Signature Version 4 signature of `GetCallerIdentity` by the instance role. The control plane
   * builds the request itself, so the caller cannot choose its URL or body.
   */
  z.object({
    cloud: z.literal("aws"),
    region: z.string().check(z.regex(/^[a-z]{2}(-[a-z]{2,12}){1,2}-[0-9]{1,2}$/)),
    date: z.string().check(z.regex(/^[0-9]{8}T[0-9]{6}Z$/)),
    securityToken: z.string().check(z.regex(/^[\x21-\x7e]{1,8192}$/)),
    authorization: z.string().check(z.regex(/^AWS4-HMAC-SHA256 [\x20-\x7e]{1,1000}$/)),
  }),
  /** The metadata service's attested document: PKCS#7 in base64. */
  z.object({ cloud: z.literal("azure"), document: Base64 }),
  /** The instance's identity token: a JWT. */
  z.object({
    cloud: z.literal("gcp"),
    token: z
      .string()
      .check(z.regex(/^[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+$/), z.maxLength(8192)),
  }),
]);
export type Evidence = z.infer<typeof Evidence>;

/** `POST /v1/nodes/attest`. The response is an `EnrolAnswer`. */
export const AttestedJoinRequest = z.object({
  clusterId: ClusterName,
  nodeId: NodeName,
  challenge: Challenge,
  csr: Pem,
  evidence: Evidence,
  /** Defaults to the node's addresses in the cluster settings. */
  addresses: z.optional(NodeAddresses),
});
export type AttestedJoinRequest = z.infer<typeof AttestedJoinRequest>;

/** The text whose SHA-256 the cloud signs. */
export const joinStatement = (
  request: Pick<AttestedJoinRequest, "clusterId" | "nodeId" | "challenge" | "csr">,
): string =>
  ["mirrorfarm join 1", request.clusterId, request.nodeId, request.challenge, request.csr].join(
    "\n",
  );

/** AWS: the signed header that carries the statement's hash. */
export const STATEMENT_HEADER = "x-mirrorfarm-statement";
/** AWS: every one of these must be signed. */
export const SIGNED_HEADERS = [
  "content-type",
  "host",
  "x-amz-date",
  "x-amz-security-token",
  STATEMENT_HEADER,
] as const;
export const IDENTITY_QUERY = "Action=GetCallerIdentity&Version=2011-06-15";
export const FORM_TYPE = "application/x-www-form-urlencoded; charset=utf-8";
/** Identity requests are sent only to these regional STS hosts. */
export const tokenServiceHost = (region: string): string =>
  `sts.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;

/** Azure signs only a ten-digit nonce, so the hash is reduced to ten digits. */
export const azureNonce = (statementSha256: string): string =>
  `${BigInt(`0x${statementSha256}`) % 10_000_000_000n}`.padStart(10, "0");

/** GCP signs the audience that the caller names. */
export const gcpAudience = (statementSha256: string): string =>
  `https://mirrorfarm.invalid/join/${statementSha256}`;

const AccountId = z.string().check(z.regex(/^[0-9]{12}$/, allowing("a 12-digit AWS account ID")));
const RoleName = z
  .string()
  .check(z.regex(/^[\w+=,.@-]{1,64}$/, allowing("an IAM role name, not its ARN")));
const InstanceId = z
  .string()
  .check(
    z.regex(/^i-[0-9a-f]{8,17}$/, allowing("an EC2 instance ID, such as i-0123456789abcdef0")),
  );
const Uuid = z
  .string()
  .check(z.regex(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/, allowing("a lowercase UUID")));
const GcpName = z
  .string()
  .check(
    z.regex(
      /^[a-z0-9](?:[a-z0-9.:-]{0,61}[a-z0-9])?$/,
      allowing("1 to 63 lowercase letters, digits and . : -"),
    ),
  );

/** Selects machines that may join without a token. An omitted field matches any value. */
export const MachineRule = z.discriminatedUnion("cloud", [
  z.strictObject({
    cloud: z.literal("aws"),
    account: AccountId,
    /** The instance profile's role. Its trust policy must allow only EC2. */
    role: RoleName,
    instance: z.optional(InstanceId),
  }),
  z.strictObject({
    cloud: z.literal("azure"),
    subscription: Uuid,
    /** `properties.vmId` of the machine: Azure attests no name. */
    vm: Uuid,
  }),
  z.strictObject({
    cloud: z.literal("gcp"),
    project: GcpName,
    zone: GcpName,
    /** The instance name. A recreated instance also matches, unless `id` is set. */
    instance: GcpName,
    id: z.optional(z.string().check(z.regex(/^[0-9]{1,20}$/))),
  }),
]);
export type MachineRule = z.infer<typeof MachineRule>;

/** The order of fields in a rule's slash-separated text form. */
export const RULE_PARTS = {
  aws: ["account", "role", "instance"],
  azure: ["subscription", "vm"],
  gcp: ["project", "zone", "instance", "id"],
} as const;

/** `123456789012/shop-node1` */
export function ruleText(rule: MachineRule): string {
  const fields = new Map<string, unknown>(Object.entries(rule));
  const values = RULE_PARTS[rule.cloud].map((part) => fields.get(part));
  return values.filter((value) => value !== undefined).join("/");
}

/** `PUT /v1/clusters/:c/nodes/:n/machines` replaces all rules. With none, a join needs a token. */
export const NodeMachines = z.object({
  machines: z.array(MachineRule).check(z.maxLength(8)),
  /**
   * Lets a matching machine replace the node automatically once the previous machine is unreachable
   * from both the control plane and its peers. By default, an operator must replace it.
   */
  replaces: z.optional(z.boolean()),
});

export type NodeMachines = z.infer<typeof NodeMachines>;

/** A verified instance identity. */
export type AttestedMachine =
  | {
      readonly cloud: "aws";
      readonly account: string;
      readonly role: string;
      readonly instance: string;
    }
  | { readonly cloud: "azure"; readonly subscription: string; readonly vm: string }
  | {
      readonly cloud: "gcp";
      readonly project: string;
      readonly zone: string;
      readonly instance: string;
      readonly id: string;
    };

export function matchesRule(rule: MachineRule, machine: AttestedMachine): boolean {
  const fields = new Map<string, unknown>(Object.entries(machine));
  return Object.entries(rule).every(
    ([name, expected]) => expected === undefined || fields.get(name) === expected,
  );
}

/** A unique machine identifier that is never reused. */
export function machineName(machine: AttestedMachine): string {
  if (machine.cloud === "aws") return `aws:${machine.instance}`;
  return machine.cloud === "azure" ? `azure:${machine.vm}` : `gcp:${machine.id}`;
}
