/** Commands while a node is down, at the Lambda control plane's report interval. */
import { beforeEach, expect, test } from "vitest";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { ok } from "#model/shared/result.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { pendingCommands } from "../../state/commands/operations.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { readReports, versionOn } from "../../state/versions/node-versions.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { type Site, shopArchive, TestAgents } from "../../testing/test-agents.ts";
import { witnessRecord } from "../../testing/witness-record.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";
import { putModule } from "../configuration/configure.ts";
import { sweepCluster } from "../sweep/sweep.ts";
import { issueCommand } from "./issue-command.ts";

const VALUES = "vip=10.0.0.50";
let nowMs: number;
let agents: TestAgents;
let site: Site;

const link = (peer: string, silentMs: number) => ({
  peer,
  network: "default",
  up: silentMs === 0,
  roundTripMs: null,
  lossRatio: 0,
  lastHeardMs: silentMs,
});

// Both nodes run version 1, and version 2 is pending.
beforeEach(async () => {
  nowMs = 1_800_000_000_000;
  agents = new TestAgents({ ...memoryControlPlane({ nowMs: () => nowMs }), idleReportMs: 30_000 });
  site = await agents.addSite("prod", VALUES);
  site.overrideNodeReport = (_, id) => ({ links: [link(id === "node1" ? "node2" : "node1", 0)] });
  await agents.act();
  const bytes = unwrap(await applyValues(await shopArchive("false", VALUES), { moduleId: "shop" }));
  const upload = { moduleId: "shop", nodes: null, seenVersion: null, dryRun: false, actor: "test" };
  unwrap(await putModule(agents.cp, agents.deps.validateModule, "prod", { ...upload, bytes }));
});

/** node2 stops reporting and running commands. */
function loseNode2({ isNoticed }: { isNoticed: boolean }) {
  const lostAtMs = nowMs;
  site.lostNode = "node2";
  if (isNoticed) site.overrideNodeReport = () => ({ links: [link("node2", nowMs - lostAtMs)] });
}

/** The witness then records `inSync`, and the sweep runs. */
async function pass(seconds: number, inSync = ["node1"]) {
  nowMs += seconds * 1000;
  await agents.act();
  const record = witnessRecord(1, "node1", { inSync });
  await witnessRows(agents.cp.records).change("prod", "shop", () => ok(record));
  await sweepCluster(agents.cp, "prod");
}

async function findModule() {
  const cluster = (await agents.cp.clusters.read(EVERYWHERE, "prod"))?.value;
  const module = cluster?.modules[0];
  if (cluster === undefined || module === undefined) throw new Error("the module is missing");
  return { cluster, module };
}

async function issue(kind: CommandRequest["kind"], id = "op", node?: string) {
  const found = await findModule();
  const request = {
    kind,
    node,
    confirm: "shop",
    ...(kind === "maintenance-on" && { forMs: 600_000 }),
  };
  const { steps } = unwrap(await issueCommand(agents.deps, found, id, "person:ann", request));
  return steps.map((step) => `${step.phase} ${step.kind} ${step.nodeId}`);
}

test("a version change leaves out a node that its peer has lost", async () => {
  loseNode2({ isNoticed: true });
  await pass(16);
  expect(await issue("restart")).toEqual(["0 stop node1", "1 start node1"]);
});

test("a version change includes a node that only has not reported again yet", async () => {
  loseNode2({ isNoticed: false });
  await pass(45);
  expect(await issue("restart")).toContain("0 stop node2");
});

test.each([
  { isNoticed: true, seconds: 16 },
  { isNoticed: false, seconds: 61 },
])(
  "a running version change continues without a lost node after $seconds s (noticed: $isNoticed)",
  async ({ isNoticed, seconds }) => {
    loseNode2({ isNoticed });
    expect(await issue("restart")).toContain("0 stop node2");
    await pass(seconds - 2);
    nowMs += 2000;
    await sweepCluster(agents.cp, "prod");
    for (const _ of ["stop", "start"]) await pass(1);
    expect(site.commands).toEqual(["stop node1", "start node1"]);
    expect((await agents.cp.operations.read("prod", "op"))?.value.operation.state).toBe("done");
  },
);

test.each([3, 16])(
  "the primary's stop does not wait for a secondary that was lost %i s ago and is out of sync",
  async (seconds) => {
    loseNode2({ isNoticed: true });
    await pass(seconds);
    expect(await issue("stop")).toEqual(["0 stop node1", "0 stop node2"]);
  },
);

test.each([
  { secondary: "lost but in sync", isNoticed: true, inSync: ["node1", "node2"] },
  { secondary: "out of sync but connected", isNoticed: false, inSync: ["node1"] },
])("a secondary that is $secondary stops before the primary", async ({ isNoticed, inSync }) => {
  loseNode2({ isNoticed });
  await pass(3, inSync);
  expect(await issue("stop")).toEqual(["0 stop node2", "1 stop node1"]);
});

