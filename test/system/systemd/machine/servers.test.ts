/** Servers that bind the virtual IP and connect from it, through `protect --machine` and a power cut. With `--from`, they have it before. */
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
import { protectFrom, SERVER, WITH_SERVER } from "./old-server.ts";
import { SERVERS, type Server, VIP, VIP6 } from "./servers.ts";
import { APT_SOURCE, TestMachine, TOOLS } from "./test-machine.ts";

const STEP_MS_MAX = 900_000;
const ANSWER_MS_MAX = 90_000;
const OPTIONS = "--name box --size 2G --yes";

const root = await debianRoot(12, "minimal");

for (const [origin, mode, controlPlane] of [
  [SERVER, "direct", "lambda"],
  [SERVER, "routed", "self-hosted"],
  ["node1", "direct", "self-hosted"],
  ["node1", "routed", "lambda"],
] as const)
  describe(`from ${origin} in ${mode} mode`, {
    ...longUnless(origin === SERVER && mode === "direct"),
    timeout: STEP_MS_MAX,
  }, () => {
    const site = useSite(
      {
        root,
        ...(origin === SERVER && WITH_SERVER),
        controlPlane,
        hasSystemdClient: true,
        diskMiB: 8192,
        commandMsMax: STEP_MS_MAX,
      },
      async (one) => {
        await one.bootMachines();
        await one.installCluster(["node1", "node2"]);
      },
    );
    const protect = () =>
      origin === SERVER
        ? protectFrom(site, `--from ${VIP} ${OPTIONS}`)
        : site.tryCli(`protect --machine --node node1 --vip ${VIP} --vip6 ${VIP6} ${OPTIONS}`);
    const run = (script: string, host: string) =>
      host === SERVER ? site.on(host, script) : box.run(script, host);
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
          () => run(`${prefix}; ${change}\necho done`, node),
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
      await run("sync -f / /srv", node);
    }

    beforeAll(async () => {
      const packages = all.flatMap((server) => server.packages);
      if (mode === "routed") await site.lab.network.refuseOtherMacs();
      await serveRepository(site, [...packages, ...TOOLS]);
      await site.onNodes(`${APT_SOURCE}; rm -f /usr/sbin/policy-rc.d`);
      for (const [host, number] of Object.entries({ node1: 11, node2: 12, client: 20 }))
        await site.on(host, `ip address add fd00::${number}/64 dev eth0 nodad`);
      if (origin === SERVER)
        await site.on(
          SERVER,
          `ip -4 address flush dev eth0; ip address add ${VIP}/24 dev eth0; ip address add ${VIP6}/64 dev eth0 nodad`,
        );
      await site.on(origin, `apt-get install -yqq --no-install-recommends ${packages.join(" ")}`);
      for (const { install } of all) await site.on(origin, install);
      const clientPackages = all.flatMap((server) => server.clientPackages ?? []);
      await installPackages(site, clientPackages, ["client"]);
      for (const { configureClient = ":" } of all) await site.on("client", configureClient);
      const sipCall = site.lab.machine("client").path("/srv/sip-call.py");
      copyFileSync(join(import.meta.dirname, "sip-call.py"), sipCall);
    }, STEP_MS_MAX);

    if (mode === "routed")
      test("the plan refuses the DHCP server", async () => {
        const { code, stdout, stderr } = await protect();
        expect([code, (stdout + stderr).replace(/\s+/g, " ")]).toEqual([
          4,
          expect.stringContaining("no client would reach kea-dhcp4 (UDP 67)"),
        ]);
        await site.on(origin, "systemctl disable -q --now kea-dhcp4-server");
      });

    test("after protect --machine, each server binds the virtual IP and serves its client", async () => {
      const configure = async (host: string) => {
        for (const server of servers) await run(server.configure, host);
      };
      if (origin === SERVER) await configure(SERVER).then(() => expectService(SERVER));
      expect(await protect()).toMatchObject({ code: 0 });
      // Zabbix cannot stop without its database.
      expect(site.journal(origin)).not.toContain("Killing process");
      if (origin !== SERVER) await configure("node1");
      await expectService("node1");
    });

    test("after a power cut, each server serves its client from the other node", async () => {
      await site.powerOff("node1");
      await expectService("node2");
      expect(await box.run("systemctl is-system-running --wait", "node2")).toBe("running");
    });
  });
