import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { type Duplex, pipeline } from "node:stream";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { serverForFile } from "../../../functions/testing/server-for-file.ts";
import { enrol } from "../enrolment/enrol.ts";
import { HttpsCaller } from "./https-call.ts";
import { proxyFor } from "./proxy-settings.ts";

/** A spelling of loopback that is not exempt from the proxy. Nothing listens on this port. */
const TARGET = "[::ffff:7f00:1]:1";
const HEALTH = {
  method: "GET",
  path: "/healthz",
  headers: {},
  body: null,
  timeoutMs: 20_000,
  responseBytesMax: 100,
};

let proxyHost = "";
let isHung = false;
let tunnels: Duplex[] = [];
const proxy = createServer().on("connect", ({ url, headers }, socket) => {
  tunnels.push(socket.on("error", () => socket.destroy()));
  if (isHung) return void socket.resume();
  if (url !== TARGET || headers["proxy-authorization"] !== `Basic ${btoa("ann:p@ss")}`) {
    return void socket.end("HTTP/1.1 407 Denied\r\n\r\n");
  }
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  pipeline(
    socket,
    connect(Number(new URL(server.served.agentUrl).port), "127.0.0.1"),
    socket,
    () => {},
  );
});

const server = await serverForFile();
beforeAll(async () => {
  proxyHost = `127.0.0.1:${await listenOnLoopback(proxy)}`;
});
beforeEach(() => {
  vi.stubEnv("https_proxy", `ann:p%40ss@${proxyHost}`).stubEnv("no_proxy", "other.example");
  tunnels = [];
  isHung = false;
});
afterAll(() => {
  vi.unstubAllEnvs();
  proxy.close();
});

function openCaller(): HttpsCaller {
  const caller = new HttpsCaller(`https://${TARGET}`, server.served.caCertificate);
  onTestFinished(() => caller.close());
  return caller;
}

test("a node joins through the proxy", async () => {
  const { json } = await server.admin("POST", "/v1/clusters/prod/tokens", { node: "node1" });
  const joined = await enrol({
    stateDirectory: join(server.folder, "node1"),
    controlPlaneUrl: `https://${TARGET}`,
    token: TokenAnswer.parse(json).token,
    nodeId: "node1",
  });
  expect(joined).toMatchObject({ ok: true });
});

test("requests share a tunnel, and open another when the proxy closes it", async () => {
  const caller = openCaller();
  for (const _ of [1, 2]) expect(await caller.call(HEALTH)).toMatchObject({ ok: true });
  expect(tunnels).toHaveLength(1);
  tunnels[0]?.destroy();
  await expect.poll(() => Object.keys(caller.agent.freeSockets)).toEqual([]);
  expect(await caller.call(HEALTH)).toMatchObject({ ok: true });
});

test("a WebSocket handshake reaches the server through the proxy", async () => {
  const [error] = await once(
    new WebSocket(`wss://${TARGET}/healthz`, { agent: openCaller().agent }),
    "error",
  );
  expect(String(error)).toContain("Unexpected server response: 200");
});

test("an abort ends a request and its connection while the proxy hangs", async () => {
  isHung = true;
  const abort = new AbortController();
  const answer = openCaller().call({ ...HEALTH, signal: abort.signal });
  const [, socket] = await once(proxy, "connect");
  abort.abort();
  await once(socket, "end");
  socket.destroy();
  expect(await answer).toMatchObject({ error: { kind: "aborted" } });
});

test.each([
  ["http", "HTTP 407"],
  ["socks5", "invalid HTTPS_PROXY"],
])("a bad %s proxy is reported without its password", async (scheme, text) => {
  vi.stubEnv("https_proxy", `${scheme}://ann:hunter2@${proxyHost}`);
  const answer = JSON.stringify(await openCaller().call(HEALTH));
  expect(answer).toContain(text);
  expect(answer).not.toContain("hunter2");
});

test.each([
  ["", "127.0.0.1", null],
  ["*", "a.example", null],
  ["x, Corp.Example", "a.corp.example", null],
  [".corp.example", "corp.example", null],
  ["corp.example", "mycorp.example", "proxy"],
  ["a.example:7443", "a.example", null],
  ["a.example:443", "a.example", "proxy"],
  ["10.0.0.0/8", "10.1.2.3", null],
  ["10.0.0.0/24,2.3,10.0.0.0/99", "10.1.2.3", "proxy"],
  ["fd00::/8", "fd00::1", null],
])("NO_PROXY=%s for %s gives %s", (exceptions, host, expected) => {
  expect(proxyFor(host, 7443, { HTTPS_PROXY: "proxy", NO_PROXY: exceptions })).toBe(expected);
});
