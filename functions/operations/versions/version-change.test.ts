import { afterEach, beforeEach, expect, test } from "vitest";
import { NodeCommands, Operation } from "#model/contract/agent/commands.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { ModuleView } from "#model/contract/status/snapshot.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";
import { call, TestServer } from "../../testing/test-server.ts";

const MODULE = "/v1/clusters/prod/modules/shop";
let server: TestServer;
let node1: TestNode;
let node2: TestNode;
let requests = 0;

function send(method: string, path: string, type: string, body: string | Uint8Array) {
  requests += 1;
  const headers = {
    authorization: `Bearer ${server.secret}`,
    "content-type": type,
    "idempotency-key": `key-${requests}`,
  };
  return call(method, `${server.served.apiUrl}${path}`, { headers, body });
}
async function install(directory: string, module = MODULE, more = "") {
  const bytes = Buffer.from(`<safe><service mode="mirror"><heart><heartbeat name="default"/></heart>
    <rfs><replicated dir="${directory}"/>${more}</rfs></service></safe>`);
  const archive = await writeModuleArchive([{ path: "conf/userconfig.xml", bytes, mode: 0o644 }]);
  return send("PUT", `${module}/configuration`, "application/zip", archive);
}
const command = (body: object) =>
  send("POST", `${MODULE}/commands`, "application/json", JSON.stringify(body));
const stepsOf = async (body: object) =>
  Operation.parse((await command(body)).json).steps.map(({ kind, nodeId }) => `${kind} ${nodeId}`);
const view = async () => ModuleView.parse((await server.admin("GET", MODULE)).json);
const preview = (query: string) => server.admin("GET", `${MODULE}/version-change?${query}`);

const sendReport = (node: TestNode, changes: Partial<ModuleReport> = {}) =>
  node.report(report(node === node1 ? "PRIM" : "SECOND", changes));
async function versionSentToNodes(): Promise<number | undefined> {
  const response = await node1.call("GET", "/v1/nodes/self/configuration");
  return NodeConfiguration.parse(response.json).modules[0]?.version;
}

async function electNode1(): Promise<void> {
  await node1.call("POST", "/v1/modules/shop/votes", {
    id: "v1",
    nodeId: "node1",
    moduleId: "shop",
    version: 0,
    pairDecision: null,
    kind: "firstPrimary",
    toEpoch: 1,
    historyId: "h1",
    because: "person",
    storeId: server.served.storeId,
  });
  expect((await view()).witness?.primary).toBe("node1");
}

// Both nodes run version 1, and version 2 is pending.
beforeEach(async () => {
  server = await TestServer.start();
  node1 = await TestNode.enrolled(server, "node1");
  node2 = await TestNode.enrolled(server, "node2");
  await install("/srv/one");
  for (const node of [node1, node2]) await sendReport(node);
  await install("/srv/two");
});
afterEach(() => server.stop());

test("only a restart of the whole module applies a pending version", async () => {
  for (const kind of ["restart", "stop", "start"]) await command({ kind, node: "node2" });
  await command({ kind: "start" });
  expect((await preview("")).text).toContain("added: replicated directory /srv/two");
  expect(await versionSentToNodes()).toBe(1);
  expect((await view()).nodes[1]?.version).toEqual({ running: 1, pending: 2 });
  expect(await stepsOf({ kind: "restart" })).toEqual([
    "stop node1",
    "stop node2",
    "start node1",
    "start node2",
  ]);
  expect(await versionSentToNodes()).toBe(2);
});

test.each([
  { primary: "serves", readiness: "Ready", dataFrom: "node1" },
  { primary: "does not serve", readiness: "NotReady", dataFrom: undefined },
] as const)(
  "if the primary $primary, a restart takes an added directory from $dataFrom",
  async ({ readiness, dataFrom }) => {
    await electNode1();
    await sendReport(node1, { readiness });
    if (dataFrom) expect((await preview("")).text).toMatch(/files of node1.*aside ls shop/);
    expect(Operation.parse((await command({ kind: "restart" })).json).dataFrom).toBe(dataFrom);
  },
);

