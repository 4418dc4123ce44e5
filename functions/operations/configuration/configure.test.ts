import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { NodeCommands, Operation } from "#model/contract/agent/commands.ts";
import { ModuleUploadAnswer, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";
import { type Answer, call } from "../../testing/test-server.ts";

const USER_CONFIG = `<!DOCTYPE safe>
<safe>
  <service mode="mirror">
    <heart><heartbeat name="default"/></heart>
    <user/>
  </service>
</safe>
`;
async function archive(xml = USER_CONFIG): Promise<Uint8Array> {
  const bytes = new TextEncoder().encode(xml);
  return await writeModuleArchive([{ path: "conf/userconfig.xml", bytes, mode: 0o644 }]);
}

const server = await serverForFile();
const node1 = await TestNode.enrolled(server, "node1");
const node2 = await TestNode.enrolled(server, "node2");

const MODULES = "/v1/clusters/prod/modules";
const upload = (bytes: Uint8Array, query = "", module = "shop"): Promise<Answer> =>
  call("PUT", `${server.served.apiUrl}${MODULES}/${module}/configuration${query}`, {
    headers: { authorization: `Bearer ${server.secret}`, "content-type": "application/zip" },
    body: bytes,
  });
const pull = async (node: TestNode, query = "?waitMs=0") =>
  NodeConfiguration.parse((await node.call("GET", `/v1/nodes/self/configuration${query}`)).json);
const readSnapshot = async (clusterId = "prod") =>
  ClusterSnapshot.parse((await server.admin("GET", `/v1/clusters/${clusterId}`)).json);

describe("a module's configuration", () => {
  test("is validated before it is stored, and errors include their location", async () => {
    const bad = await upload(await archive(USER_CONFIG.replace("mirror", "mirrror")));
    expect(bad.status).toBe(422);
    expect(bad.json).toMatchObject({ code: "badModule" });
    expect(bad.text).toMatch(/userconfig\.xml:\d+:\d+/);
    expect((await upload(new Uint8Array([1, 2, 3]))).status).toBe(422);
    const dry = ModuleUploadAnswer.parse((await upload(await archive(), "?dryRun=true")).json);
    expect(dry).toMatchObject({ stored: false, module: { version: 1, mode: "mirror" } });
    expect((await pull(node1)).modules).toEqual([]);
  });

  test("is refused where another module replicates the same directory", async () => {
    const withData = (dir: string) =>
      archive(USER_CONFIG.replace("<user/>", `<rfs><replicated dir="${dir}"/></rfs>`));
    const put = async (module: string, dir: string) => upload(await withData(dir), "", module);
    expect((await put("books", "/srv/books")).status).toBe(200);
    const refused = await put("library", "/srv/books/new");
    expect(refused.status).toBe(409);
    expect(refused.text).toContain("module books already replicates");
    expect(refused.text).toContain("new version of books, install it with --name books");
    expect((await put("library", "/srv/library")).status).toBe(200);
    expect((await put("library", "/srv/books")).text).not.toContain("--name");
    for (const module of ["books", "library"]) {
      expect((await server.admin("DELETE", `${MODULES}/${module}`)).status).toBe(200);
    }
  });

  test("wakes long-polling nodes, which receive the exact archive", async () => {
    const { version } = await pull(node1);
    const waiting = pull(node1, `?known=${version}&waitMs=20000`);
    const bytes = await archive();
    const stored = ModuleUploadAnswer.parse((await upload(bytes)).json);
    const configuration = await waiting;
    expect(configuration.version).toBeGreaterThan(version);
    expect(configuration.modules).toEqual([stored.module]);
    const sha256 = createHash("sha256").update(bytes).digest("hex");
    expect(stored.module.sha256).toBe(sha256);
    const fetched = await node1.call("GET", "/v1/nodes/self/modules/shop/archive");
    expect(fetched.headers["content-length"]).toBe(`${bytes.byteLength}`);
  });

  test("is refused if based on a stale version", async () => {
    const stale = await upload(await archive(), "?seenVersion=0");
    expect(stale.json).toMatchObject({ code: "stale" });
    const changed = await archive(`${USER_CONFIG}<!-- changed -->`);
    expect((await upload(changed, "?seenVersion=1")).status).toBe(200);
  });

  test("needs two nodes of the cluster for a mirror", async () => {
    expect((await upload(await archive(), "?nodes=node1")).status).toBe(400);
    expect((await upload(await archive(), "?nodes=node1,node9")).status).toBe(400);
    expect((await upload(await archive(), "?nodes=node1,node1")).status).toBe(400);
  });

  test("whose <heart> conflicts with the timers is refused, naming the location and settings", async () => {
    const xml = USER_CONFIG.replace("<heart>", '<heart timeout="400ms">');
    const refused = await upload(await archive(xml));
    expect(refused.status).toBe(422);
    expect(refused.text).toContain("conf/userconfig.xml:4:5: error: with the timer profile");
    const both = "heartbeatMs 200 and detectAfterMs 400 conflict: failure detection";
    expect(refused.text).toContain(both);
    expect((await pull(node1)).modules[0]?.version).toBe(2);
  });

  test("is revalidated when the cluster's timer profile changes", async () => {
    const cluster = (timers: string) => server.admin("PUT", "/v1/clusters/prod", { timers });
    const quick = USER_CONFIG.replace("<heart>", '<heart timeout="1s">');
    expect((await upload(await archive(quick))).status).toBe(200);
    const refused = await cluster("tolerant");
    expect(refused.status).toBe(409);
    expect(refused.text).toContain("module shop: conf/userconfig.xml:4:5");
    expect(refused.text).toContain("heartbeatMs 1000 and detectAfterMs 1000");
    expect((await pull(node1)).cluster.timers).toBe("default");
    expect((await cluster("fast")).status).toBe(200);
    expect((await cluster("default")).status).toBe(200);
  });

  test("is not available to a node outside the module", async () => {
    const outsider = await TestNode.enrolled(server, "node3");
    const response = await outsider.call("GET", "/v1/nodes/self/modules/shop/archive");
    expect(response.status).toBe(404);
    expect((await pull(outsider)).modules).toEqual([]);
    const head = { id: "v1", nodeId: "node3", moduleId: "shop", pairDecision: null };
    const vote = { ...head, kind: "read", storeId: null, version: 0 };
    expect((await outsider.call("POST", "/v1/modules/shop/votes", vote)).status).toBe(403);
  });

  test("cannot move a mirror to another pair of nodes", async () => {
    const moved = await upload(await archive(), "?nodes=node1,node3&dryRun=true");
    expect(moved.status).toBe(409);
    expect(moved.text).toContain("installed on node1 and node2");
    expect(moved.text).toContain("mirrorfarm module move shop --from node2 --to node3");
  });

  test("of a three-node mirror is refused with a remedy", async () => {
    const three = await upload(await archive(), "?nodes=node1,node2,node3&dryRun=true");
    expect(three.status).toBe(400);
    expect(three.json).toMatchObject({
      message: expect.stringContaining("a mirror needs exactly two nodes, but shop would have 3"),
      remedy: expect.stringContaining("choose two: --nodes node1,node2"),
    });
    expect((await upload(await archive(), "?nodes=node1,node2&dryRun=true")).status).toBe(200);
  });
});

describe("a command", () => {
  const poll = async (node: TestNode, query = "?waitMs=0") =>
    NodeCommands.parse((await node.call("GET", `/v1/nodes/self/commands${query}`)).json).commands;

  test("is delivered once to a polling node, and its result completes the operation", async () => {
    const waiting = poll(node2, "?waitMs=20000");
    const path = "/v1/clusters/prod/modules/shop/commands";
    const operation = Operation.parse(
      (await server.admin("POST", path, { kind: "start", dataFrom: "node1" })).json,
    );
    const [command] = await waiting;
    expect(command).toMatchObject({ kind: "start", dataFrom: "node1", moduleId: "shop" });
    expect(await poll(node2, `?known=${command?.id}&waitMs=0`)).toEqual([]);
    // After a lost response, a poll without `known` returns the command again.
    expect(await poll(node2)).toHaveLength(1);
    for (const node of [node1, node2]) {
      const [received] = await poll(node);
      const results = [{ id: received?.id ?? "", outcome: "done", text: "started" }];
      await node.call("POST", "/v1/nodes/self/commands", { results });
    }
    const ended = Operation.parse(
      (await server.admin("GET", `/v1/operations/${operation.id}`)).json,
    );
    expect(ended.state).toBe("done");
    const repeated = await server.admin("POST", path, { kind: "start", dataFrom: "node1" });
    expect(Operation.parse(repeated.json).id).toBe(operation.id);
  });
});

describe("reports", () => {
  test("appear in the snapshot, and repeated events are stored once", async () => {
    const events = [
      { id: "e1", atMs: Date.now(), kind: "agentStarted", severity: "I", text: "started" },
    ];
    for (let i = 0; i < 3; i += 1) {
      const response = await node1.report({ ...report("PRIM"), events });
      expect(response.status, response.text).toBe(200);
    }
    await node2.report(report("SECOND"));
    const snapshot = await readSnapshot();
    expect(snapshot.events.filter((event) => event.kind === "agentStarted")).toHaveLength(1);
    const [shop] = snapshot.modules;
    expect(shop?.nodes.map((node) => node.report?.state)).toEqual(["PRIM", "SECOND"]);
    expect(shop?.health).toBe("Protected");
    expect(snapshot.nodes.find((node) => node.id === "node1")).toMatchObject({ silent: false });
  });

  test("have event times converted to the server's clock and capped at the present", async () => {
    const beforeMs = Date.now();
    const sentAtMs = beforeMs - 3_600_000;
    const events = [
      { id: "e2", atMs: sentAtMs - 5_000, kind: "scriptStarted", severity: "I", text: "five ago" },
      { id: "e3", atMs: sentAtMs + 9_999_999, kind: "scriptEnded", severity: "I", text: "future" },
    ];
    await node2.report({ ...report("SECOND"), sentAtMs, events });
    const snapshot = await readSnapshot();
    const started = snapshot.events.find((event) => event.kind === "scriptStarted");
    const ended = snapshot.events.find((event) => event.kind === "scriptEnded");
    expect(started?.atMs).toBeGreaterThanOrEqual(beforeMs - 5_000);
    expect(started?.atMs).toBeLessThanOrEqual(Date.now() - 5_000);
    expect(ended?.atMs).toBeLessThanOrEqual(Date.now());
  });
});

describe("user input", () => {
  test("that is too long or has special characters leaves the event log readable", async () => {
    const path = "/v1/clusters/prod/modules/shop/commands";
    const reason = "x".repeat(1000);
    await server.asUser(server.secret, "POST", path, { kind: "restart", reason });
    for (const name of ["x".repeat(61), "a\nb", "", "<b>"]) {
      const user = { name, grants: { "*": "viewer" } };
      expect((await server.admin("POST", "/v1/people", user)).status).toBe(400);
      const key = { ...user, expiresInMs: 60_000 };
      expect((await server.admin("POST", "/v1/keys", key)).status).toBe(400);
    }
    const page = await server.admin("GET", "/v1/clusters/prod/events?limit=500");
    expect(page.status).toBe(200);
  });
});

describe("cluster.xml", () => {
  test("survives an export and import unchanged", async () => {
    const path = "/v1/clusters/prod/cluster.xml";
    const out = (await server.admin("GET", path)).json;
    const before = await readSnapshot();
    expect(out).toMatchObject({ xml: expect.stringContaining('addr="127.0.0.11"') });
    if (typeof out !== "object" || out === null) throw new Error("no answer");
    const xml = String(Reflect.get(out, "xml")).replaceAll("node3", "node4");
    expect((await server.admin("PUT", "/v1/clusters/copy/cluster.xml", { xml })).status).toBe(200);
    const copy = await readSnapshot("copy");
    const addressed = before.cluster.settings.nodes.filter((node) => node.addresses["default"]);
    expect(copy.cluster.settings.nodes).toEqual(addressed);
  });

  test("reports the location of an error", async () => {
    const xml = "<cluster>\n  <lans><lan/></lans>\n</cluster>";
    const response = await server.admin("PUT", "/v1/clusters/copy/cluster.xml", { xml });
    expect(response.status).toBe(400);
    expect(response.text).toMatch(/cluster\.xml:2:\d+/);
  });
});
