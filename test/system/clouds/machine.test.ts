/** `protect --machine` with a cloud address, on two VMs that Mirrorfarm has not created. */
// @module-tag part
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { serveRepository } from "../../site/apt-repository.ts";
import { eventually } from "../../site/use-site.ts";
import { debianRoot } from "../platforms/debian-root.ts";
import { APT_SOURCE, TestMachine, TOOLS } from "../systemd/machine/test-machine.ts";
import { ExistingAccount } from "./existing-account.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const [NODE1, NODE2, CLIENT, ROUTED] = ["10.77.0.11", "10.77.0.12", "10.77.0.20", "10.99.0.50"];
const TEST_MS_MAX = 1_500_000;
const root = await debianRoot(12, "minimal");

for (const [name, endpoint, option, source] of [
  ["aws", ROUTED, `--routed-address ${ROUTED}`, ROUTED],
  ["gcp", BALANCER, "--cloud-address", NODE2],
] as const)
  describe(`a machine on ${name} at ${endpoint}`, longUnless(name === "aws"), () => {
    const options = { root, diskMiB: 4096, commandMsMax: TEST_MS_MAX };
    const cloud = useCloud(name === "aws" ? "npm" : "deb", 2, "/data", options);
    const { site } = cloud;
    const box = new TestMachine(site, "box", endpoint);
    const type = (commands: string): Promise<string> => cloud.workstation.type(commands);

    test("keeps its orders and its old address through a power cut", {
      timeout: TEST_MS_MAX,
    }, async () => {
      const account = new ExistingAccount(cloud.workstation, name);
      await site.lab.network.refuseOtherMacs();
      await cloud.startServer();
      const metadataUrls = await account.create();
      await account.openPorts(new Guide("cloud-providers", cloud));
      await cloud.enableRouting();
      await serveRepository(site, [...TOOLS, "rsync"]);
      await site.onNodes(APT_SOURCE);
      const server = join(import.meta.dirname, "../systemd/machine/orders.pl");
      for (const host of ["node1", "client"])
        copyFileSync(server, site.lab.machine(host).path("/srv/orders.pl"));
      site.lab.machine("client").start("orders", ["perl", "/srv/orders.pl"]);
      await site.addUnit("node1", "orders", "ExecStart=perl /srv/orders.pl");
      await site.on("node1", "systemctl enable --now orders");
      await cloud.joinExistingVms(name, metadataUrls);

      const output = await type(
        `mirrorfarm protect --machine --node node1 --name box --size 800M ${option} --yes`,
      );
      if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(output);
      expect(output).toMatch(
        source === ROUTED ? /peers see +10.99.0.50 in private/ : /peers see +the serving node's/,
      );
      await eventually(() => box.order("first")).not.toBe("");
      await site.onNodes("sync --file-system /srv /etc /usr");
      await site.powerOff("node1");
      await eventually(() => box.order("second")).not.toBe("");
      const connect = `exec 3<>/dev/tcp/${CLIENT}/8080; echo >&3; head -n 1 <&3`;
      expect(await box.run(`uniq /srv/orders; ${connect}`, "node2")).toBe(
        `first\nsecond\n${source}`,
      );

      await site.boot("node1");
      await cloud.enableRouting();
      await type("mirrorfarm module wait box --health Protected");
      await eventually(() => box.order("", "client", NODE1)).toBe(CLIENT);
    });
  });
