/** Tests backup jobs with fake agents. test/system/operations uses restic and real databases. */

import { assert, expect, test } from "vitest";
import { observe } from "#model/alerts/conditions.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { EnableRequest } from "#model/contract/jobs/backups.ts";
import { newProblem } from "#model/problems/problem.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { mergeRecovery } from "../../../../access/nodes/merge-recovery.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { TestAgents } from "../../../../testing/test-agents.ts";
import { readObservations } from "../../../alerts/evidence.ts";
import { jobSecrets } from "../../../backups/backup-settings.ts";
import { configurationOf } from "../../../configuration/node-configuration.ts";
import { readView } from "../../engine/job-deps.ts";
import { listJobs } from "../../engine/job-store.ts";
import { startRestore } from "../restore/start-restore.ts";
import { startEnable } from "./start-backup.ts";

const credentials = { AZURE_ACCOUNT_KEY: "hunter2" };

async function setUp() {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const cluster = async () =>
    (await agents.cp.clusters.read(EVERYWHERE, "prod"))?.value ?? assert.fail();
  const call = async () => ({
    cluster: await cluster(),
    moduleId: "shop",
    actor: "person:ann",
    key: agents.cp.random.id("key"),
  });
  const enable = async (request: EnableRequest = { url: "/backups", credentials }) => {
    const started = await startEnable(agents.deps, await call(), request);
    if (!started.ok) throw new Error(started.error.message);
    return { ...started.value, job: await agents.until(started.value.job) };
  };
  const restore = async (node = "node1", confirm = "shop") => {
    const request = { fromDirectory: "/base", node, confirm };
    const started = await startRestore(agents.deps, await call(), request);
    if (!started.ok) throw new Error(started.error.message);
    return started.value;
  };
  const discarded = async () =>
    (await agents.cp.operations.list("prod")).flatMap(
      ({ value }) => value.operation.aside?.discard ?? [],
    );
  return { agents, site, cluster, call, enable, restore, discarded };
}

test("the key is shown until backups are enabled, and then reaches only the module's nodes", async () => {
  const { agents, site, cluster, enable } = await setUp();
  site.orderResults["connect node2"] = "failed";
  const { recoveryKey: key } = await enable();
  expect((await cluster()).backups).toBeUndefined();
  site.orderResults["connect node2"] = "done";
  expect((await enable()).recoveryKey).toBe(key);
  const visible = [
    await enable({ keep: "3" }),
    await agents.deps.live.snapshot("prod"),
    configurationOf(await cluster(), "node3", []),
  ];
  expect(JSON.stringify(visible)).not.toMatch(new RegExp(`${key}|hunter2`));
  expect(await jobSecrets(agents.cp).list("prod")).toEqual([]);
  const own = configurationOf(await cluster(), "node1", []);
  expect(own.backups).toMatchObject([{ keep: "3", repository: { key, credentials } }]);
  const empty = { ...(await cluster()), modules: [], backups: [] };
  expect(mergeRecovery(empty, "node1", own, 0).backups).toEqual(own.backups);
  // Released clients reject a list with a kind of job that they do not know.
  expect(await listJobs(agents.cp, "prod")).toEqual([]);
});

test("a repository in a replicated directory is refused before a key is shown", async () => {
  const { agents, call } = await setUp();
  expect(await startEnable(agents.deps, await call(), { url: "/data/backups" })).toMatchObject({
    error: { fields: [{ field: "url" }] },
  });
});

test("an agent without backups is refused", async () => {
  const { agents, site, enable } = await setUp();
  site.patchRuns = null;
  await agents.tick();
  await expect(enable()).rejects.toThrow("does not support backups");
});

test("a missing backup raises the alert and leaves the module Protected", async () => {
  const { agents, enable } = await setUp();
  await enable();
  agents.pass(3 * 3_600_000);
  await agents.tick();
  const view = (await readView(agents.deps, "prod", "shop")) ?? assert.fail();
  expect(observe(view, null)).toMatchObject({
    health: "Protected",
    findings: { backup: { isActive: true } },
  });
});

