/** User actions by mouse and keyboard, and the requests that they send. */
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import type { Scenario } from "../../../console/testing/scenarios.ts";
import { connection, darkModeProblems, HAS_CHROMIUM, problemsOn, SKIP_NOTE } from "./browser.ts";
import type { ConsoleUnderTest } from "./built-console.ts";
import { serveConsole, useBrowser } from "./use-browser.ts";

const openPage = useBrowser();

const MODULE = "/c/prod/modules/shop";

async function onPage(
  scenario: Scenario,
  path: string,
  act: (page: Page, served: ConsoleUnderTest) => Promise<void>,
  allowed = /^$/,
): Promise<void> {
  const served = await serveConsole(scenario);
  const { page, errors } = await openPage({ allowed });
  await page.goto(`${served.url}${path}`);
  await connection(page, "Live").waitFor();
  await act(page, served);
  expect(errors).toEqual([]);
}
const dialog = (page: Page) => page.getByRole("dialog");
const choose = async (page: Page, name: string) => {
  await page.getByRole("button", { name: "Actions" }).click();
  await page.getByRole("menuitem", { name }).click();
};

describe.skipIf(!HAS_CHROMIUM)(`actions${SKIP_NOTE}`, () => {
  test(
    "a repair offers the differing paths, needs a node, and shows its result",
    EXTRA,
    async () => {
      await onPage("normal", MODULE, async (page, { fake }) => {
        const [module] = structuredClone(fake.snapshot.modules);
        const replication = module?.nodes[0]?.report?.replication;
        const last = replication?.comparison?.last;
        if (module === undefined || !last?.result)
          throw new Error("the scenario has no verification");
        last.outcome = "different";
        last.result.first = [
          { tree: 0, path: "ledger", kind: "content", offsetBytes: null, lengthBytes: null },
        ];
        fake.change({ ...module, revision: 40 });
        await page.getByRole("tab", { name: "Replication" }).click();
        await page.getByRole("button", { name: "Repair files…" }).click();
        const button = dialog(page).getByRole("button", { name: "Repair" });
        expect(await button.isDisabled()).toBe(true);
        await dialog(page).getByRole("radio", { name: "node2" }).check();
        expect(await problemsOn(page)).toEqual([]);
        await button.click();
        const paths = [`${replication?.trees[0]}/ledger`];
        await expect
          .poll(() => fake.commands[0]?.request)
          .toEqual({ kind: "repair", dataFrom: "node2", paths });
        for (const change of fake.snapshot.operations) {
          fake.change({
            ...change,
            operation: { ...change.operation, state: "done", steps: [], text: "repaired ledger" },
          });
        }
        await dialog(page).getByText("repaired ledger").waitFor();
      });
    },
  );

  test("a switchover is explained, sent once and tracked to completion", async () => {
    await onPage("normal", MODULE, async (page, { fake }) => {
      await page.getByRole("button", { name: "Switch over" }).click();
      await dialog(page).getByText("node2 is in sync (lag 3 ms)").waitFor();
      await dialog(page).getByText("mirrorfarm module switch shop").waitFor();
      expect(await problemsOn(page)).toEqual([]);
      await dialog(page).getByRole("button", { name: "Switch over" }).click();
      await page.getByText("Switching over shop").waitFor();
      await dialog(page).waitFor({ state: "detached" });
      expect(fake.commands).toHaveLength(1);
      const [sent] = fake.commands;
      expect(sent?.request).toEqual({ kind: "switchover", seenEpoch: 41 });
      expect(sent?.key).toMatch(/^console-[0-9a-f]{32}$/);
      const operation = fake.snapshot.operations[0]?.operation;
      if (operation === undefined) throw new Error("no operation");
      const end = {
        state: "done",
        text: "node2 leads.",
        finishedAtMs: operation.createdAtMs + 900,
      } as const;
      fake.change({ part: "operation", revision: 60, operation: { ...operation, ...end } });
      await page.getByText("Switched over shop").waitFor();
      await page.getByText("node2 leads. It took 900 ms.").waitFor();
      expect(await problemsOn(page)).toEqual([]);
    });
  });

  test("a start that waits for the data of an added path offers the choice", EXTRA, async () => {
    await onPage("stopped", MODULE, async (page, { fake }) => {
      const [module] = structuredClone(fake.snapshot.modules);
      if (module === undefined) throw new Error("the scenario has no module");
      for (const node of module.nodes) {
        if (node.report !== null) node.report.state = "WAIT";
        node.problems = [{ code: "directoryAdded", impact: "failover", text: "/srv/new is new" }];
      }
      fake.change({ ...module, health: "Down", why: "No node serves.", revision: 40 });
      await page.getByText("No node serves.").first().waitFor();
      await page.getByRole("button", { name: "Start", exact: true }).click();
      await dialog(page).getByRole("radio", { name: "The data on node2" }).check();
      await dialog(page).getByRole("button", { name: "Start", exact: true }).click();
      await expect.poll(() => fake.commands[0]?.request.dataFrom).toBe("node2");
    });
  });

  test("a running operation is still shown after a reload", EXTRA, async () => {
    await onPage("stopped", MODULE, async (page, { fake }) => {
      // A start needs no confirmation.
      await page.getByRole("button", { name: "Start", exact: true }).click();
      await page.getByText("Starting shop").waitFor();
      expect(fake.commands[0]?.request).toEqual({
        kind: "start",
        seenEpoch: 41,
        keepsVersion: true,
      });
      await page.reload();
      await page.getByText("Starting shop").waitFor();
      // A second start is blocked.
      await page.getByRole("button", { name: "Start", exact: true }).click();
      await dialog(page).getByText("This operation is already in progress.").waitFor();
    });
  });

  test("forcing a primary shows the possible loss and requires typing the module's name", async () => {
    await onPage("down", MODULE, async (page, { fake }) => {
      await choose(page, "Force node2 primary…");
      await dialog(page).getByText("Acknowledged writes may be lost").waitFor();
      await dialog(page).getByText("node2 may lack writes acknowledged after").waitFor();
      expect(await problemsOn(page)).toEqual([]);
      expect(await darkModeProblems(page)).toEqual([]);
      const force = dialog(page).getByRole("button", { name: "Force primary" });
      expect(await force.isDisabled()).toBe(true);
      await dialog(page).getByLabel("Type shop to confirm").focus();
      await page.keyboard.type("shop ");
      expect(await force.isDisabled()).toBe(true);
      await page.keyboard.press("Enter");
      expect(fake.commands).toEqual([]);
      await page.keyboard.press("Backspace");
      expect(await force.isDisabled()).toBe(false);
      await page.keyboard.press("Enter");
      await page.getByText("Forcing promotion of shop (node2)").waitFor();
      expect(fake.commands.map(({ request }) => request)).toEqual([
        { kind: "force-primary", node: "node2", seenEpoch: 41, confirm: "shop" },
      ]);
    });
  });

  test("maintenance is sent with its duration and shows the time left", EXTRA, async () => {
    await onPage("normal", MODULE, async (page, { fake }) => {
      await choose(page, "Begin maintenance…");
      await dialog(page).getByText("Automatic actions are suspended").waitFor();
      await dialog(page).getByLabel("2 hours").check();
      await dialog(page).getByText("mirrorfarm module maintenance on shop --for 2h").waitFor();
      expect(await problemsOn(page)).toEqual([]);
      expect(await darkModeProblems(page)).toEqual([]);
      await dialog(page).getByRole("button", { name: "Begin maintenance" }).click();
      await page.getByText("Beginning maintenance of shop").waitFor();
      const sent = fake.commands.map(({ request }) => request);
      expect(sent).toEqual([{ kind: "maintenance-on", forMs: 7_200_000 }]);
    });
    await onPage("maintenance", MODULE, async (page, { fake }) => {
      await page.getByText("Maintenance, 1 h").waitFor();
      await choose(page, "End maintenance…");
      await dialog(page).getByRole("button", { name: "End maintenance" }).click();
      await page.getByText("Ending maintenance of shop").waitFor();
      expect(fake.commands.map(({ request }) => request)).toEqual([{ kind: "maintenance-off" }]);
    });
  });

  test("Esc closes a dialog, sends nothing, and gives the focus back", async () => {
    await onPage("normal", MODULE, async (page, { fake }) => {
      const opener = page.getByRole("button", { name: "Switch over" });
      await opener.focus();
      await page.keyboard.press("Enter");
      await dialog(page).waitFor();
      await page.keyboard.press("Escape");
      await dialog(page).waitFor({ state: "detached" });
      await expect
        .poll(() => page.evaluate("document.activeElement.textContent"))
        .toBe("Switch over");
      expect(fake.commands).toEqual([]);
    });
  });

  test("the first start asks which node has the data", async () => {
    await onPage("first-start", MODULE, async (page, { fake }) => {
      await page.getByRole("button", { name: "Start", exact: true }).click();
      const start = dialog(page).getByRole("button", { name: "Start" });
      expect(await start.isDisabled()).toBe(true);
      await dialog(page).getByText("The data on node1").click();
      await dialog(page).getByText("mirrorfarm module start shop --data-from node1").waitFor();
      expect(await problemsOn(page)).toEqual([]);
      await start.click();
      await page.getByText("Starting shop").waitFor();
      expect(fake.commands[0]?.request).toEqual({
        kind: "start",
        dataFrom: "node1",
        seenEpoch: 0,
        keepsVersion: true,
      });
    });
  });

  test("a rejection appears in the dialog with its remedy", EXTRA, async () => {
    const message = "node2 may lack acknowledged writes (in-sync set is {node1})";
    await onPage(
      "normal",
      MODULE,
      async (page, { fake }) => {
        fake.refusal = { code: "refused", message, remedy: "start node1 first" };
        await page.getByRole("button", { name: "Switch over" }).click();
        await dialog(page).getByRole("button", { name: "Switch over" }).click();
        await dialog(page).getByText(message).waitFor();
        await dialog(page).getByText("start node1 first").waitFor();
        await dialog(page).getByText("Request req_fake").waitFor();
        expect(await problemsOn(page)).toEqual([]);
      },
      /status of 409/,
    );
  });

  test("a dialog is blocked if the epoch changes while it is open", async () => {
    await onPage("normal", MODULE, async (page, { fake }) => {
      await page.getByRole("button", { name: "Switch over" }).click();
      await dialog(page).waitFor();
      fake.switchScenario("failing-over");
      await dialog(page).getByText("The epoch changed to 42 while this dialog was open").waitFor();
      expect(await dialog(page).getByRole("button", { name: "Switch over" }).isDisabled()).toBe(
        true,
      );
    });
  });

  test("a disabled menu item shows its reason", EXTRA, async () => {
    await onPage("unprotected", MODULE, async (page) => {
      await page.getByRole("button", { name: "Actions" }).click();
      const item = page.getByRole("menuitem", { name: "Switch over…" });
      expect(await item.getAttribute("aria-disabled")).toBe("true");
      await item.hover();
      await page
        .getByText("Cannot switch over: node2 is not SECOND.")
        .filter({ visible: true })
        .waitFor();
    });
  });

  test("the skip link bypasses the navigation, and a new page focuses its heading", async () => {
    await onPage("normal", "/c/prod", async (page) => {
      await page.keyboard.press("Tab");
      const focused = () => page.evaluate<string>("document.activeElement.textContent");
      expect(await focused()).toBe("Skip to content");
      await page.keyboard.press("Enter");
      expect(await page.evaluate("document.activeElement.id")).toBe("content");
      await page.getByRole("link", { name: "shop" }).first().click();
      await page.getByRole("tab", { name: "Overview" }).waitFor();
      await expect.poll(focused).toBe("shop");
      expect(await page.title()).toBe("shop · Protected – Mirrorfarm");
    });
  });
});
