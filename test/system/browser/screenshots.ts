/** `npm run screenshots`: the pictures of the manual, from the built console with sample data. */
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { updateIndex } from "../../../functions/hosts/server/fleet-work.ts";
import { SECRET, serveAgents } from "../../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../../functions/testing/test-agents.ts";
import { VERSION } from "../../../packaging/system-package.ts";
import { LAST_VERSION } from "../../setup/last-release.ts";
import { launch, openPage } from "./browser.ts";
import { buildConsole, ConsoleUnderTest, DIST } from "./built-console.ts";

const DOCS = join(import.meta.dirname, "../../../docs");
const SITES = 30;
const FAILED_START = {
  readiness: "NotReady" as const,
  problems: [{ code: "startFailed", impact: "service" as const, text: "start_prim exited 1" }],
};

/** Saves the page once `readyText` is on it. */
async function capture(
  browser: Browser,
  name: string,
  url: string,
  readyText: string | RegExp,
  height = 760,
): Promise<void> {
  const { page, context } = await openPage(browser, {});
  await page.setViewportSize({ width: 1280, height });
  await page.goto(url);
  await page.getByText(readyText).first().waitFor();
  await page.waitForFunction("document.fonts.status === 'loaded'");
  await page.screenshot({ path: join(DOCS, name), animations: "disabled" });
  await context.close();
  console.log(`wrote docs/${name}`);
}

async function captureModule(browser: Browser): Promise<void> {
  const served = await ConsoleUnderTest.start("normal");
  try {
    const { fake } = served;
    const findings = fake.preflight.findings.filter(({ outcome }) => outcome === "green");
    fake.preflight = { ...fake.preflight, outcome: "green", findings };
    const url = `${served.url}/c/prod/modules/shop`;
    await capture(browser, "console.png", url, /(?=.*checks pass)(?=.*99\.997 %)/, 610);
  } finally {
    await served.stop();
  }
}

async function captureFleet(browser: Browser): Promise<void> {
  const agents = new TestAgents();
  for (let site = 10; site < 10 + SITES; site += 1) {
    const added = await agents.addSite(`site-${site}`, `vip=10.0.0.${site}`);
    added.overrideNodeReport = () => ({ agentVersion: site === 11 ? LAST_VERSION : VERSION });
  }
  Object.assign(agents.sites.get("site-27") ?? {}, { overrideReport: () => FAILED_START });
  for (let tick = 0; tick < 4; tick += 1) await agents.tick();
  await updateIndex(agents.cp);
  const listener = await serveAgents(agents, DIST);
  try {
    const url = `http://127.0.0.1:${listener.port}/?secret=${SECRET}`;
    await capture(browser, "fleet.png", url, "site-27", 900);
  } finally {
    agents.cp.signals.close();
    await listener.close();
  }
}

buildConsole();
const browser = await launch();
try {
  await captureModule(browser);
  await captureFleet(browser);
} finally {
  await browser.close();
}
