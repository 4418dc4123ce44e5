/** The console of the real playground finishes each task that it offers. */
// @module-tag extra

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { EXTRA } from "#model/testing/length.ts";
import { closeServer, listenOnLoopback } from "#model/testing/loopback.ts";
import { fetchTransport, OperatorClient } from "../../../demo/operator-client.ts";
import { shopApplication } from "../../../demo/shop-client.ts";
import type { Shown } from "../../../demo/supervisor.ts";
import { cgroupOf } from "../../../node-agent/platform/proc/cgroups.ts";
import { processIds } from "../../../node-agent/platform/proc/process-table.ts";
import { IS_PRIVILEGED } from "../../../node-agent/platform/testing/privileges.ts";
import { CGROUP_ROOT } from "../../lab/control-groups.ts";
import { readIfThere } from "../../lab/read-if-there.ts";
import { folderForFile } from "../../setup/temporary-folder.ts";
import { unwrap } from "../../site/cluster-api.ts";
import { visibleText } from "./browser.ts";
import { replaceText } from "./code-editor.ts";
import {
  CAN_RUN,
  leftoversOf,
  NETWORK,
  runPlayground,
  SKIP_NOTE,
  START_MS_MAX,
  stopPlaygrounds,
  waitForExit,
} from "./run-playground.ts";
import { useBrowser } from "./use-browser.ts";

const openPage = useBrowser();

const parent = folderForFile("playground-");
afterAll(stopPlaygrounds);

const CLUSTER = "/v1/clusters/playground";
const SHOP = `${CLUSTER}/modules/shop`;
const bounded = { timeout: START_MS_MAX, interval: 500 };
const LIMIT = { timeout: 300_000 };

/** Resolves when the shop takes orders on a pair in sync. */
async function startShop(network: number) {
  const folder = join(parent, String(network));
  const options = [
    "--network",
    String(network),
    "--customers",
    "1",
    "--alert-allow",
    "192.0.2.0/24",
  ];
  const env = { PATH: `${parent}:${process.env["PATH"]}` };
  const { child, started } = runPlayground(folder, options, env);
  const url = await started;
  const shown = async (): Promise<Shown> =>
    JSON.parse(await (await fetch(new URL("/state", url))).text());
  const isReady = ({ load, nodes }: Shown) =>
    load?.isServed === true && nodes.some(({ replication }) => replication === "in sync");
  await vi.waitUntil(async () => isReady(await shown()), bounded);
  const { address, consoleUrl } = await shown();
  const link = new URL(consoleUrl ?? "");
  const secret = link.searchParams.get("secret") ?? "";
  const api = new OperatorClient(fetchTransport(link.origin, START_MS_MAX), secret, "playground");
  return { folder, child, url, shown, link, api, shop: shopApplication(address) };
}

async function openConsole(link: URL): Promise<{ page: Page; visit(path: string): Promise<void> }> {
  const { page, errors } = await openPage();
  onTestFinished(() => expect(errors).toEqual([]));
  await page.goto(link.href);
  await visibleText(page, "playground").waitFor();
  return { page, visit: async (path) => void (await page.goto(link.origin + path)) };
}

const button = (page: Page, name: string | RegExp) =>
  page.getByRole("button", { name, exact: true });

const jobResult = (page: Page) =>
  page
    .getByRole("status")
    .filter({ hasText: /^(Succeeded|Failed):/ })
    .first()
    .textContent(bounded);

