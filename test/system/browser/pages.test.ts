/**
 * Checks the pages in each scenario and both themes for accessibility, diagram contrast, horizontal
 * overflow, console errors and CSP violations.
 */
import { describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import type { FakeControlPlane } from "../../../console/testing/fake-control-plane.ts";
import type { Scenario } from "../../../console/testing/scenarios.ts";
import {
  darkModeProblems,
  HAS_CHROMIUM,
  type PageOptions,
  problemsOn,
  SKIP_NOTE,
  visibleText,
  type WatchedPage,
} from "./browser.ts";
import type { ConsoleUnderTest } from "./built-console.ts";
import { serveConsole, useBrowser } from "./use-browser.ts";

const openPage = useBrowser();

type Interaction = (watched: WatchedPage, served: ConsoleUnderTest) => Promise<void>;
/** Checks a page in both themes, after running `interact` once. */
async function checkPage(
  scenario: Scenario,
  path: string,
  options: PageOptions & {
    readonly prepare?: (fake: FakeControlPlane) => void;
    readonly interact?: Interaction;
  } = {},
): Promise<void> {
  const served = await serveConsole(scenario);
  options.prepare?.(served.fake);
  const watched = await openPage(options);
  const { page, errors } = watched;
  await page.goto(`${served.url}${path}`);
  await page.getByRole("heading", { level: 1 }).waitFor();
  await options.interact?.(watched, served);
  expect(await problemsOn(page)).toEqual([]);
  expect(await darkModeProblems(page)).toEqual([]);
  expect(errors).toEqual([]);
}

const MODULE = "/c/prod/modules/shop";
const LAPTOP = { width: 1280, height: 720 };
const shows =
  (text: string | RegExp): Interaction =>
  async ({ page }) =>
    await visibleText(page, text).waitFor();

describe.skipIf(!HAS_CHROMIUM)(`the pages${SKIP_NOTE}`, () => {
  /** Uses the side navigation, so that the console loads only once. */
  const routes: Readonly<Record<string, readonly (readonly [link: string, text: string])[]>> = {
    normal: [
      ["Overview", "Last failover"],
      ["shop", "1 of 1 up"],
      ["Nodes", "node2 on default: 0.4 ms, no loss"],
      ["Events", "node1 is primary and replicates its writes."],
    ],
    empty: [
      ["Overview", "No modules"],
      ["Nodes", "not joined"],
      ["Events", "No events yet."],
    ],
  };
  test.each(["normal", "empty"] as const)(
    "pass the checks for a cluster that is %s",
    async (scenario) => {
      const served = await serveConsole(scenario);
      const { page, errors } = await openPage();
      await page.goto(`${served.url}/c/prod`);
      for (const [link, text] of routes[scenario] ?? []) {
        await page.getByRole("navigation").getByRole("link", { name: link, exact: true }).click();
        await visibleText(page, text).waitFor();
        expect([link, ...(await problemsOn(page))]).toEqual([link]);
        expect([link, ...(await darkModeProblems(page))]).toEqual([link]);
      }
      expect(errors).toEqual([]);
    },
  );

  test.each([
    [`${MODULE}?tab=events`, "Events of shop"],
    [`${MODULE}?tab=replication`, "Acknowledgement latency distribution"],
    [`${MODULE}?tab=failovers`, "Not tested yet."],
    ["/c/prod/modules/none", "Module not found"],
    ["/nowhere", "Page not found"],
  ] as const)("at %s show %s", EXTRA, async (path, text) => {
    await checkPage("normal", path, { interact: shows(text) });
  });

  test("pass the checks and fit one screen in every module state", EXTRA, async () => {
    const conditions = [
      ["first-start", "select the node with the initial data"],
      ["unprotected", "Start on node2"],
      ["recovering", "37.0 MiB left, 118 KiB/s"],
      ["failing-over", "node2 is starting the application."],
      ["down", "Bring node1 back"],
      ["maintenance", "Maintenance, 1 h"],
      ["stopped", "An operator stopped the module"],
    ] as const;
    const served = await serveConsole("normal");
    const { page, errors } = await openPage();
    await page.setViewportSize(LAPTOP);
    await page.goto(`${served.url}${MODULE}`);
    for (const [scenario, text] of conditions) {
      served.fake.switchScenario(scenario);
      await visibleText(page, text).waitFor();
      const height = await page.evaluate("document.documentElement.scrollHeight");
      expect(height, `the height when ${scenario}`).toBe(LAPTOP.height);
      expect([scenario, ...(await problemsOn(page))]).toEqual([scenario]);
      expect([scenario, ...(await darkModeProblems(page))]).toEqual([scenario]);
    }
    await page.getByRole("link", { name: "prod" }).first().click();
    for (const [scenario, text] of [
      ["unprotected", "Needs attention"],
      ["maintenance", "Maintenance, 1 h"],
      ["down", "unreachable (last PRIM)"],
    ] as const) {
      served.fake.switchScenario(scenario);
      await visibleText(page, text).waitFor();
      expect([scenario, ...(await problemsOn(page))]).toEqual([scenario]);
      expect([scenario, ...(await darkModeProblems(page))]).toEqual([scenario]);
    }
    expect(errors).toEqual([]);
  });

  test("show a farm's traffic shares and actions", EXTRA, async () => {
    await checkPage("farm", "/c/prod/modules/web", {
      async interact({ page }) {
        await visibleText(page, "2 of 3 nodes are UP; node2 is draining").waitFor();
        await visibleText(page, "100 % of new connections").waitFor();
        await page.getByRole("button", { name: "Actions" }).click();
        await page.getByRole("menuitem", { name: "Drain on node1…" }).click();
        await visibleText(page, "No other node is serving").waitFor();
        await visibleText(page, "mirrorfarm module drain web --node node1").waitFor();
      },
    });
  });

  test("lead with the endpoint, backup, free space and availability, below ten visible tabs", async () => {
    await checkPage("normal", MODULE, {
      async interact({ page }) {
        await visibleText(page, "99.997 %").waitFor();
        const labels = await page.getByRole("tabpanel").locator("dt").allInnerTexts();
        expect(labels.slice(0, 4)).toEqual([
          "Endpoint",
          "Last backup",
          "Free space",
          "Availability",
        ]);
        const content = (await page.locator("#content").textContent()) ?? "";
        expect(content.match(/in.sync|10\.0\.0\.50|epoch|lease/gi)).toEqual([
          "in sync",
          "10.0.0.50",
        ]);
        expect(await page.getByRole("tab").count()).toBe(10);
        // A scroll bar takes up to 17 px of a real window.
        await page.setViewportSize({ width: 1280 - 17, height: 900 });
        const overflow = (list: { scrollWidth: number; clientWidth: number }): number =>
          list.scrollWidth - list.clientWidth;
        await expect.poll(() => page.getByRole("tablist").evaluate(overflow)).toBe(0);
        const label = await page.getByRole("tab").getByText("Configuration").boundingBox();
        expect(label?.height, "the height of one line").toBeLessThan(30);
        await page.getByRole("link", { name: "this month, 1 outage" }).click();
        await visibleText(page, "Availability by month").waitFor();
      },
    });
  });

  test("show the quorum on the Replication tab", EXTRA, async () => {
    await checkPage("recovering", `${MODULE}?tab=replication`, {
      interact: shows("node1 (granted by node2)"),
    });
  });

  test("show a problem's cause once, with its command as code", async () => {
    await checkPage("normal", MODULE, {
      async interact({ page }, { fake }) {
        const remedy = "run `mirrorfarm doctor`";
        const problems = [{ code: "a", impact: "failover" as const, text: "EIO", remedy }];
        for (const module of fake.snapshot.modules) {
          const nodes = module.nodes.map((node, at) => (at === 0 ? node : { ...node, problems }));
          fake.change({ ...module, revision: 60, why: "Running on node1. node2: EIO.", nodes });
        }
        await page.locator("code", { hasText: /^mirrorfarm doctor$/ }).waitFor();
        expect(await page.getByText("EIO").count()).toBe(1);
      },
    });
  });

  test("show a resync as one event, with its steps on request", EXTRA, async () => {
    await checkPage("normal", `${MODULE}?tab=events`, {
      async interact({ page }) {
        const rows = page.getByRole("rowheader", { name: "resync" });
        await rows.first().waitFor();
        expect(await rows.allInnerTexts()).toEqual([
          "The resync finished in 20 s (0 B sent, 0 B compared).",
        ]);
        await page.getByRole("button", { name: "Show the steps" }).click();
        await expect.poll(() => rows.count()).toBe(3);
      },
    });
  });

  test("report a response that stalls as a timeout", async () => {
    const served = await serveConsole("normal");
    served.fake.stalledPath = "/v1/me";
    const { page } = await openPage();
    await page.goto(`${served.url}${MODULE}`);
    await visibleText(page, "did not respond in time").waitFor();
  });

  test("open the only cluster directly", async () => {
    await checkPage("normal", "/", {
      async interact({ page }) {
        // The list is still reachable by explicit navigation.
        await page.waitForURL("**/c/prod");
        await page.getByRole("link", { name: "Clusters" }).first().click();
        await page.getByText("Nodes online").waitFor();
      },
    });
  });

  test("show a loading notice before the first response", async () => {
    await checkPage("normal", MODULE, {
      prepare: (fake) => {
        fake.isHanging = true;
      },
      interact: shows("Connecting to the control plane…"),
    });
  });

  test("show a viewer disabled actions with the reason", async () => {
    await checkPage("normal", MODULE, {
      prepare: (fake) => {
        fake.role = "viewer";
      },
      async interact({ page }) {
        const button = page.getByRole("button", { name: "Switch over" });
        expect(await button.getAttribute("aria-disabled")).toBe("true");
        await button.focus();
        await visibleText(page, "Requires the operator role (your role: viewer).").waitFor();
      },
    });
  });

  test("pass the checks with help and menus open", EXTRA, async () => {
    await checkPage("normal", MODULE, {
      async interact({ page }) {
        await page.getByRole("button", { name: /^Connection: Live/ }).click();
        await page.getByText("Status reference").waitFor();
        await page.getByRole("button", { name: "Actions" }).click();
        await page.getByRole("menuitem", { name: "Force node2 primary…" }).waitFor();
      },
    });
  });

  test("render markup in names and events as text", async () => {
    await checkPage("hostile", MODULE, {
      async interact({ page }) {
        await visibleText(page, '<img src=x onerror="').waitFor();
        await page.getByRole("tab", { name: "Events" }).click();
        await page.getByRole("rowheader", { name: "<script>" }).first().waitFor();
        expect(await page.evaluate("window.hacked")).toBe(undefined);
        expect(await page.locator("img").count()).toBe(0);
      },
    });
  });

  test("follow the system's theme until the user chooses one", async () => {
    const served = await serveConsole("normal");
    const { page } = await openPage({ colorScheme: "dark" });
    await page.goto(`${served.url}/c/prod`);
    await page.getByRole("button", { name: "Use light colours" }).click();
    await page.getByRole("button", { name: "Use dark colours" }).waitFor();
    await page.reload();
    await page.getByRole("button", { name: "Use dark colours" }).waitFor();
    expect(await page.evaluate("document.body.classList.contains('awsui-dark-mode')")).toBe(false);
  });
});
