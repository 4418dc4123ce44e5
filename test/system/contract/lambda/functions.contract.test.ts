/**
 * Tests the bundled Lambda functions in separate processes over one table, using AWS's runtime
 * client if it can be built.
 */

import { generateKeyPairSync, hash, X509Certificate } from "node:crypto";
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import * as z from "zod/mini";
import { EnrolAnswer } from "#model/contract/access/enrolment.ts";
import { PUSH_TARGET } from "#model/contract/access/signature.ts";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import { PIECE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { agentApi } from "#model/contract/routes/agent.ts";
import { EmulatedTables } from "../../../../demo/cloud-emulator/testing/aws/dynamodb/emulated-tables.ts";
import { EmulatedKey } from "../../../../demo/cloud-emulator/testing/aws/kms/emulated-key.ts";
import {
  Container,
  type ContainerOptions,
} from "../../../../demo/cloud-emulator/testing/aws/lambda/container.ts";
import { officialClient } from "../../../../demo/cloud-emulator/testing/aws/lambda/official-client.ts";
import { EmulatedQueue } from "../../../../demo/cloud-emulator/testing/aws/sqs/emulated-queue.ts";
import {
  CLOUD_FUNCTIONS,
  FUNCTIONS,
  type FunctionName,
} from "../../../../functions/hosts/lambda/environment.ts";
import { FORWARDED_HEADERS } from "../../../../functions/hosts/lambda/forwarded-headers.ts";
import { openDepsOver } from "../../../../functions/hosts/lambda/open-deps.ts";
import { preflightMinute } from "../../../../functions/hosts/lambda/routine-checks.ts";
import { voteApp } from "../../../../functions/hosts/lambda/vote-app.ts";
import { postQuery } from "../../../../functions/operations/diagnostics/query-mailbox.ts";
import { SWEEP_GROUP } from "../../../../functions/operations/queue/messages.ts";
import { type ControlPlane, openControlPlane } from "../../../../functions/state/control-plane.ts";
import {
  dynamodbBlobStore,
  openDynamodbRecords,
} from "../../../../functions/state/stores/dynamodb/dynamodb-store.ts";
import { pagedEventLog } from "../../../../functions/state/stores/paged/paged-event-log.ts";
import {
  systemClock,
  systemRandom,
  systemTimers,
} from "../../../../functions/state/system-ports.ts";
import { moduleEntry, putClusterWith } from "../../../../functions/testing/put-cluster.ts";
import { report } from "../../../../functions/testing/test-report.ts";
import { processReport } from "../../../../functions/witness/reports.ts";
import {
  createCertificateRequest,
  createNodeKey,
} from "../../../../node-agent/cluster/identity/certificate-request.ts";
import { coldGrant } from "../../../bench/control-plane/cold-grant.ts";
import { copyBundle } from "../../../setup/shared-builds.ts";
import { signedHeaders } from "../../../setup/signed-request.ts";
import { folderForFile } from "../../../setup/temporary-folder.ts";

const VOTE_BYTES_MAX = 450_000;
const TABLE_ID = "table-id";
const official = await officialClient();
const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
const publicKey = keys.publicKey.export({ format: "der", type: "spki" }).toString("base64");

const folder = folderForFile("functions-");
const containers: Container[] = [];
const inputs = new Map<FunctionName, readonly string[]>();
let tables: EmulatedTables;
let queue: EmulatedQueue;
let caKey: EmulatedKey;
let tableName = "";
let cp: ControlPlane;

beforeAll(async () => {
  for (const name of FUNCTIONS) inputs.set(name, await copyBundle(name, folder));
  tables = await EmulatedTables.start();
  queue = await EmulatedQueue.start();
  caKey = await EmulatedKey.start();
  const table = await tables.make();
  tableName = table.name;
  const records = await openDynamodbRecords(table, TABLE_ID, "store-1");
  cp = openControlPlane({
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    records,
    log: pagedEventLog(records, 1_000),
    blobs: dynamodbBlobStore(table),
    logger: { log: () => {} },
  });
  await makeCluster();
}, 240_000);
afterAll(async () => {
  for (const container of containers) await container.stop();
  await queue.stop();
  await caKey.stop();
  await tables.stop();
});

async function makeCluster(): Promise<void> {
  const nodes = ["node1", "node2"].map((id) => ({ id, addresses: {} }));
  await putClusterWith(cp, "prod", { nodes, addressDriver: "none" }, moduleEntry("shop"));
  for (const nodeId of ["node1", "node2"]) {
    const identity = { nodeId, publicKey, enrolledAtMs: 0, certificateEndsAtMs: 0 };
    await cp.nodes.write("prod", nodeId, 0, identity);
  }
}

const ORIGIN_SECRET = "that-only-the-cdn-edge-is-given-0123456";
/** The headers that CloudFront adds to a request for `host`. */
const viaCloudFront = (host: string, secret = ORIGIN_SECRET): Record<string, string> => ({
  [FORWARDED_HEADERS.secret]: secret,
  [FORWARDED_HEADERS.host]: host,
  [FORWARDED_HEADERS.viewer]: "203.0.113.9",
});

async function start(
  name: FunctionName,
  options: ContainerOptions = {},
  environment: Record<string, string> = {},
): Promise<Container> {
  const container = await Container.start(
    join(folder, name),
    {
      AWS_REGION: "eu-west-1",
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
      AWS_ENDPOINT_URL_DYNAMODB: tables.endpoint,
      MIRRORFARM_TABLE: tableName,
      MIRRORFARM_TABLE_ID: TABLE_ID,
      MIRRORFARM_QUEUE_URL: queue.url,
      AWS_ENDPOINT_URL_KMS: caKey.endpoint,
      MIRRORFARM_CA_KEY: caKey.id,
      MIRRORFARM_DOOR_WORD: ORIGIN_SECRET,
      ...environment,
    },
    { client: official.path, ...options },
  );
  containers.push(container);
  return container;
}

/** Builds a function URL or HTTP API event. */
function request(method: string, path: string, headers: Record<string, string>, body = "") {
  return {
    version: "2.0",
    rawPath: path,
    rawQueryString: "",
    body,
    isBase64Encoded: false,
    headers: { host: "cp.example", ...headers },
    requestContext: { domainName: "cp.example", http: { method, path } },
  };
}
function signed(nodeId: string, path: string, value: object) {
  const body = JSON.stringify(value);
  const call = { method: "POST", path, body };
  const headers = signedHeaders(keys.privateKey, `prod/${nodeId}`, call);
  return request("POST", path, headers, body);
}
const firstPrimary = (nodeId: string) => ({
  id: `vote-${nodeId}`,
  nodeId,
  moduleId: "shop",
  storeId: "store-1",
  version: 0,
  pairDecision: null,
  kind: "firstPrimary",
  toEpoch: 1,
  historyId: "h",
  because: "person",
});

const HttpResponse = z.object({ statusCode: z.number(), body: z.string() });
async function call(container: Container, event: object) {
  const { statusCode, body } = HttpResponse.parse(await container.invoke(event));
  return { statusCode, json: z.record(z.string(), z.unknown()).parse(JSON.parse(body)) };
}

test("the vote bundle is small and includes only the control plane's AWS clients", () => {
  const files = globSync(join(folder, "vote/**/*.mjs"));
  const bytes = files.reduce((sum, file) => sum + statSync(file).size, 0);
  expect(bytes).toBeLessThanOrEqual(VOTE_BYTES_MAX);
  const clients = (inputs.get("vote") ?? []).flatMap(
    (path) =>
      /node_modules\/((?:@aws-sdk\/client|@azure|@google-cloud)[^/]*)/.exec(path)?.[1] ?? [],
  );
  expect([...new Set(clients)].sort()).toEqual([
    "@aws-sdk/client-apigatewaymanagementapi",
    "@aws-sdk/client-dynamodb",
    "@aws-sdk/client-sqs",
  ]);
});

test("the vote function's declared routes match those it serves", async () => {
  const queue = { send: async () => {} };
  const deps = await openDepsOver({ table: await tables.make(), tableId: TABLE_ID, queue });
  const served = voteApp(deps).routes.filter(({ method }) => method !== "ALL");
  const keys = served.map(({ method, path }) => `${method} ${path.replace(/:(\w+)/g, "{$1}")}`);
  expect(keys.sort()).toEqual([...CLOUD_FUNCTIONS.vote.calledBy.routes].sort());
});

test("two containers act as one witness and share replay protection", async () => {
  const [first, other] = [await start("vote"), await start("vote")];
  const path = "/v1/modules/shop/votes";
  const event = signed("node1", path, firstPrimary("node1"));
  const granted = await call(first, event);
  expect(granted).toMatchObject({ statusCode: 200, json: { kind: "granted" } });
  await expect.poll(() => queue.messages.map(({ group }) => group)).toEqual(["prod"]);
  expect(await call(other, event)).toMatchObject({ statusCode: 401, json: { code: "replayed" } });
  const second = await call(other, signed("node2", path, firstPrimary("node2")));
  expect(second).toMatchObject({ statusCode: 200, json: { kind: "refused" } });
});

test("a thawed container responds although its connections were closed", async () => {
  const container = await start("vote");
  queue.repliesToLose = 1;
  const before = queue.messages.length;
  const path = "/v1/nodes/self/report";
  const response = await call(container, signed("node1", path, report("PRIM")));
  expect(response).toMatchObject({ statusCode: 200, json: { nextReportMs: 30_000 } });
  expect(queue.messages).toHaveLength(before + 1);
  container.freeze();
  tables.breakConnections();
  container.thaw();
  expect(await call(container, signed("node1", path, report("PRIM")))).toMatchObject({
    statusCode: 200,
  });
  // The second report changes nothing about the address, so no message is queued.
  expect(queue.messages).toHaveLength(before + 1);
});

test("a function with a missing setting fails at startup and names it", async () => {
  const container = await start("vote", {}, { MIRRORFARM_QUEUE_URL: "" });
  await expect(container.invoke({})).rejects.toThrow("MIRRORFARM_QUEUE_URL");
});

// Without AWS's runtime client, the other tests use runtime-client.mjs.
const optional = official.whyNot === null ? "" : ` (optional: ${official.whyNot})`;
test.skipIf(official.whyNot !== null)(
  `AWS's own runtime client ran the functions${optional}`,
  async () => {
    const container = await start("sweep");
    await container.invoke({});
    expect(container.userAgent).toMatch(/^AWS_Lambda_Cpp/);
  },
);

test("a sweep logs a silent node once, and queues the address checks", async () => {
  const known = await cp.reports.read("prod", "node1");
  if (known === null) throw new Error("node1 has not reported");
  const stale = { ...known.value, receivedAtMs: Date.now() - 120_000 };
  await cp.reports.write("prod", "node1", known.version, stale);
  const container = await start("sweep");
  const before = queue.messages.length;
  await container.invoke({});
  await container.invoke({});
  const result = await cp.events.after("prod", 0, 100);
  expect(result.filter(({ kind }) => kind === "nodeSilent")).toHaveLength(1);
  expect(queue.messages.slice(before).map(({ group }) => group)).toEqual([
    SWEEP_GROUP,
    SWEEP_GROUP,
  ]);
  expect(queue.violations).toEqual([]);
});

test("the mover processes a batch and reports the failed messages", async () => {
  const container = await start("mover");
  const sweptAtMs = (Math.ceil(Date.now() / 3_600_000) * 60 + preflightMinute("prod")) * 60_000;
  const Records = [
    {
      messageId: "1",
      body: JSON.stringify({ clusterId: "prod", isSweep: true, isPreflight: true }),
    },
    { messageId: "2", body: "{}" },
    { messageId: "3", body: JSON.stringify({ clusterIds: ["prod"], sweptAtMs }) },
  ];
  expect(await container.invoke({ Records })).toEqual({
    batchItemFailures: [{ itemIdentifier: "2" }],
  });
  // The mover also ran the preflight, which fails because a node is silent.
  const result = await cp.events.after("prod", 0, 100);
  expect(result.filter(({ kind }) => kind === "preflightChanged")).toHaveLength(1);
  expect(result.filter(({ kind }) => kind === "epochChanged")).toHaveLength(1);
});

test("a direct invocation grants admin access, and a node enrols with that admin's token", async () => {
  const api = await start("api");
  expect(await api.invoke({ welcome: true })).toMatchObject({
    path: expect.stringMatching(/^\/welcome#.{43}$/),
  });
  const key = { name: "ops", grants: { "*": "admin" }, expiresInMs: 3_600_000 };
  const { secret } = KeyWithSecret.parse(await api.invoke({ key }));
  const adminHeaders = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
  const me = await call(api, request("GET", "/v1/me", adminHeaders));
  expect(me).toMatchObject({ statusCode: 200, json: { name: "machine-key/ops" } });
  const forgedBody = JSON.stringify({ key });
  const forged = request("POST", "/v1/keys", { "content-type": "application/json" }, forgedBody);
  expect(await call(api, forged)).toMatchObject({ statusCode: 401 });
  const path = "/v1/clusters/prod/tokens";
  const created = await call(
    api,
    request("POST", path, adminHeaders, JSON.stringify({ node: "node3" })),
  );
  expect(created).toMatchObject({ statusCode: 201, json: { agentUrl: "https://cp.example" } });
  const createToken = (headers: Record<string, string>) =>
    call(
      api,
      request("POST", path, { ...adminHeaders, ...headers }, JSON.stringify({ node: "node4" })),
    );
  const result = await createToken(viaCloudFront("farm.example.com"));
  expect(result.json["agentUrl"]).toBe("https://farm.example.com");
  const spoofed = await createToken(viaCloudFront("evil.example.com", "guessed"));
  expect(spoofed.json["agentUrl"]).toBe("https://cp.example");
  const audit = await call(api, request("GET", "/v1/audit", adminHeaders));
  expect(JSON.stringify(audit.json)).toContain("203.0.113.9");
  const getEndpoint = (host: string) =>
    call(api, request("GET", agentApi.publicEndpoint.path, viaCloudFront(host)));
  expect((await getEndpoint("farm.example.com")).json["url"]).toBe("https://farm.example.com");
  // The CA signs only host names that an admin has used.
  expect((await getEndpoint("evil.example.com")).statusCode).toBe(404);
  const token = z.string().parse(created.json["token"]);
  const csr = await createCertificateRequest(createNodeKey(), "node3");
  const body = JSON.stringify({ token, nodeId: "node3", csr });
  const json = { "content-type": "application/json" };
  const enrolled = await call(api, request("POST", "/v1/nodes/enrol", json, body));
  expect(enrolled.statusCode).toBe(200);
  const { certificate, caCertificate } = EnrolAnswer.parse(enrolled.json);
  const ca = new X509Certificate(caCertificate);
  expect(new X509Certificate(certificate).verify(ca.publicKey)).toBe(true);
  expect(caKey.violations).toEqual([]);
});

test("a cluster is created, gets a join line for the published agent, and is deleted", async () => {
  const agent = { path: "agent/mirrorfarm-agent-linux-arm64-0a1b.tar.gz", sha256: "a".repeat(64) };
  const api = await start("api", {}, { MIRRORFARM_PACKAGES: JSON.stringify([agent]) });
  const key = { name: "setup", grants: { "*": "admin" }, expiresInMs: 3_600_000 };
  const { secret } = KeyWithSecret.parse(await api.invoke({ key }));
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
  const send = (method: string, path = "", body = "") =>
    call(api, request(method, `/v1/clusters/eu${path}`, headers, body));
  expect((await send("PUT", "", '{"seenVersion":0}')).statusCode).toBe(200);
  const { json } = await send("POST", "/tokens", '{"node":"a"}');
  const script = HttpResponse.parse(
    await api.invoke(request("GET", "/v1/nodes/installer", {})),
  ).body;
  expect(script).toContain(`tar.gz-aarch64) path=${agent.path} sum=${agent.sha256}`);
  expect(json["joinCommand"]).toContain(hash("sha256", script));
  expect((await send("DELETE")).statusCode).toBe(200);
  expect((await send("GET")).statusCode).toBe(404);
});

test("the function refuses deep JSON, throttles with Retry-After, and logs failed sign-ins", async () => {
  const api = await start("api");
  const headers = { "content-type": "application/json", ...viaCloudFront("farm.example.com") };
  const signIn = (body: string) => api.invoke(request("POST", "/v1/session", headers, body));
  expect(await signIn(`${"[".repeat(9_000)}${"]".repeat(9_000)}`)).toMatchObject({
    statusCode: 400,
    body: expect.stringContaining("nested"),
  });
  await signIn(JSON.stringify({ name: "ann\u009b", password: "not the password" }));
  await expect.poll(() => api.log).toMatch(/203.0.113.9: .*sign-in failed for "ann\\u009b"/);
  const key = { name: "watch", grants: { "*": "viewer" }, expiresInMs: 3_600_000 };
  const authorization = `Bearer ${KeyWithSecret.parse(await api.invoke({ key })).secret}`;
  const stream = await api.invoke(request("GET", "/v1/clusters/prod/stream", { authorization }));
  expect(stream).toMatchObject({ statusCode: 429, headers: { "retry-after": "5" } });
});

test("an archive piece fits Lambda's payload limit, and a larger body does not", async () => {
  const api = await start("api");
  const keyRequest = { name: "large", grants: { "*": "admin" }, expiresInMs: 3_600_000 };
  const { secret } = KeyWithSecret.parse(await api.invoke({ key: keyRequest }));
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/octet-stream" };
  const send = (bytes: number) => {
    const event = request("POST", "/v1/clusters/nowhere/pieces", headers);
    const body = Buffer.alloc(bytes).toString("base64");
    return api.invoke({ ...event, body, isBase64Encoded: true });
  };
  // 404 shows that the request reached the handler.
  expect(await send(PIECE_BYTES_MAX)).toMatchObject({ statusCode: 404 });
  await expect(send(PIECE_BYTES_MAX + 1_048_576)).rejects.toThrow("RequestEntityTooLarge");
});

test("the API function includes the bundled module templates", async () => {
  const api = await start("api");
  const key = { name: "templates", grants: { "*": "admin" }, expiresInMs: 3_600_000 };
  const { secret } = KeyWithSecret.parse(await api.invoke({ key }));
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
  const draft = JSON.stringify({ base: { template: "postgresql" }, nodes: ["node1", "node2"] });
  const event = request("POST", "/v1/clusters/prod/modules/db/validation", headers, draft);
  const { json } = await call(api, event);
  expect(json).toMatchObject({ valid: true, problems: [] });
});

test("a repeated EC2 event is logged once for its node", async () => {
  const machine = { cloud: "aws" as const, id: "i-1234567890abcdef0" };
  await processReport(cp, "prod", "node2", { ...report("SECOND"), machine });
  const events = await start("events");
  const file = join(
    import.meta.dirname,
    "../../../../functions/addresses/cloud-events/fixtures/state-change.json",
  );
  const event: unknown = JSON.parse(readFileSync(file, "utf8"));
  for (let delivery = 0; delivery < 2; delivery += 1) {
    expect(await events.invoke(event)).toEqual([{ cluster: "prod", node: "node2" }]);
  }
  const log = await cp.events.after("prod", 0, 100);
  expect(log.filter(({ kind }) => kind === "machineAnnounced")).toHaveLength(1);
});

test("a cold grant makes four sequential service calls, the queue message included", async () => {
  expect(await coldGrant(folder)).toMatchObject({ calls: 8, rounds: 4, messages: 1 });
});

test("the push channel accepts a signed handshake once, and no other", async () => {
  const vote = await start("vote", {}, { MIRRORFARM_PUSH_URL: "ws://127.0.0.1:1/push" });
  const connect = (connectionId: string, headers: object) =>
    vote.invoke({ headers, requestContext: { eventType: "CONNECT", connectionId } });
  const sign = (path: string) =>
    signedHeaders(keys.privateKey, "prod/node1", { method: "GET", path, body: "" });
  const headers = sign(PUSH_TARGET);
  expect(await connect("first=", headers)).toEqual({ statusCode: 200 });
  for (const refused of [headers, {}, sign("/v1/nodes/self/commands")]) {
    expect(await connect("second=", refused)).toEqual({ statusCode: 401 });
  }
  const stored = await cp.records.read({ partition: "connections/prod", id: "node1" });
  expect(stored?.text).toContain("first=");
});

test("a node that no push reaches reports often, and the answer announces its query", async () => {
  const vote = await start("vote", {}, { MIRRORFARM_PUSH_URL: "ws://127.0.0.1:1/push" });
  const node = { clusterId: "prod", nodeId: "node2" };
  await postQuery(cp, node, { kind: "snapshot", bytesMax: 1 }, 600_000);
  const problems = [{ code: "pushUnavailable", impact: "none", text: "403" }];
  const body = { ...report("SECOND"), problems };
  const { json } = await call(vote, signed("node2", "/v1/nodes/self/report", body));
  expect(json).toMatchObject({ commandsWaiting: 1, nextReportMs: 3_000 });
});

test("/healthz is answered by a write to the table", async () => {
  const response = await (await start("api")).invoke(request("GET", "/healthz", {}));
  expect(response).toMatchObject({ statusCode: 200, body: "ok\n" });
  expect(await cp.records.read({ partition: "health", id: "probe" })).not.toBeNull();
});