describe.skipIf(!CAN_RUN)(`the playground's console${SKIP_NOTE}`, () => {
  let playground: Awaited<ReturnType<typeof startShop>>;
  beforeAll(async () => {
    writeFileSync(join(parent, "nft"), `#!/bin/sh\necho "$*" >>${parent}/nft.log\n`, {
      mode: 0o755,
    });
    playground = await startShop(NETWORK);
    return async () => {
      expect(await waitForExit(playground.child, "SIGINT")).toBe(0);
      expect(leftoversOf(playground.folder)).toEqual([]);
      // A real agent on this machine may have tables for modules of the same names.
      expect(readIfThere(join(parent, "nft.log"))).not.toContain("mirrorfarm");
    };
  }, LIMIT.timeout);

  test.runIf(IS_PRIVILEGED)(
    "restores the secondary's backup in place, and counts no order as lost (needs root)",
    LIMIT,
    async () => {
      const { url, shown, link, shop } = playground;
      const { page, visit } = await openConsole(link);
      const order = (id: string) =>
        expect
          .poll(async () => {
            const client = shop.createClient();
            return await client.write(id).finally(() => client.close());
          }, bounded)
          .toBe("acknowledged");
      await order("earlier");

      await visit("/c/playground/modules/shop?tab=backups");
      await button(page, "Enable backups").click();
      await page.getByRole("textbox", { name: "Repository" }).fill(join(parent, "backups"));
      await button(page, "Save").click();
      await button(page, "Done").click();
      const restore = button(page, /^Restore [0-9a-f]{8}$/).last();
      await restore.waitFor(bounded);
      const secondary = (await shown()).nodes.find(({ serves }) => !serves)?.name ?? "";
      await page.getByRole("table", { name: "Backups" }).getByText(secondary).first().waitFor();
      await order("later");

      await restore.click();
      await page.getByRole("radio", { name: "In place" }).check();
      await page.getByRole("textbox", { name: "Type shop to confirm" }).fill("shop");
      await page.getByRole("dialog").getByRole("button", { name: "Restore", exact: true }).click();
      await page.getByRole("list", { name: "Steps for shop" }).first().waitFor();
      expect(await jobResult(page)).toMatch(/^Succeeded:/);
      const stored = await shop.storedIds();
      expect([stored?.has("earlier"), stored?.has("later")]).toEqual([true, false]);

      await page.goto(url);
      await visibleText(page, /\d removed by a restore/).waitFor(bounded);
      expect(await page.locator("#lost").isHidden()).toBe(true);
    },
  );

  test("offers only what its nodes support", { ...EXTRA, ...LIMIT }, async () => {
    const { link, api } = playground;
    const { page, visit } = await openConsole(link);
    const reason = /playground, whose nodes share one machine/;

    await visit("/c/playground/modules/shop?tab=failovers");
    await visibleText(page, /^Passed checks/).waitFor();
    const remedies = /^(Rehearse|Sync standby|Replicate path|Ignore path|Upgrade cluster)$/;
    expect(await button(page, remedies).allTextContents()).toEqual([]);
    for (const [path, name] of [
      ["", "Protect a server"],
      ["/nodes", "Patch nodes"],
      ["/nodes", "Add node"],
    ] as const) {
      await visit(`/c/playground${path}`);
      await button(page, name).and(page.locator("[aria-disabled=true]")).focus();
      await visibleText(page, reason).waitFor();
    }
    await visit("/c/playground/modules/shop?tab=replication");
    await page.getByRole("tabpanel").getByRole("heading").first().waitFor();
    expect(await button(page, "Move to another node").count()).toBe(0);
    for (const path of ["protect", "add-node", "create-module"]) {
      await visit(`/c/playground/${path}`);
      await visibleText(page, reason).waitFor();
    }
    expect(await page.getByRole("radio", { name: "postgresql" }).count()).toBe(0);
    for (const [path, name] of [
      ["/patches", "Start a patch"],
      ["/upgrades", "Start an upgrade"],
    ] as const) {
      await visit(path);
      await button(page, name).first().click();
      await visibleText(page, "0 of 1 selected").click();
      await page.getByRole("option", { name: /playground/, disabled: true }).waitFor();
      await visibleText(page, reason).waitFor();
    }

    for (const [path, body] of [
      [`${SHOP}/rehearsal`, {}],
      [`${SHOP}/sync`, {}],
      [`${SHOP}/paths`, { action: "add", paths: ["/srv/uploads"] }],
      [
        `${CLUSTER}/modules/app/versions`,
        { base: { template: "farm" }, values: { services: "app", ports: "80" } },
      ],
      [`${CLUSTER}/protection-plan`, { units: ["app"] }],
      ["/v1/patches", { clusters: ["playground"] }],
    ] as const) {
      expect(await api.call("POST", path, body)).toMatchObject({
        text: expect.stringMatching(reason),
      });
    }

    for (const tab of ["replication", "charts", "checkers", "failovers", "availability", "logs"]) {
      await visit(`/c/playground/modules/shop?tab=${tab}`);
      await page.getByRole("tabpanel").getByRole("heading").first().waitFor();
    }
    const download = page.waitForEvent("download");
    await button(page, /support bundle/i).click();
    const archive = readFileSync(await (await download).path(), "latin1");
    for (const node of ["node1", "node2"]) expect(archive).toContain(`nodes/${node}/agent.log`);
  });

  test("finishes a failover test, which compares the copies", { ...EXTRA, ...LIMIT }, async () => {
    const { page, visit } = await openConsole(playground.link);
    await visit("/c/playground/modules/shop?tab=failovers");
    await button(page, "Test a failover").click();
    await button(page, "Start the test").click(bounded);
    expect(await jobResult(page)).toMatch(/^Succeeded:/);
  });

  test("starts the active version without the last primary", { ...EXTRA, ...LIMIT }, async () => {
    const { child, url, shown, link, api, shop } = await startShop(NETWORK + 2);
    onTestFinished(async () => void (await waitForExit(child, "SIGINT")));
    const { page, visit } = await openConsole(link);
    const dialog = page.getByRole("dialog");
    const view = async () => unwrap("view", await api.call<ModuleView>("GET", SHOP));
    const primary = (await shown()).nodes.find(({ serves }) => serves)?.name ?? "";
    const client = shop.createClient();
    expect(await client.write("last").finally(() => client.close())).toBe("acknowledged");

    await visit("/c/playground/modules/shop?tab=configuration");
    const { files } = unwrap("source", await api.call<ModuleSource>("GET", `${SHOP}/source`));
    await replaceText(page, "conf/userconfig.xml", `${files[0]?.text}<!-- saved -->`);
    await button(page, "Review changes").click();
    await button(page, "Save version").click();
    await dialog.getByText("Apply version 2 of shop").waitFor();
    await dialog.getByRole("button", { name: "Cancel" }).click();

    await button(page, "Actions").click();
    await page.getByRole("menuitem", { name: "Stop…" }).click();
    await dialog.getByText("either node can start again").waitFor();
    await dialog.getByRole("button", { name: "Stop", exact: true }).click();
    await expect.poll(async () => (await view()).health, bounded).toBe("Stopped");
    await page.goto(url);
    await button(page, `Kill ${primary}`).click();
    await visibleText(page, "✕ dead").waitFor();

    await visit("/c/playground/modules/shop");
    await button(page, "Start").click();
    await expect.poll(async () => (await shop.storedIds())?.has("last"), bounded).toBe(true);
    const { witness, versions } = await view();
    expect(witness?.primary).not.toBe(primary);
    expect(versions).toMatchObject({ active: 1, pending: 2 });
  });

  test("sends alerts to a webhook on the loopback", { ...EXTRA, ...LIMIT }, async () => {
    const received: (string | undefined)[] = [];
    const receiver = createServer((request, response) => {
      received.push(request.url);
      response.end();
    });
    const port = await listenOnLoopback(receiver);
    onTestFinished(() => closeServer(receiver));
    const { api } = playground;
    const channel = { kind: "slack", url: `http://127.0.0.1:${port}/hook` };
    const saved = await api.call("PUT", `${CLUSTER}/alert-channels/local`, channel);
    expect(saved).toMatchObject({ ok: true });
    await api.call("POST", `${CLUSTER}/alert-channels/local/test`);
    expect(received).toContain("/hook");
  });

  test.runIf(IS_PRIVILEGED)(
    "a second playground has its own cgroups, and removes only those (needs root)",
    { ...EXTRA, ...LIMIT },
    async () => {
      const second = await startShop(NETWORK + 2);
      const applicationsOf = ({ folder }: { folder: string }) =>
        processIds().filter(
          (id) =>
            readIfThere(`/proc/${id}/environ`).includes(`${folder}/`) &&
            /\/shop\b/.test(cgroupOf(id)),
        );
      const [own = [], others = []] = [second, playground].map(applicationsOf);
      const cgroups = own.map(cgroupOf);
      expect([own.length, others.length]).not.toContain(0);
      expect(others.map(cgroupOf).filter((one) => cgroups.includes(one))).toEqual([]);

      expect(await waitForExit(second.child, "SIGINT")).toBe(0);
      expect(applicationsOf(playground)).toEqual(expect.arrayContaining(others));
      expect(cgroups.filter((one) => existsSync(join(CGROUP_ROOT, one, "..")))).toEqual([]);
    },
  );
});
