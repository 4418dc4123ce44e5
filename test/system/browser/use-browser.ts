import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import type { Scenario } from "../../../console/testing/scenarios.ts";
import { HAS_CHROMIUM, launch, openPage, type PageOptions, type WatchedPage } from "./browser.ts";
import { buildConsole, ConsoleUnderTest } from "./built-console.ts";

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