test.each([72, -72])(
  "with a clock error of %i h, a backup stays current and a repository repair alerts",
  async (hours) => {
    const { agents, site, cluster, enable } = await setUp();
    await enable();
    const { enabledAtMs } = (await cluster()).backups?.[0] ?? assert.fail();
    const offsetMs = -hours * 3_600_000;
    const atMs = agents.cp.clock.nowMs() - offsetMs;
    const last = { id: "0123abcd", atMs, takenOn: "node2", bytes: 1, addedBytes: 1 };
    const check = { atMs, damagedBackups: 0, warning: "repaired" };
    site.overrideReport = () => ({
      backup: { enabledAtMs, last, attempt: null, verification: null, check },
    });
    await agents.tick();
    for (const { id, version, value } of await agents.cp.reports.list("prod"))
      await agents.cp.reports.write("prod", id, version, { ...value, offsetMs });
    const view = (await readView(agents.deps, "prod", "shop")) ?? assert.fail();
    expect(view.backup).toMatchObject({ state: "current", check: { atMs: atMs + offsetMs } });
    expect(observe(view, null).findings.backup).toMatchObject({ isActive: true });
  },
);

test("a restore needs a confirmation, runs alone, and stops nothing if its download fails", async () => {
  const { agents, site, restore } = await setUp();
  await expect(restore("node1", "other")).rejects.toThrow("requires confirmation");
  site.orderResults["fetch node1"] = "failed";
  const job = await restore();
  await expect(restore()).rejects.toThrow("busy");
  expect([(await agents.until(job)).state, ...site.commands]).toEqual(["failed", "fetch node1"]);
});

test.each([
  [{ undo: "3fa81c20", fromDirectory: "/base" }, "set either"],
  [{ undo: "3fa81c20", to: "/copy" }, "cannot be combined"],
  [{ fromDirectory: "/base", path: "/srv/shop/a" }, "path needs to"],
  [{ undo: "3fa81c20" }, '"undo":"3fa81c20"'],
])("a restore of %j results in %s", async (request, text) => {
  const { agents, call } = await setUp();
  const started = await startRestore(agents.deps, await call(), { ...request, confirm: "shop" });
  expect(JSON.stringify(started)).toContain(text);
});

test("the backup alert waits for the end of a restore", async () => {
  const { agents, cluster, enable, restore } = await setUp();
  await enable();
  agents.pass(3 * 3_600_000);
  await agents.tick();
  const finding = async () =>
    (await readObservations(agents.cp, "prod", await cluster(), null))[0]?.findings.backup;
  const job = await restore();
  expect(await finding()).toBeNull();
  await agents.until(job);
  expect(await finding()).toMatchObject({ isActive: true });
});

test("status and doctor name a running restore, and advise no start", async () => {
  const { agents, site, restore } = await setUp();
  const job = await agents.until(await restore(), () => site.stopped.size === 2);
  const view = await readView(agents.deps, "prod", "shop");
  expect(view).toMatchObject({
    job: { id: job.id },
    why: expect.stringContaining("Restore of shop"),
  });
  const doctor = JSON.stringify(await agents.deps.preflights.check("prod", "shop"));
  expect(doctor).toContain(`mirrorfarm job ${job.id}`);
  expect(doctor).not.toContain("module start");
  await agents.until(job);
  expect(await readView(agents.deps, "prod", "shop")).not.toHaveProperty("job");
});

test("the module is started again if swapping in the restored data fails", async () => {
  const { agents, site, restore, discarded } = await setUp();
  site.orderResults["swap node1"] = "failed";
  expect((await agents.until(await restore())).state).toBe("failed");
  expect([...site.stopped, ...(await discarded())]).toEqual([]);
});

