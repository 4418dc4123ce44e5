import { createHash } from "node:crypto";
import type { ServerResponse } from "node:http";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { WebSocketServer } from "ws";
import { canonicalRequest, SIGNATURE_HEADERS } from "#model/contract/access/signature.ts";
import { NodeReport } from "#model/contract/agent/report.ts";
import type { VoteAnswer, VoteRequest } from "#model/quorum/votes.ts";
import { report } from "../../../functions/testing/test-report.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { addSecrets } from "../../platform/redaction.ts";
import type { NodeIdentity } from "../identity/identity-store.ts";
import { isSignedBy } from "../identity/node-signature.ts";
import { TestAuthority } from "../identity/testing/test-authority.ts";
import { ControlPlaneClient } from "./client.ts";
import { SecondRegionFile } from "./second-region-file.ts";
import {
  type Handler,
  type Received,
  respondWithJson,
  startTestControlPlane,
} from "./testing/test-control-plane.ts";

let authority: TestAuthority;
let identity: NodeIdentity;
let server: Awaited<ReturnType<typeof startTestControlPlane>>;
let client: ControlPlaneClient;
let clockMs = Date.now();
let bootMs = 0;

const REQUEST: VoteRequest = {
  kind: "read",
  id: "node1-1",
  nodeId: "node1",
  moduleId: "shop",
  storeId: null,
  version: 0,
  pairDecision: null,
};
const ANSWER: VoteAnswer = {
  kind: "record",
  requestId: "node1-1",
  storeId: "store",
  record: null,
  reason: "no record yet",
};

const REPORT_ANSWER = { nextReportMs: 1_000, configurationVersion: 0, commandsWaiting: 0 };

const serveJson =
  (status: number, body: object = {}): Handler =>
  (_, response) =>
    respondWithJson(response, status, body);
const serveAnswer = serveJson(200, ANSWER);

const start = (secondRegionFile?: SecondRegionFile): ControlPlaneClient =>
  new ControlPlaneClient(identity, {
    nowMs: () => clockMs,
    bootMs: () => bootMs,
    random: () => 0.5,
    ...(secondRegionFile && { secondRegionFile }),
  });

beforeEach(async () => {
  clockMs = Date.now();
  authority = await TestAuthority.create();
  server = await startTestControlPlane(authority, serveAnswer);
  const node = await authority.issueNode("lab", "node1");
  const validity = { notBeforeMs: 0, notAfterMs: Number.MAX_SAFE_INTEGER };
  const names = { clusterId: "lab", nodeId: "node1", controlPlaneUrl: server.url };
  identity = { ...node, ...names, ...validity };
  client = start();
});
afterEach(async () => {
  client.close();
  await server.close();
});

const hasValidSignature = ({ method, path, body, headers }: Received): boolean => {
  const text = canonicalRequest({
    method,
    path,
    bodySha256: createHash("sha256").update(body).digest("hex"),
    timeMs: Number(headers[SIGNATURE_HEADERS.time]),
    nonce: String(headers[SIGNATURE_HEADERS.nonce]),
    node: String(headers[SIGNATURE_HEADERS.node]),
  });
  const signature = String(headers[SIGNATURE_HEADERS.signature]);
  return isSignedBy(text, signature, identity.certificatePem);
};

describe("a vote", () => {
  test("reuses the connection, with a new nonce for each request", async () => {
    for (let n = 0; n < 5; n += 1) await client.ask(REQUEST);
    expect(server.connections).toBe(1);
    const nonces = server.received.map(({ headers }) => headers[SIGNATURE_HEADERS.nonce]);
    expect(new Set(nonces).size).toBe(5);
  });

  test("is retried at once if the keep-alive connection was closed", async () => {
    await client.ask(REQUEST);
    let isFirst = true;
    server.handler = (received, response) => {
      if (isFirst) response.socket?.destroy();
      else serveAnswer(received, response);
      isFirst = false;
    };
    expect((await client.ask(REQUEST)).kind).toBe("answered");
    expect(server.received).toHaveLength(3);
  });
});

