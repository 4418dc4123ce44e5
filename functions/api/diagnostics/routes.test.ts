import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { NodeCommands } from "#model/contract/agent/commands.ts";
import type { NodeQuery } from "#model/contract/agent/node-queries.ts";
import { Logs } from "#model/contract/diagnostics/logs.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";

const server = await serverForFile();
const node1 = await TestNode.enrolled(server, "node1");
const node2 = await TestNode.enrolled(server, "node2");

const ENTRY = {
  id: "node1/shop/1",
  atMs: 1_000,
  nodeId: "node2",
  moduleId: "shop",
  severity: "S",
  kind: "decided",
  text: "hello",
};

const logs = async (query: string): Promise<Logs> =>
  Logs.parse((await server.admin("GET", `/v1/clusters/prod/logs?${query}`)).json);

const reportNow = (node: TestNode) =>
  node.report({ ...report("STOP"), clock: { offsetMs: 500, errorMs: 1 } });

async function nextQuery(node: TestNode): Promise<NodeQuery | undefined> {
  const polled = await node.call("GET", "/v1/nodes/self/commands?waitMs=8000&queries=1");
  return NodeCommands.parse(polled.json).queries?.[0];
}

const answer = (node: TestNode, query: NodeQuery | undefined, value: unknown) =>
  node.call("POST", "/v1/nodes/self/answers", {
    id: query?.id,
    outcome: "answered",
    content: gzipSync(JSON.stringify(value)).toString("base64"),
  });

test("only the queried node's answer is accepted, and its times are corrected for clock offset", async () => {
  await reportNow(node1);
  const pending = logs("cursor=node1:77,node2:88");
  const query = await nextQuery(node1);
  expect(query?.question).toMatchObject({ kind: "logs", sinceMs: 77 });
  await answer(node2, query, { entries: [], isTruncated: true, nextSinceMs: 1 });
  await answer(node1, query, { entries: [ENTRY], isTruncated: false, nextSinceMs: 99 });
  expect(await pending).toEqual({
    entries: [{ ...ENTRY, nodeId: "node1", atMs: 1_500 }],
    isTruncated: false,
    missing: [{ nodeId: "node2", reason: "unreachable", text: "node2 has not reported yet" }],
    cursor: "node1:99,node2:88",
  });
});

test("usage history comes from the module's nodes, on the control plane's clock", async () => {
  await installMirror(server);
  const history = (query: string) =>
    server.admin("GET", `/v1/clusters/prod/modules/shop/usage-history?${query}`);
  await reportNow(node1);
  const pending = history("rangeMs=60000");
  const query = await nextQuery(node1);
  expect(query?.question).toEqual({ kind: "usage", moduleId: "shop", rangeMs: 60_000 });
  const point = { atMs: 1_000, spanMs: 10, cpu: 5, memory: 40, dataDisk: null, stateDisk: 30 };
  await answer(node1, query, [point]);
  expect((await pending).json).toMatchObject({
    nodes: [{ nodeId: "node1", points: [{ ...point, atMs: 1_500 }] }],
    missing: [{ nodeId: "node2", reason: "unreachable" }],
  });
  expect((await history(`rangeMs=${8 * 86_400_000}`)).status).toBe(400);
});

test("a path that leaves the archive's folder is refused", async () => {
  await reportNow(node1);
  const pending = server.admin("GET", "/v1/clusters/prod/support-archive");
  const files = [{ path: "../../outside", text: "" }];
  await answer(node1, await nextQuery(node1), { files, notes: [] });
  const { status, headers, text } = await pending;
  expect([status, headers["mirrorfarm-missing-nodes"]]).toEqual([200, "node1,node2"]);
  expect(text).not.toContain("outside");
});

test.each([
  ["node=node9", 404, "node node9 not found in cluster prod"],
  ["module=none", 404, "module none not found"],
  ["limit=5000", 400, "limit"],
  ["cursor=%3Cb%3E", 400, "cursor"],
])("the log query %s is refused", async (query, status, message) => {
  const refused = await server.admin("GET", `/v1/clusters/prod/logs?${query}`);
  expect(refused).toMatchObject({ status, text: expect.stringContaining(message) });
});
