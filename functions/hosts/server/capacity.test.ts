import { once } from "node:events";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { RUN_TIMEOUT_MS } from "#model/quorum/incumbent.ts";
import { readObservations } from "../../operations/alerts/evidence.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { TestAgents } from "../../testing/test-agents.ts";
import { TestNode } from "../../testing/test-node.ts";
import { TestServer } from "../../testing/test-server.ts";
import { capacityOf, capacityWarning, longPollsMax, paceOf } from "./capacity.ts";

const GIB = 2 ** 30;

test.each([
  [65_536, 2, 4_000, /^$/],
  [65_536, 4, 5_400, /second control plane/],
  [1_024, 2, 220, /1024 open files/],
  [65_536, 0.5, 800, /512 MiB/],
])(
  "with %i open files and %d GiB, %i nodes fit, and the advice is %s",
  (openFiles, gib, nodes, advice) => {
    const capacity = capacityOf({ openFiles, memoryBytes: gib * GIB });
    expect(capacity.agentConnections).toBeGreaterThan(3 * nodes);
    expect(capacity.agentConnections + capacity.operatorConnections).toBeLessThan(openFiles);
    expect(capacityWarning(capacity, nodes, 0)?.remedy ?? "").toMatch(advice);
  },
);

test.each([
  [2, 528],
  [600, 193],
  [1_000, 0],
])("of 793 connections, %i nodes may use %i for long polls", (nodes, polls) => {
  expect(longPollsMax(capacityOf({ openFiles: 1_024, memoryBytes: GIB }), nodes)).toBe(polls);
});

test("the nodes of any fleet report before another machine could claim them", () => {
  expect(paceOf(1e6).idleReportMs).toBeLessThan(RUN_TIMEOUT_MS);
});

test("a capacity warning fires the doctor alert of a Protected module", async () => {
  const agents = new TestAgents();
  await agents.addSite("prod", "vip=10.0.0.50");
  const cluster = await agents.cp.clusters.read(EVERYWHERE, "prod");
  const load = { pace: paceOf(2), warning: { text: "nearly full", remedy: "add memory" } };
  const seen =
    cluster && (await readObservations({ ...agents.cp, load }, "prod", cluster.value, null));
  expect(seen?.[0]?.findings.doctorRed?.detail).toContain("nearly full (add memory)");
});

async function smallServer(): Promise<{ server: TestServer; node: TestNode }> {
  const server = await TestServer.start({ hostLimits: { openFiles: 160, memoryBytes: GIB } });
  onTestFinished(() => server.stop());
  await installMirror(server);
  return { server, node: await TestNode.enrolled(server, "node1") };
}

test("a server that is full of idle connections answers a vote, and doctor names the limit", async () => {
  const { server, node } = await smallServer();
  const { hostname: host, port } = new URL(server.served.agentUrl);
  let closed = 0;
  for (let count = 0; count < 40; count += 1) {
    const socket = connect({ host, port: Number(port), rejectUnauthorized: false });
    socket.on("error", () => {}).on("close", () => closed++);
    socket.write("GET /healthz HTTP/1.1\r\nhost: test\r\n\r\n");
    await once(socket, "data");
  }
  const vote = {
    id: "v1",
    kind: "read",
    nodeId: "node1",
    moduleId: "shop",
    storeId: server.served.storeId,
    version: 0,
    pairDecision: null,
  };
  expect((await node.call("POST", "/v1/modules/shop/votes", vote)).json).toMatchObject({
    requestId: "v1",
  });
  const doctor = async () =>
    (await server.admin("GET", "/v1/clusters/prod/modules/shop/preflight")).text;
  await expect
    .poll(doctor, { timeout: 30_000, interval: 500 })
    .toContain("limit of 160 open files");
  expect(closed).toBe(9);
}, 60_000);

test.each(["commands?", "configuration?known=2&"])(
  "a poll of %s beyond the limit is answered without waiting",
  async (target) => {
    const { node } = await smallServer();
    const polls = Array.from({ length: 22 }, () =>
      node.call("GET", `/v1/nodes/self/${target}waitMs=30000`),
    );
    expect((await Promise.race(polls)).status).toBe(200);
  },
);