const apiError = { code: "internal", message: "no", remedy: "", requestId: "r" };
const misbehaviours: [string, (response: ServerResponse) => void][] = [
  ["429", (response) => respondWithJson(response, 429, { ...apiError, code: "tooMany" })],
  ["500", (response) => respondWithJson(response, 500, apiError)],
  ["503 without a body", (response) => response.writeHead(503).end()],
  ["403", (response) => respondWithJson(response, 403, { ...apiError, code: "forbidden" })],
  ["an empty 200", (response) => response.writeHead(200).end()],
  ["an HTML page", (response) => response.writeHead(200).end("<html>Welcome to the hotel</html>")],
  ["JSON of another form", (response) => respondWithJson(response, 200, { granted: true })],
  [
    "the answer to another request",
    (response) => respondWithJson(response, 200, { ...ANSWER, requestId: "node2-9" }),
  ],
  [
    "half an answer",
    (response) => {
      response.writeHead(200, { "content-length": "1000" });
      response.write(JSON.stringify(ANSWER), () => response.destroy());
    },
  ],
  ["a redirect", (response) => response.writeHead(302, { location: "http://127.0.0.1:1/" }).end()],
  ["silence", () => {}],
  [
    "a body without an end",
    (response) => {
      const fill = (): void => {
        while (!response.destroyed && response.write("x".repeat(65_536)));
      };
      response.on("drain", fill);
      fill();
    },
  ],
  ["garbage instead of HTTP", (response) => response.socket?.end("\u0000\u0001 what?\r\n\r\n")],
];

describe("a vote's outcome stays unknown, and nothing is thrown, on", () => {
  test.each(misbehaviours)("%s", async (name, misbehave) => {
    server.handler = (_, response) => misbehave(response);
    const outcome = await client.ask(REQUEST, 500);
    expect(outcome).toMatchObject({ kind: "unknown", needsOperator: name === "403" });
  });

  test("a server of another CA", async () => {
    const other = await TestAuthority.create("CN=other");
    client.close();
    identity = { ...identity, caPem: other.caPem };
    client = start();
    expect(await client.ask(REQUEST)).toMatchObject({ kind: "unknown", needsOperator: false });
    expect(server.received).toEqual([]);
  });

  test("a node of the cluster posing as the control plane", async () => {
    const impostor = await startTestControlPlane(authority, serveAnswer, { name: "node2" });
    client.close();
    identity = { ...identity, controlPlaneUrl: impostor.url };
    client = start();
    expect((await client.ask(REQUEST)).kind).toBe("unknown");
    expect(impostor.received).toEqual([]);
    await impostor.close();
  });

  test("a refused connection", async () => {
    await server.close();
    expect(await client.ask(REQUEST)).toMatchObject({ kind: "unknown" });
  });
});

test("rejected votes are rate-limited, keep their reason and do not delay another module", async () => {
  server.handler = serveJson(403, apiError);
  for (let n = 0; n < 10; n += 1) {
    expect(await client.ask(REQUEST)).toMatchObject({ isRejected: true });
  }
  expect(server.received).toHaveLength(1);
  server.handler = serveAnswer;
  expect((await client.ask({ ...REQUEST, moduleId: "other" })).kind).toBe("answered");
});

test("a failing control plane gets three requests at once, then one per second", async () => {
  server.handler = serveJson(500, apiError);
  for (let n = 0; n < 10; n += 1) await client.ask(REQUEST);
  expect(server.received).toHaveLength(3);
  for (let second = 1; second <= 10; second += 1) {
    bootMs += 1_000;
    for (let n = 0; n < 5; n += 1) await client.ask(REQUEST);
  }
  expect(server.received.length).toBeGreaterThan(10);
  expect(server.received.length).toBeLessThanOrEqual(13);
  server.handler = serveAnswer;
  bootMs += 1_000;
  expect((await client.ask(REQUEST)).kind).toBe("answered");
});

