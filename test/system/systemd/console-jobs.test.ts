/** The console upgrades a cluster, protects a service, and syncs and rehearses its standby. */
// @module-tag extra
import { beforeAll, describe, expect, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { LAST_VERSION } from "../../setup/last-release.ts";
import { INSTALL_MS_MAX, installDependencies } from "../../setup/release-checkout.ts";
import { installLastRelease, upgradeControlPlane } from "../../site/package-upgrade.ts";
import type { Site } from "../../site/site.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { HAS_CHROMIUM, SKIP_NOTE } from "../browser/browser.ts";
import { button, choose, click, dialogOf, field, inDialog } from "../browser/controls.ts";
import { jobResult, openConsole } from "./site-console.ts";

const VIP = "10.77.0.50";
const PROGRAM = "/usr/local/bin/shop";
const RELEASE_1 = `#!/bin/sh
[ ! -e /var/lib/shop/format-2 ] || { echo unknown data format; exit 1; }
exec python3 -m http.server --directory /var/lib/shop 8080
`;

const get = (site: Site, address = VIP): Promise<string> =>
  site.on("client", `curl -fsS --max-time 2 ${address}:8080`);

async function installShop(site: Site, node: string): Promise<void> {
  site.write(node, PROGRAM, RELEASE_1);
  await site.addUnit(node, "shop", "StateDirectory=shop", `ExecStart=${PROGRAM}`);
  await site.on(
    node,
    `chmod +x ${PROGRAM}; mkdir /var/lib/shop; echo ${node} >/var/lib/shop/index.html`,
  );
}

describe.skipIf(!HAS_CHROMIUM)(`a cluster of ${LAST_VERSION} in the console${SKIP_NOTE}`, () => {
  beforeAll(() => installDependencies(LAST_VERSION), INSTALL_MS_MAX);
  const site = useSite({}, async (own) => {
    await own.bootMachines();
    await installLastRelease(own);
  });

  test("an upgrade rehearses, switches over and leaves the mirror Protected", async () => {
    await Promise.all(site.nodes.map(({ name }) => installShop(site, name)));
    await site.cli(
      `module create shop --template mirror --set vip=${VIP} --set services=shop \\
        --set directories=/var/lib/shop --set ports=8080 --data-from node1`,
    );
    await upgradeControlPlane(site);
    await site.waitForHealth("shop", "Protected");
    const page = await openConsole(site, "/c/prod/modules/shop");
    await page.getByRole("tab", { name: "Failovers" }).click();
    await click(page, "Upgrade cluster");
    await inDialog(page, "Rehearse on node2 (shop)");
    await click(dialogOf(page), "Upgrade");
    await page.waitForURL("**/upgrades/*");
    await page.reload();
    expect(await jobResult(page)).toMatch(/^Succeeded/);
    expect(await site.onNodes("mirrorfarm --version")).toEqual([
      manifest.version,
      manifest.version,
    ]);
    await site.cli("module wait shop --node node2 --state PRIM --health Protected");
    await eventually(() => get(site)).toBe("node1");
  });
});

/** The tests build on each other. */
describe.skipIf(!HAS_CHROMIUM)(`a service in the console${SKIP_NOTE}`, () => {
  const site = useSite();

  test("a service of one node is inspected and protected", async () => {
    await installShop(site, "node1");
    await site.on("node1", "systemctl enable --now shop");
    await eventually(() => get(site, "10.77.0.11")).toBe("node1");
    const page = await openConsole(site, "/c/prod");
    await click(page, "Protect a server");
    await choose(page, "Selected services");
    await choose(page, "node1");
    await page.getByRole("checkbox", { name: "shop.service" }).check();
    await field(page, "Virtual IP").fill(VIP);
    await click(page, "Inspect");
    await page.getByRole("rowheader", { name: "/var/lib/shop", exact: true }).waitFor();
    await click(page, "Protect");
    expect(await jobResult(page)).toMatch(/^Succeeded/);
    await click(page, "Open shop");
    await eventually(() => page.title()).toContain("shop · Protected");
    expect(await get(site)).toBe("node1");
  });

  test("after a release on the primary, a rehearsal fails until the standby is synced", async () => {
    await site.cli("backup enable shop --to /srv/backups");
    await site.on("node1", "useradd visitor");
    await site.on(
      "node1",
      `sed -i /format-2/d ${PROGRAM}; date >/var/lib/shop/format-2; sync -f /var/lib/shop`,
    );
    const page = await openConsole(site, "/c/prod/modules/shop");
    await page.getByRole("tab", { name: "Failovers" }).click();
    const panel = page.getByRole("tabpanel");
    await click(panel, "Rehearse");
    await click(page, "Start the rehearsal");
    await inDialog(page, /unknown data format/);
    await click(dialogOf(page), "Cancel");
    await eventually(() => page.title()).toContain("shop · Unprotected");

    await click(panel, "Sync standby");
    await inDialog(page, PROGRAM);
    await inDialog(page, "user visitor is missing (with the whole node)");
    expect(await dialogOf(page).innerText()).not.toMatch(/\/srv\/backups|--all\)/);
    await page.getByRole("checkbox", { name: "Sync the whole node" }).check();
    await click(dialogOf(page), "Sync");
    await click(page, "Done");
    expect(await site.on("node2", `cat ${PROGRAM}`)).not.toContain("format-2");
    await site.on("node2", "id visitor");

    await click(panel, "Rehearse");
    await click(page, "Start the rehearsal");
    await button(page, "Done").waitFor();
    await inDialog(page, /shop started in/);
    await click(page, "Done");
    await eventually(() => page.title()).toContain("shop · Protected");
    expect(await get(site)).toBe("node1");
  });
});
