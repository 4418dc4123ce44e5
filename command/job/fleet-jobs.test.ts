/** `upgrade`, maintenance windows and `rollout --set`, from the CLI through the routes to fake nodes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { FleetPage, type FleetRow } from "#model/contract/status/fleet.ts";
import { CONFIGURATION_PATH } from "#model/module-file/module-files.ts";
import { textOf, withText } from "#model/module-file/module-parameters.ts";
import { secretsOf } from "#model/module-file/secrets-file.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { ok } from "#model/shared/result.ts";
import { collectBlobs } from "../../functions/operations/sweep/collect-blobs.ts";
import { storedFiles } from "../../functions/operations/versions/stored-files.ts";
import { EVERYWHERE } from "../../functions/state/records.ts";
import { HAS_HISTORY } from "../../functions/testing/released-templates.ts";
import { SECRET, serveAgents } from "../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../functions/testing/test-agents.ts";
import { DATABASE, OldFleet } from "../../functions/testing/test-upgrade.ts";
import { folderForTest } from "../../test/setup/temporary-folder.ts";
import { runCli } from "../testing/run-cli.ts";
import { upgradeOrder } from "./patch-command.ts";

/** The fake clock begins on a Friday at 08:00 UTC. */
const [AT_NINE, AT_TEN] = ["Fri 09:00-09:45 UTC", "Fri 11:00-12:00 Europe/Berlin"];

async function serve(agents: TestAgents) {
  const listener = await serveAgents(agents, folderForTest("fleet-jobs-"));
  onTestFinished(() => listener.close());
  const environment = {
    MIRRORFARM_URL: `http://127.0.0.1:${listener.port}`,
    MIRRORFARM_SECRET: SECRET,
  };
  const cli = (line: string) => runCli(line.split(" "), environment);
  const start = async (line: string): Promise<Job> => {
    const result = await cli(`--json ${line} --no-wait`);
    expect(result).toMatchObject({ status: 0 });
    return JSON.parse(result.out);
  };
  /** Ten minutes at a time, which is less than an outage of the control plane. */
  const passUntil = async (time: string): Promise<void> => {
    const endMs = Date.parse(`2027-01-15T${time}Z`) - 5_000;
    while (agents.cp.clock.nowMs() < endMs) {
      agents.pass(Math.max(0, Math.min(600_000, endMs - agents.cp.clock.nowMs() - 5_000)));
      await agents.act();
      await agents.tick();
      await collectBlobs(agents.cp);
    }
  };
  return { cli, start, passUntil };
}

async function shops(...names: string[]) {
  const agents = new TestAgents();
  for (const name of names) await agents.addSite(name, "vip=10.0.0.50");
  const changed = (): string[] =>
    [...agents.sites].flatMap(([name, { commands }]) => (commands.length > 0 ? name : []));
  return { agents, changed, ...(await serve(agents)) };
}

test.runIf(HAS_HISTORY)(
  "doctor and the fleet show what is pending until upgrade --all has ended (needs the Git history)",
  async () => {
    const fleet = new OldFleet();
    for (const name of ["b", "a"]) await fleet.add(name);
    const { cli, start } = await serve(fleet);
    const pending = async (): Promise<string[]> =>
      FleetPage.parse(JSON.parse((await cli("api GET /v1/fleet")).out)).clusters.map(
        ({ pendingUpgrades = [] }) => pendingUpgrades.map(({ kind }) => kind).join(),
      );
    const before = (await cli("--cluster a doctor")).out;
    expect(before).toContain(
      `node1 runs Mirrorfarm 0.6.0 instead of ${fleet.version} -> mirrorfarm --cluster a upgrade`,
    );
    expect(before).toContain("db has the postgresql template of 0.4.0");
    expect(await pending()).toEqual(["package,package,template", "package,package,template"]);
    expect((await cli("upgrade --all --dry-run")).out).toMatch(
      /b +1 +Waiting +node1 runs Mirrorfarm 0.6.0.*STEP OF THE CANARY.*Rehearse/s,
    );
    const job = await start("upgrade --all");
    await fleet.until(job, () => fleet.clusters.get("a")?.log.includes("package node1") === true);
    expect(await pending()).toEqual(["processes,processes,template", "package,package,template"]);
    await fleet.until(
      job,
      () => fleet.clusters.get("a")?.log.includes("rehearse db node2") === true,
    );
    expect((await cli("--cluster a status")).out).toMatch(/pending: 2.* -> wait for the upgrade/);
    await fleet.until(job);
    expect(await cli(`job ${job.id}`)).toMatchObject({
      status: 0,
      out: expect.stringMatching(/a +canary +Succeeded +Up to date/),
    });
    expect((await cli("job")).out).toContain("Upgrade of 2 clusters");
    expect(await pending()).toEqual(["", ""]);
    expect((await cli("--cluster a doctor")).out).not.toMatch(/upgrade|template/);
  },
);

