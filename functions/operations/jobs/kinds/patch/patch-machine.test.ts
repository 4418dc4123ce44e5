/** Tests the patch of a machine with fake agents. test/system/systemd/machine uses real packages. */

import { assert, expect, test } from "vitest";
import type { Job, PatchRequest } from "#model/contract/jobs/jobs.ts";
import { ok } from "#model/shared/result.ts";
import { changeCluster } from "../../../../state/change-cluster.ts";
import { TestAgents } from "../../../../testing/test-agents.ts";
import { jobs } from "../../engine/job-store.ts";
import { startJob } from "../../engine/start-job.ts";
import { PATCHES, patchPlan } from "./patch.ts";
import { wayBack } from "./plan-machines.ts";

const JOB_REQUEST = {
  kind: "patch",
  subject: "prod",
  actor: "person:ann",
  key: "key",
  dryRun: false,
} as const;
const CHANGE = [
  "download shop node1",
  "rehearse shop node2",
  "upgrade shop node1",
  "confirm shop node1",
];

async function setUp(capabilities = ["patch", "machinePatch"]) {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const other = await agents.addSite("other", "vip=10.0.0.50");
  for (const one of [site, other]) {
    one.overrideReport = ({ state }) => ({
      machine: { image: "/root.img", isRunning: state === "PRIM" },
    });
    one.overrideNodeReport = () => ({ capabilities });
  }
  await agents.act();
  const start = async (request: Partial<PatchRequest> = {}): Promise<Job> => {
    const plan = () => patchPlan(agents.deps, { clusters: ["prod", "other"], ...request });
    const job = await startJob(agents.deps, JOB_REQUEST, plan);
    if (!job.ok) throw new Error(job.error.message);
    return job.value;
  };
  const until = (job: Job, isReached?: (job: Job) => boolean) =>
    agents.answering(agents.until(job, isReached));
  const run = async (request?: Partial<PatchRequest>) => until(await start(request));
  const inside = () => site.commands.filter((command) => command.includes(" shop "));
  return { agents, site, other, start, until, run, inside };
}

test("the machine changes before the nodes, and restarts after their switchover", async () => {
  const { site, other, run, inside } = await setUp();
  expect(await run()).toMatchObject({ state: "done", text: "2 of 2 clusters patched." });
  expect(inside()).toEqual([...CHANGE, "reboot shop node2", "confirm shop node2"]);
  expect(site.commands.indexOf("confirm shop node1")).toBeLessThan(
    site.commands.indexOf("upgrade node2"),
  );
  expect(other.commands).toEqual(site.commands);
  expect(site.restarts).toEqual(["auto"]);
});

test("a machine that is up to date is left alone", async () => {
  const { site, run } = await setUp();
  site.orderResults["download shop node1"] = "skipped";
  expect((await run({ only: "machines" })).text).toBe("1 of 2 clusters patched, 1 unchanged.");
  expect(site.commands).toEqual(["download shop node1"]);
});

test.for(["failed", "skipped"] as const)(
  "a rehearsal that has %s changes nothing",
  async (result) => {
    const { site, other, run, inside } = await setUp();
    site.orderResults["rehearse shop node2"] = result;
    const { state, text } = await run();
    expect([state, inside(), other.commands]).toEqual(["failed", CHANGE.slice(0, 2), []]);
    expect(text).toContain("--no-rehearsal");
    expect(text).not.toContain("undo");
  },
);

test.for(["upgrade shop node1", "confirm shop node1", "confirm shop node2"])(
  "a failed %s stops the fleet, and prints the way back",
  async (order) => {
    const { site, other, run } = await setUp();
    site.orderResults[order] = "failed";
    const { state, text } = await run();
    expect([state, site.commands.at(-1), other.commands]).toEqual(["failed", order, []]);
    expect(text).toMatch(/mirrorfarm shell shop -- \S+undo on the serving node.$/);
  },
);

