/**
 * Tests attested joins with the real agent and control plane, emulated cloud services and test
 * keys.
 */

import { createHash } from "node:crypto";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import {
  ChallengeAnswer,
  type Evidence,
  joinStatement,
  type MachineRule,
} from "#model/contract/access/attested-join.ts";
import { AwsIdentities } from "../../../demo/cloud-emulator/testing/attestation/aws-identities.ts";
import { AzureSigner } from "../../../demo/cloud-emulator/testing/attestation/azure-signer.ts";
import { GoogleSigner } from "../../../demo/cloud-emulator/testing/attestation/google-signer.ts";
import { AwsMetadata } from "../../../demo/cloud-emulator/testing/metadata/aws-metadata.ts";
import { AzureMetadata } from "../../../demo/cloud-emulator/testing/metadata/azure-metadata.ts";
import { GcpMetadata } from "../../../demo/cloud-emulator/testing/metadata/gcp-metadata.ts";
import {
  type MetadataApi,
  MetadataServer,
} from "../../../demo/cloud-emulator/testing/metadata/metadata-server.ts";
import { googleKeys } from "../../../functions/access/nodes/attestation/gcp-token.ts";
import { call, TestServer } from "../../../functions/testing/test-server.ts";
import { ControlPlaneClient } from "../../../node-agent/cluster/control-plane/client.ts";
import { collectEvidence } from "../../../node-agent/cluster/enrolment/evidence.ts";
import { joinAttested } from "../../../node-agent/cluster/enrolment/join-attested.ts";
import {
  createCertificateRequest,
  createNodeKey,
} from "../../../node-agent/cluster/identity/certificate-request.ts";
import { folderForFile } from "../../setup/temporary-folder.ts";

type Cloud = Evidence["cloud"];
/** The defect to inject into an identity proof. */
type Flaw = "none" | "other machine" | "forged" | "expired" | "other challenge" | "recreated";

const ROLE = "mirrorfarm-node1";
const INSTANCE = "i-0123456789abcdef0";
const SUBSCRIPTION = "8d10da13-8125-4ba9-a717-bf7490507b3d";
const VM = "02aab8a4-74ef-476e-8182-f6d2ba4166a6";
const GCE = { project_id: "shop-prod", zone: "europe-west3-a", instance_name: "db-1" };
const RULES: Readonly<Record<Cloud, MachineRule>> = {
  aws: { cloud: "aws", account: "123456789012", role: ROLE, instance: INSTANCE },
  azure: { cloud: "azure", subscription: SUBSCRIPTION, vm: VM },
  gcp: { cloud: "gcp", project: "shop-prod", zone: "europe-west3-a", instance: "db-1" },
};
const SIGNAL = AbortSignal.timeout(600_000);

let aws: AwsIdentities;
let azure: AzureSigner;
let azureWrongName: AzureSigner;
let google: GoogleSigner;
let googleForged: GoogleSigner;
let server: TestServer;
const folder = folderForFile("attested-join-");
const metadata = new Map<string, MetadataServer>();

beforeAll(async () => {
  [aws, azure, azureWrongName, google, googleForged] = await Promise.all([
    AwsIdentities.start(),
    AzureSigner.create(),
    AzureSigner.create("www.example.com"),
    GoogleSigner.start(),
    GoogleSigner.start(),
  ]);
  const published = new Map(
    [azure, azureWrongName].map(({ published: { url, certificate } }) => [url, certificate]),
  );
  server = await TestServer.start({
    issuers: {
      awsUrl: (host) => aws.urlOf(host),
      azure: {
        roots: [azure.root, azureWrongName.root],
        async fetchCertificate(url) {
          const certificate = published.get(url);
          if (certificate === undefined) throw new Error(`${url}: HTTP 404`);
          return certificate;
        },
      },
      google: googleKeys(google.keysUrl),
    },
  });
});
afterAll(async () => {
  for (const service of metadata.values()) await service.stop();
  await Promise.all([server.stop(), aws.stop(), google.stop(), googleForged.stop()]);
});

/** A machine whose metadata service gives proofs with this flaw. */
async function sourceOf(cloud: Cloud, flaw: Flaw) {
  const key = `${cloud} ${flaw}`;
  const metadataServer = metadata.get(key) ?? (await MetadataServer.start(MACHINES[cloud](flaw)));
  metadata.set(key, metadataServer);
  return { cloud, url: metadataServer.url };
}

