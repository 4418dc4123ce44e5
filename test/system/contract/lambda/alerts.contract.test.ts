/** Alerts and metrics through the bundled functions, the emulated table and the emulated queue. */
import { once } from "node:events";
import { gunzipSync } from "node:zlib";
import { SMTPServer } from "smtp-server";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import * as z from "zod/mini";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import { readAssembly } from "../../../../demo/cloud-emulator/testing/aws/cloudformation/deployed-stack.ts";
import { EmulatedDeployment } from "../../../../demo/cloud-emulator/testing/aws/lambda/deployment.ts";
import { type CloudDeps, openDepsOver } from "../../../../functions/hosts/lambda/open-deps.ts";
import { TestMirror } from "../../../../functions/testing/test-mirror.ts";
import { WEBHOOK_SECRET, WebhookReceiver } from "../../../../functions/testing/webhook-receiver.ts";
import { synthesizedStack } from "../../../setup/synthesized-stack.ts";
import { folderForFile } from "../../../setup/temporary-folder.ts";

const WAIT = { timeout: 50_000 };
const AVAILABILITY = "/v1/clusters/prod/modules/shop/availability";
const folder = folderForFile("alert-functions-");
let deployment: EmulatedDeployment;
let deps: CloudDeps;
let mirror: TestMirror;
let receiver: WebhookReceiver;
let secret: string;

beforeAll(async () => {
  const settings = { alertAllow: ["127.0.0.1"] };
  const stack = readAssembly(await synthesizedStack(folder, { settings }));
  receiver = await WebhookReceiver.start();
  deployment = await EmulatedDeployment.start({ stack, writeLog: console.error });
  const { table, queue } = deployment;
  deps = await openDepsOver({ table, tableId: table.name, queue: queue.fifo });
  mirror = new TestMirror(deps.cp);
  await mirror.install();
  await mirror.report();
  const key = { name: "test", grants: { "*": "admin" }, expiresInMs: 3_600_000 };
  ({ secret } = KeyWithSecret.parse(await deployment.invoke("api", { key })));
}, 240_000);
afterAll(async () => {
  await deployment?.stop();
  receiver?.stop();
});

async function callApi(method: string, path: string, body?: object, headers = {}): Promise<string> {
  const response = await deployment.invoke("api", {
    version: "2.0",
    rawPath: path,
    rawQueryString: "",
    body: JSON.stringify(body),
    headers: {
      host: "cp.example",
      authorization: `Bearer ${secret}`,
      "content-type": "application/json",
      ...headers,
    },
    requestContext: { domainName: "cp.example", http: { method, path } },
  });
  return z.object({ statusCode: z.literal(200), body: z.string() }).parse(response).body;
}

test("the queue message of a failover triggers an alert, which is retried without a sweep", async () => {
  const channel = "/v1/clusters/prod/alert-channels/ops";
  await callApi("PUT", channel, { kind: "webhook", url: receiver.url, secret: WEBHOOK_SECRET });
  expect(await callApi("POST", `${channel}/test`)).toContain('"error":null');
  receiver.status = 503;
  await mirror.changePrimary("promote");
  await deps.addressChecks.request("prod", "shop");
  await expect.poll(() => receiver.requests.length, WAIT).toBeGreaterThan(1);
  receiver.status = 204;
  await expect
    .poll(() => receiver.messages[1], WAIT)
    .toMatchObject({
      consoleUrl: "https://cp.example/c/prod",
      alerts: [{ summary: "shop failed over from node1 to node2" }],
    });
}, 120_000);

test("the sweep alerts on a failover whose queue message was lost", async () => {
  await mirror.changePrimary("promote");
  await deployment.invoke("sweep", {});
  await expect
    .poll(() => receiver.alerts.at(-1)?.summary, WAIT)
    .toBe("shop failed over from node2 to node1");
});

test("the sweep sends the heartbeat", async () => {
  const channel = "/v1/clusters/prod/alert-channels/beat";
  const saved = await callApi("PUT", channel, { kind: "heartbeat", url: `${receiver.url}/beat` });
  expect(JSON.parse(saved)).toMatchObject({ kind: "webhook", isHeartbeat: true });
  await deployment.invoke("sweep", {});
  await expect.poll(() => receiver.requests.map(({ path }) => path), WAIT).toContain("/beat");
});

test("api lists an outage that the table has stored", async () => {
  await mirror.report({}, {}, "serviceUp");
  await mirror.report({ readiness: "NotReady" }, {}, "serviceDown");
  await expect
    .poll(async () => JSON.parse(await callApi("GET", AVAILABILITY)).outages[0], WAIT)
    .toMatchObject({ isOngoing: true, cause: "serviceDown" });
  await mirror.report({}, {}, "serviceUp");
});

test("the bundled mail library delivers", async () => {
  const smtp = new SMTPServer({
    authOptional: true,
    disableReverseLookup: true,
    onData: (stream, _session, done) => void stream.on("end", done).resume(),
  });
  await once(smtp.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => smtp.close());
  const channel = "/v1/clusters/prod/alert-channels/mail";
  await callApi("PUT", channel, {
    kind: "smtp",
    host: "127.0.0.1",
    port: z.object({ port: z.number() }).parse(smtp.server.address()).port,
    security: "none",
    from: "farm@example.com",
    to: ["ops@example.com"],
  });
  expect(await callApi("POST", `${channel}/test`)).toContain('"error":null');
});

test("api serves metrics, and compresses them on request", async () => {
  const compressed = await callApi("GET", "/metrics", undefined, { "accept-encoding": "gzip" });
  expect(String(gunzipSync(Buffer.from(compressed, "base64")))).toContain("backup_enabled");
  expect(await callApi("GET", "/metrics")).toContain('mirrorfarm_node_reporting{cluster="prod"');
});

test("a channel for all clusters gets the failover of a cluster without channels", async () => {
  for (const name of ["ops", "beat", "mail"])
    await callApi("DELETE", `/v1/clusters/prod/alert-channels/${name}`);
  const channel = { kind: "webhook", url: receiver.url, secret: WEBHOOK_SECRET };
  await callApi("PUT", "/v1/alert-channels/vendor", channel);
  await mirror.changePrimary("force");
  await deps.addressChecks.request("prod", "shop");
  await expect
    .poll(() => receiver.messages.find(({ clusterId }) => clusterId === "@all")?.alerts, WAIT)
    .toMatchObject([{ clusterId: "prod", summary: "shop was forced to run on node2" }]);
}, 120_000);