test.runIf(HAS_HISTORY)(
  "doctor advises nothing that would overwrite an edited module (needs the Git history)",
  async () => {
    const fleet = new OldFleet();
    await fleet.add("a", { db: DATABASE });
    await fleet.add("b", {
      db: { ...DATABASE, edit: (files) => withText(files, "conf/mine", "") },
    });
    const { cli } = await serve(fleet);
    const overwrite = "module create db --template postgresql && ";
    expect((await cli("--cluster a doctor")).out).toContain(overwrite);
    const { out } = await cli("--cluster b doctor");
    expect(out).toContain("db has edited scripts from release 0.4.0 -> repeat the edits");
    expect(out).not.toContain(overwrite);
  },
);

test.runIf(HAS_HISTORY)(
  "no fleet command discards an edit in a copy of a node's folder (needs the Git history)",
  async () => {
    const fleet = new OldFleet();
    await fleet.add("a", { db: { ...DATABASE, primary: null } });
    const { cli, start } = await serve(fleet);
    const activeFiles = async () => {
      const cluster = await fleet.cp.clusters.read(EVERYWHERE, "a");
      return (await storedFiles(fleet.cp, cluster?.value.modules[0]?.sha256 ?? "")) ?? [];
    };
    const files = await activeFiles();
    const edited = textOf(files, CONFIGURATION_PATH).replace(
      "<user ",
      '<user nicestoptimeout="9" ',
    );
    expect(edited).not.toBe(textOf(files, CONFIGURATION_PATH));
    const folder = folderForTest("edited-");
    const [copy, declaration] = [join(folder, "db.safe"), join(folder, "fleet.yaml")];
    writeFileSync(copy, await writeModuleArchive(withText(files, CONFIGURATION_PATH, edited)));
    const apply = (module: string) => {
      writeFileSync(declaration, `clusters: {a: {modules: {db: ${module}}}}`);
      return cli(`apply ${declaration} --yes`);
    };
    const refusal = { err: expect.stringContaining("was edited after") };
    expect.soft(await apply("{file: db.safe}")).toMatchObject(refusal);
    expect((await cli(`--cluster a module install ${copy}`)).status).toBe(0);
    await fleet.act();
    const job = await fleet.until(await start("upgrade --all"));
    expect.soft(job.tasks[0]?.text).toContain("db has edited scripts");
    expect((await apply("{values: {port: 5433}}")).out).toBe("no differences");
    expect.soft(await apply("{values: {port: 5434}}")).toMatchObject(refusal);
    await fleet.cp.wanted.change("a", "db", () => ok({ isWanted: true, sinceMs: 0 }));
    for (const node of fleet.clusters.get("a")?.nodes.values() ?? []) node.stopped.clear();
    await fleet.act();
    const rollout = "rollout start --name db --set port=5435 --clusters a --dry-run";
    expect.soft(await cli(rollout)).toMatchObject(refusal);
    expect(textOf(await activeFiles(), CONFIGURATION_PATH)).toBe(edited);
  },
);

test("above 500 clusters, upgrade --all keeps its canary and takes only those that need it", () => {
  const rows = Array.from(
    { length: 600 },
    (_, index): FleetRow => ({
      id: `c${index}`,
      health: "Protected",
      why: "",
      nodes: 2,
      nodesSilent: 0,
      modules: {},
      moduleNames: index === 0 ? [] : ["db"],
      pendingUpgrades: [{ kind: index < 598 ? "edited" : "package", subject: "db", text: "" }],
    }),
  );
  expect(upgradeOrder(rows, undefined)).toEqual(["c1", "c598", "c599"]);
});

