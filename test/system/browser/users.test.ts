import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { CLIENT, TestProvider } from "../contract/oidc/identity-provider.ts";
import {
  connection,
  darkModeProblems,
  HAS_CHROMIUM,
  problemsOn,
  SKIP_NOTE,
  visibleText,
} from "./browser.ts";
import { DIST } from "./built-console.ts";
import { useBrowser } from "./use-browser.ts";

const openPage = useBrowser();
let server: TestServer;
let provider: TestProvider;
beforeAll(async () => {
  if (!HAS_CHROMIUM) return;
  server = await TestServer.start({ consoleFolder: DIST });
  provider = await TestProvider.start(`${server.served.apiUrl}/signed-in`);
});
afterAll(async () => {
  await provider?.stop();
  await server?.stop();
});

const PASSWORD = "seven small boats at sea";

const checkPage = async (page: Page, name: string): Promise<void> =>
  expect([name, ...(await problemsOn(page))]).toEqual([name]);
const checkDarkMode = async (page: Page, name: string): Promise<void> =>
  expect([name, ...(await darkModeProblems(page))]).toEqual([name]);
async function choosePassword(page: Page): Promise<void> {
  await page.getByLabel("New password").fill(PASSWORD);
  await page.getByLabel("Confirm password").fill(PASSWORD);
  await page.keyboard.press("Enter");
}
/** Retries, because a menu closes if the page finishes loading beneath it. */
async function fromMenu(page: Page, menu: string, item: string): Promise<void> {
  for (let tries = 4; ; tries -= 1) {
    await page.getByRole("button", { name: menu }).click();
    try {
      await page.getByRole("menuitem", { name: item }).click({ timeout: 3_000 });
      return;
    } catch (error) {
      if (tries === 0) throw error;
    }
  }
}
async function open(page: Page, item: string): Promise<void> {
  await page.getByRole("navigation").getByRole("link", { name: item, exact: true }).click();
  await page.getByRole("heading", { level: 1 }).waitFor();
}

describe.skipIf(!HAS_CHROMIUM)(`users${SKIP_NOTE}`, () => {
  test("the first admin adds a user who sets a password, and both changes are audited", async () => {
    const ann = await openPage({ allowed: /status of 401/ });
    const bob = await openPage({ allowed: /status of 401/, width: 390 });
    await ann.page.goto(server.served.welcomeUrl ?? "");
    await ann.page.getByLabel("Name").fill("ann");
    await checkPage(ann.page, "welcome");
    await choosePassword(ann.page);
    // The only cluster opens directly, without the token in the URL.
    await ann.page.waitForURL("**/c/prod");
    await connection(ann.page, "Live").waitFor();
    await fromMenu(ann.page, "ann, admin", "Users and API keys");
    await ann.page.getByRole("button", { name: "Add user" }).click();
    await ann.page.getByRole("dialog").getByLabel("Name").fill("bob");
    expect(await ann.page.getByRole("button", { name: "Create user" }).isDisabled()).toBe(true);
    await ann.page
      .getByRole("dialog")
      .getByRole("button", { name: /All clusters/ })
      .click();
    await ann.page.getByRole("option", { name: /Viewer/ }).click();
    await checkPage(ann.page, "invite");
    await ann.page.getByRole("button", { name: "Create user" }).click();
    await visibleText(ann.page, "It will not be shown again.").waitFor();
    const temporaryPassword = await ann.page
      .getByRole("dialog")
      .getByText(/^[\w-]{24}$/)
      .first()
      .textContent();
    await ann.page.getByRole("button", { name: "Done" }).click();
    await ann.page.getByRole("rowheader", { name: "bob" }).waitFor();
    await checkPage(ann.page, "people");
    await checkDarkMode(ann.page, "people");

    await server.admin("PUT", "/v1/provider", {
      name: "Our company",
      issuer: provider.issuer,
      clientId: CLIENT.id,
      clientSecret: CLIENT.secret,
      groups: { dba: { prod: "operator" } },
    });
    await bob.page.goto(server.served.apiUrl);
    await bob.page.getByRole("button", { name: "Sign in with Our company" }).waitFor();
    await bob.page.getByLabel("Name").fill("bob");
    await checkPage(bob.page, "sign in");
    await checkDarkMode(bob.page, "sign in");
    await bob.page.getByLabel("Password").fill(temporaryPassword ?? "");
    await bob.page.keyboard.press("Enter");
    await bob.page.getByLabel("Current password").fill(temporaryPassword ?? "");
    await checkPage(bob.page, "first password");
    await choosePassword(bob.page);
    await bob.page.waitForURL("**/c/prod");

    const child = { name: "child", grants: { "*": "viewer" }, expiresInMs: 3_600_000 } as const;
    await server.asUser(await server.key("leaked", child.grants), "POST", "/v1/keys", child);
    await ann.page.reload();
    await ann.page.getByRole("button", { name: "Revoke leaked" }).click();
    await visibleText(ann.page, "machine-key/child (viewer)").waitFor();
    await ann.page.getByLabel("Also revoke the keys that it created").check();
    await checkPage(ann.page, "revoke");
    await ann.page.getByRole("button", { name: "Revoke", exact: true }).click();
    await visibleText(ann.page, "No API keys. Create one to use the CLI.").waitFor();

    await open(ann.page, "Audit log");
    await visibleText(ann.page, "mirrorfarm user create bob --role viewer").waitFor();
    await visibleText(ann.page, "change own password").waitFor();
    await checkPage(ann.page, "audit");
    await checkDarkMode(ann.page, "audit");
    await open(ann.page, "Your account");
    await ann.page.getByRole("button", { name: "Create API key" }).waitFor();
    await checkPage(ann.page, "account");
    await ann.page.setViewportSize({ width: 390, height: 900 });
    expect(await problemsOn(ann.page)).toEqual([]);
    await ann.page.setViewportSize({ width: 1280, height: 900 });
    await fromMenu(ann.page, "ann, admin", "Sign out");
    // The provider's ann is a different user from the local ann.
    await ann.page.getByRole("button", { name: "Sign in with Our company" }).click();
    await ann.page.getByRole("button", { name: "ann@127.0.0.1, prod=operator" }).waitFor();
    expect(new URL(ann.page.url()).search).toBe("");
    expect([...ann.errors, ...bob.errors]).toEqual([]);
  });
});
