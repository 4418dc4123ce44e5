/** The console's restores, undos and set-aside files, against the real API with fake agents. */
// @module-tag extra
import { gzipSync } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import type { AsideFacts } from "#model/contract/status/aside.ts";
import { runCli } from "../../../command/testing/run-cli.ts";
import {
  pendingQueries,
  storeAnswer,
} from "../../../functions/operations/diagnostics/query-mailbox.ts";
import { pendingCommands } from "../../../functions/state/commands/operations.ts";
import { SECRET, serveAgents } from "../../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../../functions/testing/test-agents.ts";
import { HAS_CHROMIUM, SKIP_NOTE, visibleText } from "./browser.ts";
import { DIST } from "./built-console.ts";
import { button, check, choose, click, dialogOf, field, inDialog } from "./controls.ts";
import { serveConsole, useBrowser } from "./use-browser.ts";

const openPage = useBrowser();
const MODULE = "/c/prod/modules/shop";
const RESTORED = "Restored from backup 0123abcd";
const SET = { atMs: 1_799_999_000_000, folder: "/sets", entries: 1, paths: ["/srv/a/"] };
const OF_RESTORE = { ...SET, id: "a2f81fe100000000", restoreJobId: "restore_1f" };
const OF_RESYNC = { ...SET, id: "3fa81c2000000000", entries: 12, paths: ["/srv/a/orders"] };
const LOST_WRITES = {
  count: 3,
  newest: [OF_RESYNC],
  mayHoldLostWrites: true,
  lostWritesSet: OF_RESYNC.id,
};

/** A mirror that node1 has restored, and whose node2 has set writes aside. */
async function restoredMirror(tab: string) {
  const agents = new TestAgents();
  const { cp } = agents;
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const sets: Record<string, AsideFacts> = {
    node1: { count: 1, newest: [OF_RESTORE] },
    node2: LOST_WRITES,
  };
  site.epoch = 2;
  site.overrideReport = (_module, nodeId) => ({ aside: sets[nodeId] });
  const change = { epochBefore: 1, epoch: 2, fromNode: "node1", toNode: "node1", cause: "force" };
  const data = { ...change, restored: RESTORED, job: "restore_1f", by: "person:ann" };
  const event = { kind: "epochChanged", severity: "S", moduleId: "shop", text: RESTORED } as const;
  await cp.events.emit("prod", { ...event, data });
  await agents.act();
  const server = await serveAgents(agents, DIST);
  const { page, context, errors } = await openPage();
  onTestFinished(async () => {
    await context.close();
    cp.signals.close();
    await server.close();
    expect(errors).toEqual([]);
  });
  const url = `http://127.0.0.1:${server.port}`;
  await page.goto(`${url}/?secret=${SECRET}`);
  await visibleText(page, "prod").waitFor();
  await page.goto(`${url}${MODULE}?tab=${tab}`);
  return {
    page,
    agents,
    sets,
    cli: (line: string) =>
      runCli(line.split(" "), { MIRRORFARM_URL: url, MIRRORFARM_SECRET: SECRET }),
    /** Lets the node finish the command that the dialog has sent, and returns that command. */
    async commandOn(nodeId: string) {
      await expect.poll(() => pendingCommands(cp, "prod", nodeId)).toHaveLength(1);
      const [command] = await pendingCommands(cp, "prod", nodeId);
      await agents.act();
      await click(dialogOf(page), "Done");
      return command;
    },
    async firstRestoreOrder() {
      const tick = async () => {
        await agents.tick();
        return site.backupOrders.find(({ action }) => action === "fetch")?.restore;
      };
      await expect.poll(tick).toBeDefined();
      return await tick();
    },
  };
}

