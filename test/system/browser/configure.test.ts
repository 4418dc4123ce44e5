/** Configures clusters and modules in the console, against the real control plane. */
// @module-tag extra

import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { ModuleSource } from "#model/contract/cluster/drafts.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { SHOP_PLAN } from "#model/testing/protection-plan.ts";
import { INTERFACES, REGION, VIP } from "../../../demo/cloud-emulator/aws/two-vms.ts";
import { startAws } from "../../../demo/cloud-emulator/testing/start-aws.ts";
import { TestNode } from "../../../functions/testing/test-node.ts";
import { report } from "../../../functions/testing/test-report.ts";
import { TestServer } from "../../../functions/testing/test-server.ts";
import {
  darkModeProblems,
  HAS_CHROMIUM,
  problemsOn,
  SKIP_NOTE,
  visibleText,
  type WatchedPage,
} from "./browser.ts";
import { DIST } from "./built-console.ts";
import { replaceText } from "./code-editor.ts";
import { useBrowser } from "./use-browser.ts";

Object.assign(process.env, { AWS_ACCESS_KEY_ID: "AKIDEXAMPLE", AWS_SECRET_ACCESS_KEY: "none" });

const MARKUP = "<img src=x onerror=alert(1)>";
const XML = "conf/userconfig.xml";

const openPage = useBrowser();
let server: TestServer;
let watched: WatchedPage;
let page: Page;
beforeAll(async () => {
  if (!HAS_CHROMIUM) return;
  server = await TestServer.start({ consoleFolder: DIST });
}, 180_000);
afterEach(async () => {
  await watched?.context.close();
  expect(watched?.errors ?? []).toEqual([]);
});
afterAll(async () => {
  await server?.stop();
});

async function visit(path: string): Promise<void> {
  watched = await openPage({ allowed: /status of (404|409|422)/ });
  page = watched.page;
  await page.goto(`${server.served.apiUrl}${path}?secret=${server.secret}`);
}
async function checkPage(name: string): Promise<void> {
  const problems = [...(await problemsOn(page)), ...(await darkModeProblems(page))];
  expect.soft([name, ...problems]).toEqual([name]);
  expect(await page.locator("img[src=x]").count()).toBe(0);
}
const click = (name: string, within: Page | Locator = page) =>
  within.getByRole("button", { name, exact: true }).click();
const field = (name: string | RegExp) =>
  page.getByRole("textbox", { name, exact: true }).filter({ visible: true });
const dialog = () => page.getByRole("dialog").filter({ visible: true });
async function choose(label: RegExp, option: string): Promise<void> {
  await page.getByRole("button", { name: label }).click();
  await page.getByRole("option").getByText(option, { exact: true }).click();
}
const source = async (module: string) =>
  ModuleSource.parse(
    (await server.admin("GET", `/v1/clusters/prod/modules/${module}/source`)).json,
  );
let enrolled: TestNode[] | undefined;
async function enrolNodes(): Promise<TestNode[]> {
  enrolled ??= [await TestNode.enrolled(server, "node1"), await TestNode.enrolled(server, "node2")];
  return enrolled;
}

