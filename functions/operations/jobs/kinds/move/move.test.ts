/** Tests move failures with fake agents. test/system/operations/n-1.test.ts uses real ones. */
import { expect, test } from "vitest";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { decideVote } from "#model/quorum/decide-vote.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { ok } from "#model/shared/result.ts";
import { voteRoutes } from "../../../../api/agents/vote-routes.ts";
import { shopArchive } from "../../../../testing/test-agents.ts";
import { TestMove } from "../../../../testing/test-move.ts";
import { putModule } from "../../../configuration/configure.ts";
import { listMarkers } from "../../engine/job-store.ts";
import { MOVE_ACTIONS } from "./move-actions.ts";

const isAt =
  (kind: string) =>
  ({ tasks }: Job): boolean =>
    tasks[0]?.steps.some((step) => step.kind === kind && step.state === "running") === true;

test.each([
  ["secondary", "node2", ["stop node2", "start node3"], "node1"],
  ["primary", "node1", ["switchover node1", "stop node1", "start node3"], "node2"],
])("moving the %s runs each command once", async (_role, from, commands, remaining) => {
  const site = await TestMove.open();
  const first = await site.start(from);
  expect((await site.start(from)).id).toBe(first.id);
  expect(await site.until(first)).toMatchObject({ state: "done" });
  expect(site.commands).toEqual(commands);
  expect(await site.entry()).toMatchObject({ nodes: [remaining, "node3"], version: 1 });
  expect((await site.entry()).move).toBeUndefined();
});

test("a problem of the remaining node does not fail a move whose target is in sync", async () => {
  const site = await TestMove.open();
  const job = await site.start();
  site.problems.set("node1", [{ code: "stateDiskUnwritable", impact: "failover", text: "full" }]);
  expect(await site.until(job)).toMatchObject({ state: "done" });
});

test("a dead node gets no command, and no longer counts as running the module", async () => {
  const site = await TestMove.open();
  await site.lose("node2");
  expect(await site.until(await site.start())).toMatchObject({ state: "done" });
  expect(site.commands).toEqual(["start node3"]);
  expect((await site.cp.reports.read("prod", "node2"))?.value.report.modules).toEqual([]);
});

test("a node that returns and rejoins during its move is stopped", async () => {
  const site = await TestMove.open();
  await site.lose("node2");
  site.followsMove = false;
  const job = await site.until(await site.start(), isAt("pair"));
  site.silent.clear();
  site.followsMove = true;
  await site.record({ inSync: ["node1", "node2"] });
  expect(await site.until(job)).toMatchObject({ state: "done" });
  expect(site.commands).toEqual(["stop node2", "start node3"]);
});

test.each<[string, (site: TestMove) => unknown]>([
  ["never changes its peer", () => undefined],
  ["dies", (site) => site.silent.add("node1")],
])("if the remaining node %s, the old node gets its vote back", async (_name, disturb) => {
  const site = await TestMove.open();
  site.followsMove = false;
  const job = await site.until(await site.start(), isAt("pair"));
  disturb(site);
  expect((await site.until(job)).text).toContain("node2 remains a node of shop");
  expect(site.commands).toEqual(["stop node2", "start node2"]);
  const { nodes, move } = await site.entry();
  expect([nodes, move]).toEqual([["node1", "node2"], undefined]);
});

test("after the target was lost, repeating the command runs the remaining steps", async () => {
  const site = await TestMove.open();
  const job = await site.start();
  site.silent.add("node3");
  expect((await site.until(job)).text).toContain("node3 is not reporting");
  site.silent.clear();
  const repeated = await site.until(await site.start());
  expect(repeated.state).toBe("done");
  expect(repeated.tasks[0]?.steps.map(({ kind }) => kind)).toEqual(["join", "resync"]);
});

const MOVE = { clusterId: "prod", moduleId: "shop", from: "node2", to: "node3" };

/** node1 has reported node3 as its peer. */
async function readyToCommit(): Promise<TestMove> {
  const site = await TestMove.open();
  await site.lose("node2");
  await MOVE_ACTIONS.begin(site.cp, MOVE);
  await site.act();
  return site;
}

test.each<[string, (site: TestMove) => Promise<unknown>]>([
  ["the old node is in sync", (site) => site.record({ inSync: ["node1", "node2"] })],
  ["the old node was forced", (site) => site.record({ primary: "node2", inSync: ["node2"] })],
  ["the report is of another epoch", (site) => site.record({ epoch: 2 })],
  ["the witness is recovering", (site) => site.record({ isRecovering: true })],
  ["the witness was restored", (site) => site.record({ storeId: "earlier" })],
  ["the move was reverted", (site) => MOVE_ACTIONS.revert(site.cp, MOVE)],
  ["the report predates the configuration", (site) => MOVE_ACTIONS.begin(site.cp, MOVE)],
])("the nodes do not change if %s", async (_name, disturb) => {
  const site = await readyToCommit();
  await disturb(site);
  expect((await MOVE_ACTIONS.commit(site.cp, MOVE)).ok).toBe(false);
  expect((await site.entry()).nodes).toEqual(["node1", "node2"]);
});

