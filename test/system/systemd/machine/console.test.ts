/** The console takes a server from its move into a one-node cluster to the uninstall. The tests build on each other. */
// @module-tag extra
import { beforeAll, describe, expect, test } from "vitest";
import { eventually, useSite } from "../../../site/use-site.ts";
import { HAS_CHROMIUM, SKIP_NOTE, visibleText } from "../../browser/browser.ts";
import { choose, click, dialogOf, field } from "../../browser/controls.ts";
import { jobResult, openConsole } from "../site-console.ts";
import { ADDRESS, OldServer, SERVER, WITH_SERVER } from "./old-server.ts";
import { TestMachine } from "./test-machine.ts";

const MODULE = "/c/prod/modules/box";
const READ_MAC = "cat /sys/class/net/eth0/address";

describe.skipIf(!HAS_CHROMIUM)(`a machine in the console${SKIP_NOTE}`, () => {
  const site = useSite(WITH_SERVER, async (one) => {
    await one.bootMachines();
    await one.installCluster(["node1"]);
  });
  const server = new OldServer(site);
  const box = new TestMachine(site, "box", ADDRESS);
  beforeAll(() => server.install(), 300_000);

  test("a server moves onto the only node", async () => {
    const page = await openConsole(site, "/c/prod/protect");
    await field(page, "Server address").fill(ADDRESS);
    await choose(page, "node1");
    await field(page, "Module name").fill("box");
    await field(page, "Disk size in GiB").fill("1");
    await click(page, "Next");
    await site.on(SERVER, await page.locator("pre").innerText());
    await click(page, "Inspect");
    await visibleText(page, "box will be Unprotected until node2 joins").waitFor();
    await click(page, "Protect");
    expect(await jobResult(page)).toMatch(/^Succeeded/);
    await server.awaitSwitchOff();
    await server.expectAllOrders("node1");
  });

  test("Add node proposes the declared standby, which makes the machine Protected", async () => {
    const page = await openConsole(site, "/c/prod/add-node");
    expect(await field(page, "Node name").inputValue()).toBe("node2");
    await field(page, "Address").fill(site.lab.network.address("node2"));
    await click(page, "Create join line");
    const line = await page.getByRole("region", { name: "node2" }).locator("pre").innerText();
    await site.on("node2", `${line} --no-checks`);
    expect(await box.primary()).toBe("node1");
  });

  test("a growth beyond the nodes' room fails with the size that fits", async () => {
    const page = await openConsole(site, MODULE);
    await click(page, "Grow disk");
    await field(page, "New size").fill("1T");
    await click(dialogOf(page), "Grow");
    expect(await jobResult(page)).toMatch(/^Failed: .*has room for a disk of at most/);
  });

  test("a script is rehearsed and runs once in the machine, whose journal has its line", async () => {
    const page = await openConsole(site, MODULE);
    await click(page, "Patch machine");
    await field(page, "Script").fill("echo ran >>/srv/delivered\nlogger release 2 is delivered");
    await click(dialogOf(page), "Patch");
    await page.getByRole("tab", { name: "Overview" }).waitFor({ state: "detached" });
    expect(await jobResult(page)).toMatch(/^Succeeded/);
    expect(await box.run("cat /srv/delivered")).toBe("ran");
    await page.goto(new URL(`${MODULE}?tab=logs`, page.url()).href);
    await click(page, "Machine's journal");
    await visibleText(page, "release 2 is delivered").waitFor();
  });

  test("after the uninstall, the page's commands start the machine with all its orders, and protect it again", async () => {
    const mac = await box.run(READ_MAC);
    const page = await openConsole(site, MODULE);
    await page.getByRole("tab", { name: "Configuration" }).click();
    await click(page, "Uninstall module");
    await field(page, "Type box to confirm").fill("box");
    await click(dialogOf(page), "Uninstall");
    await visibleText(page, "From now on, node1 starts it at each boot").waitFor();
    await page.reload();
    const orders = server.acknowledged;
    await site.on("node1", await visibleText(page, /^systemctl start /).innerText());
    await eventually(() => server.acknowledged.length).toBeGreaterThan(orders.length);
    const pid = "$(pgrep -P $(systemctl show -P MainPID standalone-box))";
    const stored = new Set(
      (await site.on("node1", `nsenter -at ${pid} cat /srv/orders`)).split("\n"),
    );
    expect(orders.filter((order) => !stored.has(order))).toEqual([]);
    await site.on("node1", await visibleText(page, /^systemctl disable /).innerText());
    await site.on("control", await visibleText(page, /^mirrorfarm module create /).innerText());
    expect(await box.run(READ_MAC)).toBe(mac);
  });
});
