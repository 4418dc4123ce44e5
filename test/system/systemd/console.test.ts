/**
 * Drives the console in Chromium: from an empty control plane to a protected PostgreSQL on two systemd nodes,
 * through a broken version and its rollback, to a power cut and its alert.
 */

// @module-tag extra
import type { Locator, Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { ClusterSnapshot, type ModuleView } from "#model/contract/status/snapshot.ts";
import { WebhookReceiver } from "../../../functions/testing/webhook-receiver.ts";
import { waitFor } from "../../lab/command.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { postgresVersion } from "../../site/databases.ts";
import { useSite } from "../../site/use-site.ts";
import { problemsOn, SKIP_NOTE, visibleText } from "../browser/browser.ts";
import { replaceText } from "../browser/code-editor.ts";
import { onControl, openBrowser, WAIT_MS_MAX } from "./site-console.ts";

const NODES = ["node1", "node2"];
const ALERT_DELAY_MS_MAX = 5_000;
const CAUSE = "<img src=x> license file not found";

const site = useSite({ disks: ["/var/lib/postgresql"] }, startMachines);
let page: Page;

/** Runs a statement through the virtual IP, as soon as the server responds there. */
const sql = (statement: string): Promise<string> =>
  site.on(
    "client",
    `until pg_isready -q -h ${LAB_VIP}; do sleep 0.3; done
    psql -XAtq -h ${LAB_VIP} -U postgres -c '${statement}'`,
  );
const button = (name: string, within: Page | Locator = page): Locator =>
  within.getByRole("button", { name, exact: true });
const field = (name: string): Locator => page.getByRole("textbox", { name, exact: true });
const dialog = (): Locator => page.getByRole("dialog").filter({ visible: true });
const open = (name: string): Promise<void> =>
  page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name, exact: true }).click();
const snapshot = async (): Promise<ClusterSnapshot> =>
  ClusterSnapshot.parse(await page.evaluate("fetch('/v1/clusters/prod').then((r) => r.json())"));
const awaitHealth = (health: string): Promise<true> =>
  waitFor(health, async () => (await page.title()).includes(`· ${health}`), WAIT_MS_MAX);

async function startMachines(): Promise<void> {
  await site.bootMachines();
  await Promise.all(["control", ...NODES].map((machine) => site.installPackage(machine)));
  const options = `--agent-listen ${site.lab.network.address("control")}:7443 --alert-allow 127.0.0.1`;
  site.write("control", "/etc/mirrorfarm/server.conf", `OPTIONS=${options}\n`);
  await site.on("control", "systemctl start mirrorfarm-server");
  const version = postgresVersion();
  await site.onNodes(`chown postgres: /var/lib/postgresql
    pg_createcluster ${version} main
    echo 'host all all ${site.lab.network.address("client")}/32 trust' >> /etc/postgresql/${version}/main/pg_hba.conf`);
}

async function createAdminAndCluster(): Promise<void> {
  const welcomeUrl = () => /http:\S+\/welcome#\S+/.exec(site.journal("control"))?.[0] ?? null;
  await page.goto(await waitFor("the control plane", welcomeUrl, WAIT_MS_MAX));
  await page.getByLabel("Name").fill("ann");
  await page.getByLabel("New password").fill("seven small boats at sea");
  await page.getByLabel("Confirm password").fill("seven small boats at sea");
  await page.keyboard.press("Enter");
  await page.getByRole("list", { name: "Setup steps" }).getByRole("button").click();
  await field("Cluster name").fill("prod");
  await button("Create cluster").click();
}

async function addNodes(): Promise<void> {
  await button("Add node").click();
  for (const node of NODES) {
    await field("Address").fill(site.lab.network.address(node));
    await button("Create join line").click();
    const card = page.getByRole("region", { name: node });
    await site.on(node, (await card.locator("pre").textContent()) ?? "");
    await card.getByText("Clock is in sync").waitFor();
  }
}