test.each([
  ["node1", 1, ["node2"]],
  ["node1", 2, []],
  ["node2", 1, []],
  ["node2", 2, ["node1"]],
  ["node2", 3, []],
])("a restore on %s after epoch %i discards the files of %j", async (node, epoch, nodes) => {
  const { agents, site, restore, discarded } = await setUp();
  const job = await agents.until(await restore(node), () => site.stopped.size > 0);
  site.epoch = epoch;
  expect((await agents.until(job)).state).toBe("done");
  expect(await discarded()).toEqual(nodes);
});

const NOT_LISTENING = { readiness: "NotReady" } as const;
const UNVERIFIED: Partial<ModuleReport> = {
  replication: {
    ...{ attached: true, lagMs: 1, backlogBytes: 0, resync: null, trees: ["/data"] },
    comparison: { running: null, last: null, dueAtMs: null, isUnverified: true },
  },
};

test.each([
  ["in sync", {}, {}, ["node2"]],
  ["resyncing", {}, { readiness: "Transient" }, []],
  ["waiting", { state: "ALONE" }, { state: "WAIT" }, []],
  ["unverified", UNVERIFIED, {}, []],
] as const)(
  "if the application is down and the secondary is %s, a restore discards only a covered copy",
  async (_, primary, secondary, nodes) => {
    const { agents, site, restore, discarded } = await setUp();
    site.overrideReport = (_, id) =>
      id === "node1" ? { ...NOT_LISTENING, ...primary } : secondary;
    await agents.tick();
    const job = await agents.until(await restore(), () => site.stopped.size > 0);
    site.overrideReport = () => ({});
    expect((await agents.until(job)).state).toBe("done");
    expect(await discarded()).toEqual(nodes);
  },
);

test("a checking dry run reaches the node, and stops nothing", async () => {
  const { agents, site, call } = await setUp();
  const request = { fromDirectory: "/base", confirm: "shop", dryRun: true, isCheck: true };
  const job = unwrap(await startRestore(agents.deps, await call(), request));
  expect((await agents.until(job)).state).toBe("done");
  expect(site.commands).toEqual(["fetch node1"]);
});

test("a restore on the secondary first makes it primary, so that it stops last", async () => {
  const { agents, site, restore } = await setUp();
  expect((await agents.until(await restore("node2"))).state).toBe("done");
  const roles = site.commands.filter((command) => /^(switchover|stop)/.test(command));
  expect(roles.slice(-2)).toEqual(["stop node1", "stop node2"]);
  expect(roles[0]).toMatch(/^switchover/);
});

test("--discard also applies to the other node", async () => {
  const { agents, call, discarded } = await setUp();
  const request = { fromDirectory: "/base", node: "node2", confirm: "shop", discard: true };
  await agents.until(unwrap(await startRestore(agents.deps, await call(), request)));
  expect(await discarded()).toEqual(["node1"]);
});

test("a restore with --discard succeeds while the other node is lost", async () => {
  const { agents, site, call, discarded } = await setUp();
  site.lostNode = "node2";
  agents.pass(60_000);
  await agents.tick();
  const request = { fromDirectory: "/base", confirm: "shop", discard: true };
  const job = await agents.until(unwrap(await startRestore(agents.deps, await call(), request)));
  expect([job.state, job.text, await discarded()]).toEqual(["done", expect.any(String), []]);
});

const DIVERGED = newProblem("diverged", "the copies have diverged", {
  moduleId: "shop",
  nodeId: "node2",
  peerId: "node1",
});

test("a restore in place is refused until an operator has chosen a history", async () => {
  const { agents, site, call, restore } = await setUp();
  site.overrideReport = () => ({ problems: [DIVERGED] });
  await agents.tick();
  await expect(restore()).rejects.toThrow("the copies have diverged");
  const copy = { backupId: "0123abcd", to: "/srv/copy", from: { url: "/backups", key: "key" } };
  expect((await startRestore(agents.deps, await call(), copy)).ok).toBe(true);
});

