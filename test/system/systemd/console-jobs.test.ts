/** The console upgrades a cluster, protects a service, and syncs and rehearses its standby. The tests build on each other. */
// @module-tag extra
import { beforeAll, describe, expect, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { LAST_VERSION } from "../../setup/last-release.ts";
import { INSTALL_MS_MAX, installDependencies } from "../../setup/release-checkout.ts";
import { installLastRelease, upgradeControlPlane } from "../../site/package-upgrade.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { HAS_CHROMIUM, SKIP_NOTE, visibleText } from "../browser/browser.ts";
import { button, choose, click, dialogOf, field, inDialog } from "../browser/controls.ts";
import { jobResult, openConsole } from "./site-console.ts";

const NOTES = { name: "notes", vip: "10.77.0.50", port: 8080 };
const SHOP = { name: "shop", vip: "10.77.0.51", port: 8081 };
type Service = typeof SHOP;

describe.skipIf(!HAS_CHROMIUM)(`the console's jobs${SKIP_NOTE}`, () => {
  beforeAll(() => installDependencies(LAST_VERSION), INSTALL_MS_MAX);
  const site = useSite({}, async (own) => {
    await own.bootMachines();
    await installLastRelease(own);
  });
  const get = ({ vip, port }: Service) =>
    site.on("client", `curl -fsS --max-time 2 ${vip}:${port}`);

  async function runOnNode1({ name, port }: Service): Promise<void> {
    const program = `#!/bin/sh\nexec python3 -m http.server --directory /var/lib/${name} ${port}\n`;
    site.write("node1", `/usr/local/bin/${name}`, program);
    await site.addUnit("node1", name, `StateDirectory=${name}`, `ExecStart=/usr/local/bin/${name}`);
    await site.on(
      "node1",
      `chmod +x /usr/local/bin/${name}; systemctl enable --now ${name}
      echo ${name} >/var/lib/${name}/index.html`,
    );
    await eventually(() => get({ name, port, vip: "10.77.0.11" })).toBe(name);
  }

  test(`an upgrade from ${LAST_VERSION} rehearses, switches over and leaves the mirror Protected`, async () => {
    await runOnNode1(NOTES);
    await site.cli(`protect notes --vip ${NOTES.vip} --yes`);
    await upgradeControlPlane(site);
    await site.waitForHealth("notes", "Protected");
    const page = await openConsole(site, "/c/prod/modules/notes");
    await page.getByRole("tab", { name: "Failovers" }).click();
    await click(page, "Upgrade cluster");
    await inDialog(page, "Rehearse on node2 (notes)");
    await click(dialogOf(page), "Upgrade");
    await page.waitForURL("**/upgrades/*");
    await page.reload();
    expect(await jobResult(page)).toMatch(/^Succeeded/);
    expect(await site.onNodes("mirrorfarm --version")).toEqual([
      manifest.version,
      manifest.version,
    ]);
    await site.cli("module wait notes --node node2 --state PRIM --health Protected");
    expect(await get(NOTES)).toBe("notes");
  });

  test("a service of one node is inspected and protected", async () => {
    await runOnNode1(SHOP);
    const page = await openConsole(site, "/c/prod");
    await click(page, "Protect a server");
    await choose(page, "Selected services");
    await choose(page, "node1");
    await page.getByRole("checkbox", { name: "shop.service" }).check();
    await field(page, "Virtual IP").fill(SHOP.vip);
    await click(page, "Inspect");
    await page.getByRole("rowheader", { name: "/var/lib/shop", exact: true }).waitFor();
    await click(page, "Protect");
    expect(await jobResult(page)).toMatch(/^Succeeded/);
    await click(page, "Open shop");
    await expect.poll(() => page.title()).toContain("shop · Protected");
    expect(await get(SHOP)).toBe("shop");
  });

  test("a rehearsal fails on a standby with a broken program, and succeeds after a sync", async () => {
    await site.on("node1", "echo '# release 2' >>/usr/local/bin/shop");
    await site.on(
      "node2",
      "printf '#!/bin/sh\\necho no license >&2; exit 1\\n' >/usr/local/bin/shop",
    );
    await site.on("node1", "touch /usr/local/bin/shop");
    const page = await openConsole(site, "/c/prod/modules/shop");
    await page.getByRole("tab", { name: "Failovers" }).click();
    const panel = page.getByRole("tabpanel");
    await click(panel, "Rehearse");
    await click(page, "Start the rehearsal");
    await inDialog(page, /no license/);
    await click(dialogOf(page), "Cancel");
    await expect.poll(() => page.title()).toContain("shop · Unprotected");

    await click(panel, "Sync standby");
    await inDialog(page, "/usr/local/bin/shop");
    await click(dialogOf(page), "Sync");
    await click(page, "Done");
    expect(await site.on("node2", "tail -n 1 /usr/local/bin/shop")).toBe("# release 2");

    await click(panel, "Rehearse");
    await click(page, "Start the rehearsal");
    await button(page, "Done").waitFor();
    await inDialog(page, /shop started in/);
    await click(page, "Done");
    await visibleText(page, "A failover of shop would work right now.").waitFor();
    expect(await get(SHOP)).toBe("shop");
  });
});
