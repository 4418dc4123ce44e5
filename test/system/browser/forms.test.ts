/** Wrong values in the console's forms, and the wizard's draft, against the real control plane. */

import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ModuleSource } from "#model/contract/cluster/drafts.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { HAS_CHROMIUM, problemsOn, SKIP_NOTE, visibleText } from "./browser.ts";
import { DIST } from "./built-console.ts";
import { replaceText } from "./code-editor.ts";
import { useBrowser } from "./use-browser.ts";

const EXTRA = { tags: ["extra"] };
const XML = "conf/userconfig.xml";

const openPage = useBrowser();
let server: TestServer;
let page: Page;
beforeAll(async () => {
  if (!HAS_CHROMIUM) return;
  server = await TestServer.start({ consoleFolder: DIST });
  const values = { vip: "10.0.0.50", services: "shop", directories: "/srv/shop" };
  const draft = { base: { template: "mirror" }, values };
  await server.admin("POST", "/v1/clusters/prod/modules/shop/versions", draft);
}, 180_000);
afterAll(async () => await server?.stop());

async function open(url: string): Promise<void> {
  ({ page } = await openPage({ allowed: /status of 4\d\d/ }));
  await page.goto(url);
}
const visit = (path: string) => open(`${server.served.apiUrl}${path}?secret=${server.secret}`);
const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
const field = (label: string) => page.getByLabel(label, { exact: true }).filter({ visible: true });
const step = (name: string) => page.getByRole("heading", { name, level: 1 });

/** Waits until the control is marked, and a screen reader would read `text` with it. */
async function expectError(control: Locator, text: string): Promise<void> {
  const description = async (): Promise<string> => {
    if ((await control.getAttribute("aria-invalid")) !== "true") return "(not marked)";
    const ids = (await control.getAttribute("aria-describedby")) ?? "";
    const selector = ids.split(" ").map((id) => `[id="${id}"]`);
    return (await page.locator(selector.join()).allTextContents()).join(" ");
  };
  await expect.poll(description, { timeout: 15_000 }).toContain(text);
}
async function expectDialogError(label: string, text: string): Promise<void> {
  await expectError(field(label), text);
  const dialog = await page.getByRole("dialog").filter({ visible: true }).innerText();
  expect(dialog).not.toMatch(/Body:|Next step| --[a-z]/);
}
async function startWizard(name: string, template: string): Promise<void> {
  await visit("/c/prod/create-module");
  await field("Module name").fill(name);
  await page.getByRole("radio", { name: template, exact: true }).check();
  await click("Next");
}

