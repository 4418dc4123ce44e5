/** A machine's tasks in the console, against the real API with fake agents. */
// @module-tag extra
import { gzipSync } from "node:zlib";
import type { Page } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import { Question } from "#model/contract/agent/node-queries.ts";
import { JOURNAL_KIND } from "#model/contract/diagnostics/logs.ts";
import { GrowthOrder } from "#model/contract/jobs/growth.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { GIB } from "#model/machine/disk-size.ts";
import { newProblem } from "#model/problems/problem.ts";
import { SHOP_PLAN } from "#model/testing/protection-plan.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { runCli } from "../../../command/testing/run-cli.ts";
import { putCluster } from "../../../functions/operations/configuration/configure.ts";
import {
  pendingQueries,
  storeAnswer,
} from "../../../functions/operations/diagnostics/query-mailbox.ts";
import { installDraft } from "../../../functions/operations/drafts/drafts.ts";
import { ClusterRecord, EVERYWHERE } from "../../../functions/state/records.ts";
import { SECRET } from "../../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../../functions/testing/test-agents.ts";
import { HAS_CHROMIUM, SKIP_NOTE, visibleText } from "./browser.ts";
import { button, check, choose, click, dialogOf, field, inDialog } from "./controls.ts";
import { useAgentsConsole } from "./use-browser.ts";

const visit = useAgentsConsole({ allowed: /status of (400|409)/ });
const MODULE = "/c/prod/modules/shop";
const IMAGE = "/srv/machines/shop/root.img";
const NODES = [
  { id: "node1", addresses: { default: "10.0.0.11" } },
  { id: "node2", addresses: { default: "10.0.0.12" } },
];
const INSIDE = { sizeBytes: 8 * GIB, freeBytes: 2 * GIB, failedUnits: [] };

/** The nodes have room for a disk of 20 GiB, and each unit has logged one line. */
function answerOf(question: unknown, nodeId: string, atMs: number): object | null {
  const growth = GrowthOrder.safeParse(question).data;
  if (growth !== undefined) {
    const { runId, sizeBytes, isAlone } = growth;
    return sizeBytes > 20 * GIB && !isAlone
      ? { runId, state: "failed", text: "node2 has room for a disk of at most 20 GiB" }
      : { runId, state: "done", text: `the disk has ${sizeBytes / GIB} GiB` };
  }
  const logs = Question.safeParse(question).data;
  if (logs?.kind !== "logs") return null;
  const sources =
    logs.journal === "only" ? (logs.unit ? [logs.unit] : ["cron", "nginx"]) : ["module"];
  const entries = (nodeId === "node1" ? sources : []).map((id) => ({
    ...{ id, nodeId, atMs, moduleId: "shop", severity: "I", text: `a line of ${id}` },
    kind: logs.journal === "only" ? JOURNAL_KIND : "stateChanged",
  }));
  return { entries, isTruncated: false, nextSinceMs: atMs };
}

/** A machine of the real template on node1, which came from node2. */
async function machine(path: string) {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const { cp, validateModule } = agents.deps;
  unwrap(await putCluster(cp, "prod", { nodes: NODES }, "test"));
  const capabilities = ["patch", "machinePatch", "machineRuntime", "rehearsal"];
  site.overrideNodeReport = () => ({ capabilities });
  await agents.act();
  const cluster = async () =>
    ClusterRecord.parse((await cp.clusters.read(EVERYWHERE, "prod"))?.value);
  const draft = { base: { template: "machine" }, values: { address: "10.0.0.12/24" } };
  const target = { cp, validateModule, cluster: await cluster(), moduleId: "shop" };
  unwrap(await installDraft(target, draft, "test"));
  const { page, url } = await visit(agents, "/");
  await runCli(["module", "restart", "shop", "--no-wait"], {
    MIRRORFARM_URL: url,
    MIRRORFARM_SECRET: SECRET,
  });
  for (let step = 0; step < 5; step += 1) await agents.act();
  const standby = { problems: [] as NodeProblem[] };
  site.overrideReport = ({ state }, nodeId) => ({
    machine: { image: IMAGE, hasDisk: true, isRunning: state === "PRIM", inside: INSIDE },
    ...(nodeId === "node2" && standby),
  });
  await agents.act();
  site.commands.length = 0;
  async function answer(nodeId: string): Promise<void> {
    const node = { clusterId: "prod", nodeId };
    for (const { id, question } of await pendingQueries(cp, node)) {
      const value = answerOf(question, nodeId, cp.clock.nowMs());
      if (value === null) continue;
      const content = gzipSync(JSON.stringify(value)).toString("base64");
      await storeAnswer(cp, node, { id, outcome: "answered", content });
    }
  }
  const timer = setInterval(() => void Promise.all(["node1", "node2"].map(answer)), 50);
  onTestFinished(() => clearInterval(timer));
  async function runJobs(): Promise<void> {
    for (let tick = 0; tick < 200 && (await agents.tick()); tick += 1);
  }
  await page.goto(url + path);
  return { page, agents, site, standby, cluster, finishJobs: () => agents.answering(runJobs()) };
}

