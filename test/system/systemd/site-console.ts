/** The console of a site's self-hosted control plane, in Chromium. */
import { closeSync, openSync } from "node:fs";
import type { Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { SERVER_CONTEXT_FILE, SYSTEM_SERVER_STATE } from "#model/contract/local-server.ts";
import { enterNetwork } from "../../lab/enter-network.ts";
import type { Site } from "../../site/site.ts";
import { launch, openPage } from "../browser/browser.ts";

export const WAIT_MS_MAX = 180_000;

/** The processes and sockets that `start` creates use the loopback interface of `control`. */
export async function onControl<T>(site: Site, start: () => Promise<T>): Promise<T> {
  const home = openSync("/proc/thread-self/ns/net", "r");
  enterNetwork(site.lab.network.namespacePath("control"));
  try {
    return await start();
  } finally {
    enterNetwork(`/proc/self/fd/${home}`);
    closeSync(home);
  }
}

/** An empty page for one test, which fails if the page logs an error that is not `allowed`. */
export async function openBrowser(site: Site, allowed: RegExp): Promise<Page> {
  const browser = await onControl(site, launch);
  const { page, context, errors } = await openPage(browser, { allowed, hasOwnCa: true });
  context.setDefaultTimeout(WAIT_MS_MAX);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.log(await page.locator("body").ariaSnapshot());
    await browser.close();
    expect(errors).toEqual([]);
  });
  return page;
}

/** Signs in with the server's own secret. A repeated job request gets status 409 while the first one runs. */
export async function openConsole(site: Site, path: string): Promise<Page> {
  const page = await openBrowser(site, /status of 409/);
  const context = await site.on("control", `cat ${SYSTEM_SERVER_STATE}/${SERVER_CONTEXT_FILE}`);
  const { url, secret } = JSON.parse(context);
  await page.goto(`${url}${path}?secret=${secret}`);
  return page;
}

/** Waits for the end of the job on the page, and returns its state and text. */
export const jobResult = (page: Page): Promise<string> =>
  page
    .getByRole("status")
    .filter({ hasText: /^(Succeeded|Incomplete|Failed|Unknown): / })
    .first()
    .innerText();