test("committing a move invalidates the old node's vote request in flight", async () => {
  const site = await readyToCommit();
  const { storeId, version } = await site.record();
  const head = { id: "r", nodeId: "node2", moduleId: "shop", storeId, version, pairDecision: null };
  const force = { ...head, kind: "force", toEpoch: 2, historyId: "x", by: "", reason: "" } as const;
  const settings = { storeId, nodes: ["node1", "node2"], timers: TIMER_PROFILES.default };
  const response = async () => decideVote(await site.record(), force, 0, settings).answer;
  expect(await response()).toMatchObject({ kind: "granted" });
  await MOVE_ACTIONS.commit(site.cp, MOVE);
  expect(await response()).toMatchObject({ refusal: "versionMoved" });
});

test("the witness rejects the old node's votes once a move begins, until it is reverted", async () => {
  const site = await readyToCommit();
  const vote = { kind: "read", id: "r", nodeId: "node2", moduleId: "shop", storeId: null };
  const read = () =>
    voteRoutes(site.deps)[0]?.run({
      params: { m: "shop" },
      query: {},
      caller: { kind: "node", clusterId: "prod", nodeId: "node2" },
      bytes: Buffer.from(JSON.stringify({ ...vote, version: 0, pairDecision: null })),
      contentType: "application/json",
      address: "",
      requestId: "r",
      header: () => undefined,
      signal: new AbortController().signal,
      audit: null,
    });
  expect(await read()).toMatchObject({ error: { code: "forbidden" } });
  await MOVE_ACTIONS.revert(site.cp, MOVE);
  expect(await read()).toMatchObject({ ok: true });
});

async function usePortOnTarget({ cp, deps }: TestMove, hasVip = false): Promise<unknown> {
  const xml =
    '<safe><service mode="mirror" ports="80"><heart><heartbeat name="default"/></heart></service></safe>';
  const archive = hasVip
    ? shopArchive("true", "vip=10.0.0.51")
    : writeModuleArchive([{ path: "conf/userconfig.xml", mode: 0o644, bytes: Buffer.from(xml) }]);
  const bytes = await applyValues(await archive, { moduleId: "bank" });
  if (!bytes.ok) throw new Error(bytes.error);
  const upload = { moduleId: "bank", nodes: ["node2", "node3"], seenVersion: null, dryRun: false };
  return putModule(cp, deps.validateModule, "prod", {
    ...upload,
    bytes: bytes.value,
    actor: "test",
  });
}

test.each<[string, string, string, (site: TestMove) => unknown]>([
  ["node nod3 not found", "node2", "nod3", ok],
  ["node3 is not a node of shop", "node3", "node1", ok],
  ["node2 is already a node", "node2", "node2", ok],
  ["node2 would remain, but has no current copy", "node1", "node3", (site) => site.lose("node2")],
  ["node3 is not reporting", "node2", "node3", (site) => site.lose("node3")],
  ["node2 is in sync, but is not", "node2", "node3", (site) => site.disconnect("node2")],
  ["node1 is not ready", "node2", "node3", (site) => site.disconnect("node1")],
  ["confcheck exited 1", "node2", "node3", (site) => site.obstacles.push("confcheck exited 1")],
  [
    "node2 gave up the role",
    "node1",
    "node3",
    async (site) => {
      site.problems.set("node2", [
        { code: "wasUnreachable", impact: "none", text: "node2 gave up the role" },
      ]);
      await site.act();
    },
  ],
  [
    "node1 cannot reach UDP 7402 on node3",
    "node2",
    "node3",
    (site) => site.blockedPorts.set("node1", ["UDP 7402"]),
  ],
  [
    "node3 cannot reach TCP 7401 on node1",
    "node2",
    "node3",
    (site) => site.blockedPorts.set("node3", ["TCP 7401"]),
  ],
  ["module bank already uses port 80", "node2", "node3", usePortOnTarget],
])("a move refused with '%s' changes nothing", async (message, from, to, disturb) => {
  const site = await TestMove.open();
  await disturb(site);
  const before = await site.entry();
  await expect(site.start(from, to)).rejects.toThrow(message);
  expect(await site.entry()).toEqual(before);
  expect(await listMarkers(site.cp)).toEqual([]);
});

test("set-aside writes prevent a move from a reachable node, and are noted for a lost one", async () => {
  const site = await TestMove.open();
  site.withLostWrites.add("node2");
  await site.act();
  await expect(site.start()).rejects.toThrow("node2 has set aside files");
  await site.lose("node2");
  expect(JSON.stringify(await site.start())).toContain("node2 has set aside files");
});

test("diverged copies prevent a move from a reachable node, and are noted for a lost one", async () => {
  const site = await TestMove.open();
  await site.record({ inSync: ["node1"] });
  site.problems.set("node2", [
    { code: "diverged", impact: "failover", text: "the copies have diverged" },
  ]);
  await site.act();
  await expect(site.start()).rejects.toThrow("the copies have diverged");
  await site.lose("node2");
  expect((await site.start()).move?.notes.join()).toContain("node2 has a diverged history");
});

test("a mirror may move beside one that uses the same port on another virtual IP", async () => {
  const site = await TestMove.open();
  expect(await usePortOnTarget(site, true)).toMatchObject({ ok: true });
  await expect(site.start("node2", "node3")).resolves.toMatchObject({ kind: "move" });
});
