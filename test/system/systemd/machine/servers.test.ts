/** Servers that bind the virtual IP and connect from it, through `protect --machine` and a power cut. */
// @module-tag extra
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { waitFor } from "../../../lab/command.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import { installPackages } from "../../../site/packages.ts";
import { useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { SERVERS, type Server, VIP, VIP6 } from "./servers.ts";
import { APT_SOURCE, TestMachine, TOOLS } from "./test-machine.ts";

const STEP_MS_MAX = 900_000;
const ANSWER_MS_MAX = 90_000;
const PROTECT = `protect --machine --node node1 --name box --vip ${VIP} --vip6 ${VIP6} --size 2G --yes`;

const root = await debianRoot(12, "minimal");

for (const [mode, controlPlane] of [
  ["direct", "lambda"],
  ["routed", "self-hosted"],
] as const)
  describe(`in ${mode} mode`, { ...longUnless(mode === "direct"), timeout: STEP_MS_MAX }, () => {
    const site = useSite({
      root,
      controlPlane,
      hasSystemdClient: true,
      diskMiB: 8192,
      commandMsMax: STEP_MS_MAX,
    });
    const box = new TestMachine(site, "box", VIP);
    const all: Server[] = Object.values(SERVERS);
    const servers = all.filter((server) => mode === "direct" || server !== SERVERS.kea);
    let round = 0;

    async function expectService(node: string): Promise<void> {
      round += 1;
      const prefix = `set -o pipefail; ROUND=${round}`;
      for (const { change = ":", check } of servers) {
        await waitFor(
          change,
          () => box.run(`${prefix}; ${change}\necho done`, node),
          ANSWER_MS_MAX,
          500,
        );
        await waitFor(
          check,
          () => site.on("client", `${prefix}; ${check}\necho done`),
          ANSWER_MS_MAX,
          500,
        );
      }
      await box.run("sync -f /", node);
    }

    beforeAll(async () => {
      const packages = all.flatMap((server) => server.packages);
      if (mode === "routed") await site.lab.network.refuseOtherMacs();
      await serveRepository(site, [...packages, ...TOOLS, "rsync"]);
      await site.onNodes(`${APT_SOURCE}; rm -f /usr/sbin/policy-rc.d`);
      for (const [host, number] of Object.entries({ node1: 11, node2: 12, client: 20 }))
        await site.on(host, `ip address add fd00::${number}/64 dev eth0 nodad`);
      await site.on("node1", `apt-get install -yqq --no-install-recommends ${packages.join(" ")}`);
      for (const { install } of all) await site.on("node1", install);
      const clientPackages = all.flatMap((server) => server.clientPackages ?? []);
      await installPackages(site, clientPackages, ["client"]);
      for (const { configureClient = ":" } of all) await site.on("client", configureClient);
      const sipCall = site.lab.machine("client").path("/srv/sip-call.py");
      copyFileSync(join(import.meta.dirname, "sip-call.py"), sipCall);
    }, STEP_MS_MAX);

    test.runIf(mode === "routed")("the plan refuses the DHCP server", async () => {
      const { code, stdout, stderr } = await site.tryCli(PROTECT);
      expect([code, (stdout + stderr).replace(/\s+/g, " ")]).toEqual([
        4,
        expect.stringContaining("no client would reach kea-dhcp4 (UDP 67)"),
      ]);
      await site.on("node1", "systemctl disable -q --now kea-dhcp4-server");
    });

    test("after protect --machine, each server binds the virtual IP and serves its client", async () => {
      const output = await site.cli(PROTECT);
      if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(output);
      // Zabbix cannot stop without its database.
      expect(site.journal("node1")).not.toContain("Killing process");
      for (const { configure } of servers) await box.run(configure, "node1");
      await expectService("node1");
    });

    test("after a power cut, each server serves its client from the other node", async () => {
      await site.powerOff("node1");
      await expectService("node2");
      expect(await box.run("systemctl is-system-running --wait", "node2")).toBe("running");
    });
  });
