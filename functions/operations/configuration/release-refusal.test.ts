import { assert, describe, expect, test } from "vitest";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestAgents } from "../../testing/test-agents.ts";
import { TestNode } from "../../testing/test-node.ts";
import { TestProtect } from "../../testing/test-protect.ts";
import { report } from "../../testing/test-report.ts";
import { processReport } from "../../witness/reports.ts";
import { issueCommand } from "../commands/issue-command.ts";
import { installDraft } from "../drafts/drafts.ts";
import { readView } from "../jobs/engine/job-deps.ts";
import { startJob } from "../jobs/engine/start-job.ts";
import { withUpgradeFindings } from "../preflight/upgrade-finding.ts";
import { putCluster } from "./configure.ts";
import { releaseRefusal } from "./release-refusal.ts";
import { moduleActionRefusal } from "./support-refusal.ts";

const server = await serverForFile();

const REFUSAL = {
  message: "node2 runs Mirrorfarm 0.5.0, which is no longer supported",
  remedy: expect.stringContaining("upgrade node2 to 0.6.0 first"),
};

describe("a cluster whose node2 runs 0.5.0", () => {
  async function setUp() {
    const agents = new TestAgents();
    agents.version = "0.7.0";
    const site = await agents.addSite("prod", "vip=10.0.0.50");
    site.overrideNodeReport = (_, id) => ({ agentVersion: id === "node2" ? "0.5.0" : "0.7.0" });
    await agents.tick();
    const cluster = (await agents.cp.clusters.read(EVERYWHERE, "prod"))?.value ?? assert.fail();
    const found = { cluster, module: cluster.modules[0] ?? assert.fail() };
    const command = (request: CommandRequest) =>
      issueCommand(agents.deps, found, "op1", "person:ann", request);
    return { agents, site, command };
  }

  test("is Unprotected, and doctor gives one remedy", async () => {
    const { deps } = (await setUp()).agents;
    expect(await readView(deps, "prod", "shop")).toMatchObject({
      health: "Unprotected",
      canFailOver: true,
      why: expect.stringContaining(REFUSAL.message),
    });
    const checked = (await deps.preflights.check("prod", "shop")) ?? assert.fail();
    const { findings } = await withUpgradeFindings(deps, "prod", checked);
    expect(findings.filter(({ remedy }) => remedy?.includes("upgrade"))).toMatchObject([
      { outcome: "red", text: REFUSAL.message, remedy: REFUSAL.remedy },
    ]);
  });

  test("refuses settings, jobs, syncs and repairs with that problem", async () => {
    const { agents, command } = await setUp();
    const { cp, deps } = agents;
    const drill = { kind: "drill", clusterId: "prod", subject: "shop", actor: "ann" } as const;
    const results = [
      await putCluster(cp, "prod", { timers: "tolerant" }, "ann", deps.validateModule),
      await startJob(deps, { ...drill, key: "1", dryRun: false }, async () => assert.fail()),
      await command({ kind: "repair", dataFrom: "node1", paths: ["/data/a"] }),
    ];
    for (const result of results) expect(result).toMatchObject({ error: REFUSAL });
    const view = await readView(deps, "prod", "shop");
    expect(await moduleActionRefusal(cp, "prod", "sync", view)).toMatchObject(REFUSAL);
  });

  test.each<CommandRequest>([
    { kind: "start" },
    { kind: "stop" },
    { kind: "switchover" },
    { kind: "force-primary", node: "node2", confirm: "shop" },
  ])("accepts $kind", async (request) => {
    expect(await (await setUp()).command(request)).toMatchObject({ ok: true });
  });

  test("refuses only the changes that node2 would receive, once that node is lost", async () => {
    const { agents, site } = await setUp();
    site.lostNode = "node2";
    agents.pass(60_000);
    await agents.tick();
    expect(await releaseRefusal(agents.cp, "prod")).toBeNull();
    expect(await releaseRefusal(agents.cp, "prod", ["node2"])).toMatchObject(REFUSAL);
  });
});

test.each([
  ["0.5.0", { ok: false, error: REFUSAL }],
  ["0.6.0", { ok: true }],
])(
  "while a node runs %s, the installation of a module returns %j",
  async (agentVersion, result) => {
    const site = await TestProtect.open();
    const old = { ...report("STOP"), modules: [], agentVersion };
    await processReport(site.cp, "prod", "node2", { ...old, sentAtMs: site.cp.clock.nowMs() + 1 });
    const target = { ...site.deps, cluster: await site.cluster(), moduleId: "app" };
    const values = { services: "app", directories: "/srv/a", files: "/srv/b" };
    const draft = { base: { template: "mirror" }, values, discover: false };
    expect(await installDraft(target, draft, "test")).toMatchObject(result);
  },
);

test("a machine is refused while a node's agent cannot run it", async () => {
  const site = await TestProtect.open();
  const old = { ...report("STOP"), modules: [], agentVersion: "0.6.0", capabilities: ["machine"] };
  await processReport(site.cp, "prod", "node2", { ...old, sentAtMs: site.cp.clock.nowMs() + 1 });
  const target = { ...site.deps, cluster: await site.cluster(), moduleId: "box" };
  const draft = { base: { template: "machine" }, values: {}, discover: false };
  expect(await installDraft(target, draft, "test")).toMatchObject({
    error: { message: expect.stringContaining("cannot run a machine") },
  });
});

test("settings with a public address are refused until every agent reads them", async () => {
  const node = await TestNode.enrolled(server, "node2");
  const settings = {
    region: "eu-west-1",
    nodes: { node1: { interface: "eni-00000001" }, node2: { interface: "eni-00000002" } },
    modules: { shop: { allocation: "eipalloc-00000001" } },
  };
  const shop = { driver: "none", public: { driver: "aws-elastic-ip", settings } };
  async function configureWith(agentVersion: string) {
    await node.report({ ...report("STOP"), modules: [], agentVersion });
    const request = { addressDriver: "by-module", addressSettings: { modules: { shop } } };
    return await server.admin("PUT", "/v1/clusters/prod", request);
  }
  expect((await configureWith("0.6.0")).text).toContain("node2 runs Mirrorfarm 0.6.0");
  expect((await configureWith("0.7.0")).status).toBe(200);
});
