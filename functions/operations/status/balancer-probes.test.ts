import { assert, expect, onTestFinished, test } from "vitest";
import type { BalancerProbes, ModuleStateWord } from "#model/contract/agent/report.ts";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import type { ClusterRequest } from "#model/contract/cluster/configuration.ts";
import { Preflight } from "#model/contract/diagnostics/preflight.ts";
import { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { TestNode } from "../../testing/test-node.ts";
import { PROBED, report } from "../../testing/test-report.ts";
import { call, TestServer } from "../../testing/test-server.ts";
import type { StepContext } from "../jobs/engine/step-rule.ts";
import { checkProtected } from "../jobs/steps/rejoin-steps.ts";

const NEVER = { port: 9010, silentMs: 91_000 };
const STOPPED = { ...PROBED, silentMs: 91_000 };
const JUST_STARTED = { port: 9010, silentMs: 3_000 };
const OFF = { port: null, silentMs: 3_000 };
const UNREPORTED = undefined;

const endpoints = [{ module: "shop", host: "10.0.0.50", ports: [80], isPublic: false }];
const CLOUD: ClusterRequest = { addressDriver: "none", endpoints };
const OWN: ClusterRequest = { addressDriver: "none" };
const UNLISTED: ClusterRequest = {
  addressDriver: "by-module",
  addressSettings: { modules: { other: { driver: "none" } } },
};
const MODULE = "/v1/clusters/prod/modules/shop";

async function installFarm(server: TestServer): Promise<void> {
  const bytes = new TextEncoder().encode(
    '<safe><service mode="farm"><farm><lan name="default"/></farm></service></safe>',
  );
  await call("PUT", `${server.served.apiUrl}${MODULE}/configuration`, {
    headers: { authorization: `Bearer ${server.secret}`, "content-type": "application/zip" },
    body: await writeModuleArchive([{ path: "conf/userconfig.xml", bytes, mode: 0o644 }]),
  });
}

type Probes = readonly (BalancerProbes | undefined)[];

async function start(settings: ClusterRequest, mode: "mirror" | "farm" = "mirror") {
  const server = await TestServer.start();
  onTestFinished(() => server.stop());
  expect((await server.admin("PUT", "/v1/clusters/prod", settings)).status).toBe(200);
  await (mode === "farm" ? installFarm(server) : installMirror(server));
  const nodes = [
    await TestNode.enrolled(server, "node1"),
    await TestNode.enrolled(server, "node2"),
  ];
  const states: ModuleStateWord[] = mode === "farm" ? ["UP", "UP"] : ["PRIM", "SECOND"];
  const farm = mode === "farm" ? { mode, quorum: null, replication: null } : {};
  async function seenAfter(probes: Probes) {
    for (const [index, node] of nodes.entries()) {
      const body = report(states[index] ?? "STOP", { ...farm, balancerProbes: probes[index] });
      expect((await node.report(body)).status).toBe(200);
    }
    const { modules } = ClusterSnapshot.parse(
      (await server.admin("GET", "/v1/clusters/prod")).json,
    );
    const doctor = Preflight.parse((await server.admin("GET", `${MODULE}/preflight`)).json);
    const texts = (outcome: string): string[] =>
      doctor.findings
        .filter((one) => one.outcome === outcome && /health checks/.test(one.subject))
        .map(({ text }) => text);
    const module = modules[0] ?? assert.fail();
    return { module, red: texts("red"), unknown: texts("unknown"), green: texts("green") };
  }
  return { server, nodes, seenAfter };
}

test.each([
  [NEVER, "health checks do not reach port 9010 of node2"],
  [STOPPED, "health checks no longer reach port 9010 of node2"],
  [{ ...NEVER, port: 9011 }, "port 9011 of node2"],
  [OFF, "node2 does not listen for health checks (port 9010 by default)"],
])("a standby that reports %o fails doctor until health checks arrive", async (probes, cause) => {
  const { seenAfter } = await start(CLOUD);
  const blocked = await seenAfter([PROBED, probes]);
  expect(blocked.red).toEqual([
    expect.stringContaining(`${cause}, so a failover to node2 would not work`),
  ]);
  expect(blocked.module.health).toBe("Unprotected");
  const open = await seenAfter([PROBED, PROBED]);
  expect(open).toMatchObject({ red: [], unknown: [], module: { health: "Protected" } });
  expect(open.green).toContain("health checks from 10.0.0.9 reach port 9010 of node2");
});

test.each([
  ["a cloud's balancer checks both nodes", CLOUD, [PROBED, PROBED], "Protected", "confirmed", 0],
  ["it reaches one node", CLOUD, [PROBED, STOPPED], "Unprotected", "failed", 1],
  ["it reaches none", CLOUD, [NEVER, NEVER], "Unprotected", "failed", 2],
  ["an agent has just started", CLOUD, [PROBED, JUST_STARTED], "Unprotected", "unknown", 1],
  ["an agent reports no health checks", CLOUD, [PROBED, UNREPORTED], "Protected", "unknown", 0],
  ["the operator's balancer reaches no node", OWN, [NEVER, NEVER], "Protected", "unknown", 2],
  ["the module has no address", UNLISTED, [NEVER, NEVER], "Protected", "none", 0],
  ["arp is set, and no balancer appears", {}, [NEVER, NEVER], "Protected", "none", 0],
  ["arp is set, and a balancer checks one node", {}, [PROBED, NEVER], "Protected", "unknown", 1],
  ["arp is set, and a balancer checks both", {}, [PROBED, PROBED], "Protected", "confirmed", 0],
])("a farm's status if %s", async (_, settings, probes, health, state, failures) => {
  const { module, red } = await (await start(settings, "farm")).seenAfter(probes);
  expect(module).toMatchObject({ health, address: { state } });
  expect(red).toHaveLength(failures);
});

test("nodes that report no health checks stay Protected, and doctor is inconclusive", async () => {
  const seen = await (await start(CLOUD)).seenAfter([UNREPORTED, UNREPORTED]);
  expect(seen).toMatchObject({ red: [], green: [], module: { health: "Protected" } });
  expect(seen.module.address.state).toBe("unknown");
  expect(seen.unknown).toHaveLength(2);
});

test("a job waits ten minutes for a new balancer's health checks, and then names the port", async () => {
  const { module: view } = await (await start(CLOUD)).seenAfter([NEVER, NEVER]);
  const verdictAt = (nowMs: number) =>
    checkProtected({ view, startedAtMs: 0, nowMs } as StepContext);
  expect(verdictAt(599_000).kind).toBe("wait");
  expect(verdictAt(600_000)).toMatchObject({
    kind: "failed",
    text: expect.stringContaining("9010"),
  });
});

async function startWithPrimary() {
  const started = await start(CLOUD);
  const head = { nodeId: "node1", moduleId: "shop", pairDecision: null };
  const vote = async (body: object) => {
    const answer = await started.nodes[0]?.call("POST", "/v1/modules/shop/votes", {
      ...head,
      ...body,
    });
    return VoteAnswerSchema.parse(answer?.json);
  };
  const { storeId } = await vote({ id: "v1", kind: "read", storeId: null, version: 0 });
  const first = { kind: "firstPrimary", toEpoch: 1, historyId: "h1", because: "person" };
  const { record } = await vote({ id: "v2", storeId, version: 0, ...first });
  const grow = { kind: "grow", epoch: 1, inSync: ["node1", "node2"] };
  await vote({ id: "v3", storeId, version: record?.version, ...grow });
  return started;
}

test("a mirror's address is confirmed only while health checks reach the primary", async () => {
  const { server, seenAfter } = await startWithPrimary();
  const stateAfter = async (probes: Probes) => (await seenAfter(probes)).module.address.state;
  const events = async () => (await server.admin("GET", "/v1/clusters/prod/events")).text;
  expect(await stateAfter([NEVER, PROBED])).toBe("failed");
  expect(await stateAfter([JUST_STARTED, PROBED])).toBe("unknown");
  expect(await events()).not.toContain("addressConfirmed");
  await expect.poll(() => stateAfter([PROBED, PROBED])).toBe("confirmed");
  await expect.poll(events).toContain("addressConfirmed");
  expect(await stateAfter([STOPPED, PROBED])).toBe("failed");
});

test("a switchover to a node that no health check reaches needs a confirmation", async () => {
  const { server, seenAfter } = await startWithPrimary();
  await seenAfter([PROBED, NEVER]);
  const switchOver = (more: object) =>
    server.admin("POST", `${MODULE}/commands`, { kind: "switchover", ...more });
  expect((await switchOver({})).text).toMatch(/port 9010 of node2.*--confirm shop/);
  expect((await switchOver({ confirm: "shop" })).status).toBe(202);
});
