/** The console offers each role what the control plane permits it, and no more. */
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Grants } from "#model/contract/access/grants.ts";
import { EXTRA } from "#model/testing/length.ts";
import type { TestServer } from "../../../functions/testing/test-server.ts";
import { HAS_CHROMIUM, SKIP_NOTE, visibleText } from "./browser.ts";
import { useBrowser } from "./use-browser.ts";
import { PAGES, signInAs, startFilledServer, Walker } from "./walk.ts";

const openPage = useBrowser();
let server: TestServer;
beforeAll(async () => {
  if (HAS_CHROMIUM) server = await startFilledServer();
});
afterAll(async () => await server?.stop());

/** Buttons that open a list, a menu or a section, or that select a view, change nothing. */
const ENABLED_BUTTONS = `[...document.querySelectorAll("#content button")]
  .filter((button) => button.checkVisibility({ visibilityProperty: true }))
  .filter((button) => !button.matches(":disabled, [aria-disabled=true], [aria-expanded], [aria-pressed], [role=tab]"))
  .map((button) => button.ariaLabel ?? button.textContent)`;

const enabledButtons = (page: Page): Promise<string[]> => page.evaluate(ENABLED_BUTTONS);

/** Returns the enabled buttons of all pages. No page may send a request that is refused. */
async function walkAs(name: string, grants: Grants): Promise<string[]> {
  const { page, errors } = await openPage({ allowed: /status of (401|404|409|503)/ });
  await signInAs(page, server, name, grants);
  const walker = new Walker(page);
  const offered = new Set<string>();
  for (const path of PAGES) {
    await walker.open(path);
    await walker.settle();
    for (const label of await enabledButtons(page)) offered.add(label);
    expect.soft(errors, path).toEqual([]);
  }
  return [...offered];
}

/** A new button fails the viewer's or the operator's test until it is gated, or listed here. */
const FOR_VIEWERS =
  /^(Copy|Compare|Refresh|Pause updates|Load older|(More|Previous) views|Create API key|Change password)/;
const FOR_OPERATORS =
  /^(Start$|Start on|Switch over|Drain|Rehearse|Test a failover|Verify|Download support bundle)/;
const FOR_CLUSTER_ADMINS = ["Add channel", "Add node", "Create token", "Uninstall module"];
const FOR_ADMINS = ["Add user", "Create cluster"];

describe.skipIf(!HAS_CHROMIUM)(`roles${SKIP_NOTE}`, { timeout: 240_000 }, () => {
  test(
    "dialogs offer only the clusters, roles and channels that the user may choose",
    EXTRA,
    async () => {
      const { page } = await openPage();
      await signInAs(page, server, "carl", { prod: "admin", test: "viewer" });
      const walker = new Walker(page);
      await page.getByRole("button", { name: "Create API key" }).click();
      await page.getByRole("button", { name: /Cluster test/ }).click();
      const options = page.getByRole("option", { disabled: false });
      await expect
        .poll(() => options.allInnerTexts())
        .toEqual([/^No role/, /^Viewer/].map((text) => expect.stringMatching(text)));
      await walker.open("/patches");
      await page.getByRole("button", { name: "Start a patch" }).click();
      await visibleText(page, "0 of 1 selected").waitFor();
      await walker.open("/c/prod/notifications");
      await page.getByRole("button", { name: "Add channel" }).click();
      expect(await page.getByRole("radio", { name: /SNS/ }).isDisabled()).toBe(true);
    },
  );

  test("a refusal reloads the roles of a user who has lost one", EXTRA, async () => {
    const { page } = await openPage();
    await signInAs(page, server, "dora", { prod: "admin" });
    await new Walker(page).open("/c/prod/tokens");
    await page.getByRole("button", { name: "Revoke the token for node2" }).click();
    await server.admin("PUT", "/v1/people/local:dora", { grants: { prod: "viewer" } });
    await page.getByRole("dialog").getByRole("button", { name: "Revoke" }).click();
    await visibleText(page, "permission denied").waitFor();
    await page.getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("button", { name: "Create token", disabled: true }).waitFor();
  });

  test(
    "a new user does not inherit the keys or changes of a removed one of that name",
    EXTRA,
    async () => {
      const [old, ann] = [await openPage(), await openPage()];
      await signInAs(old.page, server, "bob", { prod: "viewer" });
      await old.page.getByRole("button", { name: "Create API key" }).click();
      await old.page.getByRole("dialog").getByLabel("Name").fill("laptop");
      await old.page.getByRole("button", { name: /Cluster prod/ }).click();
      await old.page.getByRole("option", { name: /Viewer/ }).click();
      await old.page.getByRole("button", { name: "Create key" }).click();
      await visibleText(old.page, "It will not be shown again.").waitFor();

      await signInAs(ann.page, server, "ann", { "*": "admin" });
      const walker = new Walker(ann.page);
      await walker.open("/people");
      await ann.page.getByRole("rowheader", { name: "laptop" }).waitFor();
      await ann.page.getByRole("button", { name: "Actions for bob" }).click();
      await ann.page.getByRole("menuitem", { name: "Remove user…" }).click();
      await ann.page.getByRole("button", { name: "Remove user" }).click();
      await visibleText(ann.page, "No API keys.").waitFor();

      const next = await openPage();
      await signInAs(next.page, server, "bob", { prod: "viewer" });
      await visibleText(next.page, "No API keys.").waitFor();
      await walker.open("/audit");
      const row = ann.page.getByRole("row", { name: "key create laptop" });
      await row.getByText("bob (removed)").waitFor();
    },
  );

  test("a viewer is offered no change on any page", async () => {
    const offered = await walkAs("vera", { prod: "viewer" });
    expect(offered).toContain("Pause updates");
    expect(offered.filter((label) => !FOR_VIEWERS.test(label))).toEqual([]);
  });

  test("an operator is offered operations, and no configuration", EXTRA, async () => {
    const offered = await walkAs("otto", { "*": "operator" });
    const changes = offered.filter((label) => !FOR_VIEWERS.test(label));
    expect(changes).toEqual(expect.arrayContaining(["Download support bundle", "Drain node1"]));
    expect(changes.filter((label) => !FOR_OPERATORS.test(label))).toEqual([]);
  });

  test("a cluster's admin is offered nothing that concerns all clusters", EXTRA, async () => {
    const offered = await walkAs("cleo", { prod: "admin" });
    expect(offered).toEqual(expect.arrayContaining(FOR_CLUSTER_ADMINS));
    expect(offered.filter((label) => FOR_ADMINS.includes(label))).toEqual([]);
  });

  test("an admin of all clusters is also offered users and new clusters", EXTRA, async () => {
    const offered = await walkAs("adam", { "*": "admin" });
    expect(offered).toEqual(expect.arrayContaining([...FOR_CLUSTER_ADMINS, ...FOR_ADMINS]));
  });
});