test("a window is stored in one spelling, survives other settings, and can be removed", async () => {
  const { cli } = await shops("a");
  expect((await cli("--utc cluster window sunday 2:00-5:00 europe/berlin")).out).toMatch(
    /^Maintenance window: Sun 02:00-05:00 Europe\/Berlin\nIt next opens at .*01:00/,
  );
  await cli("cluster tie-breaker off");
  expect((await cli("cluster window Sun 02:00-05:00")).status).toBe(2);
  expect(await cli('api PUT /v1/clusters/a --data {"maintenanceWindow":"soon"}')).toMatchObject({
    status: 2,
  });
  expect((await cli("cluster show")).out).toContain("Sun 02:00-05:00 Europe/Berlin");
  await cli("cluster window none");
  expect((await cli("cluster window")).out).toContain("window: none");
});

test.each(["patch", "rollout start --name shop --set port=81 --watch 1s"])(
  "%s waits for the canary's window, then takes the clusters whose windows are open",
  async (command) => {
    const { agents, changed, cli, start, passUntil } = await shops("a", "b", "c");
    await cli(`--cluster a cluster window ${AT_NINE}`);
    await cli(`--cluster b cluster window ${AT_TEN}`);
    const line = `${command} --clusters a,b,c --batch 1`;
    expect((await cli(`${line} --dry-run`)).out).toContain(
      "a: Waiting for the maintenance window at 2027-01-15 09:00:00 UTC",
    );
    const job = await start(line);
    await passUntil("09:00");
    expect(changed()).toEqual([]);
    expect((await cli("--cluster a drill shop --dry-run")).status).toBe(0);
    await agents.until(job, ({ tasks }) => tasks[2]?.state === "done");
    await passUntil("10:00");
    expect(changed()).toEqual(["a", "c"]);
    const { state, tasks } = await agents.until(job);
    expect([state, tasks.map(({ wave }) => wave)]).toEqual(["done", [0, 2, 1]]);
  },
);

test("a waiting job can be cancelled, and --now does not wait", async () => {
  const { agents, cli, start } = await shops("a");
  await cli(`cluster window ${AT_NINE}`);
  const { id } = await start("patch");
  expect(await agents.tick()).toBe(false);
  expect((await cli(`patch --cancel ${id}`)).out).toContain("Incomplete");
  expect((await cli("audit a")).out).toContain(`patch --cancel ${id}`);
  expect((await agents.until(await start("patch --now"))).state).toBe("done");
});

test("two jobs that wait for one window run one after the other", async () => {
  const { agents, cli, start, passUntil } = await shops("a");
  await cli(`cluster window ${AT_NINE}`);
  const patch = await start("patch");
  await agents.tick();
  const rollout = await start("rollout start --name shop --set port=81 --watch 1s --clusters a");
  await passUntil("09:00");
  expect([(await agents.until(patch)).state, (await agents.until(rollout)).state]).toEqual([
    "done",
    "done",
  ]);
});

test("rollout --set keeps each cluster's other values, and refuses what a rollout must not change", async () => {
  const { agents, cli, start } = await shops("a");
  await agents.addSite("b", "vip=10.0.0.51");
  const line = "rollout start --name shop --all --canary a --watch 1s";
  expect((await cli(line)).status).toBe(2);
  expect((await cli(`${line} --set prot=81`)).err).toContain('unknown parameter "prot"');
  expect((await cli(`${line} --set vip=10.0.0.9`)).err).toContain(
    "does not change modes, virtual IPs",
  );
  expect((await agents.until(await start(`${line} --set port=81`))).state).toBe("done");
  expect((await cli("--cluster b module show shop")).out).toMatch(
    /vip .*10\.0\.0\.51[\s\S]*port .*81/,
  );
});

test.runIf(HAS_HISTORY)(
  "a secret of rollout --set reaches the module, but neither the job nor the audit log (needs the Git history)",
  async () => {
    const fleet = new OldFleet();
    await fleet.add("a");
    const { cli, start } = await serve(fleet);
    const job = await start("rollout start --name db --clusters a --set certificate=hunter2");
    await fleet.until(job, ({ tasks }) => tasks[0]?.steps[1]?.claimedUntilMs !== undefined);
    const [entry] = (await fleet.cp.clusters.read(EVERYWHERE, "a"))?.value.modules ?? [];
    expect(
      secretsOf((await storedFiles(fleet.cp, entry?.sha256 ?? "")) ?? []).get("certificate"),
    ).toBe("hunter2");
    const shown = (await cli(`--json job ${job.id}`)).out + (await cli("--json audit")).out;
    expect([shown.includes("certificate=(hidden)"), shown.includes("hunter2")]).toEqual([
      true,
      false,
    ]);
  },
);
