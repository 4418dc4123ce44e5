/** Tests job failures with fake agents. test/system/operations/jobs.test.ts uses real ones. */

import { marked } from "marked";
import { describe, expect, test } from "vitest";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ApiFailure } from "#model/contract/errors.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { LastComparison } from "#model/contract/status/comparison.ts";
import { drillReport } from "#model/jobs/drill-report.ts";
import { textOf } from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import type { Result } from "#model/shared/result.ts";
import { pendingCommands } from "../../state/commands/operations.ts";
import { StoreError } from "../../state/ports.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { storePiece } from "../../state/uploads/archive-pieces.ts";
import { FAILED_START, type Site, shopArchive, TestAgents } from "../../testing/test-agents.ts";
import { PROBED } from "../../testing/test-report.ts";
import { putCluster } from "../configuration/configure.ts";
import { listMarkers } from "./engine/job-store.ts";
import { startJob } from "./engine/start-job.ts";
import { drainPlan } from "./kinds/drain/drain.ts";
import { drillPlan } from "./kinds/drill/drill.ts";
import { rolloutPlan } from "./kinds/rollout/rollout.ts";

const JOB_REQUEST = { subject: "shop", actor: "person:ann", key: "key", dryRun: false };

function started(result: Result<Job, ApiFailure>): Job {
  if (!result.ok) throw new Error(result.error.message);
  return result.value;
}

async function setUpSite() {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const drill = (options: { verify?: boolean } = { verify: true }, key = "key") =>
    startJob(agents.deps, { ...JOB_REQUEST, key, kind: "drill", clusterId: "prod" }, () =>
      drillPlan(agents.deps, "prod", "shop", options),
    );
  return { agents, site, drill };
}

test("a command names the job that has sent it", async () => {
  const { agents, site, drill } = await setUpSite();
  site.isUnreachable = true;
  const { id } = started(await drill());
  await agents.tick();
  expect(await pendingCommands(agents.cp, "prod", "node1")).toMatchObject([
    { kind: "switchover", job: { id, title: "Failover test of shop" } },
  ]);
});

