/** The console shows every request that fails. */
// @module-tag extra

import type { Page, Route } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { TestServer } from "../../../functions/testing/test-server.ts";
import { HAS_CHROMIUM, problemsOn, SKIP_NOTE, visibleText } from "./browser.ts";
import { useBrowser } from "./use-browser.ts";
import { MODULE, PAGES, startFilledServer, Walker } from "./walk.ts";

const openPage = useBrowser();
let server: TestServer;
beforeAll(async () => {
  if (HAS_CHROMIUM) server = await startFilledServer();
});
afterAll(async () => await server?.stop());

/** A regular expression, because a name must keep its case. */
const SHOWN = /Error: node1 sent a malformed answer\./;
const fail = (route: Route): Promise<void> =>
  route.fulfill({
    status: 503,
    json: {
      code: "unavailable",
      message: "node1 sent a malformed answer",
      remedy: "",
      requestId: "req_1",
    },
  });

async function visit(path: string): Promise<Page> {
  const { page } = await openPage();
  await page.goto(`${server.served.apiUrl}${path}?secret=${server.secret}`);
  await page.getByRole("heading", { level: 1 }).waitFor();
  return page;
}
const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();

/** A page, and the button of a dialog that reads more. */
const STOPS: readonly (readonly [path: string, button?: string])[] = [
  ...PAGES.map((path) => [path] as const),
  ["/people", "Add user"],
  ["/account", "Create API key"],
  ["/patches", "Start a patch"],
  [`${MODULE}?tab=configuration`, "Uninstall module"],
  [`${MODULE}?tab=configuration`, "Roll back to version 1"],
];

describe.skipIf(!HAS_CHROMIUM)(`failed requests${SKIP_NOTE}`, () => {
  test("a list that fails to load is not shown as empty", async () => {
    const page = await visit("/account");
    await page.route("**/v1/people", fail);
    await new Walker(page).open("/people");
    await visibleText(page, SHOWN).waitFor();
    expect(await page.getByText("No users").count()).toBe(0);
    expect(await page.getByRole("heading", { name: "Users (0)" }).count()).toBe(0);
    expect(await problemsOn(page)).toEqual([]);
  });

  test("a failed sign-out says that the user is still signed in", async () => {
    const page = await visit("/account");
    await page.route("**/v1/session", fail, { times: 1 });
    const signOut = async (): Promise<void> => {
      await click(page, "machine-key, admin");
      await page.getByRole("menuitem", { name: "Sign out" }).click();
    };
    await signOut();
    await visibleText(page, "You are still signed in").waitFor();
    await visibleText(page, SHOWN).waitFor();
    expect(await problemsOn(page)).toEqual([]);
    await signOut();
    await page.getByRole("heading", { name: "Sign in to Mirrorfarm" }).waitFor();
  });

  test("the sign-in page says that its methods are unknown", async () => {
    const { page } = await openPage();
    await page.route("**/v1/sign-in", fail);
    await page.goto(server.served.apiUrl);
    await visibleText(page, SHOWN).waitFor();
  });

  test("a request that fails after its dialog was closed is shown on the page", async () => {
    const page = await visit("/c/prod/tokens");
    const sent = Promise.withResolvers<Route>();
    await page.route("**/tokens/*", sent.resolve);
    await click(page, "Revoke the token for node2");
    await page.getByRole("dialog").getByRole("button", { name: "Revoke" }).click();
    const route = await sent.promise;
    await click(page, "Cancel");
    await page.getByRole("dialog").waitFor({ state: "hidden" });
    await fail(route);
    await visibleText(page, SHOWN).waitFor();
  });

  test("a page whose script fails to load offers a reload, and the other pages still work", async () => {
    const page = await visit("/c/prod");
    const follow = (name: string) =>
      page.getByRole("navigation").getByRole("link", { name }).click();
    await page.route("**/assets/tokens-page-*.js", (route) => route.abort());
    // This link moves the others when it appears.
    await page.getByRole("navigation").getByRole("link", { name: "shop" }).waitFor();
    await follow("Join tokens");
    await visibleText(page, "This page could not be shown").waitFor();
    await page.unrouteAll();
    await follow("Certificates");
    await page.getByRole("heading", { level: 1, name: "Certificates" }).waitFor();
    await follow("Join tokens");
    await click(page, "Reload");
    await page.getByRole("heading", { level: 1, name: "Join tokens" }).waitFor();
  });

  test("each read of each page is shown when it fails", { timeout: 280_000 }, async () => {
    const page = await visit("/account");
    const walker = new Walker(page);
    const silent: string[] = [];
    for (const [path, button] of STOPS) {
      const open = async (before: () => Promise<unknown>): Promise<void> => {
        if (button === undefined) return await before().then(() => walker.open(path));
        await walker.open(path);
        await walker.settle();
        walker.reads.clear();
        await before();
        await click(page, button);
      };
      const differences = page.getByRole("button", { name: /^Differences from/ });
      await open(async () => {});
      await walker.settle();
      for (const read of [...walker.reads]) {
        await open(() => page.route(({ pathname }) => pathname === read, fail));
        if (button?.startsWith("Roll back") && read.endsWith("/source")) await differences.click();
        await visibleText(page, SHOWN)
          .waitFor()
          .catch(() => silent.push(`${path}: ${read}`));
        await walker.settle();
        await page.unrouteAll();
      }
    }
    expect(silent).toEqual([]);
  });
});
