import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import type { Scenario } from "../../../console/testing/scenarios.ts";
import { SECRET, serveAgents } from "../../../functions/testing/serve-agents.ts";
import type { TestAgents } from "../../../functions/testing/test-agents.ts";
import {
  HAS_CHROMIUM,
  launch,
  openPage,
  type PageOptions,
  visibleText,
  type WatchedPage,
} from "./browser.ts";
import { buildConsole, ConsoleUnderTest, DIST } from "./built-console.ts";

/** Builds the console and starts Chromium for a file. Each page closes when its test ends, and fails it for a duplicate key. */
export function useBrowser(): (options?: PageOptions) => Promise<WatchedPage> {
  let browser: Browser;
  beforeAll(async () => {
    if (!HAS_CHROMIUM) return;
    buildConsole();
    browser = await launch();
  });
  afterAll(async () => await browser?.close());
  return async (options) => {
    const watched = await openPage(browser, options);
    onTestFinished(async () => {
      await watched.context.close();
      expect(watched.errors.filter((text) => text.startsWith("duplicate React key"))).toEqual([]);
    });
    return watched;
  };
}

/** Serves the console until the test ends. */
export async function serveConsole(scenario: Scenario): Promise<ConsoleUnderTest> {
  const served = await ConsoleUnderTest.start(scenario);
  onTestFinished(() => served.stop());
  return served;
}

/** Like `useBrowser`, but each page is signed in to the real API, whose cluster `prod` has fake agents. */
export function useAgentsConsole(
  options?: PageOptions,
): (agents: TestAgents, path: string) => Promise<{ page: Page; url: string }> {
  const open = useBrowser();
  return async (agents, path) => {
    const server = await serveAgents(agents, DIST);
    const { page, context, errors } = await open(options);
    onTestFinished(async () => {
      await context.close();
      agents.cp.signals.close();
      await server.close();
      expect(errors).toEqual([]);
    });
    const url = `http://127.0.0.1:${server.port}`;
    await page.goto(`${url}/?secret=${SECRET}`);
    await visibleText(page, "prod").waitFor();
    await page.goto(url + path);
    return { page, url };
  };
}