test.for([
  [undefined, /backup restore shop --id 0123abcd$/],
  [10_000, /backup restore shop --at 20\S+Z$/],
] as const)("the way back names a backup from before the change (%s)", async ([every, advice]) => {
  const { agents, site, run } = await setUp();
  const atMs = agents.cp.clock.nowMs();
  const settings = {
    moduleId: "shop",
    repository: { url: "/backups", key: "key" },
    everyMs: 86_400_000,
  };
  const backups = [
    { ...settings, keep: "last=1", isAppendOnly: false, enabledAtMs: atMs, archiveEveryMs: every },
  ];
  await changeCluster(agents.cp, "prod", (cluster) => ok({ ...cluster, backups } as never));
  const last = { id: "0123abcd", atMs, takenOn: "node1", bytes: 1, addedBytes: 1 };
  const facts = { enabledAtMs: atMs, last, attempt: null, verification: null };
  site.overrideReport = ({ state }) => ({
    machine: { image: "/root.img", isRunning: state === "PRIM" },
    backup: { ...facts, archived: { atMs: agents.cp.clock.nowMs() } },
  });
  site.orderResults["confirm shop node1"] = "failed";
  expect((await run()).text).toMatch(advice);
});

test("the way back says that an interrupted script may have run in part", async () => {
  const { site, run } = await setUp();
  site.orderResults["upgrade shop node1"] = "failed";
  const { text } = await run({ module: "shop", packages: ["shop"], script: "migrate" });
  expect(text).toMatch(/may have run in part: repeat the command.*undo/);
});

test("a failover during the change fails the job", async () => {
  const { site, start, until } = await setUp();
  site.orderResults["upgrade shop node1"] = "running";
  const job = await until(await start(), () => site.commands.includes("upgrade shop node1"));
  Object.assign(site, { primary: "node2", epoch: 2 });
  expect((await until(job)).text).toMatch(/shop has left node1.*undo/);
});

test("a cancelled job still checks the change that it has begun", async () => {
  const { agents, site, start, until, inside } = await setUp();
  const job = await until(await start(), () => site.commands.includes("upgrade shop node1"));
  await jobs(agents.cp).change(PATCHES, job.id, (now) =>
    ok({ ...(now ?? job), stopReason: "cancelled" }),
  );
  expect((await until(job)).tasks[0]?.text).toContain("Upgraded: the machine shop");
  expect(inside()).toEqual(CHANGE);
});

test("a window that closes during the change prevents the machine's restart", async () => {
  const { agents, site, start, until } = await setUp();
  const started = await start({ only: "machines" });
  const job = await until(started, () => site.commands.includes("upgrade shop node1"));
  await jobs(agents.cp).change(PATCHES, job.id, (now) =>
    ok({
      ...(now ?? job),
      tasks: (now ?? job).tasks.map((task) => ({ ...task, windowEndsAtMs: 1 })),
    }),
  );
  await until(job);
  expect(site.restarts).toEqual(["never"]);
});

test("a change that no node has begun prints no way back", async () => {
  const job = await (await setUp()).run();
  const [task] = job.tasks;
  assert(task !== undefined);
  const steps = task.steps.map((step) =>
    step.kind === "upgrade" ? { ...step, state: "failed" as const, node: undefined } : step,
  );
  expect(wayBack(job, { ...task, state: "failed", steps })).toBe("");
});

test("a delivery reaches only the machine, and its script stays out of the job", async () => {
  const { site, run } = await setUp();
  const change = { packages: ["shop=2"], script: "login hunter2" };
  const job = await run({ module: "shop", rehearse: false, ...change });
  expect(site.commands).toEqual(
    ["download", "upgrade", "confirm", "reboot", "confirm"].map((one) => `${one} shop node1`),
  );
  expect(site.changes[1]).toEqual(change);
  expect(JSON.stringify(job)).not.toContain("hunter2");
});

test.for([
  [{ packages: ["shop"] }, "need a machine's module"],
  [{ module: "web", script: "true" }, "there is no machine web"],
] as [Partial<PatchRequest>, string][])("%j is refused", async ([request, error]) => {
  await expect((await setUp()).start(request)).rejects.toThrow(error);
});

test("agents of 0.6.0 patch their nodes only on request", async () => {
  const { start, run, inside } = await setUp(["patch"]);
  await expect(start()).rejects.toThrow("--only nodes");
  expect([(await run({ only: "nodes" })).state, inside()]).toEqual(["done", []]);
});