const MACHINES: Readonly<Record<Cloud, (flaw: Flaw) => MetadataApi>> = {
  aws(flaw) {
    const instance = flaw === "other machine" ? "i-0fedcba9876543210" : INSTANCE;
    const AccessKeyId = `ASIA${flaw.replace(" ", "").toUpperCase()}`;
    const SecretAccessKey = `secret of ${flaw}`;
    aws.known.set(AccessKeyId, {
      arn: `arn:aws:sts::123456789012:assumed-role/${ROLE}/${instance}`,
      secretAccessKey: flaw === "forged" ? "the real one" : SecretAccessKey,
      sessionToken: flaw === "expired" ? "the next one" : "session",
    });
    const api = new AwsMetadata();
    const profile = "iam/security-credentials/";
    api.items.set("placement/region", "eu-central-1").set(profile, ROLE);
    const credentials = { AccessKeyId, SecretAccessKey, Token: "session" };
    api.items.set(`${profile}${ROLE}`, JSON.stringify(credentials));
    return api;
  },
  azure(flaw) {
    const api = new AzureMetadata("vm");
    const vmId = flaw === "other machine" ? VM.replace("0", "1") : VM;
    const signer = flaw === "forged" ? azureWrongName : azure;
    const lastsMs = flaw === "expired" ? { lastsMs: -60_000 } : {};
    api.attest = (requested) => {
      const nonce = flaw === "other challenge" ? "0123456789" : requested;
      return signer.sign({ nonce, vmId, subscriptionId: SUBSCRIPTION, ...lastsMs });
    };
    return api;
  },
  gcp(flaw) {
    const api = new GcpMetadata();
    const instance_name = flaw === "other machine" ? "db-2" : "db-1";
    const ids = { recreated: "777", "other machine": "888" };
    const instance_id = new Map(Object.entries(ids)).get(flaw) ?? "4520031799277581759";
    const signer = flaw === "forged" ? googleForged : google;
    api.identify = (requested, format) =>
      signer.sign({
        audience: flaw === "other challenge" ? "https://another.example" : requested,
        instance: format === "full" ? { ...GCE, instance_name, instance_id } : null,
        issuedAtMs: Date.now() - (flaw === "expired" ? 3_600_000 : 0),
      });
    return api;
  },
};

const allow = async (node: string, machines: readonly MachineRule[], replaces = false) => {
  const path = `/v1/clusters/prod/nodes/${node}/machines`;
  expect((await server.admin("PUT", path, { machines, replaces })).status).toBe(200);
};

const joinAs = async (nodeId: string, cloud: Cloud, flaw: Flaw = "none") =>
  joinAttested({
    stateDirectory: join(folder, `${nodeId}-${cloud}-${flaw}`),
    clusterId: "prod",
    nodeId,
    controlPlaneUrl: server.served.agentUrl,
    caFingerprint: server.served.caFingerprint,
    source: await sourceOf(cloud, flaw),
    signal: SIGNAL,
  });

const post = (path: string, body: object) =>
  call("POST", `${server.served.agentUrl}${path}`, {
    ca: server.served.caCertificate,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });

/** Builds a valid join request that a test can then alter or replay. */
async function request(nodeId: string, cloud: Cloud) {
  const { challenge } = ChallengeAnswer.parse((await post("/v1/nodes/challenge", {})).json);
  const csr = await createCertificateRequest(createNodeKey(), nodeId);
  const requested = { clusterId: "prod", nodeId, challenge, csr };
  const statement = createHash("sha256").update(joinStatement(requested)).digest("hex");
  const source = await sourceOf(cloud, "none");
  return { ...requested, evidence: await collectEvidence(source, statement, SIGNAL) };
}

describe.each(["aws", "azure", "gcp"] as const)("a machine of %s", (cloud) => {
  const node = `${cloud}-1`;
  beforeEach(() => allow(node, [RULES[cloud]]));

  test.each([
    ["other machine", "no machine rule"],
    ["forged", "instance identity"],
    ["expired", "instance identity"],
    ...(cloud === "aws" ? [] : [["other challenge", "instance identity"] as const]),
  ] as const)("is refused with a flawed proof: %s", async (flaw, message) => {
    const joined = await joinAs(node, cloud, flaw);
    expect(joined).toMatchObject({ ok: false, error: { kind: "refused" } });
    expect(joined.ok ? "" : joined.error.message).toContain(message);
  });

  test("cannot reuse its proof for another challenge, key or node", async () => {
    const valid = await request(node, cloud);
    const other = await request(node, cloud);
    const { evidence } = valid;
    for (const stolen of [
      { ...other, evidence },
      { ...valid, csr: other.csr },
    ]) {
      const response = await post("/v1/nodes/attest", stolen);
      expect(response.json).toMatchObject({ code: "forbidden" });
    }
    await allow(`${cloud}-2`, [RULES[cloud]]);
    const elsewhere = { ...valid, nodeId: `${cloud}-2` };
    expect((await post("/v1/nodes/attest", elsewhere)).json).toMatchObject({ code: "forbidden" });
  });

  test("joins as its allowed node, but not again with another key", async () => {
    const joined = await joinAs(node, cloud);
    if (!joined.ok) throw new Error(joined.error.message);
    const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
    const client = new ControlPlaneClient(joined.value, ports);
    const configuration = await client.configuration(0, 0);
    client.close();
    expect(configuration.ok).toBe(true);
    // A retry with the same key, as after a lost response.
    expect((await joinAs(node, cloud)).ok).toBe(true);
    // Any other process on the machine can also reach the metadata service.
    const again = await post("/v1/nodes/attest", await request(node, cloud));
    expect(again.json).toMatchObject({ code: "conflict" });
  });
});