describe("drill", () => {
  test("with the driver none, is refused only if health checks reach some node and miss another", async () => {
    const { agents, site, drill } = await setUpSite();
    await putCluster(agents.cp, "prod", { addressDriver: "none" }, "test");
    const drillIfChecked = async (...reached: string[]) => {
      site.overrideReport = (_, nodeId) => ({
        balancerProbes: reached.includes(nodeId) ? PROBED : { port: 9010, silentMs: 91_000 },
      });
      await agents.act();
      return drill();
    };
    expect(await drillIfChecked("node1")).toMatchObject({
      error: { message: expect.stringContaining("do not reach port 9010 of node2") },
    });
    expect(started(await drillIfChecked()).state).toBe("running");
  });

  const comparing =
    (site: Site, outcome: LastComparison["outcome"], text: string): Site["overrideReport"] =>
    ({ replication }) => {
      const { comparisonId: id } = site;
      if (id === null || replication === null) return {};
      const last = { id, endedAtMs: 0, outcome, text, result: null, isMended: false };
      return {
        replication: { ...replication, comparison: { running: null, last, dueAtMs: null } },
      };
    };

  test("runs each command once, and its report lists the skipped checks", async () => {
    const { agents, site, drill } = await setUpSite();
    const first = started(await drill({ verify: false }));
    expect(started(await drill({ verify: false })).id).toBe(first.id);
    expect(await drill({ verify: false }, "other")).toMatchObject({ error: { code: "conflict" } });
    const job = await agents.until(first);
    expect(site.commands).toEqual(["switchover node1", "switchover node2"]);
    expect(drillReport(job)).toMatch(/Passed.*The copies were not compared.*not measured/s);
    await agents.tick();
    expect(await listMarkers(agents.cp)).toEqual([]);
  });

  test.each<[string, Partial<ModuleReport>]>([
    ["not in sync", { state: "WAIT" }],
    ["in maintenance", { maintenance: { untilMs: 2e12, by: "ann", reason: "" } }],
    ["short of disk", { preflight: [{ subject: "disk", outcome: "red", text: "full" }] }],
  ])("is refused while the secondary is %s", async (_name, change) => {
    const { agents, site, drill } = await setUpSite();
    site.overrideReport = (_module, nodeId) => (nodeId === "node2" ? change : {});
    await agents.tick();
    expect(await drill()).toMatchObject({ error: { code: "refused" } });
    await agents.tick();
    expect(site.commands).toEqual([]);
  });

  test("waits for the new primary's first probe, and switches back if it fails", async () => {
    const { agents, site, drill } = await setUpSite();
    let probes: ModuleReport["probes"] = [];
    site.overrideReport = () => (site.primary === "node2" ? { probes } : {});
    const first = started(await drill({ verify: false }));
    for (let ticks = 0; ticks < 60; ticks += 1) await agents.tick();
    expect(site.commands).toEqual(["switchover node1"]);
    probes = [{ target: "node2", outcome: "failed", text: "cannot connect" }];
    const job = await agents.until(first);
    expect([job.state, site.primary]).toEqual(["failed", "node1"]);
    expect(job.text).toContain("cannot connect");
  });

  test("switches back if the virtual IP does not move", async () => {
    const { agents, site, drill } = await setUpSite();
    site.overrideReport = ({ vips }, nodeId) => ({
      vips: vips.map((vip) => ({ ...vip, present: nodeId === "node1" })),
    });
    const job = await agents.until(started(await drill()));
    expect(job.state).toBe("failed");
    expect(job.text).toMatch(/address on node2" failed.*node1 still has.*running on node1/);
    expect(site.primary).toBe("node1");
  });

  test.each([
    ["different", "failed"],
    ["unknown", "unknown"],
  ] as const)(
    "a comparison result %s ends it as %s, with markup escaped",
    async (outcome, state) => {
      const { agents, site, drill } = await setUpSite();
      site.overrideReport = comparing(site, outcome, "<img src=x> | [a](b)\n# c");
      const job = await agents.until(started(await drill()));
      expect(job.state).toBe(state);
      const html = await marked(drillReport(job));
      expect(html).toContain("&lt;img src=x&gt; | [a](b)");
      expect(html).not.toMatch(/<img|<a |<strong>Passed/);
    },
  );

  test("ends as unknown if the nodes stop reporting", async () => {
    const { agents, site, drill } = await setUpSite();
    const first = started(await drill());
    site.isUnreachable = true;
    expect((await agents.until(first)).state).toBe("unknown");
  });

  test("does not switch again after a long outage of the control plane", async () => {
    const { agents, site, drill } = await setUpSite();
    const first = started(await drill());
    await agents.tick();
    agents.pass(3_600_000);
    const job = await agents.until(first);
    expect(site.commands).toEqual(["switchover node1"]);
    expect(job.state).toBe("unknown");
    expect(job.text).toMatch(/unavailable for 60 min.*node2 is primary/);
  });
});

test("a drain is refused while the secondary cannot take over", async () => {
  const { agents, site } = await setUpSite();
  site.overrideReport = (_module, nodeId) => ({ state: nodeId === "node1" ? "ALONE" : "WAIT" });
  await agents.tick();
  const plan = await drainPlan(agents.deps, "drain", "prod", "node1");
  expect(plan).toMatchObject({ error: { message: expect.stringContaining("Unprotected") } });
});

test("no drill or drain moves a primary to a drained node", async () => {
  const { agents, drill } = await setUpSite();
  const start = (kind: "drain" | "undrain", subject: string) =>
    startJob(agents.deps, { ...JOB_REQUEST, kind, subject, clusterId: "prod" }, () =>
      drainPlan(agents.deps, kind, "prod", subject),
    );
  await agents.until(started(await start("drain", "node1")));
  const refusal = { error: { message: "cannot switch over to node1: it is drained" } };
  expect([await start("drain", "node2"), await drill({})]).toMatchObject([refusal, refusal]);
  await agents.until(started(await start("undrain", "node1")));
  expect((await drill({})).ok).toBe(true);
});

describe("rollout", () => {
  async function setUp(archive = shopArchive("new", "vip=10.9.9.9\nport=99"), count = 3) {
    const agents = new TestAgents();
    const a = await agents.addSite("a", "vip=10.0.0.1\nport=81");
    const b = await agents.addSite("b", "vip=10.0.0.2");
    const c = await agents.addSite("c", "vip=10.0.0.3");
    const pieces = [await storePiece(agents.cp.blobs, "a", await archive)];
    const request = {
      module: "shop",
      clusters: ["a", "b", "c"].slice(0, count),
      pieces,
      batch: 1,
      watchMs: 60_000,
    };
    const rollOut = (key = "key") =>
      startJob(agents.deps, { ...JOB_REQUEST, key, kind: "rollout" }, () =>
        rolloutPlan(agents.deps, request, JOB_REQUEST.actor),
      );
    const versions = () => [a, b, c].map(({ version }) => version);
    return { agents, a, b, c, rollOut, versions };
  }
  const isWatching = (index: number) => (job: Job) =>
    job.tasks[index]?.steps[2]?.state === "running";

  test("updates the canary first, and every cluster keeps its values and defaults", async () => {
    const { agents, b, rollOut, versions } = await setUp();
    const first = started(await rollOut());
    expect(await rollOut("other")).toMatchObject({ error: { code: "conflict" } });
    await agents.until(first, isWatching(0));
    expect(versions()).toEqual([2, 1, 1]);
    expect(await agents.until(first)).toMatchObject({ state: "done" });
    expect(versions()).toEqual([2, 2, 2]);
    expect(b.commands).toEqual(["stop node2", "stop node1", "start node2", "start node1"]);
    for (const [id, expected] of [
      ["a", /"10\.0\.0\.1".*"81"/s],
      ["b", /"10\.0\.0\.2".*"80"/s],
    ] as const) {
      const sha256 = (await agents.cp.clusters.read(EVERYWHERE, id))?.value.modules[0]?.sha256;
      const files = await readModuleArchive(
        (await agents.cp.blobs.get(sha256 ?? "")) ?? Buffer.of(),
      );
      expect(files.ok && textOf(files.value, "conf/userconfig.xml")).toMatch(expected);
    }
  });

  test("stops and rolls back in the cluster that fails, and a second rollout completes the change", async () => {
    const { agents, a, b, rollOut, versions } = await setUp();
    const first = started(await rollOut());
    await agents.until(first, isWatching(1));
    b.overrideReport = () => (b.version === 2 ? FAILED_START : {});
    const job = await agents.until(first);
    expect(job.tasks.map(({ state }) => state)).toEqual(["done", "failed", "skipped"]);
    expect(job.text).toMatch(/^1 of 3 .*b: .*start_prim exited 3.*Rolled back to version 1/);
    expect(versions()).toEqual([2, 1, 1]);
    a.commands.length = 0;
    expect((await agents.until(started(await rollOut("again")))).state).toBe("done");
    expect([versions(), a.commands]).toEqual([[2, 3, 2], []]);
  });

  test("fails if a checker restarts the application between two health checks", async () => {
    const { agents, rollOut, versions } = await setUp();
    const first = await agents.until(started(await rollOut()), isWatching(0));
    await agents.tick();
    await agents.cp.events.emit("a", {
      kind: "actionTaken",
      severity: "E",
      moduleId: "shop",
      text: "restart",
    });
    expect((await agents.until(first)).state).toBe("failed");
    expect(versions()).toEqual([1, 1, 1]);
  });

  test.each([
    ["keeps a lone primary running", {}, 2, "Not rolled back: node1 is the only serving node"],
    ["rolls back a lone primary whose application is down", FAILED_START, 1, "start_prim exited 3"],
  ])("%s", async (_name, health, version, text) => {
    const { agents, a, rollOut } = await setUp();
    const first = await agents.until(started(await rollOut()), isWatching(0));
    a.overrideReport = (_module, nodeId) => {
      if (a.version === 1) return {};
      return nodeId === "node1" ? { state: "ALONE", ...health } : { state: "STOP" };
    };
    const job = await agents.until(first);
    expect([job.state, a.version]).toEqual(["failed", version]);
    expect(job.text).toContain(text);
  });

  test("skips an unreachable cluster and ends as incomplete", async () => {
    const { agents, b, rollOut, versions } = await setUp();
    b.isUnreachable = true;
    const job = await agents.until(started(await rollOut()));
    expect([job.state, job.text]).toEqual(["incomplete", "2 of 3 clusters updated, 1 skipped."]);
    expect(versions()).toEqual([2, 1, 2]);
  });

  test("stops if the canary degrades later", async () => {
    const { agents, a, rollOut, versions } = await setUp();
    const first = await agents.until(started(await rollOut()), isWatching(1));
    a.overrideReport = () => FAILED_START;
    expect((await agents.until(first)).text).toContain("Stopped: on the canary a, shop is Down");
    expect(versions()).toEqual([2, 2, 1]);
  });

  test("survives a restart of the control plane, when all nodes seem silent", async () => {
    const { agents, rollOut } = await setUp();
    const first = await agents.until(started(await rollOut()), isWatching(0));
    agents.pass(300_000);
    expect((await agents.until(first)).state).toBe("done");
  });

  test("survives a crash before any one of its writes", async () => {
    for (let crashAt = 1; crashAt <= 16; crashAt += 1) {
      const { agents, a, rollOut } = await setUp(undefined, 1);
      for (const unused of ["b", "c"]) agents.sites.delete(unused);
      const { records } = agents.cp;
      const { write } = records;
      let writes = 0;
      records.write = (key, ...rest) => {
        const isOfJob = /^(jobs|clusters|operations|wanted|activity)\//.test(key.partition);
        const isReport = () => new Error().stack?.includes("saveResult");
        if (!isOfJob || isReport() || ++writes !== crashAt + 1) return write(key, ...rest);
        throw new StoreError("notApplied", "crash");
      };
      const first = started(await rollOut().catch(() => rollOut()));
      expect((await agents.until(first)).state, `write ${crashAt}`).toBe("done");
      expect([a.version, a.commands.length], `write ${crashAt}`).toEqual([2, 4]);
    }
  });

  test("refuses a version that would change a site's virtual IP", async () => {
    const { rollOut } = await setUp(shopArchive("new", "", "10.9.9.9"));
    const message = expect.stringContaining("added: virtual IP 10.9.9.9");
    expect(await rollOut()).toMatchObject({ error: { code: "refused", message } });
  });
});
