import { statSync } from "node:fs";
import { request, type Server } from "node:http";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { folderForTest } from "../../test/setup/temporary-folder.ts";
import { until } from "../modules/lifecycle/testing/test-module.ts";
import { openLocalApi } from "./local-api.ts";

const REPORT: NodeReport = {
  agentVersion: "1",
  bootId: "b",
  instanceId: "i",
  sentAtMs: 1,
  modules: [],
  links: [],
  events: [],
};

let folder = "";
let server: Server;
let commands: [string, CommandRequest][];
let report: () => Promise<NodeReport>;
beforeEach(async () => {
  folder = folderForTest("mirrorfarm-local-");
  commands = [];
  report = async () => REPORT;
  server = open();
  await until(() => server.listening);
});
afterEach(() => {
  server.close();
});

const open = (): Server =>
  openLocalApi({
    stateDirectory: folder,
    clusterId: "c1",
    nodeId: "node1",
    report: () => report(),
    command: async (moduleId, received) => {
      commands.push([moduleId, received]);
      return { outcome: "done", text: "started" };
    },
    verb: () => null,
  });

function call(method: string, path: string, body = ""): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const socketPath = join(folder, "agent.sock");
    const sent = request({ socketPath, method, path }, async (response) => {
      let text = "";
      for await (const part of response) text += String(part);
      resolve({ status: response.statusCode ?? 0, text });
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

test("the socket has mode 0600, and replaces one that an earlier agent left behind", async () => {
  await until(() => (statSync(join(folder, "agent.sock")).mode & 0o777) === 0o600);
  server.close();
  server = open();
  await until(() => server.listening);
  expect((await call("GET", "/v1/status")).status).toBe(200);
});

test.each([
  ["GET", "/v1/modules/shop/commands", "", 404],
  ["POST", "/v1/modules/%E0%A4%A/commands", "", 404],
  ["POST", "/v1/modules/..%2f..%2fetc/commands", "", 404],
  ["POST", "/v1/modules/shop/commands", '{"kind":"explode"}', 400],
  ["POST", "/v1/modules/shop/commands", "{", 400],
  ["POST", "/v1/local/modules/shop/verbs", "{}", 404],
  ["POST", "/v1/modules/shop/commands", "x".repeat(70_000), 500],
])("%s %s with a body of %j is refused", async (method, path, body, status) => {
  expect((await call(method, path, body)).status).toBe(status);
  expect(commands).toEqual([]);
});

test("a failed report fails only its own request", async () => {
  report = () => Promise.reject(new Error("no metrics"));
  const { status, text } = await call("GET", "/v1/status");
  expect([status, JSON.parse(text).message]).toEqual([500, "no metrics"]);
  report = async () => REPORT;
  expect((await call("GET", "/v1/status")).status).toBe(200);
});