test("a matching machine replaces a node automatically only once the previous one is gone", async () => {
  await allow("group", [RULES.gcp]);
  const first = await joinAs("group", "gcp");
  if (!first.ok) throw new Error(first.error.message);
  // Replacement requires `replaces`.
  const next = () => joinAs("group", "gcp", "recreated");
  expect(await next()).toMatchObject({ ok: false, error: { kind: "refused" } });
  await allow("group", [RULES.gcp], true);
  const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
  const client = new ControlPlaneClient(first.value, ports);
  const joined = await next();
  expect(joined.ok).toBe(true);
  expect(await client.configuration(0, 0)).toMatchObject({ error: { kind: "notAllowed" } });
  client.close();
  // The old machine stays excluded, since it may only have been partitioned.
  const rejoin = await post("/v1/nodes/attest", await request("group", "gcp"));
  expect(rejoin.text).toContain("was revoked or replaced");
  if (!joined.ok) return;
  const successor = new ControlPlaneClient(joined.value, ports);
  const run = { instanceId: "a", bootId: "a", startedBootMs: 1, machineId: "a", generation: 1 };
  successor.identifyAs(
    () => ({ ...run, hears: [] }),
    () => undefined,
  );
  expect((await successor.configuration(0, 0)).ok).toBe(true);
  successor.close();
  await allow("group", [{ ...RULES.gcp, instance: "db-2" } as MachineRule], true);
  const third = await joinAs("group", "gcp", "other machine");
  expect(third.ok ? "" : third.error.message).toContain("group is already running");
});

test("a revoked machine stays excluded when its rule is added again", async () => {
  await allow("revoked", [RULES.aws]);
  expect((await joinAs("revoked", "aws")).ok).toBe(true);
  const path = "/v1/clusters/prod/nodes/revoked/revocation";
  expect((await server.admin("POST", path, { confirm: "revoked" })).status).toBe(200);
  const machines = await server.admin("GET", "/v1/clusters/prod/nodes/revoked/machines");
  expect(machines.json).toEqual({ machines: [] });
  await allow("revoked", [RULES.aws]);
  const rejoin = await post("/v1/nodes/attest", await request("revoked", "aws"));
  expect(rejoin.text).toContain("was revoked or replaced");
});

test("a reused or forged challenge is rejected", async () => {
  await allow("twice", [RULES.gcp]);
  const valid = await request("twice", "gcp");
  const responses = await Promise.all([
    post("/v1/nodes/attest", valid),
    post("/v1/nodes/attest", valid),
  ]);
  expect(responses.map(({ status }) => status).sort()).toEqual([200, 401]);
  const forged = valid.challenge.replace(/.{5}$/, "AAAAA");
  const response = await post("/v1/nodes/attest", { ...valid, challenge: forged });
  expect(response.json).toMatchObject({ code: "badToken" });
});

test("AWS proofs are sent only to STS hosts and must cover the statement", async () => {
  const valid = await request("aws-1", "aws");
  await post("/v1/nodes/attest", valid);
  expect([...aws.hosts]).toEqual(["sts.eu-central-1.amazonaws.com"]);
  if (valid.evidence.cloud !== "aws") throw new Error("not of AWS");
  const region = "evil.example/#";
  const redirected = { ...valid, evidence: { ...valid.evidence, region } };
  expect((await post("/v1/nodes/attest", redirected)).json).toMatchObject({ code: "badRequest" });
  // Anyone could have added an unsigned statement header.
  const authorization = valid.evidence.authorization.replace(";x-mirrorfarm-statement", "");
  const unsigned = { ...valid, evidence: { ...valid.evidence, authorization } };
  const response = await post("/v1/nodes/attest", unsigned);
  expect(response.text).toContain("does not cover x-mirrorfarm-statement");
});

test("an unreachable cloud gives a retryable error", async () => {
  aws.isUnavailable = true;
  const response = await post("/v1/nodes/attest", await request("aws-1", "aws"));
  aws.isUnavailable = false;
  expect(response.json).toMatchObject({ code: "unavailable" });
});

test("Google's keys are fetched once", async () => {
  for (const _ of [1, 2]) await post("/v1/nodes/attest", await request("gcp-1", "gcp"));
  expect(google.fetches).toBe(1);
});
