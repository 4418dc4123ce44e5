/** Upgrades of fake nodes. test/system/operations/fleet-upgrade.test.ts uses real ones. */

import { describe, expect, test } from "vitest";
import type { Job, UpgradeRequest } from "#model/contract/jobs/jobs.ts";
import { earlierTemplateOf } from "#model/module-file/earlier-templates.ts";
import { textOf, valuesOf, withText } from "#model/module-file/module-parameters.ts";
import { secretsOf } from "#model/module-file/secrets-file.ts";
import { assert } from "#model/shared/assert.ts";
import { ok } from "#model/shared/result.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { changeCluster } from "../../../../state/change-cluster.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { HAS_HISTORY } from "../../../../testing/released-templates.ts";
import {
  DATABASE,
  type OldCluster,
  OldFleet,
  type OldModule,
} from "../../../../testing/test-upgrade.ts";
import { putCluster } from "../../../configuration/configure.ts";
import { storedFiles } from "../../../versions/stored-files.ts";
import { readViews } from "../../engine/job-deps.ts";
import { jobs } from "../../engine/job-store.ts";
import { step } from "../../engine/plan.ts";
import { startJob } from "../../engine/start-job.ts";
import { installVersion } from "../rollout/install-version.ts";
import { UPGRADES, upgradePlan } from "./upgrade.ts";

const PACKAGES = ["package node2", "package node1"];
const nodeWork = (node: string): string[] =>
  ["stop db", "restart", "install db", "start db"].map((verb) => `${verb} ${node}`);
const switchovers = ({ log }: OldCluster): string[] =>
  log.filter((line) => /^(switchover|INTERRUPT)/.test(line));

async function setUp(modules?: Record<string, OldModule>) {
  const fleet = new OldFleet();
  const prod = await fleet.add("prod", modules);
  let key = 0;
  const start = async (request: Partial<UpgradeRequest> = {}): Promise<Job> => {
    const call = {
      kind: "upgrade",
      subject: "prod",
      actor: "person:ann",
      key: `${key++}`,
    } as const;
    const body = { clusters: [...fleet.clusters.keys()], ...request };
    const job = await startJob(fleet.deps, { ...call, dryRun: body.dryRun ?? false }, () =>
      upgradePlan(fleet.deps, body),
    );
    if (!job.ok) throw new Error(job.error.message);
    return job.value;
  };
  const run = async (request?: Partial<UpgradeRequest>): Promise<Job> =>
    fleet.until(await start(request));
  const entries = async () =>
    (await fleet.cp.clusters.read(EVERYWHERE, "prod"))?.value.modules ?? [];
  const activeFiles = async () =>
    (await storedFiles(fleet.cp, (await entries())[0]?.sha256 ?? "")) ?? [];
  const healths = async () => (await readViews(fleet.deps, "prod")).map(({ health }) => health);
  return { fleet, prod, start, run, entries, activeFiles, healths };
}

