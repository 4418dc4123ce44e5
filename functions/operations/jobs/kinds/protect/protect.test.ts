import { beforeEach, expect, test } from "vitest";
import { AGENT_CAPABILITIES } from "#model/contract/agent/capabilities.ts";
import type { Job, StepKind } from "#model/contract/jobs/jobs.ts";
import { ok } from "#model/shared/result.ts";
import { SHOP_PLAN } from "#model/testing/protection-plan.ts";
import { changeCluster } from "../../../../state/change-cluster.ts";
import { newestOf } from "../../../../state/versions/version-history.ts";
import { TestProtect } from "../../../../testing/test-protect.ts";
import { installDraft } from "../../../drafts/drafts.ts";
import { cancelProtect } from "./start-protect.ts";

const UNTIL_RESYNC = ["record node1", "prepare node2", "start node1", "start node2"];
const ROLLBACK = ["stop node2", "handback node1", "restore node1", "disable node2"];

let site: TestProtect;
beforeEach(async () => {
  site = await TestProtect.open();
});

const modules = async (): Promise<string[]> => (await site.cluster()).modules.map(({ id }) => id);
const run = async (): Promise<Job> => site.until(await site.start());
const isAt = (kind: StepKind) => (job: Job) =>
  job.tasks[0]?.steps.find(({ state }) => state === "running")?.kind === kind;
const cancel = ({ id }: Job) => site.answering(cancelProtect(site.deps, "prod", id, "person:bob"));

async function untilResync(timeoutMs?: number): Promise<Job> {
  site.canResync = false;
  return await site.until(await site.start({ timeoutMs }), isAt("protected"));
}

test("the primary starts before the standby, and the job ends when the module is Protected", async () => {
  expect(await run()).toMatchObject({
    state: "done",
    text: "shop is Protected on node1 and node2.",
  });
  expect(site.actions).toEqual(UNTIL_RESYNC);
  await expect(site.start()).rejects.toThrow("module shop already exists");
});

test("a dry run changes nothing", async () => {
  expect((await site.start({ dryRun: true })).state).toBe("planned");
  expect([await site.tick(), site.actions, await modules()]).toEqual([false, [], []]);
});

test.each([
  ["node2 lacks shop", { blockers: [{ code: "x", text: "node2 lacks shop", remedy: "" }] }],
  ["cannot create shop", { values: { ...SHOP_PLAN.values, vip: "nowhere!" } }],
  ["node3 is not a node", { standby: "node3" }],
  ["invalid plan", { accounts: SHOP_PLAN.accounts.map((one) => ({ ...one, name: "--root" })) }],
])("a plan is refused with '%s' before any node is changed", async (message, change) => {
  await expect(site.start({ plan: { ...SHOP_PLAN, ...change } })).rejects.toThrow(message);
  expect(site.actions).toEqual([]);
});

test("if the accounts cannot be aligned, only the standby is restored", async () => {
  site.errors.set("prepare node2", "gid 120 belongs to cron");
  const { state, text } = await run();
  expect(state).toBe("failed");
  expect(text).toMatch(/gid 120 belongs to cron.*On node1: The application was not stopped/);
  expect(site.actions).toEqual(["record node1", "prepare node2", "restore node2"]);
});

test("if the application does not start, both nodes run it as before", async () => {
  site.errors.set("start node1", "start_prim exited 1");
  expect((await run()).text).toContain("start_prim exited 1");
  expect(site.actions.slice(2)).toEqual([
    "start node1",
    "handback node1",
    "restore node1",
    "restore node2",
  ]);
  expect(await modules()).toEqual([]);
});

test("a start that a failover rule blocks is rolled back without waiting for the time limit", async () => {
  site.blocker = "rule interface_failure";
  expect((await run()).text).toContain("failed: node1 is blocked: rule interface_failure");
  expect(site.actions).toContain("restore node1");
});

test("a cancelled job stops the standby before the removal, and disables its copy", async () => {
  const job = await untilResync();
  await cancel(job);
  expect((await site.until(job)).text).toContain("cancelled by bob");
  expect(site.actions).toEqual([...UNTIL_RESYNC, ...ROLLBACK]);
  expect(await modules()).toEqual([]);
  expect(await cancel(job)).toMatchObject({ error: { code: "conflict" } });
});

test("a job that runs out of time rolls back", async () => {
  expect((await site.until(await untilResync(600_000))).text).toContain("within 600 s");
  expect(site.actions.slice(4)).toEqual(ROLLBACK);
});

test("a lost standby does not keep the application from running as before", async () => {
  const job = await untilResync();
  site.silent.add("node2");
  expect((await site.until(job)).text).toMatch(/On node1: restore.*Disable the units there/);
  expect(await modules()).toEqual([]);
});

test("a control plane outage during the resync does not roll back", async () => {
  const job = await untilResync();
  site.pass(3_600_000);
  await site.act();
  await site.tick();
  site.canResync = true;
  expect((await site.until(job)).state).toBe("done");
});

