/** On a phone, no text is hidden by the window's edge, a scrolling table or an ellipsis. */
import type { Page } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { logEntry, scriptRun } from "../../../console/testing/diagnostic-examples.ts";
import { SECRET, serveAgents } from "../../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../../functions/testing/test-agents.ts";
import {
  connection,
  cutOffTexts,
  HAS_CHROMIUM,
  problemsOn,
  SKIP_NOTE,
  visibleText,
} from "./browser.ts";
import { DIST } from "./built-console.ts";
import { serveConsole, useBrowser } from "./use-browser.ts";

const openPage = useBrowser();

const WIDTH = 320;
const LONG_NAME = "ip-10-0-12-134-eu-central-1-compute-internal-customer-a";

async function expectWhole(page: Page, readyText: string): Promise<void> {
  await page.locator("#content").getByText(readyText).filter({ visible: true }).first().waitFor();
  expect.soft(await cutOffTexts(page), readyText).toEqual([]);
}

describe.skipIf(!HAS_CHROMIUM)(`on a phone${SKIP_NOTE}`, () => {
  test("a module's views are chosen from a menu, and none is cut off", async () => {
    const served = await serveConsole("recovering");
    const { page, errors } = await openPage({ width: WIDTH });
    const entries = [logEntry(90, "node1", "ALONE reached"), scriptRun(30, "node2", 1, ["FATAL"])];
    await page.route("**/logs?*", (route) =>
      route.fulfill({ json: { entries, isTruncated: false, missing: [], cursor: "" } }),
    );
    await page.goto(`${served.url}/c/prod/modules/shop`);
    await expectWhole(page, "99.997 %");
    expect(await problemsOn(page)).toEqual([]);
    for (const [view, text] of [
      ["Replication", "Node status"],
      ["Charts", "node2 p99"],
      ["Checkers", "connection refused"],
      ["Failovers", "No acknowledged write was at risk"],
      ["Availability", "99.997 %"],
      ["Logs", "start_prim exited 1"],
      ["Events", "node1 has had no heartbeat from node2"],
    ] as const) {
      await page.getByRole("button", { name: "Views of shop" }).click();
      await page.getByRole("option", { name: view }).click();
      await expectWhole(page, text);
    }
    expect(await problemsOn(page)).toEqual([]);
    expect(errors).toEqual([]);
  });

  test("the top bar fits while the connection is lost", async () => {
    const served = await serveConsole("normal");
    const { page } = await openPage({ width: WIDTH });
    await page.goto(`${served.url}/c/prod`);
    await connection(page, "Live").waitFor();
    await served.stop();
    await connection(page, "Reconnecting").waitFor();
    expect(await problemsOn(page)).toEqual([]);
  });

  test("the serving node and its events are whole, even with a long name", EXTRA, async () => {
    const { fake, url } = await serveConsole("farm");
    for (const module of fake.snapshot.modules) {
      fake.change(JSON.parse(JSON.stringify(module).replaceAll("node1", LONG_NAME)));
    }
    const data = { from: "PRIM", to: "ALONE", ready: "Ready" };
    fake.emit("ALONE reached", { nodeId: LONG_NAME, data });
    const { page } = await openPage({ width: WIDTH });
    await page.goto(`${url}/c/prod`);
    await expectWhole(page, `${LONG_NAME} is primary, without a secondary.`);
    expect(await problemsOn(page)).toEqual([]);
    await page.getByRole("link", { name: "shop" }).first().click();
    await page.getByRole("heading", { name: LONG_NAME }).waitFor();
    await expectWhole(page, "Runs the application");
    await page.goto(`${url}/c/prod/modules/web?tab=nodes`);
    await expectWhole(page, "100 % of new connections");
  });

  test("a cluster's other pages are not cut off", EXTRA, async () => {
    const agents = new TestAgents();
    await agents.addSite("prod", "vip=10.0.0.50");
    for (let tick = 0; tick < 4; tick += 1) await agents.tick();
    const listener = await serveAgents(agents, DIST);
    onTestFinished(async () => {
      agents.cp.signals.close();
      await listener.close();
    });
    const url = `http://127.0.0.1:${listener.port}`;
    const { page } = await openPage({ width: WIDTH });
    await page.goto(`${url}/?secret=${SECRET}`);
    await visibleText(page, "prod").waitFor();
    for (const path of [
      ...["nodes", "alerts", "notifications", "tokens", "certificates", "settings"],
      ...["modules/shop?tab=backups", "modules/shop?tab=configuration"],
    ]) {
      await page.goto(`${url}/c/prod/${path}`);
      await page.locator("#content h2").first().waitFor();
      await page
        .locator("#content")
        .getByText(/^Loading/)
        .first()
        .waitFor({ state: "hidden" });
      expect.soft(await cutOffTexts(page), path).toEqual([]);
    }
  });
});