describe.runIf(HAS_HISTORY)("an upgrade from 0.6.0 (needs the Git history)", () => {
  test("changes the secondary, rehearses, switches over once, and keeps the values", async () => {
    const values = { ...DATABASE.values, certificate: "KEY" };
    const { prod, run, entries, activeFiles } = await setUp({ db: { ...DATABASE, values } });
    expect(await run()).toMatchObject({ state: "done", text: "1 of 1 clusters upgraded." });
    expect((await run()).text).toBe("0 of 1 clusters upgraded, 1 unchanged.");
    expect(prod.log).toEqual([
      ...PACKAGES,
      ...nodeWork("node2"),
      "rehearse db node2",
      "switchover db node2",
      ...nodeWork("node1"),
    ]);
    const files = await activeFiles();
    expect([earlierTemplateOf(files, "db"), textOf(files, "conf/template")]).toEqual([
      undefined,
      "postgresql",
    ]);
    expect(Object.fromEntries(unwrap(valuesOf(files)))).toEqual({
      ...values,
      certificate: expect.stringContaining("[secret "),
    });
    expect(secretsOf(files).get("certificate")).toBe("KEY");
    expect((await entries()).map(({ id }) => id)).toEqual(["db"]);
  });

  test("changes nothing when it is repeated, or in a dry run", async () => {
    const { fleet, prod, start, run } = await setUp();
    const version = async () => (await fleet.cp.clusters.read(EVERYWHERE, "prod"))?.version;
    const before = await version();
    const planned = await start({ dryRun: true });
    expect(planned.tasks[0]?.steps.filter(({ kind }) => kind === "switch")).toHaveLength(1);
    expect([prod.log, await version()]).toEqual([[], before]);
    await run();
    const after = [[...prod.log], await version()];
    expect((await run()).tasks[0]).toMatchObject({
      state: "done",
      text: `Up to date with ${fleet.version}.`,
    });
    expect([prod.log, await version()]).toEqual(after);
  });

  test("reports an edited module and leaves its version, although it has the template's mark", async () => {
    const edit: OldModule["edit"] = (files) =>
      withText(files, "bin/application.sh", `${textOf(files, "bin/application.sh")}# mine\n`);
    const { prod, run, entries } = await setUp({ db: { ...DATABASE, edit } });
    const job = await run();
    expect(job).toMatchObject({ state: "done", text: expect.stringContaining("pending in 1") });
    expect(job.tasks[0]?.text).toContain(
      "db has edited scripts from release 0.4.0: repeat the edits",
    );
    expect(await entries()).toMatchObject([{ version: 1 }]);
    expect(prod.log.filter((line) => /^(restart|install)/.test(line))).toEqual([
      "restart node2",
      "restart node1",
    ]);
  });

  test.each([
    ["install db node2", "confcheck exited 1", 0],
    ["rehearse db node2", "--no-rehearsal", 0],
    ["serve db node2", "start_prim exited 3", 2],
  ])(
    "after a failed %s, returns to the old template, spares the next cluster, and resumes",
    async (fault, text, count) => {
      const { fleet, prod, run, entries, healths } = await setUp();
      const other = await fleet.add("other");
      prod.failing.add(fault);
      expect(await run()).toMatchObject({ state: "failed", text: expect.stringContaining(text) });
      expect([await healths(), prod.roles.get("db")?.primary, other.log]).toEqual([
        ["Protected"],
        "node1",
        [],
      ]);
      expect(switchovers(prod)).toHaveLength(count);
      expect(await entries()).toMatchObject([{ version: 1 }]);
      expect([...prod.nodes.values()].map(({ versions }) => versions.get("db")?.version)).toEqual([
        1, 1,
      ]);
      prod.failing.clear();
      prod.log.length = 0;
      expect((await run()).text).toBe("2 of 2 clusters upgraded.");
      expect(prod.log).toEqual([
        "stop db node2",
        "install db node2",
        "start db node2",
        "rehearse db node2",
        "switchover db node2",
        ...nodeWork("node1"),
      ]);
      expect(switchovers(other)).toEqual(["switchover db node2"]);
    },
  );

  test("refuses a node of 0.6.0 with older processes, until its service has restarted", async () => {
    const { fleet, prod, start, run } = await setUp();
    const other = await fleet.add("other");
    const node = other.nodes.get("node2");
    assert(node !== undefined, "the cluster has that node");
    Object.assign(node, { release: "0.6.0", hasOldGuard: true });
    await fleet.act();
    const remedy = "run systemctl restart mirrorfarm on node2";
    await expect(start({ clusters: ["other"] })).rejects.toThrow(remedy);
    expect((await run()).tasks[1]?.text).toContain(remedy);
    expect([switchovers(prod), other.log]).toEqual([["switchover db node2"], []]);
    node.hasOldGuard = false;
    await fleet.act();
    expect((await run({ clusters: ["other"] })).text).toBe("1 of 1 clusters upgraded.");
  });

  test("after a failed installation of the package, stops nothing", async () => {
    const { prod, run } = await setUp();
    prod.failing.add("package node2");
    expect([(await run()).state, prod.log]).toEqual(["failed", ["package node2"]]);
  });

  test("can be repeated after an installation that failed once it had replaced the files", async () => {
    const { fleet, prod, run } = await setUp();
    prod.failing.add("package node2");
    expect((await run()).state).toBe("failed");
    prod.failing.clear();
    Object.assign(prod.nodes.get("node2") ?? {}, { release: "0.6.0", hasOldGuard: true });
    await fleet.act();
    expect((await run()).text).toBe("1 of 1 clusters upgraded.");
  });

  test("refuses a node before 0.6.0 with a remedy, in the canary or in its turn", async () => {
    const { fleet, start, run } = await setUp();
    const other = await fleet.add("other");
    for (const node of other.nodes.values()) node.release = "0.5.0";
    await fleet.act();
    const text = "node1 runs Mirrorfarm 0.5.0, which is no longer supported";
    await expect(start({ clusters: ["other"] })).rejects.toThrow(text);
    expect((await run()).tasks).toMatchObject([
      { clusterId: "prod", state: "done" },
      { clusterId: "other", state: "skipped", text: expect.stringContaining(`${text} (upgrade`) },
    ]);
    expect(other.log).toEqual([]);
  });

  test("fails a stored job of 0.5.0 that was preparing nodes of 0.4.0", async () => {
    const { fleet, prod } = await setUp();
    const plan = unwrap(await upgradePlan(fleet.deps, { clusters: ["prod"] }));
    const tasks = plan.tasks.map((task) => ({ ...task, steps: [step("enable"), ...task.steps] }));
    const call = {
      kind: "upgrade",
      subject: "prod",
      actor: "ann",
      key: "0",
      dryRun: false,
    } as const;
    const job = unwrap(await startJob(fleet.deps, call, async () => ok({ ...plan, tasks })));
    expect(await fleet.until(job)).toMatchObject({
      state: "failed",
      text: expect.stringContaining("cannot run that step"),
    });
    expect(prod.log).toEqual([]);
  });

  test("after a failure on the former primary, finishes without another switchover", async () => {
    const { prod, run, healths } = await setUp();
    prod.failing.add("restart node1");
    expect((await run()).text).toContain("db keeps the new template");
    expect(await healths()).toEqual(["Protected"]);
    prod.failing.clear();
    expect((await run()).text).toBe("1 of 1 clusters upgraded.");
    expect(switchovers(prod)).toEqual(["switchover db node2"]);
    expect(prod.log.slice(-4)).toEqual(nodeWork("node1"));
  });

  test("switches no mirror over twice if both nodes are primaries, and finishes when repeated", async () => {
    const cache = { template: "redis", values: { vip: "10.0.0.51" }, primary: "node2" };
    const { prod, run } = await setUp({ db: DATABASE, cache });
    expect((await run()).tasks[0]?.text).toMatch(
      /^Still pending: the guard .* on node2 .*upgrade again[^.]*\.$/,
    );
    expect(switchovers(prod)).toEqual(["switchover db node2", "switchover cache node1"]);
    expect((await run()).text).toBe("1 of 1 clusters upgraded.");
    expect(switchovers(prod).slice(2)).toEqual(["switchover db node1"]);
  });

  test("changes a farm one node at a time, and leaves a stopped mirror stopped", async () => {
    const web = { template: "nginx", values: { vip: "10.0.0.60" } };
    const { prod, run } = await setUp({ db: { ...DATABASE, primary: null }, web });
    expect((await run()).text).toBe("1 of 1 clusters upgraded.");
    const farmWork = (node: string): string[] =>
      nodeWork(node).map((line) => line.replace("db", "web"));
    expect(prod.log.slice(2)).toEqual([
      ...farmWork("node1"),
      ...farmWork("node2"),
      "install db node1",
      "install db node2",
    ]);
  });

  test("without rehearsals, switches over although the rehearsal would fail", async () => {
    const { prod, run } = await setUp();
    prod.failing.add("rehearse db node2");
    expect((await run({ rehearse: false })).state).toBe("done");
  });

  test.each(["cancelled", "window"])(
    "if it is stopped before the switchover (%s), stays Protected and resumes",
    async (cause) => {
      const { fleet, prod, start, run, healths } = await setUp();
      const setWindow = (maintenanceWindow: string | null) =>
        putCluster(fleet.cp, "prod", { maintenanceWindow }, "test");
      await setWindow("daily 00:00-24:00 UTC");
      const job = await fleet.until(await start(), () => prod.log.includes("install db node2"));
      const stopped =
        cause === "cancelled"
          ? { stopReason: cause }
          : { tasks: job.tasks.map((task) => ({ ...task, windowEndsAtMs: 1 })) };
      await jobs(fleet.cp).change(UPGRADES, job.id, () => ok({ ...job, ...stopped }));
      expect(await fleet.until(job)).toMatchObject({
        state: "incomplete",
        text: expect.stringContaining(cause),
        tasks: [{ text: expect.stringContaining("node2. Only the package is new on node1.") }],
      });
      expect([switchovers(prod), await healths()]).toEqual([[], ["Protected"]]);
      expect((await run()).state).toBe("done");
      expect(prod.log.slice(-6)).toEqual([
        "rehearse db node2",
        "switchover db node2",
        ...nodeWork("node1"),
      ]);
    },
  );

  test("if the primary fails during the rehearsal, does not restart the node that takes over", async () => {
    const { prod, run } = await setUp();
    prod.onRehearsal = () => {
      prod.failing.add("rehearse db node2").add("report node1");
      prod.roles.set("db", { primary: "node2", epoch: 2 });
    };
    const { text } = await run();
    expect(switchovers(prod)).toEqual([]);
    expect(text).toContain("db keeps the new template");
  });

  test("a rollback keeps a version that an operator has installed since", async () => {
    const { fleet, prod, start, entries } = await setUp();
    prod.failing.add("rehearse db node2");
    const job = await fleet.until(await start(), () => prod.log.includes("install db node2"));
    const values = new Map([["certificate", "KEY"]]);
    const change = { clusterId: "prod", moduleId: "db", archive: null, values };
    unwrap(await installVersion(fleet.deps, { ...change, actor: "ann", dryRun: false }));
    expect((await fleet.until(job)).state).toBe("failed");
    expect(await entries()).toMatchObject([{ version: 1 }]);
    expect((await readViews(fleet.deps, "prod"))[0]?.versions?.pending).toBe(3);
  });

  test("updates a template that an earlier upgrade has installed", async () => {
    const { fleet, prod, run, entries } = await setUp();
    await changeCluster(fleet.cp, "prod", (cluster) => {
      assert(cluster !== null, "the cluster exists");
      const modules = cluster.modules.map((entry) => ({ ...entry, replaces: "0".repeat(64) }));
      return ok({ ...cluster, modules });
    });
    expect((await run()).text).toBe("1 of 1 clusters upgraded.");
    expect(await entries()).toMatchObject([{ version: 2 }]);
    expect(switchovers(prod)).toEqual(["switchover db node2"]);
  });

  test("is refused without a package, and for a canary that is not Protected", async () => {
    const { fleet, prod, start } = await setUp();
    prod.nodes.get("node2")?.stopped.add("db");
    await fleet.act();
    await expect(start()).rejects.toThrow("cannot upgrade prod: db is Unprotected");
    fleet.packages = [];
    await expect(start()).rejects.toThrow("has no package");
  });
});