async function createAndStartModule(): Promise<void> {
  await button("Create module").click();
  await field("Module name").fill("db");
  await page.getByRole("radio", { name: "postgresql" }).check();
  await button("Next").click();
  await field("vip").fill(LAB_VIP);
  await field("version").fill(postgresVersion());
  await button("Next").click();
  await field("conf/userconfig.xml").waitFor();
  await button("Next").click();
  await button("Create module").click();
  await button("Start").click();
  await dialog().getByRole("radio", { name: "The data on node1" }).check();
  await button("Start", dialog()).click();
  await awaitHealth("Protected");
}

async function applyBrokenVersionAndRollBack(): Promise<void> {
  await page.getByRole("tab", { name: "Configuration" }).click();
  await page.getByRole("button", { name: /^File / }).click();
  await page.getByRole("option", { name: "bin/start_prim" }).click();
  await replaceText(page, "bin/start_prim", `#!/bin/sh\necho '${CAUSE}' >&2\nexit 3\n`);
  await button("Review changes").click();
  await button("Save version").click();
  await dialog().getByText("The service is unavailable while node1 restarts").waitFor();
  await button("Apply", dialog()).click();
  await page.getByRole("tab", { name: "Logs" }).click();
  await page
    .getByRole("table", { name: "Logs" })
    .locator("pre", { hasText: CAUSE })
    .first()
    .waitFor();
  expect(await page.locator("img[src=x]").count()).toBe(0);
  await visibleText(page, "Restarting db failed").waitFor();
  await page.getByRole("tab", { name: "Configuration" }).click();
  await button("Roll back to version 1").click();
  await button("Roll back", dialog()).click();
  const isRestored = ({ health, nodes }: ModuleView) =>
    health === "Protected" && nodes.every(({ version }) => version?.running === 1);
  await waitFor(
    "version 1",
    async () => (await snapshot()).modules.some(isRestored),
    WAIT_MS_MAX,
    300,
  );
  await page.getByRole("heading", { name: "Version 1" }).waitFor();
  expect(await problemsOn(page)).toEqual([]);
}

async function addWebhook(url: string): Promise<void> {
  await open("Notifications");
  await button("Add channel").first().click();
  await dialog().getByLabel("Name", { exact: true }).fill("ops");
  await dialog().getByLabel("URL").fill(url);
  await button("Save channel").click();
  await button("Done").click();
  await open("db");
}

/** Returns the time from the witness's decision to the alert's arrival. */
async function killPrimary(receiver: WebhookReceiver): Promise<number> {
  const witness = (await snapshot()).modules[0]?.witness;
  const killedAtMs = Date.now();
  await site.powerOff(witness?.primary ?? "");
  const hasAlert = () =>
    receiver.alerts.some(({ kind, atMs }) => kind === "failover" && atMs >= killedAtMs);
  const receivedAtMs = await waitFor(
    "the alert",
    () => (hasAlert() ? Date.now() : null),
    WAIT_MS_MAX,
    20,
  );
  const takeover = (await snapshot()).events.find(
    ({ kind, atMs }) => kind === "epochChanged" && atMs >= killedAtMs,
  );
  if (takeover === undefined) throw new Error("an alert arrived, but no takeover was logged");
  return receivedAtMs - takeover.atMs;
}

test.skipIf(SKIP_NOTE !== "")(
  `the console protects PostgreSQL, rolls back a broken version and reports a failover${SKIP_NOTE}`,
  { timeout: 600_000 },
  async () => {
    const receiver = await onControl(site, () => WebhookReceiver.start());
    onTestFinished(() => receiver.stop());
    page = await openBrowser(site, /status of 401/);
    await createAdminAndCluster();
    await addNodes();
    await createAndStartModule();
    await sql("CREATE TABLE orders AS SELECT 1 AS id");
    await applyBrokenVersionAndRollBack();
    await sql("INSERT INTO orders VALUES (2)");
    await addWebhook(`${receiver.url}/hook`);

    const delayMs = await killPrimary(receiver);
    console.info(`the alert arrived ${delayMs} ms after the takeover`);
    expect(delayMs).toBeLessThanOrEqual(ALERT_DELAY_MS_MAX);
    expect((await sql("SELECT count(*) FROM orders")).trim()).toBe("2");
    await awaitHealth("Unprotected");
  },
);