/** Clicks the dialog's button, and returns the request that starts the job. */
async function start(page: Page, name: string): Promise<unknown> {
  const [response] = await Promise.all([
    page.waitForResponse((one) => one.status() === 202 && !one.request().postDataJSON().dryRun),
    click(dialogOf(page), name),
  ]);
  return response.request().postDataJSON();
}

async function openSwitchover(page: Page): Promise<void> {
  await page.getByRole("button", { name: /^Actions/ }).click();
  await page.getByRole("menuitem", { name: "Switch over…" }).click();
}

async function confirmUninstall(page: Page): Promise<void> {
  await field(page, "Type shop to confirm").fill("shop");
  await click(dialogOf(page), "Uninstall");
}

describe.skipIf(!HAS_CHROMIUM)(`machines${SKIP_NOTE}`, () => {
  test("a growth that lacks room fails, its result survives a reload, and it succeeds alone", async () => {
    const { page, finishJobs } = await machine(MODULE);
    await click(page, "Grow disk");
    await field(page, "New size").fill("big");
    await field(page, "New size").blur();
    await inDialog(page, 'invalid size "big"');
    await field(page, "New size").fill("30G");
    await inDialog(page, "Grow the file system on node1");
    await check(page, "grow");
    await start(page, "Grow");
    await finishJobs();
    await page.reload();
    await visibleText(page, /Failed: .*room for a disk of at most 20 GiB/).waitFor();
    await check(page, "machine");
    await click(page, "Grow disk");
    await field(page, "New size").fill("30G");
    await page.getByRole("checkbox", { name: /^Grow even if/ }).check();
    await inDialog(page, "module grow shop 30G --alone");
    await start(page, "Grow");
    await finishJobs();
    await visibleText(page, "Succeeded: the disk has 30 GiB").waitFor();
  });

  test("a job cannot start until the plan is for the form's present values", async () => {
    const { page } = await machine(MODULE);
    await click(page, "Patch machine");
    await inDialog(page, "Rehearse the change (shop)");
    const held = Promise.withResolvers<void>();
    await page.route("**/v1/patches", (route) => held.promise.then(() => route.continue()));
    await page.getByRole("checkbox", { name: /^Rehearse the change/ }).uncheck();
    expect(await button(dialogOf(page), "Patch").isEnabled()).toBe(false);
    held.resolve();
    await inDialog(page, "Change the machine (shop)");
    expect(await button(dialogOf(page), "Patch").isEnabled()).toBe(true);
    expect(await page.getByText("Rehearse the change (shop)").count()).toBe(0);
  });

  test("a package and a script are delivered, and a failure shows the way back", async () => {
    const { page, site, finishJobs } = await machine(MODULE);
    site.orderResults["confirm shop node1"] = "failed";
    await click(page, "Patch machine");
    await field(page, "Packages").fill("shop;reboot");
    await inDialog(page, /a package such as shop/);
    expect(await field(page, "Packages").getAttribute("aria-invalid")).toBe("true");
    await field(page, "Packages").fill("shop=2.1 libshop");
    await field(page, "Script").fill("shop-migrate");
    await inDialog(page, "--machine shop --package shop=2.1 --package libshop --script FILE");
    await check(page, "patch machine");
    await start(page, "Patch");
    await finishJobs();
    await visibleText(page, /To bring back the previous packages, run mirrorfarm shell/).waitFor();
    expect(site.changes.at(-1)).toEqual({
      packages: ["shop=2.1", "libshop"],
      script: "shop-migrate",
    });
    expect(site.commands).not.toContain("upgrade node2");
  });

  test("a cluster's patch can leave out the machines", async () => {
    const { page, site, finishJobs } = await machine("/c/prod/nodes");
    await click(page, "Patch nodes");
    await inDialog(page, "Change the machine (shop)");
    await choose(dialogOf(page), "Only nodes");
    expect(await start(page, "Patch")).toMatchObject({ only: "nodes" });
    await finishJobs();
    expect(site.commands).toContain("upgrade node2");
    expect(site.changes).toEqual([]);
  });

  test("a fleet's patch and upgrade take a wave's size, and can ignore the windows", async () => {
    const { page, agents, finishJobs } = await machine("/patches");
    async function fillIn(): Promise<void> {
      await page.getByRole("button", { name: /^Clusters/ }).click();
      await page.getByRole("option", { name: /prod/ }).click();
      await page.getByRole("button", { name: /^Clusters/ }).click();
      await field(page, "Clusters per wave").fill("2");
      await page.getByRole("checkbox", { name: /maintenance window/ }).check();
    }
    await click(page, "Start a patch");
    await fillIn();
    await choose(dialogOf(page), "Only machines");
    await inDialog(page, "--only machines --batch 2 --now");
    await check(page, "patch fleet");
    const waves = { clusters: ["prod"], batch: 2, ignoreWindows: true };
    expect(await start(page, "Patch")).toEqual({ ...waves, only: "machines", reboot: "auto" });
    await finishJobs();
    await agents.act();
    await page.goto(new URL("/upgrades", page.url()).href);
    await click(page, "Start an upgrade");
    await fillIn();
    await inDialog(page, "mirrorfarm upgrade --clusters prod --batch 2 --now");
    expect(await start(page, "Upgrade")).toEqual({ ...waves, rehearse: true });
  });

  test("an uninstall warns of the former address, stops the secondary first, and ends with the unit", async () => {
    const { page, agents, site, cluster } = await machine(`${MODULE}?tab=configuration`);
    await click(page, "Uninstall module");
    await inDialog(page, "10.0.0.12 will no longer lead to the machine, which stays on node1");
    await check(page, "uninstall");
    await Promise.all([page.waitForResponse("**/v1/operations/*"), confirmUninstall(page)]);
    expect((await cluster()).modules).toHaveLength(1);
    await agents.act();
    await visibleText(page, "Once node1 has uninstalled shop").waitFor();
    expect(site.commands).toEqual(["stop node2"]);
    site.overrideNodeReport = () => ({ modules: [] });
    await agents.act();
    await agents.cp.events.emit("prod", {
      ...{ kind: "configurationRemoved", severity: "S", moduleId: "shop", nodeId: "node1" },
      ...{ text: "the unit is enabled", data: { unit: "standalone-shop.service" } },
    });
    await page.reload();
    await visibleText(page, "From now on, node1 starts it at each boot").waitFor();
    await visibleText(page, "systemctl start standalone-shop.service").waitFor();
    await visibleText(page, /^mirrorfarm module create shop .* --data-from node1$/).waitFor();
    await check(page, "way out");
  });

  test("an uninstall without the unit ends with the command that boots the disk", async () => {
    const { page, agents, site, cluster } = await machine(`${MODULE}?tab=configuration`);
    site.stopped.add("node2");
    await agents.act();
    await expect.poll(() => page.title()).toContain("Unprotected");
    await click(page, "Uninstall module");
    await page.getByRole("checkbox", { name: /^Leave a systemd unit on node1/ }).uncheck();
    await confirmUninstall(page);
    await visibleText(page, `mount -o loop ${IMAGE} /mnt`).waitFor();
    expect((await cluster()).lastPrimaries).toMatchObject([{ leavesUnit: false }]);
  });

  test("a switchover warns of the standby's failed start, which can be dismissed", async () => {
    const { page, agents, site, standby } = await machine(MODULE);
    const names = { moduleId: "shop", nodeId: "node2" };
    standby.problems = [newProblem("standbyStartFailed", "it did not start on node2", names)];
    await agents.act();
    await openSwitchover(page);
    await inDialog(page, "it did not start on node2");
    expect(await button(dialogOf(page), "Switch over").isEnabled()).toBe(true);
    await click(page, "Cancel");
    await click(page, "Dismiss error");
    await check(page, "dismiss");
    await button(dialogOf(page), "Dismiss").click();
    await dialogOf(page).waitFor({ state: "detached" });
    await agents.act();
    expect(site.commands).toEqual(["start node2"]);
  });

  test("a switchover during a patch is refused, and proceeds once it is confirmed", async () => {
    const { page, agents, site } = await machine(MODULE);
    site.patchRuns?.set("node1", { runId: "run", state: "running", text: "upgrading" });
    await agents.act();
    await openSwitchover(page);
    await click(dialogOf(page), "Switch over");
    await inDialog(page, /a switchover would interrupt the patch/i);
    expect(await button(page, "Switch over anyway").isEnabled()).toBe(false);
    await field(page, "Type shop to confirm").fill("shop");
    await check(page, "confirmed switchover");
    await click(page, "Switch over anyway");
    await dialogOf(page).waitFor({ state: "detached" });
    await agents.act();
    expect(site.primary).toBe("node2");
  });

  test("a machine with a disk is not offered the parameters of a new one", async () => {
    const { page } = await machine(`${MODULE}?tab=configuration`);
    await field(page, "size_max").waitFor();
    const offered = ["name", "source", "size"].map((name) => field(page, name).count());
    expect(await Promise.all(offered)).toEqual([0, 0, 0]);
  });

  test("the Logs tab shows the machine's journal, for all units or for one", async () => {
    const { page } = await machine(`${MODULE}?tab=logs`);
    const lines = async () => (await page.getByText(/^a line of/).allInnerTexts()).toSorted();
    await expect.poll(lines).toEqual(["a line of module"]);
    await click(page, "Machine's journal");
    await expect.poll(lines).toEqual(["a line of cron", "a line of nginx"]);
    await field(page, "Unit").fill("nginx");
    await page.keyboard.press("Enter");
    await expect.poll(lines).toEqual(["a line of nginx"]);
    await check(page, "journal");
  });

  test("Protect takes an IPv6 address and units that stay, and shows the commands for a cloud", async () => {
    const { page } = await machine("/c/prod/protect");
    await click(page, "The server is a cloud VM");
    await choose(page, "Azure");
    await field(page, "VM").fill("shop/web");
    await visibleText(page, "mirrorfarm protect --machine --from shop/web --cloud azure").waitFor();
    await choose(page, "A node's own system");
    await choose(page, "node1");
    await field(page, "Virtual IP").fill("10.0.0.51");
    await field(page, "IPv6 address").fill("fd00::51");
    await field(page, "Units that stay").fill("chrony\nbackup.timer");
    await click(page, "The nodes are cloud VMs");
    await visibleText(page, /--machine --cloud-address --node node1 .*--keep chrony/).waitFor();
    await check(page, "protect");
    await page.route("**/protection-plan", (route) => route.fulfill({ json: SHOP_PLAN }));
    const [request] = await Promise.all([
      page.waitForRequest("**/protection-plan"),
      click(page, "Inspect"),
    ]);
    expect(request.postDataJSON().machine).toEqual({
      vip6: "fd00::51",
      keep: ["chrony", "backup.timer"],
    });
  });
});