test("a divergence that appears during a restore is not discarded, and ends the wait", async () => {
  const { agents, site, restore, discarded } = await setUp();
  const job = await agents.until(await restore(), () => site.stopped.size > 0);
  site.overrideReport = ({ state }, nodeId) => ({
    problems: [DIVERGED],
    state: nodeId === "node2" && state !== "STOP" ? "WAIT" : state,
  });
  await agents.until(job, () => site.commands.includes("start node2"));
  expect(await discarded()).toEqual([]);
  expect((await agents.until(job)).text).toContain("the copies have diverged");
});

test("the secondary keeps its files if the restore's set is at risk", async () => {
  const { agents, site, restore, discarded } = await setUp();
  site.overrideNodeReport = ({ backupRuns }) => ({
    backupRuns: backupRuns?.map((run) => ({ ...run, isSetAtRisk: true })),
  });
  expect((await agents.until(await restore())).state).toBe("done");
  expect(await discarded()).toEqual([]);
});

test("a restore is refused while a node runs a release before 0.6.0", async () => {
  const { agents, site, restore } = await setUp();
  site.overrideNodeReport = (_, id) => (id === "node2" ? { agentVersion: "0.5.0" } : {});
  await agents.tick();
  await expect(restore()).rejects.toThrow("node2 runs Mirrorfarm 0.5.0");
});

async function loseNodeInSwap() {
  const { agents, site, restore } = await setUp();
  site.orderResults["swap node1"] = "running";
  const job = await agents.until(await restore(), () => site.commands.includes("swap node1"));
  site.lostNode = "node1";
  agents.pass(60_000);
  await agents.tick();
  return { agents, site, job };
}

test("a restore whose node stays lost in the swap fails, and warns of half restored files", async () => {
  const { agents, job } = await loseNodeInSwap();
  expect(await agents.until(job)).toMatchObject({
    state: "failed",
    text: expect.stringContaining(
      "node1 has stopped reporting, and its files may be half restored",
    ),
  });
});

test("a restore whose node returns after its peer was forced fails, and does not repeat the swap", async () => {
  const { agents, site, job } = await loseNodeInSwap();
  Object.assign(site, { primary: "node2", epoch: site.epoch + 1, lostNode: undefined });
  site.stopped.delete("node2");
  site.patchRuns?.delete("node1");
  expect(await agents.until(job)).toMatchObject({
    state: "failed",
    text: expect.stringContaining("node2 serves again, so the restore has ended"),
  });
  expect(site.commands.filter((command) => command === "swap node1")).toHaveLength(1);
});

test("a swap may take longer than an hour", async () => {
  const { agents, site, restore } = await setUp();
  site.orderResults["swap node1"] = "running";
  const job = await agents.until(await restore(), () => site.commands.includes("swap node1"));
  agents.pass(2 * 3_600_000);
  // A timeout is provisional at first.
  for (let ticks = 0; ticks < 40; ticks += 1) await agents.tick();
  const run = site.patchRuns?.get("node1") ?? assert.fail();
  site.patchRuns?.set("node1", { ...run, state: "done" });
  expect((await agents.until(job)).state).toBe("done");
});

test.each([
  ["a failback", { primary: "node2" }, "restored", "is Protected"],
  ["a forced promotion", { primary: "node2" }, "forced", "before it had the restored data"],
  ["a power cut", { isUnreachable: true }, "restored", "only node1 has the restored data"],
])("a restore's result accounts for %s during its resync", async (_, change, history, text) => {
  const { agents, site, restore } = await setUp();
  let copyHistoryId = "restored";
  site.overrideReport = ({ quorum }) => ({ quorum: quorum && { ...quorum, copyHistoryId } });
  const job = await agents.until(await restore(), () => site.commands.includes("start node2"));
  Object.assign(site, change);
  copyHistoryId = history;
  expect((await agents.until(job)).text).toContain(text);
});