test.each([
  { isNoticed: true, seconds: 16 },
  { isNoticed: false, seconds: 61 },
])(
  "a node that can still take over stops first after $seconds s (noticed: $isNoticed)",
  async ({ isNoticed, seconds }) => {
    loseNode2({ isNoticed });
    await pass(seconds, ["node1", "node2"]);
    expect(await issue("restart")).toContain("0 stop node2");
  },
);

test("a running version change keeps a primary whose last report is 61 s old", async () => {
  site.lostNode = "node1";
  await pass(29, ["node1", "node2"]);
  await issue("restart");
  await pass(32, ["node1", "node2"]);
  const steps = (await agents.cp.operations.read("prod", "op"))?.value.operation.steps;
  expect(steps?.filter(({ nodeId }) => nodeId === "node1")).toHaveLength(2);
});

test.each([
  { seconds: 1, onReturn: ["maintenance-off node2"] },
  { seconds: 20, onReturn: [] },
])(
  "a node that returns does not begin a maintenance that was ended after $seconds s",
  async ({ seconds, onReturn }) => {
    loseNode2({ isNoticed: true });
    await issue("maintenance-on");
    await pass(seconds);
    await issue("maintenance-off", "later");
    delete site.lostNode;
    await pass(5);
    expect(site.commands).toEqual(["maintenance-on node1", "maintenance-off node1", ...onReturn]);
  },
);

const BOTH = ["node1", "node2"];
const operation = async (id: string) =>
  (await agents.cp.operations.read("prod", id))?.value.operation;

/** node2 returns, and every phase gets time to run. */
async function reconnect() {
  delete site.lostNode;
  for (let phase = 0; phase < 4; phase += 1) await pass(1, BOTH);
}

test.each([
  { node: undefined, commands: ["start node1", "start node2"] },
  { node: "node1", commands: ["start node1"] },
])("a start (node: $node) cancels a stop that still waits", async ({ node, commands }) => {
  loseNode2({ isNoticed: false });
  await pass(1, BOTH);
  await issue("stop");
  await pass(5, BOTH);
  await issue("start", "later", node);
  await pass(5, BOTH);
  await reconnect();
  expect(site.commands).toEqual(commands);
  expect(await operation("op")).toMatchObject({
    state: "failed",
    text: "stop shop failed: cancelled by a later start",
  });
  expect((await operation("later"))?.state).toBe("done");
});

test("a node that a start leaves out does not run the earlier stop when it returns", async () => {
  loseNode2({ isNoticed: true });
  await pass(16);
  await issue("stop");
  await pass(1);
  expect(await issue("start", "later")).toEqual(["0 start node1"]);
  await reconnect();
  expect(site.commands).toEqual(["stop node1", "start node1"]);
});

test("a start of one node keeps the stop of the other", async () => {
  loseNode2({ isNoticed: false });
  await pass(1, BOTH);
  await issue("stop", "op", "node2");
  await issue("start", "later", "node1");
  await reconnect();
  expect(site.commands).toEqual(["start node1", "stop node2"]);
});

test("a version change does not start a module that was stopped meanwhile", async () => {
  loseNode2({ isNoticed: false });
  await pass(1, BOTH);
  await issue("restart");
  await pass(1, BOTH);
  await issue("stop", "later");
  await reconnect();
  expect(site.commands).toEqual(["stop node2", "stop node1"]);
  expect((await operation("op"))?.text).toBe("restart shop failed: cancelled by a later stop");
  await issue("start", "last");
  expect((await operation("last"))?.applies?.version).toBe(2);
});

test("a stop of one node lets a version change start the other", async () => {
  await pass(1, BOTH);
  await issue("restart");
  await issue("stop", "later", "node2");
  await reconnect();
  expect(site.commands).toContain("start node1");
});

test("a plain restart keeps a version that a restored control plane does not know", async () => {
  await issue("restart");
  await reconnect();
  site.overrideReport = () => ({ configurationVersion: 3, archiveSha256: "f".repeat(64) });
  await pass(1, BOTH);
  expect(await issue("restart", "later")).toEqual(["0 restart node1"]);
  const { cluster, module } = await findModule();
  const source = { cluster, reports: await readReports(agents.cp, "prod") };
  expect(versionOn(source, module, "node1")).toEqual({ running: 3, pending: null });
});

test("during a recovery, a command carries the highest epoch that a node has reported", async () => {
  const terms = { epoch: 2, historyId: "h1", primary: "node2", inSync: ["node2"] };
  const disk = { ...terms, outdated: false, asked: 0 };
  const record = witnessRecord(1, "node1", {
    isRecovering: true,
    reports: [{ nodeId: "node2", disk }],
  });
  await witnessRows(agents.cp.records).change("prod", "shop", () => ok(record));
  await issue("force-primary", "op", "node2");
  expect(await pendingCommands(agents.cp, "prod", "node2")).toMatchObject([{ epoch: 2 }]);
});
