/** Live updates, and the display while the control plane is unreachable. */
import { describe, expect, test } from "vitest";
import { asMachine } from "../../../console/testing/machine-example.ts";
import { connection, HAS_CHROMIUM, problemsOn, SKIP_NOTE, visibleText } from "./browser.ts";
import { serveConsole, useBrowser } from "./use-browser.ts";

const openPage = useBrowser();

const MODULE = "/c/prod/modules/shop";
const CONNECTION_ERRORS =
  /ERR_CONNECTION_REFUSED|ERR_INCOMPLETE_CHUNKED_ENCODING|ERR_CONNECTION_RESET|ERR_EMPTY_RESPONSE/;

describe.skipIf(!HAS_CHROMIUM)(`live${SKIP_NOTE}`, () => {
  test("a health change is shown and announced without a reload", async () => {
    const served = await serveConsole("normal");
    const { page, errors } = await openPage();
    await page.goto(`${served.url}${MODULE}`);
    await page.getByText("Protected").first().waitFor();
    served.fake.switchScenario("down");
    await page.getByText("Bring node1 back").waitFor();
    const announcement = page.getByRole("alert").filter({ hasText: "shop is now Down" });
    await announcement.waitFor({ state: "attached" });
    expect(await page.title()).toBe("shop · Down – Mirrorfarm");
    expect(await problemsOn(page)).toEqual([]);
    expect(errors).toEqual([]);
  });

  test("an open page shows a new problem and no longer claims that a failover would work", async () => {
    const served = await serveConsole("normal");
    const { fake } = served;
    const { page, errors } = await openPage();
    const red = fake.preflight;
    fake.preflight = { ...red, outcome: "green", text: "A failover would work.", findings: [] };
    await page.goto(`${served.url}${MODULE}`);
    await page.getByRole("link", { name: "show the checks" }).click();
    await page.getByText("A failover would work.").waitFor();
    fake.preflight = red;
    const problem = {
      code: "a",
      impact: "failover",
      text: "EIO",
      remedy: "replace the disk",
    } as const;
    for (const module of fake.snapshot.modules) {
      const nodes = module.nodes.map((node) => ({ ...node, problems: [problem] }));
      fake.change({ ...module, revision: 60, health: "Unprotected", nodes });
    }
    await page.getByText("Next step: replace the disk").first().waitFor();
    expect(await page.getByText("A failover would work.").count()).toBe(0);
    await page.getByText(red.text).waitFor();
    expect(await problemsOn(page)).toEqual([]);
    expect(errors).toEqual([]);
  });

  test("a machine shows its inside and its shell command, until its node is silent", async () => {
    const { fake, url } = await serveConsole("normal");
    const { page, errors } = await openPage({ allowed: /status of 404/ });
    await page.goto(`${url}${MODULE}`);
    await page.getByText("Protected").first().waitFor();
    expect(await page.getByText("in the machine").count()).toBe(0);
    for (const module of fake.snapshot.modules)
      fake.change({ ...asMachine(module, ["cron.service"]), revision: 60 });
    await visibleText(page, "cron.service").waitFor();
    await page.getByText(/run on node1: .*mirrorfarm shell shop/).waitFor();
    expect(await problemsOn(page)).toEqual([]);
    for (const module of fake.snapshot.modules) {
      const nodes = module.nodes.map((node) => ({ ...node, silent: true }));
      fake.change({ ...module, revision: 61, nodes });
    }
    await page.getByText("run on the serving node").waitFor();
    expect(await page.getByText("cron.service").count()).toBe(0);
    expect(errors).toEqual([]);
  });

  test("after a minute without updates, the state is shown as last known", async () => {
    const served = await serveConsole("normal");
    const { page } = await openPage({ allowed: CONNECTION_ERRORS });
    await page.clock.install();
    await page.goto(`${served.url}${MODULE}`);
    await page.getByText("Protected").first().waitFor();
    await served.stop();
    await page.clock.fastForward(30_000);
    await connection(page, "Reconnecting…").waitFor();
    await page.clock.fastForward(40_000);
    await connection(page, "Stale since").waitFor();
    await page.getByText("Unknown (was Protected)").waitFor();
    await visibleText(page, "was PRIM").waitFor();
    await visibleText(page, "Replication unknown").waitFor();
    expect(await page.getByText("Runs the application", { exact: true }).count()).toBe(0);
    await page.getByText("No updates since").waitFor();
    // Actions are disabled while the state is stale.
    const button = page.getByRole("button", { name: "Switch over" });
    expect(await button.getAttribute("aria-disabled")).toBe("true");
    expect(await problemsOn(page)).toEqual([]);
  });

  test("a paused event log holds back new events until it is resumed", async () => {
    const served = await serveConsole("normal");
    const { page } = await openPage();
    await page.goto(`${served.url}/c/prod/events`);
    await page.getByRole("button", { name: "Pause updates" }).click();
    served.fake.emit("not yet");
    await page.getByRole("button", { name: "Resume updates (1 new)" }).waitFor();
    expect(await page.getByText("not yet").count()).toBe(0);
    await page.getByRole("button", { name: "Resume updates (1 new)" }).click();
    await page.getByText("not yet").waitFor();
    await page.getByPlaceholder("Find events").fill("no such thing");
    await page.getByText("No matching events").waitFor();
    await page.getByRole("button", { name: "Clear filter" }).click();
    await page.getByText("not yet").waitFor();
  });
});