describe.skipIf(!HAS_CHROMIUM)(`configuration${SKIP_NOTE}`, () => {
  test("a cluster is created, gets a node and is deleted", async () => {
    await visit("/clusters/create");
    for (const [name, error] of [
      ["Prod_1", "lowercase letters"],
      ["prod", "Cluster prod already exists."],
    ] as const) {
      await field("Cluster name").fill(name);
      await click("Create cluster");
      await visibleText(page, new RegExp(error)).waitFor();
    }
    await checkPage("create-cluster");
    await field("Cluster name").fill("shop");
    await page.keyboard.press("Enter");
    await visibleText(page, "1 of 5 steps done").waitFor();
    await checkPage("checklist");

    await click("Add node");
    await field("Address").fill("127.0.0.21/24");
    await click("Create join line");
    await visibleText(page, "without a port or prefix length").waitFor();
    await field("Address").fill("127.0.0.21");
    await click("Create join line");
    const card = page.getByRole("region", { name: "node1" });
    const token = /mft1\S+/.exec((await card.locator("pre").textContent()) ?? "")?.[0] ?? "";
    await checkPage("join-line");
    const node = await TestNode.make(server, "node1", "shop");
    await node.enrol(token);
    await card.getByText("Waiting for the agent's first report").waitFor();
    await node.call("POST", "/v1/nodes/self/report", { ...report("STOP"), modules: [] });
    await card.getByText("Clock is in sync").waitFor();
    expect(await card.textContent()).not.toContain(token);
    await field("Address").fill("127.0.0.22");
    await click("Create join line");
    await click("Remove");
    await page.getByRole("region", { name: "node2" }).waitFor({ state: "detached" });

    await page.getByRole("link", { name: "Settings" }).click();
    await click("Delete cluster");
    await field("Type shop to confirm").fill("shop");
    await click("Delete", dialog());
    await page.getByRole("heading", { name: "Clusters", level: 1 }).waitFor();
    expect((await server.admin("GET", "/v1/clusters/shop")).status).toBe(404);
  });

  test("a module is created from a template, edited and rolled back", async () => {
    await visit("/c/prod/create-module");
    await field("Module name").fill("db");
    await page.getByRole("radio", { name: "postgresql" }).check();
    await checkPage("wizard-template");
    await click("Next");
    await field("vip").fill(MARKUP);
    await click("Next");
    await visibleText(page, `Parameter vip: "${MARKUP}"`).waitFor();
    await checkPage("wizard-parameters");
    await field("vip").fill(VIP);
    await click("Next");
    await field(XML).waitFor();
    await click("Next");
    await visibleText(page, `Virtual IP ${VIP}`).waitFor();
    await checkPage("wizard-review");
    await click("Create module");

    await page.getByRole("tab", { name: "Configuration" }).click();
    const original = await source("db");
    const xml = original.files[0]?.text ?? "";
    await replaceText(page, XML, xml.replace('boot="auto"', 'boot="often"'));
    const line = xml.split("\n").findIndex((text) => text.includes("<service ")) + 1;
    await page.getByRole("button", { name: `${XML}:${line}:32` }).click();
    expect(await page.locator(".cm-lintRange-error").allTextContents()).toEqual(["often"]);
    await checkPage("editor");
    await page.keyboard.type("off");
    await choose(/^File /, "bin/start_prim");
    await replaceText(page, "bin/start_prim", `#!/bin/sh\necho '${MARKUP}'\n`);

    // The draft must survive a tab switch, and a version that another user saves meanwhile.
    await page.getByRole("tab", { name: "Overview" }).click();
    const other = { base: { version: 1 }, values: { port: "5433" } };
    await server.admin("POST", "/v1/clusters/prod/modules/db/versions", other);
    await page.getByRole("tab", { name: "Configuration" }).click();
    await click("Keep my draft");
    await click("Review changes");
    for (const change of ["-port=5433", `+echo '${MARKUP}'`, 'boot="off"']) {
      await dialog().getByText(change).waitFor();
    }
    await checkPage("review");
    await click("Save version");
    await page.getByRole("heading", { name: "Version 3" }).waitFor();
    expect((await source("db")).files[0]?.text).toBe(xml.replace('boot="auto"', 'boot="off"'));

    await click("Roll back to version 1");
    await dialog().getByText("Nothing restarts").waitFor();
    await checkPage("rollback");
    await click("Roll back", dialog());
    // The dialog's own heading names version 1 too.
    await dialog().waitFor({ state: "hidden" });
    await page.getByRole("heading", { name: /^Version 1/ }).waitFor();
    expect(await page.getByRole("button", { name: "Review changes" }).count()).toBe(1);
    expect(await source("db")).toEqual(original);
    await checkPage("configuration");
    await click("Uninstall module");
    await field("Type db to confirm").fill("db");
    await click("Uninstall", dialog());
    await visibleText(page, "No modules").waitFor();
  });

  test("a .safe file is uploaded, and its error is corrected in the wizard", async () => {
    const xml = `<safe>\n<parameter name="owner" choices="ann,bob"/>\n<service mode="lite"/></safe>`;
    const buffer = await writeModuleArchive([{ path: XML, mode: 0o644, bytes: Buffer.from(xml) }]);
    const file = { name: `${MARKUP}.safe`, mimeType: "application/zip", buffer };
    await visit("/c/prod/create-module");
    await field("Module name").fill("app");
    await page.getByRole("radio", { name: "Upload a .safe file" }).check();
    await page.locator("input[type=file]").setInputFiles({ ...file, buffer: Buffer.from(xml) });
    await click("Next");
    await visibleText(page, "expected a zip archive").waitFor();
    await checkPage("wizard-upload");
    await page.locator("input[type=file]").setInputFiles(file);
    await click("Next");
    await choose(/^owner/, "bob");
    await click("Next");
    await visibleText(page, `${XML}:3:16`).waitFor();
    await replaceText(page, XML, xml.replace("lite", "light"));
    await click("Next");
    await click("Create module");
    await page.waitForURL("**/modules/app");
    expect((await source("app")).values).toEqual({ owner: "bob" });
  });

  test("a machine is drafted from its template", async () => {
    await visit("/c/prod/create-module");
    await field("Module name").fill("vm");
    await page.getByRole("radio", { name: "machine", exact: true }).check();
    await visibleText(page, "Copy a root tarball or directory").waitFor();
    await checkPage("machine-template");
    await click("Next");
    await field("source").fill("/root/system.tar");
    await checkPage("machine-parameters");
    await click("Next");
    await page.getByRole("button", { name: /^File / }).waitFor();
    await click("Next");
    await visibleText(page, "--set source=/root/system.tar").waitFor();
    await checkPage("machine-review");
  });

  test("the timer profile is changed in the settings", async () => {
    await visit("/c/prod/settings");
    await click("Change profile");
    await dialog().getByRole("radio", { name: "Tolerant" }).check();
    await checkPage("timer-profile");
    await click("Save", dialog());
    await visibleText(page, "Timer profile: tolerant").waitFor();
  });

  test("address settings are checked with the cloud before they are saved", async () => {
    const aws = await startAws();
    try {
      await visit("/c/prod/settings");
      await choose(/^Driver /, "aws-secondary-ip");
      await field("Module that is not installed yet").fill("web");
      await click("Add its settings");
      await field("Region").fill("Ireland");
      await click("Run preflight");
      await visibleText(page, "Expected a Region code").waitFor();
      await checkPage("driver-errors");
      await field("Region").fill(REGION);
      await field("Interface, Node node1").fill(INTERFACES.node1);
      await field("Interface, Node node2").fill("eni-0000000000000dead");
      await field("Address, Module web").fill(VIP);
      await click("Identity and endpoint");
      await field("Endpoint (optional)").fill(aws.server.endpoint);
      await click("Save");
      await dialog().getByRole("button", { name: "Save anyway" }).waitFor();
      await checkPage("driver-preflight");
      await click("Cancel", dialog());
      await field("Interface, Node node2").fill(INTERFACES.node2);
      await click("Save");
      await click("Save", dialog());
      await visibleText(page, "In use: aws-secondary-ip").waitFor();
      expect(await field("Address, Module web").inputValue()).toBe(VIP);

      await choose(/^Driver /, "none");
      await click("Save");
      await click("Save", dialog());
      await visibleText(page, "In use: none").waitFor();
    } finally {
      await aws.stop();
    }
  });

  test("a running service is inspected, and its protection is started and cancelled", async () => {
    const nodes = await enrolNodes();
    await visit("/c/prod");
    const service = {
      description: MARKUP,
      isRunning: true,
      ports: [],
      refusal: null,
      module: null,
    };
    const services = [
      { ...service, unit: "shop.service" },
      { ...service, unit: "ssh.service", refusal: "ssh.service must run on every node" },
    ];
    await page.route("**/nodes/node1/services", (route) => route.fulfill({ json: { services } }));
    await page.route("**/protection-plan", (route) => route.fulfill({ json: SHOP_PLAN }));
    await click("Protect a server");
    await page.getByRole("radio", { name: "Selected services" }).check();
    await page.getByRole("radio", { name: "node1" }).check();
    await page.getByRole("checkbox", { name: "shop.service" }).check();
    expect(await page.getByRole("checkbox", { name: "ssh.service" }).isDisabled()).toBe(true);
    await field("Virtual IP").fill("10.0.0.50");
    await checkPage("protect-services");
    await click("Inspect");
    await visibleText(page, "open for writing by shop").waitFor();
    await visibleText(page, "protect shop.service --vip 10.0.0.50 --node node1").waitFor();
    await checkPage("protect-plan");
    await click("Protect");
    await visibleText(page, /node1 is not reporting/i).waitFor();

    for (const node of nodes)
      await node.call("POST", "/v1/nodes/self/report", { ...report("STOP"), modules: [] });
    await click("Protect");
    await click("Cancel and roll back");
    await visibleText(page, /cancelled by .*The application was not stopped/).waitFor();
    await checkPage("protect-job");
  });

  test("the plan for a node's own system is shown and sent", async () => {
    await enrolNodes();
    await visit("/c/prod/protect");
    const machine = {
      data: "/data/shop",
      sizeBytes: 40 * 2 ** 30,
      leftOut: [],
      kept: [],
      disks: ["/"],
      usedBytes: 2 ** 31,
      freeBytes: { primary: 2 ** 36, standby: 2 ** 36 },
      install: { primary: ["systemd-container"], standby: [] },
      staying: ["chrony.service"],
      enabled: [],
    };
    const values = { vip: "10.0.0.50", address: "10.0.0.11/24", interface: "eth0" };
    const hostname = { value: "node1", evidence: [] };
    const plan = { ...SHOP_PLAN, template: "machine", machine, values, hostname };
    await page.route("**/protection-plan", (route) => route.fulfill({ json: plan }));
    await page.getByRole("radio", { name: "A node's own system" }).check();
    await page.getByRole("radio", { name: "node1" }).check();
    await field("Virtual IP").fill("10.0.0.50");
    await field("Disk size in GiB").fill("large");
    await visibleText(page, "Enter a whole number").waitFor();
    await field("Disk size in GiB").fill("40");
    await field("Data directory").fill(machine.data);
    expect(await page.getByText(/Services on node1|Additional paths/).count()).toBe(0);
    await checkPage("protect-machine");
    const posted = () => page.waitForRequest((request) => request.method() === "POST");
    const [inspection] = await Promise.all([posted(), click("Inspect")]);
    expect(inspection.postDataJSON()).toMatchObject({
      units: [],
      dataFrom: "node1",
      machine: { sizeBytes: machine.sizeBytes, data: machine.data },
    });
    await visibleText(page, "Moves into the machine").waitFor();
    await visibleText(page, "protect --machine --vip 10.0.0.50 --node node1").waitFor();
    await checkPage("protect-machine-plan");
    const [start] = await Promise.all([posted(), click("Protect")]);
    expect(start.postDataJSON().plan.machine).toEqual(machine);
  });

  test("a server is the default, and is inspected once it has run its line", async () => {
    await enrolNodes();
    await visit("/c/prod/protect");
    let isConnected = false;
    const invitation = { node: "node1", command: "echo secret | bash script" };
    await page.route(/\/source(?:\?|$)/, (route) =>
      route.fulfill({ json: route.request().method() === "POST" ? invitation : { isConnected } }),
    );
    await page.route("**/protection-plan", (route) => {
      const snap = { code: "snap", text: "snaps cannot run in a machine", remedy: "" };
      const blockers = route.request().postDataJSON().machine.accept ? [] : [snap];
      return route.fulfill({ json: { ...SHOP_PLAN, blockers } });
    });
    await field("Server address").fill("10.0.0.5");
    await page.getByRole("radio", { name: "node1" }).check();
    await checkPage("protect-server");
    await click("Next");
    await visibleText(page, invitation.command).waitFor();
    await visibleText(page, "Waiting for 10.0.0.5").waitFor();
    await checkPage("protect-server-line");
    isConnected = true;
    await visibleText(page, "Connected to node1").waitFor();
    await click("Inspect");
    await click("Accept");
    await visibleText(page, /--from 10.0.0.5 --node node1 .*--accept snap/).waitFor();
    await page.getByText("snaps cannot run").waitFor({ state: "detached" });
  });
});
