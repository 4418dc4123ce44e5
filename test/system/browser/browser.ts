/** Launches Chromium and opens pages that record errors and run accessibility checks. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import {
  type Browser,
  type BrowserContext,
  chromium,
  type Locator,
  type Page,
} from "playwright-core";
import { CHROMIUM, lacking, whyNoChromium } from "../../setup/needs.ts";

/** Without Chromium the tests are skipped, and their titles say what to install. */
export const HAS_CHROMIUM = whyNoChromium() === null;
export const SKIP_NOTE = lacking("Chromium", whyNoChromium());

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const PAGE_SCRIPTS = ["checks.js", "duplicate-keys.js"].map((name) =>
  readFileSync(join(import.meta.dirname, "page-scripts", name), "utf8"),
);
/** Generous, because the browser runs at a low priority beside other system tests. */
export const STEP_MS_MAX = 45_000;

/** Starts Chromium; it can reach nothing but this machine's loopback ports. */
export const launch = (): Promise<Browser> =>
  chromium.launch({
    executablePath: CHROMIUM,
    args: [
      "--no-sandbox",
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      "--disable-dev-shm-usage",
      "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1",
    ],
  });

export interface PageOptions {
  readonly colorScheme?: "light" | "dark";
  readonly width?: number;
  /** Messages that this test provokes on purpose. */
  readonly allowed?: RegExp;
  /** The test's server has a certificate of its own CA, which Chromium does not know. */
  readonly hasOwnCa?: boolean;
}

export interface WatchedPage {
  readonly page: Page;
  readonly context: BrowserContext;
  /** Uncaught exceptions, and errors and warnings in the browser's console. */
  readonly errors: readonly string[];
}

/** Opens a page in a new browser context, and records its errors. */
export async function openPage(browser: Browser, options: PageOptions = {}): Promise<WatchedPage> {
  const context = await browser.newContext({
    colorScheme: options.colorScheme ?? "light",
    reducedMotion: "reduce",
    viewport: { width: options.width ?? 1280, height: 900 },
    ignoreHTTPSErrors: options.hasOwnCa ?? false,
    locale: "en-GB",
    timezoneId: "UTC",
  });
  context.setDefaultTimeout(STEP_MS_MAX);
  await context.addInitScript({ content: [AXE, ...PAGE_SCRIPTS].join("\n") });
  const page = await context.newPage();
  const errors: string[] = [];
  const record = (text: string) => {
    if (options.allowed?.test(text) !== true) errors.push(text);
  };
  page.on("pageerror", (error) => record(`pageerror: ${error.message}`));
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") record(message.text());
  });
  return { page, context, errors };
}

/** The findings of axe and of checks.js; an empty list is a pass. */
export const problemsOn = (page: Page): Promise<readonly string[]> =>
  page.evaluate<string[]>("window.__checks.problems(false)");

/** The texts that the window, a scrolling table or an ellipsis hides in part. */
export const cutOffTexts = (page: Page): Promise<readonly string[]> =>
  page.evaluate<string[]>("window.__checks.cutOff()");

/** Runs the colour checks in dark mode, then restores light mode. */
export async function darkModeProblems(page: Page): Promise<readonly string[]> {
  // Set the class directly, because a dialog may cover the theme button.
  await page.evaluate("document.body.classList.add('awsui-dark-mode')");
  const problems = await page.evaluate<string[]>("window.__checks.problems(true)");
  await page.evaluate("document.body.classList.remove('awsui-dark-mode')");
  return problems;
}

/** The top bar's connection status. Found by role, because Cloudscape keeps hidden copies. */
export const connection = (page: Page, text: string): Locator =>
  page.getByRole("button", { name: `Connection: ${text}` });

/** Ignores hidden copies of the text, such as those that Cloudscape uses for measuring. */
export const visibleText = (page: Page, text: string | RegExp): Locator =>
  page.getByText(text).filter({ visible: true }).first();