test("a stop and start applies the pending version", async () => {
  await command({ kind: "stop" });
  await command({ kind: "start" });
  const response = await node1.call("GET", "/v1/nodes/self/commands?waitMs=0");
  const starts = NodeCommands.parse(response.json).commands.filter(({ kind }) => kind === "start");
  expect(starts).toMatchObject([{ applies: { version: 2 } }]);
});

test("a start that keeps the version leaves the pending one, and a later start applies it", async () => {
  await electNode1();
  const stopAndStart = async (more: object) => {
    await command({ kind: "stop" });
    for (const node of [node1, node2])
      await sendReport(node, { state: "STOP", readiness: "NotReady" });
    return Operation.parse((await command({ kind: "start", ...more })).json);
  };
  expect((await stopAndStart({ keepsVersion: true })).applies).toBeUndefined();
  expect((await view()).versions).toMatchObject({ active: 1, pending: 2 });
  expect(await stopAndStart({})).toMatchObject({ applies: { version: 2 }, dataFrom: "node1" });
});

test.each([
  [{ kind: "stop" }, true],
  [{ kind: "restart" }, true],
  [{ kind: "stop", node: "node2" }, undefined],
])("for %o, the secondary's stop has withPeer=%s", async (request, withPeer) => {
  await electNode1();
  await command(request);
  const response = await node2.call("GET", "/v1/nodes/self/commands?waitMs=0");
  const stops = NodeCommands.parse(response.json).commands.filter(({ kind }) => kind === "stop");
  expect(stops.map((stop) => stop.withPeer)).toEqual([withPeer]);
});

test("an added path cannot come from a node that could not serve", async () => {
  await electNode1();
  await install("/srv/one", MODULE, '<replicated dir="/srv/added"/>');
  const refused = await command({ kind: "restart", dataFrom: "node2" });
  expect(refused.json).toMatchObject({ fields: [{ field: "dataFrom" }] });
  expect(await versionSentToNodes()).toBe(1);
  expect(await stepsOf({ kind: "restart", dataFrom: "node1" })).toContain("start node1");
});

test("a node that an operator has stopped stays stopped", async () => {
  await command({ kind: "stop", node: "node2" });
  await sendReport(node2, { state: "STOP" });
  expect(await stepsOf({ kind: "restart" })).toEqual(["stop node1", "start node1"]);
});

test("a rollback discards a pending version without a restart; its number is not reused", async () => {
  expect((await preview("rollback=true")).json).toMatchObject({ to: 1, restarts: [] });
  expect((await command({ kind: "restart", version: 1 })).json).toMatchObject({ state: "done" });
  expect((await preview("rollback=true")).status).toBe(404);
  await install("/srv/three");
  expect((await view()).versions).toEqual({ active: 1, pending: 3, earlier: [] });
});

test("a rollback skips a version that was itself rolled back", async () => {
  await command({ kind: "restart" });
  await command({ kind: "restart", version: 1 });
  await install("/srv/three");
  await command({ kind: "restart" });
  expect((await preview("rollback=true")).json).toMatchObject({ from: 3, to: 1 });
});

test("installing the running archive again leaves nothing pending", async () => {
  await install("/srv/one");
  expect((await view()).nodes[0]?.version).toEqual({ running: 3, pending: null });
});

test("invalid rollbacks are refused and change nothing", async () => {
  const other = "/v1/clusters/prod/modules/zoo";
  expect((await install("/srv/two", other)).status).toBe(409);
  await command({ kind: "restart" });
  const rollback = { kind: "restart", version: 1 };
  const operator = await server.key("operator", { prod: "operator" });
  expect((await server.asUser(operator, "POST", `${MODULE}/commands`, rollback)).status).toBe(403);
  expect((await command({ ...rollback, node: "node1" })).status).toBe(400);
  expect((await command({ ...rollback, version: 9 })).text).toContain("choose one of 1, 2");
  await install("/srv/one", other);
  expect((await command(rollback)).text).toContain("module zoo already replicates");
  expect(await versionSentToNodes()).toBe(2);
});

test("a version change does not end the hold of a backup", async () => {
  await sendReport(node2, { state: "STOP", heldUntilMs: Date.now() + 60_000 });
  expect((await command({ kind: "restart" })).text).toContain("node2 is held for a backup");
  expect(await versionSentToNodes()).toBe(1);
});
