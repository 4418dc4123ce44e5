/** A client on the internet sends orders to the public address of one of two existing VMs. The unit is on Lambda, and gets its address later. */
// @module-tag part
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { existingHost } from "../../../demo/cloud-emulator/testing/provider/existing-vms.ts";
import { publicAddressFor } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { serveRepository } from "../../site/apt-repository.ts";
import { eventually } from "../../site/use-site.ts";
import { debianRoot } from "../platforms/debian-root.ts";
import { APT_SOURCE, TOOLS } from "../systemd/machine/test-machine.ts";
import { ExistingAccount } from "./existing-account.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const PUBLIC = existingHost("node1");
const ACKNOWLEDGED = "/srv/acknowledged";
const TEST_MS_MAX = 1_500_000;
const root = await debianRoot(12, "minimal");

for (const [subject, command, shell] of [
  ["a unit", "orders --add /srv/shop", ""],
  [
    "a machine",
    "--machine --node node1 --size 800M --routed-address 10.99.0.50",
    "mirrorfarm shell shop --",
  ],
] as const)
  describe(`${subject} at an Elastic IP`, longUnless(shell === ""), () => {
    const cloud = useCloud("npm", 2, "/data", { root, diskMiB: 4096, commandMsMax: TEST_MS_MAX });
    const { site } = cloud;
    const type = (commands: string): Promise<string> => cloud.workstation.type(commands);
    const source = (name: string): string => join(import.meta.dirname, "../systemd/machine", name);
    const acknowledged = (): string[] =>
      readFileSync(site.lab.machine("client").path(ACKNOWLEDGED), "utf8").split("\n").slice(0, -1);

    async function startOrders(): Promise<void> {
      await serveRepository(site, [...TOOLS, "rsync"]);
      await site.onNodes(APT_SOURCE);
      const server = readFileSync(source("orders.pl"), "utf8");
      site.write("node1", "/usr/local/bin/orders.pl", server.replace("/srv/", "/srv/shop/"));
      await site.addUnit("node1", "orders", "ExecStart=/usr/bin/perl /usr/local/bin/orders.pl");
      await site.on("node1", "mkdir /srv/shop; systemctl enable --now orders");
      const client = site.lab.machine("client");
      copyFileSync(source("order-client.py"), client.path("/srv/order-client.py"));
      site.write("client", ACKNOWLEDGED, "");
      client.start("orders", ["python3", "/srv/order-client.py", PUBLIC, ACKNOWLEDGED]);
    }

    async function expectAllOrders(node: string): Promise<void> {
      const count = acknowledged().length;
      await eventually(() => acknowledged().length).toBeGreaterThan(count + 1);
      const expected = acknowledged();
      const stored = new Set((await site.on(node, `${shell} cat /srv/shop/orders`)).split("\n"));
      expect(expected.filter((order) => !stored.has(order))).toEqual([]);
    }

    test("loses no order in protect, a power cut and a switchover", {
      timeout: TEST_MS_MAX,
    }, async () => {
      const account = new ExistingAccount(cloud.workstation, "aws");
      await site.lab.network.refuseOtherMacs();
      await (shell === "" ? type("mirrorfarm deploy") : cloud.startServer());
      const metadataUrls = await account.create({ node1: "static", node2: "fixed" });
      await account.openPorts(new Guide("cloud-providers", cloud));
      await cloud.enableInternet();
      await startOrders();
      await cloud.joinExistingVms("aws", metadataUrls);

      let output = await type(`mirrorfarm protect ${command} --name shop --yes || true`);
      if (shell === "") {
        expect(output).toMatch(/shop is mirrored on .*Unprotected.*stays with node1/s);
        output = await type(`${/mirrorfarm address update shop/.exec(output)?.[0]} --yes`);
      }
      if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(output);
      expect(output).toMatch(new RegExp(`${PUBLIC} follows shop.*Public endpoint: ${PUBLIC}`, "s"));
      await expectAllOrders("node1");
      await type("mirrorfarm module wait shop --health Protected");

      await site.onNodes("sync --file-system /srv /etc /usr");
      await account.deny("AssociateAddress");
      await site.powerOff("node1");
      for (const report of ["status", "doctor"])
        await eventually(() => type(`mirrorfarm ${report} || true`)).toMatch(
          /denied\s+ec2:AssociateAddress/,
        );
      await account.deny("");
      await expectAllOrders("node2");
      await site.boot("node1");
      await type("mirrorfarm module wait shop --health Protected");
      expect((await account.state()).addresses).toEqual([publicAddressFor("node1"), PUBLIC]);

      await type("mirrorfarm module switch shop");
      await expectAllOrders("node1");
      await type("mirrorfarm module wait shop --node node1 --state PRIM --health Protected");
      expect((await account.state()).addresses).toEqual([PUBLIC, publicAddressFor("node2")]);
    });
  });