test("after a failover, the rollback first returns the newest data to the original node", async () => {
  const job = await untilResync();
  site.promote("node2");
  await site.act();
  await cancel(job);
  await site.until(job, isAt("recall"));
  site.canResync = true;
  await site.until(job);
  expect(site.actions.slice(4)).toEqual(["switchover node2", ...ROLLBACK]);
});

test("if the original node stays outdated after a failover, the module stays", async () => {
  const job = await untilResync();
  site.promote("node2");
  site.silent.add("node1");
  expect((await site.until(job)).text).toMatch(/shop stays installed.*node2 took over/);
  expect([site.actions, await modules()]).toEqual([UNTIL_RESYNC, ["shop"]]);
});

test("a repetition starts a new data history, whichever node was primary before", async () => {
  site.promote("node2", ["node1", "node2"]);
  await site.act();
  site.errors.set("force-primary node1", "start_prim exited 1");
  expect((await run()).text).toContain("On node1: restore");
  site.errors.clear();
  expect((await run()).state).toBe("done");
  expect(site.actions.slice(-2)).toEqual(["force-primary node1", "start node2"]);
});

test("a module of the same name that a user installs meanwhile is not removed", async () => {
  const job = await site.start();
  const target = { ...site.deps, cluster: await site.cluster(), moduleId: "shop" };
  const values = { ...SHOP_PLAN.values, start_timeout: "11m" };
  const draft = { base: { template: "mirror" }, values };
  expect((await installDraft(target, draft, "person:ann")).ok).toBe(true);
  expect((await site.until(job)).text).toContain("another module named shop");
  expect(await modules()).toEqual(["shop"]);
});

async function install(moduleId: string, values: Record<string, string>): Promise<void> {
  const target = { ...site.deps, cluster: await site.cluster(), moduleId };
  const draft = { base: { template: "mirror" }, values: { ...SHOP_PLAN.values, ...values } };
  expect(await installDraft(target, draft, "person:bob")).toMatchObject({ ok: true });
}

test("a plan is refused if another module has taken its unit since", async () => {
  await install("other", { directories: "/srv/other", vip: "" });
  await expect(site.start()).rejects.toThrow("other already controls shop.service");
});

test("if a user has changed the module during the job, a rollback leaves it running", async () => {
  const job = await untilResync();
  await install("shop", { directories: "/var/lib/shop,/srv/uploads" });
  const cluster = await site.cluster();
  const newest = cluster.modules.map((entry) => newestOf(cluster, entry));
  await changeCluster(site.cp, "prod", () => ok({ ...cluster, modules: newest }));
  await cancel(job);
  expect((await site.until(job)).text).toMatch(/shop stays installed.*changed by bob/);
  expect([site.actions, await modules()]).toEqual([UNTIL_RESYNC, ["shop"]]);
});

test("a takeover that the witness has not recorded yet keeps the module", async () => {
  const job = await untilResync();
  site.isWitnessCurrent = false;
  site.promote("node2");
  await site.act();
  await cancel(job);
  expect((await site.until(job)).text).toMatch(/shop stays installed.*node2 took over/);
  expect([site.actions, await modules()]).toEqual([UNTIL_RESYNC, ["shop"]]);
});

test.each([
  ["recall", "node1"],
  ["restore", "node1"],
  ["release", "node2"],
] as const)("a rollback continues after a control plane outage at %s", async (kind, node) => {
  const job = await untilResync();
  site.silent.add(node);
  site.pass(40_000);
  await cancel(job);
  if (kind === "restore") site.silent.clear();
  site.pending.add(kind === "release" ? "disable node2" : "restore node1");
  await site.until(job, isAt(kind));
  site.pass(3_600_000);
  await site.tick();
  site.silent.clear();
  site.pending.clear();
  expect((await site.until(job)).text).toMatch(/On node1: restore.*On node2: disable/);
});

test("the module stays while the primary sees a standby that the control plane has lost", async () => {
  const job = await untilResync();
  site.silent.add("node2");
  site.pending.add("handback node1");
  expect((await site.until(job)).text).toContain("shop stays installed");
  expect(await modules()).toEqual(["shop"]);
});

test("after a failover during the job, the new secondary rehearses", async () => {
  site.capabilities = [...AGENT_CAPABILITIES, "rehearsal"];
  await site.act();
  const job = await untilResync();
  site.promote("node2", ["node1", "node2"]);
  const { tasks } = await site.until(job);
  expect(site.actions.filter((action) => action.startsWith("rehearse"))).toEqual([
    "rehearse node1",
  ]);
  expect(tasks[0]?.steps.at(-1)).toMatchObject({ kind: "rehearse", node: "node1", state: "done" });
});

test("the progress names a node that has stopped reporting, before the job gives up", async () => {
  const job = await untilResync();
  site.silent.add("node1");
  const running = ({ tasks }: Job) => tasks[0]?.steps.find(({ state }) => state === "running");
  const waiting = await site.until(job, (one) => running(one)?.provisionalSinceMs !== undefined);
  expect(running(waiting)?.text).toMatch(/node1.*not report/);
});