describe.skipIf(!HAS_CHROMIUM)(`restores${SKIP_NOTE}`, () => {
  test.each([
    ["overview", "Undo restore"],
    ["backups", "Undo restore"],
    ["failovers", "Undo restore"],
    ["replication", "Undo restore with set a2f81fe1"],
  ])(
    "the tab %s undoes a restore after the typed name, and leads to the job",
    async (tab, name) => {
      const { page, firstRestoreOrder } = await restoredMirror(tab);
      await click(page, name);
      expect(await button(dialogOf(page), "Undo restore").isDisabled()).toBe(true);
      await field(page, "Type shop to confirm").fill("shop");
      await click(dialogOf(page), "Undo restore");
      await page.getByRole("heading", { name: "Restore of shop" }).waitFor();
      expect(await firstRestoreOrder()).toEqual({ undo: OF_RESTORE.id });
    },
  );

  test("a restore is named instead of a force, and a purge ends the offer to undo it", async () => {
    const { page, agents, sets } = await restoredMirror("overview");
    await visibleText(page, `${RESTORED}, service`).waitFor();
    await button(page, "Undo restore").waitFor();
    await check(page, "overview");
    await page.getByRole("tab", { name: "Failovers" }).click();
    await page.getByRole("heading", { name: `${RESTORED} on node1` }).waitFor();
    await visibleText(page, `${RESTORED}. The service`).waitFor();
    expect(await page.getByRole("tabpanel").innerText()).not.toMatch(/forced|data loss/i);
    sets["node1"] = { count: 0, newest: [] };
    await agents.act();
    await button(page, "Undo restore").waitFor({ state: "detached" });
  });

  test("the problem of lost writes leads to their set, which is copied out and purged", async () => {
    const { page, commandOn } = await restoredMirror("overview");
    await click(page, "Show set-aside files");
    const row = page.getByRole("row", { name: /3fa81c20/ });
    await row.getByText("/srv/a/orders and 11 more").waitFor();
    await row.getByText("May hold writes that the primary lacks").waitFor();
    await expect
      .poll(async () => (await row.boundingBox())?.y)
      .toBeLessThan(page.viewportSize()?.height ?? 0);
    await visibleText(page, "Older sets on node2: 2.").waitFor();
    await check(page, "sets");
    await click(row, "Restore files of set 3fa81c20");
    expect(await page.getByRole("radio", { name: "To the original paths" }).isDisabled()).toBe(
      true,
    );
    await field(page, "Directory on node2").fill("found");
    await inDialog(page, "Enter an absolute path.");
    await field(page, "Directory on node2").fill("/srv/found");
    await check(page, "copy");
    await click(dialogOf(page), "Restore");
    const aside = { set: OF_RESYNC.id };
    expect(await commandOn("node2")).toMatchObject({
      kind: "aside-restore",
      aside: { ...aside, to: "/srv/found" },
    });
    await click(row, "Purge set 3fa81c20");
    expect(await button(dialogOf(page), "Purge").isDisabled()).toBe(true);
    await field(page, "Type shop to confirm").fill("shop");
    await click(dialogOf(page), "Purge");
    expect(await commandOn("node2")).toMatchObject({ kind: "aside-purge", aside });
  });

  test("a set of the primary returns to its original paths, and all sets of a node are purged", async () => {
    const { page, commandOn } = await restoredMirror("replication");
    await click(page, "Restore files of set a2f81fe1");
    await choose(page, "To the original paths");
    await click(dialogOf(page), "Restore");
    expect((await commandOn("node1"))?.aside).toEqual({ set: OF_RESTORE.id });
    await click(page, "Purge all on node2");
    await field(page, "Type shop to confirm").fill("shop");
    await click(dialogOf(page), "Purge");
    const purge = await commandOn("node2");
    expect([purge?.kind, purge?.aside]).toEqual(["aside-purge", {}]);
  });

  test("one file of a backup is restored to a directory", async () => {
    const { page, agents, cli, firstRestoreOrder } = await restoredMirror("overview");
    const enabled = cli("backup enable shop --to /mnt/backups");
    await expect
      .poll(async () => {
        await agents.tick();
        return (await agents.deps.live.snapshot("prod"))?.modules[0]?.backup;
      })
      .toBeDefined();
    await agents.tick();
    await enabled;
    await page.getByRole("tab", { name: "Backups" }).click();
    const backups = [{ id: "0123abcd", atMs: SET.atMs, takenOn: "node2", bytes: 1, addedBytes: 1 }];
    const content = gzipSync(JSON.stringify({ backups })).toString("base64");
    const list = async () => {
      for (const nodeId of ["node1", "node2"]) {
        const node = { clusterId: "prod", nodeId };
        for (const { id } of await pendingQueries(agents.cp, node))
          await storeAnswer(agents.cp, node, { id, outcome: "answered", content });
      }
      return await button(page, "Restore 0123abcd").count();
    };
    await expect.poll(list).toBe(1);
    await click(page, "Restore 0123abcd");
    await field(page, "New directory on node1").fill("/srv/one-file");
    await field(page, "File or folder - optional").fill("/srv/a/orders");
    await click(dialogOf(page), "Restore");
    await dialogOf(page).waitFor({ state: "detached" });
    expect(await firstRestoreOrder()).toEqual({
      backupId: "0123abcd",
      to: "/srv/one-file",
      path: "/srv/a/orders",
    });
  });

  test("an operator sees the sets, and cannot change them", async () => {
    const served = await serveConsole("normal");
    served.fake.role = "operator";
    for (const module of served.fake.snapshot.modules) {
      const nodes = module.nodes.map(({ report, ...node }) => ({
        ...node,
        report: report && { ...report, aside: { count: 1, newest: [OF_RESTORE] } },
      }));
      served.fake.change({ ...module, nodes });
    }
    const { page } = await openPage();
    await page.goto(`${served.url}${MODULE}?tab=replication`);
    const buttons = page.getByRole("button", { name: /set a2f81fe1|Purge all/ });
    await expect.poll(() => buttons.count()).toBe(8);
    for (const one of await buttons.all()) expect(await one.isDisabled()).toBe(true);
  });
});
