// @module-tag extra
import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Logs } from "#model/contract/diagnostics/logs.ts";
import { logEntry, scriptRun } from "../../../console/testing/diagnostic-examples.ts";
import { FAILOVER } from "../../../console/testing/failover-example.ts";
import {
  darkModeProblems,
  HAS_CHROMIUM,
  problemsOn,
  SKIP_NOTE,
  visibleText,
  type WatchedPage,
} from "./browser.ts";
import { ConsoleUnderTest } from "./built-console.ts";
import { useBrowser } from "./use-browser.ts";

const MARKUP = '<img src="x" onerror="alert(1)"> \\u001b[31m';

describe.skipIf(!HAS_CHROMIUM)(`the diagnostic tabs${SKIP_NOTE}`, () => {
  const openPage = useBrowser();
  let served: ConsoleUnderTest;
  let watched: WatchedPage;
  let page: Page;
  beforeAll(async () => {
    served = await ConsoleUnderTest.start("normal");
  });
  afterAll(async () => {
    await served?.stop();
  });
  beforeEach(async () => {
    watched = await openPage();
    page = watched.page;
  });

  const stubRoute = (ending: string, json: (query: URLSearchParams) => unknown) =>
    page.route(
      ({ pathname }) => pathname.startsWith("/v1/") && pathname.endsWith(ending),
      (route) => route.fulfill({ json: json(new URL(route.request().url()).searchParams) }),
    );
  const open = (tab: string) => page.goto(`${served.url}/c/prod/modules/shop?tab=${tab}`);

  async function expectClean(): Promise<void> {
    expect(await problemsOn(page)).toEqual([]);
    expect(await darkModeProblems(page)).toEqual([]);
    expect(watched.errors).toEqual([]);
  }

  test("the uninstall dialog warns that the last primary lacks the module's host name", async () => {
    const text = readFileSync("modules/mirror/conf/userconfig.xml", "utf8");
    const files = [
      { path: "conf/userconfig.xml", bytes: text.length, sha256: "0".repeat(64), text },
    ];
    const source = { files, parameters: [], values: { hostname: "node2" } };
    await stubRoute("/source", () => source);
    await stubRoute("/versions", () => ({ versions: [] }));
    await open("configuration");
    await page.getByRole("button", { name: "Uninstall module" }).click();
    await visibleText(page, "switch over to node2 before the removal").waitFor();
  });

  test("the logs tab expands a failed script, polls, and keeps an unreachable node's entries", async () => {
    const failed = scriptRun(30, "node2", 1, ["starting", MARKUP, "FATAL: invalid port"]);
    const first = [scriptRun(90, "node1", 0, ["listening on 8080"]), failed];
    const lost = { nodeId: "node2", reason: "unreachable", text: "node2 is unreachable" } as const;
    await stubRoute("/logs", (query): Logs => {
      const isFirst = !query.has("cursor");
      return {
        entries: isFirst ? first : [logEntry(5, "node1", "state ALONE")],
        isTruncated: false,
        missing: isFirst ? [] : [lost],
        cursor: "node1:1",
      };
    });
    await open("logs");
    await visibleText(page, "node2 is unreachable").waitFor();
    const row = page.getByRole("row").filter({ hasText: "start_prim exited 1" });
    expect(await row.textContent()).toContain("node2");
    expect(await row.locator("pre").textContent()).toContain(`${MARKUP}\nFATAL: invalid port`);
    await expectClean();
    await page.getByRole("searchbox", { name: "Search logs and output" }).fill("8080");
    await visibleText(page, "listening on 8080").waitFor();
    expect(await row.count()).toBe(0);

    const headers = { "mirrorfarm-missing-nodes": "node2" };
    await page.route("**/support-archive", (route) => route.fulfill({ body: "zip", headers }));
    const download = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download support bundle" }).click();
    expect(readFileSync(await (await download).path(), "utf8")).toBe("zip");
    await visibleText(page, "The support bundle lacks node2").waitFor();
  });

  test("an earlier failover can be selected and linked to", async () => {
    const later = { ...FAILOVER, id: "shop-99", kind: "switchover", serviceDownMs: 900 };
    await stubRoute("/failovers", () => ({ failovers: [later, FAILOVER] }));
    await stubRoute("/failovers/shop-99", () => later);
    await open("failovers");
    await page.getByRole("heading", { name: /^Switchover from/ }).waitFor();
    await page.getByRole("radio", { name: FAILOVER.id }).click();
    await page.waitForURL(`**&failover=${FAILOVER.id}`);
    await page.getByRole("heading", { name: /^Failover from/ }).waitFor();
    await visibleText(page, "No acknowledged write was at risk").waitFor();
    await visibleText(page, "The service was down for 2.1 s").waitFor();
    expect(await page.locator(".marks").isVisible()).toBe(false);
    await expectClean();
  });

  test("availability lists months and outages", async () => {
    await stubRoute("/availability", () => ({
      moduleId: "shop",
      months: [{ month: "2026-12", upMs: 86_397_400, downMs: 2_600, outages: 1, percent: 99.996 }],
      outages: [
        {
          startedAtMs: FAILOVER.startedAtMs,
          durationMs: 2_600,
          isOngoing: false,
          isStopped: false,
          cause: MARKUP,
        },
      ],
    }));
    await open("availability");
    await visibleText(page, "99.996 %").waitFor();
    await visibleText(page, MARKUP).waitFor();
    await expectClean();
  });

  test("checkers show their rules and history", async () => {
    await open("checkers");
    await visibleText(page, "t_shop: restart").waitFor();
    await visibleText(page, "connection refused").waitFor();
    await expectClean();
  });

  test("charts are drawn for the chosen period", async () => {
    await open("charts");
    await visibleText(page, "node2 p99").waitFor();
    await expectClean();
    const requested = page.waitForRequest(/rangeMs=604800000/);
    await page.getByRole("button", { name: "7 d" }).click();
    await requested;
    await page.getByRole("application", { name: "Resync rate" }).waitFor();
  });

  test("usage charts mark a failover, which links to its timeline", async () => {
    await open("charts");
    for (const name of ["CPU", "Memory", "Data disk", "State disk"]) {
      const chart = page.getByRole("application", { name }).locator("..");
      await chart.getByLabel("Failover from node2 to node1").waitFor({ state: "attached" });
    }
    await page.getByRole("link", { name: "Failover from node2 to node1" }).click();
    await page.waitForURL(`**&failover=${FAILOVER.id}`);
    await visibleText(page, "The service was down for 2.1 s").waitFor();
  });

  test("a node without history is named once", async () => {
    const missing = [{ nodeId: "node2", reason: "unreachable", text: "node2 is unreachable" }];
    for (const ending of ["/usage-history", "/replication-history"]) {
      await stubRoute(ending, () => ({ fromMs: 0, toMs: 1, nodes: [], missing }));
    }
    await open("charts");
    await page.getByText("No node sent its history.").nth(1).waitFor();
    expect(await page.getByText("node2 is unreachable.").count()).toBe(1);
  });
});
