/** The console carries out its own advice, against the real API with fake agents. */
// @module-tag extra
import { gzipSync } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import * as z from "zod/mini";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { newProblem } from "#model/problems/problem.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { runCli } from "../../../command/testing/run-cli.ts";
import { storedConfig } from "../../../functions/operations/configuration/configure.ts";
import {
  pendingQueries,
  storeAnswer,
} from "../../../functions/operations/diagnostics/query-mailbox.ts";
import { installDraft } from "../../../functions/operations/drafts/drafts.ts";
import { ClusterRecord, EVERYWHERE } from "../../../functions/state/records.ts";
import { SECRET } from "../../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../../functions/testing/test-agents.ts";
import { OldFleet } from "../../../functions/testing/test-upgrade.ts";
import { HAS_CHROMIUM, SKIP_NOTE, STEP_MS_MAX, visibleText } from "./browser.ts";
import { check, click, inDialog } from "./controls.ts";
import { useAgentsConsole } from "./use-browser.ts";

const visit = useAgentsConsole();
const Question = z.object({
  kind: z.string(),
  runId: z.optional(z.string()),
  action: z.optional(z.string()),
});
const UPLOADS = { moduleId: "shop", nodeId: "node1", path: "/srv/uploads" };
const WRITES = {
  ...newProblem("stateNotReplicated", "it is not replicated", UPLOADS),
  path: UPLOADS.path,
};

/** A mirror of the generic template, whose nodes finish a run at its first poll. */
async function mirror(path: string) {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  site.overrideNodeReport = () => ({ capabilities: ["patch", "rehearsal", "manifest"] });
  const { cp, validateModule } = agents.deps;
  const cluster = async () =>
    ClusterRecord.parse((await cp.clusters.read(EVERYWHERE, "prod"))?.value);
  const draft = {
    base: { template: "mirror" },
    values: { services: "app", directories: "/srv/a" },
  };
  const target = { cp, validateModule, cluster: await cluster(), moduleId: "shop" };
  unwrap(await installDraft(target, draft, "test"));
  const { page, url } = await visit(agents, path);
  const environment = { MIRRORFARM_URL: url, MIRRORFARM_SECRET: SECRET };
  await runCli(["module", "restart", "shop", "--no-wait"], environment);
  const settle = async (): Promise<void> => {
    for (let step = 0; step < 5; step += 1) await agents.act();
  };
  await settle();
  const orders: string[] = [];
  async function answer(nodeId: string): Promise<void> {
    for (const { id, question } of await pendingQueries(cp, { clusterId: "prod", nodeId })) {
      const { kind, runId, action = kind } = Question.parse(question);
      if (kind !== "run") orders.push(`${action} ${nodeId}`);
      const run = { runId, state: kind === "run" ? "done" : "running", text: `${orders.at(-1)}` };
      const details = orders.at(-1) === "compare node2" ? ["package curl is missing"] : [];
      const value = { files: [], offerManifest: true }[kind] ?? { ...run, details };
      const content = gzipSync(JSON.stringify(value)).toString("base64");
      await storeAnswer(cp, { clusterId: "prod", nodeId }, { id, outcome: "answered", content });
    }
  }
  const timer = setInterval(() => void Promise.all(["node1", "node2"].map(answer)), 50);
  onTestFinished(() => clearInterval(timer));
  return {
    page,
    orders,
    settle,
    report(reporter: string, problems: NodeProblem[]): Promise<void> {
      site.overrideReport = (_module, nodeId) => (nodeId === reporter ? { problems } : {});
      return agents.act();
    },
    async activeConfig() {
      const [active] = (await cluster()).modules;
      return unwrap(await storedConfig(cp, validateModule, active?.sha256 ?? ""));
    },
  };
}