describe.skipIf(!HAS_CHROMIUM)(`forms${SKIP_NOTE}`, () => {
  test("a wrong parameter is marked, and the wizard stays on its step", async () => {
    await startWizard("app", "mirror");
    await field("services").fill("app");
    for (const [name, wrong, error, right] of [
      ["directories", "/srv/app,/srv/app/logs", "/srv/app/logs", "/srv/app"],
      ["directories", "/srv/shop/app", "shop already replicates", "/srv/app"],
      ["url", "health", '"health"', ""],
      ["vip", "0.0.0.0", '"0.0.0.0"', ""],
      ["vip", "none", "leave the value empty", ""],
    ] as const) {
      await field(name).fill(wrong);
      await click("Next");
      await expectError(field(name), error);
      await visibleText(page, `Parameter ${name}:`).waitFor();
      expect(await page.locator("main").innerText()).not.toContain(XML);
      await field(name).fill(right);
    }
    await page.getByRole("checkbox", { name: /^node2/ }).uncheck();
    await click("Next");
    await visibleText(page, "a mirror module needs exactly two nodes, not 1.").first().waitFor();
    expect(await problemsOn(page)).toEqual([]);
  });

  test("the wizard offers the replication modes of a database", EXTRA, async () => {
    await startWizard("db", "postgresql");
    await page.getByRole("button", { name: /^sync/ }).click();
    const options = await page.getByRole("option").allInnerTexts();
    expect(options.map((text) => text.trim().split("\n")[0])).toEqual([
      "Default",
      "write",
      "fsync",
      "disk",
    ]);
  });

  test("a reload keeps the draft of a template, and Cancel discards it", EXTRA, async () => {
    await startWizard("db", "postgresql");
    await field("port").fill("5433");
    await click("Next");
    await step("Edit files").waitFor();
    await page.reload();
    await click("Previous");
    expect(await field("port").inputValue()).toBe("5433");
    await click("Cancel");
    await page.goto(`${server.served.apiUrl}/c/prod/create-module`);
    expect(await field("Module name").inputValue()).toBe("");
  });

  test("a reload keeps an uploaded draft without its secrets, and lists them", EXTRA, async () => {
    const xml = `<safe><parameter name="owner"/><parameter name="login" type="secret"/>
      <parameter name="target" default=""/><service mode="light"/></safe>`;
    const buffer = await writeModuleArchive([
      { path: XML, mode: 0o644, bytes: Buffer.from(xml) },
      { path: "bin/report", mode: 0o755, bytes: Buffer.from("#!/bin/sh\n") },
    ]);
    await visit("/c/prod/create-module");
    await field("Module name").fill("billing");
    await page.getByRole("radio", { name: "Upload a .safe file" }).check();
    const file = { name: "billing.safe", mimeType: "application/zip", buffer };
    await page.locator("input[type=file]").setInputFiles(file);
    await click("Next");
    await page.getByRole("checkbox", { name: /^node2/ }).uncheck();
    await field("owner").fill("ann");
    await field("login").fill("hunter2-one");
    await field("target").fill("https://ann:hunter2-two@example.com");
    await click("Next");
    await replaceText(page, XML, `${xml}<!-- reviewed -->`);
    await page.getByRole("button", { name: /^File / }).click();
    await page.getByRole("option").getByText("bin/report", { exact: true }).click();
    await replaceText(page, "bin/report", "#!/bin/sh\nPASSWORD=hunter2-three\n");
    await click("Next");
    await step("Review and create").waitFor();
    expect(await page.evaluate("JSON.stringify({ ...sessionStorage })")).not.toContain("hunter2");

    await page.reload();
    const missing = "the parameter login, the parameter target, your changes to bin/report";
    await visibleText(page, `Enter again: ${missing}.`).waitFor();
    expect(await field("owner").inputValue()).toBe("ann");
    expect(await problemsOn(page)).toEqual([]);
    await field("login").fill("hunter2-one");
    await click("Next");
    await step("Edit files").waitFor();
    await click("Next");
    await click("Create module");
    await page.waitForURL("**/modules/billing");
    const stored = await server.admin("GET", "/v1/clusters/prod/modules/billing/source");
    const { files } = ModuleSource.parse(stored.json);
    expect(files.find(({ path }) => path === XML)?.text).toContain("reviewed");
    expect(await page.evaluate("sessionStorage.length")).toBe(0);
  });

  test("the backup dialog marks its fields, and advises no CLI option", async () => {
    await visit("/c/prod/modules/shop");
    await page.getByRole("tab", { name: "Backups" }).click();
    await click("Enable backups");
    await click("Save");
    await expectDialogError("Repository", "no repository is named.");
    await field("Repository").fill("/srv/backups");
    await field("Interval in minutes").fill("0");
    await click("Save");
    await expectDialogError("Interval in minutes", "use at least 10s.");
    await field("Interval in minutes").fill("60");
    await field("Retention").fill("forever");
    await click("Save");
    await expectDialogError("Retention", "forever");
  });

  test("the channel dialog marks each wrong field at once", EXTRA, async () => {
    await visit("/c/prod/notifications");
    await click("Add channel");
    await page.getByRole("radio", { name: "Email" }).check();
    const values = { Name: "ops", Recipients: "ops", Sender: "me", "SMTP server": "localhost" };
    for (const [label, text] of Object.entries(values)) await field(label).fill(text);
    await click("Save channel");
    await expectDialogError("Recipients", "one email address");
    await expectDialogError("Sender", "one email address");
  });

  test("the forms for the first admin and for a key mark their fields", EXTRA, async () => {
    const create = async (name: string, password: string): Promise<void> => {
      await field("Name").fill(name);
      await field("New password").fill(password);
      await field("Confirm password").fill(password);
      await click("Create admin account");
    };
    await open(server.served.welcomeUrl ?? "");
    await create("Ann Lee", "seven small boats at sea");
    await expectError(field("Name"), "lowercase letters");
    await create("ann", "a".repeat(20));
    await expectError(field("New password"), "too easy to guess");
    await create("ann", "seven small boats at sea");
    await page.waitForURL("**/c/prod");

    await page.goto(`${server.served.apiUrl}/account`);
    await page.getByRole("button", { name: /^Create (API )?key/ }).click();
    await field("Name").fill("k".repeat(200));
    await page
      .getByRole("button", { name: /All clusters/ })
      .last()
      .click();
    await page.getByRole("option", { name: "Viewer" }).click();
    await click("Create key");
    await expectDialogError("Name", "use ");
  });
});
