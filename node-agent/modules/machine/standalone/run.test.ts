// @module-tag extra
/** The network that run.sh builds without an agent, in each mode. */
import { existsSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { pathsOf } from "../machine-paths.ts";
import { ADDRESSES, INTERNET, type NodeOptions, TwoNodes } from "../network/testing/two-nodes.ts";

const VIP = "10.1.0.50";
const VIP6 = "fd00::50";
const { client: CLIENT, node1: NODE1, node2: NODE2 } = ADDRESSES;
const COMMON = {
  MACHINE_IMAGE: "/run/root.img",
  INTERFACE: "eth0",
  SSH_PORT: "2222",
  SERVICE_PORTS: "80",
  MACHINE_LINK: "auto",
};
const MAC = "02:12:34:56:78:9a";
const ADOPTED = { ...COMMON, VIP, VIP6, MAC, ADDRESS: `${NODE1}/24` };
const FIREWALL = `nft 'flush ruleset; table inet site { chain through { type filter hook forward priority 0; policy drop; }; }'`;
const RUN = "bash /run/root/etc/standalone/box/run.sh";
const { folder, network: namespace } = pathsOf("box");
/** two-nodes.ts finds a machine by the path of the module's namespace. */
const CONNECT = `${RUN} connect; mkdir -p ${folder}; ln -sf /run/netns/standalone-box ${namespace}`;
const canRun = IS_PRIVILEGED && ["/usr/sbin/nft", "/usr/sbin/conntrack"].every(existsSync);

async function uninstalled(options: NodeOptions, admitsMacs: boolean): Promise<TwoNodes> {
  const network = await TwoNodes.create(options, admitsMacs);
  await network.on("node1", FIREWALL);
  await network.agent("node1", "start", "serve", "leave", "remove", "standalone");
  // A boot forgets the agent's exceptions.
  await network.on("node1", FIREWALL);
  return network;
}

async function serving(options: NodeOptions, admitsMacs: boolean): Promise<TwoNodes> {
  const network = await uninstalled(options, admitsMacs);
  await network.on("node1", CONNECT);
  for (const port of [22, 80, 81]) await network.serve("node1/machine", `tcp 0.0.0.0 ${port}`);
  await network.serve("client", "tcp 0.0.0.0 90");
  return network;
}

const MODES = [
  { mode: "direct", admitsMacs: true, mac: MAC },
  { mode: "routed", admitsMacs: false, mac: "02:00:00:00:00:11" },
];

describe.runIf(canRun)(
  "a standalone machine (needs root and nftables)",
  { timeout: 120_000 },
  () => {
    test.each(MODES)(
      "$mode: has its virtual IPs and its former address",
      async ({ admitsMacs, mac }) => {
        const network = await serving({ variables: ADOPTED }, admitsMacs);
        await network.serve("node1/machine", `tcp ${VIP6} 82`);
        expect(await network.ask("client", `tcp ${VIP} 22`)).toBe(`${CLIENT} ${VIP}`);
        expect(await network.on("client", `ip neighbour show ${VIP}`)).toContain(mac);
        expect(await network.ask("client", `tcp ${VIP6} 82`)).toBe(`fd00::20 ${VIP6}`);
        expect(await network.ask("client", `tcp ${NODE1} 81`)).toBe(`${CLIENT} ${NODE1}`);
        expect(await network.ask("node1/machine", `tcp ${INTERNET} 90`)).toBe(`${VIP} ${INTERNET}`);
        expect(await network.ask("node1", `tcp ${VIP} 80`)).toMatch(` ${VIP}`);
        await network.on("node1", `${FIREWALL}; ${RUN} rules; ${RUN} rules`);
        expect(await network.ask("client", `tcp ${NODE1} 80`)).toBe(`${CLIENT} ${NODE1}`);
        expect(await network.on("node1", "nft list table inet site | grep -c mfm-")).toBe("2");
      },
    );

    test.each(MODES)(
      "$mode: a stop frees the address, and the host is no router",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: ADOPTED }, admitsMacs);
        await network.on("node1", `nft delete table inet site; ${RUN} clean-up`);
        expect(await network.ask("client", `tcp ${VIP} 80`)).toBe("silent");
        await network.on("node2", `ip route add ${INTERNET} via ${NODE1}`);
        expect(await network.ask("node2", `tcp ${INTERNET} 90`)).toBe("silent");
        await network.on("node1", CONNECT);
        await network.serve("node1/machine", "tcp 0.0.0.0 80");
        expect(await network.ask("client", `tcp ${VIP} 80`)).toBe(`${CLIENT} ${VIP}`);
      },
    );

    test.each(MODES)("$mode: does not start while another node serves", async ({ admitsMacs }) => {
      const network = await uninstalled({ variables: ADOPTED }, admitsMacs);
      await network.agent("node2", "start", "serve");
      await expect(network.on("node1", CONNECT)).rejects.toThrow(
        `another host has the address ${VIP}`,
      );
    });

    test("with a cloud's route, it has its virtual IP", async () => {
      const network = await serving(
        { variables: { ...COMMON, VIP: "10.9.0.5" }, driver: "route" },
        false,
      );
      await network.on("client", `ip route add 10.9.0.5 via ${NODE1}`);
      expect(await network.ask("client", "tcp 10.9.0.5 22")).toBe(`${CLIENT} 10.9.0.5`);
      expect(await network.ask("node1/machine", `tcp ${INTERNET} 90`)).toBe(`${NODE1} ${INTERNET}`);
    });

    test("without a virtual IP, its ports and SSH are at the host's address", async () => {
      const network = await serving({ variables: COMMON, driver: "balancer" }, false);
      for (const port of [80, 2222])
        expect(await network.ask("client", `tcp ${NODE1} ${port}`)).toMatch(`${CLIENT} `);
      expect(await network.ask("client", `tcp ${NODE1} 81`)).toBe("refused");
      expect(await network.ask("node1/machine", `tcp ${INTERNET} 90`)).toBe(`${NODE1} ${INTERNET}`);
    });

    test("behind a public address, every unused port of the host leads to it", async () => {
      const variables = { ...COMMON, MACHINE_LINK: "translated", ADDRESS: "10.1.0.5/24" };
      const network = await serving({ variables, driver: "balancer" }, false);
      for (const port of [80, 81, 2222])
        expect(await network.ask("client", `tcp ${NODE1} ${port}`)).toBe(`${CLIENT} 10.1.0.5`);
      expect(await network.ask("node1/machine", `tcp ${INTERNET} 90`)).toBe(`${NODE1} ${INTERNET}`);
    });

    test("on another node than the original, it leaves that node's address alone", async () => {
      const network = await serving({ variables: { ...ADOPTED, ADDRESS: `${NODE2}/24` } }, true);
      expect(await network.ask("client", `tcp ${VIP} 80`)).toBe(`${CLIENT} ${VIP}`);
      expect(await network.ask("client", `tcp ${NODE2} 80`)).toBe("refused");
    });
  },
);