describe.skipIf(!HAS_CHROMIUM)(`remedies${SKIP_NOTE}`, () => {
  test("a failover that is not tried names its node, and can be rehearsed", async () => {
    const { page, orders } = await mirror("/c/prod/modules/shop?tab=failovers");
    await visibleText(page, /A failover of shop to node2 is not tried/).waitFor();
    await check(page, "readiness");
    await click(page, "Rehearse");
    await click(page, "Start the rehearsal");
    await page.getByRole("button", { name: "Done" }).waitFor();
    await inDialog(page, "node2: rehearse node2");
    await check(page, "rehearsal");
    expect(orders).toEqual(["rehearse node2"]);
  });

  test("a sync lists the differences first, and its dialog outlasts the problem", async () => {
    const { page, orders, report } = await mirror("/c/prod/modules/shop");
    await report("node2", [newProblem("standbyDiffers", "curl is missing", { moduleId: "shop" })]);
    await click(page, "Sync standby");
    await inDialog(page, "package curl is missing");
    await check(page, "sync");
    expect(orders).not.toContain("apply node2");
    await click(page, "Sync");
    await report("node2", []);
    await page.getByRole("button", { name: "Done" }).waitFor();
    expect(orders.at(-1)).toBe("apply node2");
  });

  test("a reported path is replicated, and a typed one is ignored", async () => {
    const { page, report, settle, activeConfig } = await mirror("/c/prod/modules/shop");
    await report("node2", [WRITES]);
    await click(page, "Replicate path");
    await inDialog(page, "node2 has the data of this path");
    await check(page, "path");
    await click(page, "Cancel");
    await report("node1", [WRITES]);
    await visibleText(page, "Problem on node1").waitFor();
    await check(page, "problem");
    await click(page, "Replicate path");
    await click(page, "Save and review");
    await page.getByRole("radio", { name: "node1" }).check();
    await click(page, "Apply");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await settle();
    expect(replicatedPathsOf(await activeConfig())).toEqual(["/srv/a", "/srv/uploads"]);
    await report("node1", []);
    await page.getByRole("tab", { name: "Failovers" }).click();
    await visibleText(page, "Problem on node1").waitFor({ state: "detached" });
    await click(page, "Ignore path");
    await page.getByLabel("Path", { exact: true }).fill("/var/cache/app");
    await click(page, "Save and review");
    await click(page, "Apply");
    await expect
      .poll(async () => JSON.stringify(await activeConfig()), { timeout: STEP_MS_MAX })
      .toContain("/var/cache/app");
  });

  test("an upgrade starts from the list of upgrades, and from a module's readiness", async () => {
    const fleet = new OldFleet();
    const { nodes } = await fleet.add("prod");
    const { page, url } = await visit(fleet, "/c/prod/modules/db?tab=failovers");
    await click(page, "Upgrade cluster");
    await inDialog(page, "mirrorfarm upgrade --clusters prod");
    await page.goto(`${url}/upgrades`);
    await click(page, "Start an upgrade");
    await page.getByRole("button", { name: /^Clusters/ }).click();
    await page.getByRole("option", { name: /prod/ }).click();
    await page.getByRole("button", { name: /^Clusters/ }).click();
    await page
      .getByRole("dialog")
      .getByText(/Switch over/)
      .first()
      .waitFor();
    await check(page, "upgrade");
    await click(page, "Upgrade");
    await page.getByRole("button", { name: "Stop after this node" }).waitFor();
    for (let tick = 0; tick < 200 && (await fleet.tick()); tick += 1);
    expect([...nodes.values()].map(({ release }) => release)).toEqual([
      fleet.version,
      fleet.version,
    ]);
  });

  test("the fleet page shows a red doctor with its cause, and filters by it", async () => {
    const agents = new TestAgents();
    await agents.addSite("other", "vip=10.0.0.51");
    const site = await agents.addSite("prod", "vip=10.0.0.50");
    site.overrideReport = () => ({ problems: [{ ...WRITES, failsDoctor: true }] });
    await agents.act();
    const { page } = await visit(agents, "/");
    const names = () => page.getByRole("rowheader").allInnerTexts();
    await page.getByRole("row", { name: /Failover at risk.*it is not replicated/ }).waitFor();
    expect(await names()).toEqual(["prod", "other"]);
    await check(page, "fleet");
    await page.getByRole("link", { name: "1 with a failed doctor check" }).click();
    await expect.poll(names, { timeout: STEP_MS_MAX }).toEqual(["prod"]);
    await page.getByRole("link", { name: "Notifications" }).click();
    await click(page, "Add channel");
    await page.getByRole("radio", { name: "PagerDuty" }).check();
    await page.getByLabel("Name").fill("on-call");
    await page.getByLabel("Integration key").fill("a1".repeat(16));
    await page.getByLabel("Events URL").fill("http://localhost/v2/enqueue");
    await check(page, "channel");
    await click(page, "Save channel");
    await page.getByRole("row", { name: /on-call PagerDuty/ }).waitFor();
  });
});