test("a wall clock that steps back an hour does not block requests", async () => {
  server.handler = serveJson(500, apiError);
  for (let n = 0; n < 10; n += 1) await client.ask(REQUEST);
  clockMs -= 3_600_000;
  bootMs += 2_000;
  server.handler = serveAnswer;
  expect((await client.ask(REQUEST)).kind).toBe("answered");
});

test("an archive is downloaded in pieces, and accepted only with the configured hash", async () => {
  const archive = Buffer.from("PK of a module");
  server.handler = ({ path }, response) => {
    const from = Number(new URL(path, "http://localhost").searchParams.get("from"));
    response.writeHead(200, { "content-type": "application/zip" });
    response.end(archive.subarray(from, from + 10));
  };
  const sha256 = createHash("sha256").update(archive).digest("hex");
  const entry = { id: "shop", sha256, bytes: archive.length };
  expect(await client.archive(entry)).toEqual({ ok: true, value: archive });
  const wrong = { ...entry, sha256: "0".repeat(64) };
  expect(await client.archive(wrong)).toMatchObject({ ok: false });
});

test("an abort ends a long poll", async () => {
  server.handler = () => {};
  const end = new AbortController();
  const polled = client.commands(["a", "b"], 20_000, end.signal);
  while (server.received.length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
  expect(server.received[0]?.path).toBe(
    "/v1/nodes/self/commands?known=a%2Cb&queries=1&waitMs=20000",
  );
  end.abort();
  expect(await polled).toMatchObject({ ok: false, error: { kind: "unknown" } });
});

test.each([-3_600_000, -500, 3_600_000])(
  "if the clock steps by %i ms during a report, the offset reflects the new time",
  async (stepMs) => {
    server.handler = (_, response) => {
      const serverTimeMs = clockMs + 10;
      clockMs += 20 + stepMs;
      bootMs += 20;
      respondWithJson(response, 200, { ...REPORT_ANSWER, serverTimeMs });
    };
    await client.report(report("PRIM"));
    expect(client.clockOffset).toMatchObject({ offsetMs: -stepMs, errorMs: 10 });
  },
);

test("an empty poll that returns at once waits until a report's response announces commands", async () => {
  const reportAnswer = { ...REPORT_ANSWER, serverTimeMs: clockMs };
  let commandsWaiting = 0;
  server.handler = ({ path }, response) =>
    respondWithJson(
      response,
      200,
      path.endsWith("/report") ? { ...reportAnswer, commandsWaiting } : { commands: [] },
    );
  let isDone = false;
  const polled = client.commands([], 20_000).then((answer) => {
    isDone = true;
    return answer;
  });
  await client.report(report("PRIM"));
  await client.report(report("PRIM"));
  expect(isDone).toBe(false);
  commandsWaiting = 1;
  while (!isDone) await client.report(report("PRIM"));
  expect(await polled).toEqual({ ok: true, value: { commands: [] } });
});

test("an API error is returned as a refusal", async () => {
  const error = { ...apiError, code: "conflict", message: "already final", remedy: "forget it" };
  server.handler = serveJson(409, error);
  const answered = await client.acknowledge([{ id: "c1", outcome: "done", text: "" }]);
  expect(answered).toMatchObject({ ok: false, error: { kind: "refused", error, status: 409 } });
});

test("a push ends the wait between polls, even if it arrives during the poll", async () => {
  const sockets = new WebSocketServer({ server: server.https });
  const pushUrl = server.url.replace("https", "wss");
  const reportAnswer = { ...REPORT_ANSWER, serverTimeMs: clockMs, nextReportMs: 30_000, pushUrl };
  server.handler = serveJson(200, reportAnswer);
  await client.report(report("PRIM"));
  await expect.poll(() => sockets.clients.size, { timeout: 10_000 }).toBe(1);
  server.handler = (_, response) => {
    for (const socket of sockets.clients) {
      socket.send("poll");
      socket.once("pong", () => respondWithJson(response, 200, { commands: [] })).ping();
    }
  };
  expect(await client.commands([], 600_000)).toMatchObject({ ok: true });
});

test("outgoing text is redacted, while names and length limits are preserved", async () => {
  addSecrets("kiwi", ["kiwi"]);
  server.handler = serveJson(200, {});
  const event = {
    id: "e1",
    atMs: 1,
    moduleId: "kiwi",
    kind: "scriptEnded",
    severity: "E",
    text: "kiwi ".repeat(190),
    data: { cause: "kiwi ".repeat(90) },
  } as const;
  await client.report({ ...report("PRIM"), warnings: ["kiwi"], events: [event] });
  await client.acknowledge([{ id: "c1", outcome: "failed", text: "kiwi" }]);
  await client.answerQuery({ id: "q1", outcome: "failed", text: "no login for kiwi" });
  const bodies = server.received.map(({ body }) => body);
  expect(bodies.map((body) => body.match(/kiwi/g))).toEqual([["kiwi"], null, null]);
  expect(NodeReport.parse(JSON.parse(bodies[0] ?? "")).events[0]?.moduleId).toBe("kiwi");
});

describe("a second Region", () => {
  const LONG_WAIT = { timeout: 20_000 };
  let second: typeof server;
  let folder: string;
  const serve =
    (secondRegionUrl?: string): Handler =>
    (_, response) =>
      respondWithJson(response, 200, {
        ...ANSWER,
        serverTimeMs: clockMs,
        nextReportMs: 1,
        configurationVersion: 0,
        commandsWaiting: 0,
        secondRegionUrl,
        taken: 0,
        ignored: 0,
      });
  const restart = (): void => {
    client.close();
    client = start(new SecondRegionFile(folder));
  };

  beforeEach(async () => {
    folder = folderForTest("second-region-");
    second = await startTestControlPlane(authority, serve());
    server.handler = serve(second.url);
    restart();
    await client.report(report("PRIM"));
  });
  afterEach(async () => {
    await second.close();
  });

  test.each<[string, Handler]>([
    ["is silent", () => {}],
    ["resets connections", (_, response) => response.destroy()],
    ["returns 503", serveJson(503)],
    ["returns a gateway's 403", serveJson(403)],
    ["returns nonsense", serveJson(200)],
  ])("serves a restarted agent while the first Region %s", async (_, handler) => {
    server.handler = handler;
    restart();
    expect((await client.ask(REQUEST, 600_000)).kind).toBe("answered");
    expect((await client.report(report("PRIM"))).ok).toBe(true);
    expect((await client.acknowledge([])).ok).toBe(true);
    expect(second.received.map(hasValidSignature)).toEqual([true, true, true]);
  });

  test("that was deleted is not mistaken for a rejection of the node", async () => {
    server.handler = serveJson(503);
    second.handler = serveJson(403);
    expect(await client.ask(REQUEST)).toMatchObject({ kind: "unknown", needsOperator: false });
  });

  test("gets each report with events, also while the first answers", async () => {
    const events: NodeReport["events"] = [
      { id: "e1", atMs: 1, kind: "decided", severity: "S", text: "promoted" },
    ];
    await client.report(report("SECOND"));
    await client.report({ ...report("ALONE"), events });
    await expect
      .poll(() => second.received.map(({ body }) => JSON.parse(body).sequence), LONG_WAIT)
      .toContain(1);
  });

  test("that is unreachable is reported while the first Region still works", async () => {
    let unreachable: string | null = null;
    client.watchRegions((url) => {
      unreachable = url;
    });
    const afterReport = (): Promise<string | null> =>
      client.report(report("PRIM")).then(() => unreachable);
    second.handler = serveJson(503);
    await expect.poll(afterReport, LONG_WAIT).toBe(second.url);
    second.handler = serve();
    await expect.poll(afterReport, LONG_WAIT).toBeNull();
  });

  test("is dropped once the first Region no longer announces it", async () => {
    server.handler = serve();
    second.handler = serveJson(503);
    await client.report(report("PRIM"));
    restart();
    expect(client.hasSecondRegion).toBe(false);
  });

  test("is not used with another control plane", () => {
    expect(new SecondRegionFile(folder).read("https://127.0.0.1:1")).toBeNull();
    client.moveTo(identity);
    expect(client.hasSecondRegion).toBe(false);
  });
});
