/** The console restores a mirror of real agents, undoes that, and copies and purges the sets. */
// @module-tag extra
import { describe, expect, test } from "vitest";
import { listBackups } from "../../site/backups.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { HAS_CHROMIUM, SKIP_NOTE, visibleText } from "../browser/browser.ts";
import { choose, click, dialogOf, field, inDialog } from "../browser/controls.ts";
import { openConsole } from "./site-console.ts";

describe.skipIf(!HAS_CHROMIUM)(`the console's restores${SKIP_NOTE}`, () => {
  const site = useSite();
  const expectOrders = async (text: string): Promise<void> => {
    await eventually(() => site.onNodes("cat /srv/app/orders")).toEqual([text, text]);
    await eventually(async () =>
      JSON.stringify(await site.api.call("GET", "/v1/jobs?cluster=prod")),
    ).not.toContain('"state":"running"');
    await site.waitForHealth("app", "Protected");
  };

  test("a restore in place is named and undone, and its sets are copied out and purged", async () => {
    await site.protect("app");
    await site.on("node1", "echo saved | tee /srv/app/orders >/srv/app/other");
    await site.cli("backup enable app --to /srv/backups");
    await site.waitForView("app", ({ backup }) => backup?.state === "current");
    const [{ id = "" } = {}] = await listBackups(site, "app");
    await site.on("node1", "echo later >/srv/app/orders");
    const page = await openConsole(site, "/c/prod/modules/app");
    const open = (name: string) => page.getByRole("tab", { name }).click();
    const confirm = async (label: string): Promise<void> => {
      await field(page, "Type app to confirm").fill("app");
      await click(dialogOf(page), label);
    };

    await open("Backups");
    await click(page, `Restore ${id}`);
    await choose(page, "In place");
    await confirm("Restore");
    await expectOrders("saved");
    expect(await site.cli("status")).toMatch(
      new RegExp(`Restored from backup ${id}, .* backup restore app --undo \\w{8}`),
    );
    await open("Overview");
    await visibleText(page, `Restored from backup ${id}`).waitFor();
    await click(page, "Undo restore");
    await confirm("Undo restore");
    await expectOrders("later");
    await visibleText(page, "Restored to its previous files by an undo").waitFor();
    expect(await site.cli("events --limit 500")).not.toMatch(/force|data loss/i);

    // The directory is not shared, so only node2 has the backup and the sets.
    await click(page, `Restore ${id}`);
    await field(page, "New directory on node2").fill("/srv/one-file");
    await field(page, "File or folder - optional").fill("/srv/app/orders");
    await click(dialogOf(page), "Restore");
    await eventually(() => site.on("node2", "grep -r . /srv/one-file")).toBe(
      "/srv/one-file/srv/app/orders:saved",
    );

    await open("Replication");
    const newest = page.getByRole("row", { name: /from before a restore/ }).first();
    await newest.getByRole("button", { name: /^Restore files/ }).click();
    await field(page, "Directory on node2").fill("/srv/found");
    await click(dialogOf(page), "Restore");
    await inDialog(page, "entries restored to /srv/found");
    await click(dialogOf(page), "Done");
    expect(await site.on("node2", "cat /srv/found/orders")).toBe("saved");
    await newest.getByRole("button", { name: /^Purge/ }).click();
    await confirm("Purge");
    await inDialog(page, "sets deleted: 1");
    await click(dialogOf(page), "Done");
    await eventually(() => site.cli("status")).not.toContain("--undo");
    await click(page, "Purge all on node2");
    await confirm("Purge");
    await click(dialogOf(page), "Done");
    await eventually(() => site.cli("replication aside ls app")).toContain(
      "node2: no files are set aside",
    );
  });
});
