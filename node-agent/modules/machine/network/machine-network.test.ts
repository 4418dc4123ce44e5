// @module-tag extra
import { existsSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import {
  ADDRESSES,
  FOREIGN_MAC,
  INTERNET,
  type NodeOptions,
  TwoNodes,
} from "./testing/two-nodes.ts";

const VIP = "10.1.0.50";
const VIP6 = "fd00::50";
const { client: CLIENT, node1: FORMER, node2: NODE2 } = ADDRESSES;
const VARIABLES = { VIP, VIP6, INTERFACE: "eth0", SSH_PORT: "2222", MACHINE_LINK: "auto" };
const ADOPTED = { ...VARIABLES, ADDRESS: `${FORMER}/24`, SERVICE_PORTS: "80" };
const STRICT = `nft 'table inet site {
  chain in { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; meta l4proto icmpv6 accept; }
  chain through { type filter hook forward priority 0; policy drop; }; }'`;
/** Lets the agent find a running machine. */
const FAKE_INIT = `cd /run/mirrorfarm-box.machine; mkdir -p payload/init.scope; echo $PWD >cgroup
  nsenter --net=machine.ns unshare --pid --fork sleep 600 &>/dev/null &
  until pgrep -P $! >payload/init.scope/cgroup.procs; do sleep 0.05; done`;
/** A host at 10.8.0.2 behind the node, with a server on TCP port 90. */
const ADD_VPN = `touch /run/far; unshare --net=/run/far true; ip link add name vpn up type veth peer name eth0 netns /run/far
  ip address add 10.8.0.1/24 dev vpn
  nsenter --net=/run/far sh -c 'ip link set eth0 up; ip address add 10.8.0.2/24 dev eth0; ip route add default via 10.8.0.1'
  nsenter --net=/run/far python3 ${import.meta.dirname}/testing/peer.py serve tcp 0.0.0.0 90 2>&- > >(read -r; touch /run/ready) &
  until [ -e /run/ready ]; do sleep 0.05; done`;
const canRun = IS_PRIVILEGED && ["/usr/sbin/nft", "/usr/sbin/conntrack"].every(existsSync);
const MODES = [
  { mode: "direct", admitsMacs: true },
  { mode: "routed", admitsMacs: false },
];

/** Starts both nodes, and serves TCP port 80 on `node`. */
async function serving(options: NodeOptions, admitsMacs: boolean, node: "node1" | "node2") {
  const network = await TwoNodes.create(options, admitsMacs);
  for (const one of ["node1", "node2"] as const) await network.on(one, STRICT);
  await Promise.all([network.agent("node1", "start"), network.agent("node2", "start")]);
  await network.agent(node, "serve");
  await network.serve(`${node}/machine`, "tcp 0.0.0.0 80");
  return network;
}

describe.runIf(canRun)(
  "a machine's network (needs root and nftables)",
  { timeout: 120_000 },
  () => {
    test.each(MODES)(
      "$mode: the virtual IP is the machine's own, in and out",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: VARIABLES }, admitsMacs, "node1");
        await network.serve("node1/machine", `tcp ${VIP6} 81`);
        await network.serve("node1/machine", "udp 0.0.0.0 69");
        await network.serve("client", "tcp :: 90");
        expect(await network.ask("client", `tcp ${VIP} 80`)).toBe(`${CLIENT} ${VIP}`);
        expect(await network.ask("client", `tcp ${VIP} 80 ${INTERNET}`)).toBe(`${INTERNET} ${VIP}`);
        expect(await network.ask("client", `tcp ${VIP6} 81`)).toBe(`fd00::20 ${VIP6}`);
        expect(await network.ask("client", `udp ${VIP} 69`)).toBe(`${CLIENT} ${VIP}`);
        expect(await network.ask("node1/machine", `tcp ${INTERNET} 90`)).toBe(
          `::ffff:${VIP} ::ffff:${INTERNET}`,
        );
        expect(await network.ask("node1/machine", "tcp fd00::20 90")).toBe(`${VIP6} fd00::20`);
        expect(await network.ask("node1", `tcp ${VIP} 80`)).toBe(`${FORMER} ${VIP}`);
        expect(await network.ask("node1", `tcp ${VIP6} 81`)).toMatch(` ${VIP6}`);
        expect(await network.ask("node2", `tcp ${VIP} 80`)).toBe(`${NODE2} ${VIP}`);
        await network.on(
          "node1",
          "nft flush chain inet site in; nft 'chain inet site in { policy accept; }'",
        );
        await network.serve("node1", "tcp 0.0.0.0 91");
        expect(await network.ask("node1/machine", `tcp ${FORMER} 91`)).toMatch(` ${FORMER}`);
      },
    );

    test.each(MODES)(
      "$mode: a fenced machine does not answer, even a client that still sends to it",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: VARIABLES }, admitsMacs, "node1");
        await network.serve("node1/machine", `tcp ${VIP6} 81`);
        await network.serve("client", "udp 0.0.0.0 90");
        const askAll = () =>
          Promise.all(
            [`tcp ${VIP} 80`, `tcp ${VIP6} 81`].map((words) => network.ask("client", words)),
          );
        const answers = await askAll();
        await network.on(
          "client",
          `for a in ${VIP} ${VIP6}; do ip neighbour change $a dev eth0 nud permanent; done`,
        );
        await network.agent("node1", "fence");
        expect(await askAll()).toEqual(["silent", "silent"]);
        await network.on(
          "client",
          `nft 'table ip seen { chain in { type filter hook input priority 0; ip saddr ${VIP} counter; }; }'`,
        );
        await network.ask("node1/machine", `udp ${CLIENT} 90`);
        expect(await network.on("client", "nft list table ip seen")).toContain("packets 0");
        await network.agent("node1", "thaw");
        expect(await askAll()).toEqual(answers);
        expect(answers).not.toContain("silent");
      },
    );

    test.each(MODES)(
      "$mode: once the lease of a hung node has expired, its kernel answers nothing",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: VARIABLES }, admitsMacs, "node1");
        await network.serve("node1/machine", `tcp ${VIP6} 81`);
        const askAll = () =>
          Promise.all(
            [`tcp ${VIP} 80`, `tcp ${VIP6} 81`].map((words) => network.ask("client", words)),
          );
        const answers = await askAll();
        await network.serve("node1", "tcp 0.0.0.0 9010");
        await network.on("node1", "nft delete table inet site");
        expect(await network.ask("client", `tcp ${VIP} 9010`)).not.toBe("silent");
        await network.agent("node1", "hang");
        if (admitsMacs) expect(await network.ask("client", `tcp ${VIP} 9010`)).toBe("silent");
        expect(await askAll()).toEqual(["silent", "silent"]);
        await network.on("client", "ip neighbour flush all");
        await askAll();
        expect(await network.on("client", "ip neighbour")).not.toMatch(/50 dev eth0 lladdr/u);
        await network.agent("node1", "thaw");
        await expect.poll(askAll).toEqual(answers);
        expect(answers).not.toContain("silent");
      },
    );

    test("direct: it keeps its MAC address on the other node, hears broadcasts, and needs no rule of the node", async () => {
      const network = await serving({ variables: VARIABLES }, true, "node1");
      const macOf = () => network.on("client", `ip neighbour show ${VIP} | cut -d ' ' -f 5`);
      await network.ask("client", `tcp ${VIP} 80`);
      const mac = await macOf();
      expect(await network.on("node1/machine", "ip link show eth0")).toContain(mac);
      await network.agent("node1", "leave");
      await network.agent("node2", "serve");
      await network.serve("node2/machine", "udp 0.0.0.0 67");
      expect(await network.ask("client", "udp 10.1.0.255 67")).toBe(`${CLIENT} ${VIP}`);
      expect(await macOf()).toBe(mac);
      expect(
        await network.on("node2", "nft list ruleset; cat /proc/sys/net/ipv4/conf/eth0/forwarding"),
      ).not.toMatch(/mfm|mirrorfarm|^1$/mu);
    });

    test.each(
      MODES.flatMap((one) => (["node1", "node2"] as const).map((node) => ({ ...one, node }))),
    )(
      "$mode: every unused port of the former address leads to the machine on $node",
      async ({ admitsMacs, node }) => {
        const network = await serving({ variables: ADOPTED }, admitsMacs, node);
        const machine = `${node}/machine` as const;
        await network.serve(machine, "tcp 0.0.0.0 8080");
        await network.serve(machine, "udp 0.0.0.0 161");
        await network.serve("client", "tcp 0.0.0.0 90");
        for (const port of [80, 8080])
          expect(await network.ask("client", `tcp ${FORMER} ${port}`)).toBe(`${CLIENT} ${FORMER}`);
        expect(await network.ask("client", `udp ${FORMER} 161`)).toBe(`${CLIENT} ${FORMER}`);
        expect(await network.ask("client", `tcp ${VIP} 80`)).toBe(`${CLIENT} ${VIP}`);
        expect(await network.ask("node1", `tcp ${VIP} 80`)).toBe(`${NODE2} ${VIP}`);
        expect(await network.ask("node1", `tcp ${FORMER} 80`)).toBe(`${NODE2} ${FORMER}`);
        expect(await network.ask("node2", `tcp ${VIP} 80`)).toBe(`${NODE2} ${VIP}`);
        for (const source of [VIP, FORMER])
          expect(await network.ask(machine, `tcp ${CLIENT} 90 ${source}`)).toBe(`${VIP} ${CLIENT}`);
        expect(await network.on("client", `ip neighbour show ${FORMER}`)).toContain(
          "02:00:00:00:00:11",
        );

        await network.on("node1", "nft flush ruleset");
        await network.agent("node1", node === "node1" ? "poll" : "start");
        await network.serve("node1", "tcp 0.0.0.0 8081");
        await network.serve(machine, "tcp 0.0.0.0 8082");
        expect(await network.ask("client", `tcp ${FORMER} 8081`)).toBe(`${CLIENT} ${FORMER}`);
        await network.agent("node1", ...(node === "node1" ? ["leave"] : []), "stop");
        await network.serve("node1", "tcp 0.0.0.0 80");
        expect(await network.ask("client", `tcp ${FORMER} 80`)).toBe(`${CLIENT} ${FORMER}`);
        expect(await network.ask("client", `tcp ${FORMER} 8082`)).toBe(
          node === "node1" ? "silent" : `${CLIENT} ${FORMER}`,
        );
      },
    );

    test.each(MODES)(
      "$mode: a server that binds only the former address is reached at the virtual IP",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: ADOPTED }, admitsMacs, "node2");
        await network.serve("node2/machine", `tcp ${FORMER} 5432`);
        await network.on("node2", FAKE_INIT);
        await network.agent("node2", "poll");
        expect(await network.ask("client", `tcp ${VIP} 5432`)).toBe(`${CLIENT} ${FORMER}`);
      },
    );

    test.each(MODES)(
      "$mode: the addresses and routes return after its links have been down",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: VARIABLES }, admitsMacs, "node1");
        await network.serve("node1/machine", "tcp :: 81");
        await network.on("node1", FAKE_INIT);
        await network.on("node1/machine", "ip link set eth0 down; ip link set eth0 up");
        await network.on("node1", "cd /sys/class/net; ip link set mfm-* down");
        await network.agent("node1", "poll");
        expect(await network.ask("client", `tcp ${VIP} 80 ${INTERNET}`)).toBe(`${INTERNET} ${VIP}`);
        expect(await network.ask("client", `tcp ${VIP6} 81`)).toBe(`fd00::20 ${VIP6}`);
      },
    );

    test.each(MODES)(
      "$mode: a running machine follows the node's routes, also those of a VPN's own table",
      async ({ admitsMacs }) => {
        const network = await TwoNodes.create({ variables: VARIABLES }, admitsMacs);
        await network.on("node1", "ip route delete default");
        await network.agent("node1", "start", "serve");
        await network.on(
          "node1",
          `ip route add default via ${CLIENT}; ${ADD_VPN}
          ip route delete 10.8.0.0/24; ip route add 10.8.0.0/24 dev vpn table 52; ip rule add lookup 52`,
        );
        await network.agent("node1", "poll");
        await network.serve("client", "tcp 0.0.0.0 90");
        expect(await network.ask("node1/machine", `tcp ${INTERNET} 90`)).toBe(`${VIP} ${INTERNET}`);
        expect(await network.ask("node1/machine", "tcp 10.8.0.2 90")).toBe("10.8.0.1 10.8.0.2");

        await network.on("node1", "ip route flush table 52; ip route add default dev vpn table 52");
        await network.on("node1", "ip rule add lookup main suppress_prefixlength 0");
        await network.agent("node1", "poll");
        expect(await network.ask("node1/machine", "tcp 10.8.0.2 90")).toBe("10.8.0.1 10.8.0.2");
        expect(await network.ask("node1/machine", `tcp ${CLIENT} 90`)).toBe(`${VIP} ${CLIENT}`);
      },
    );

    test("routed: the node's own IPv6 connections leave from its own address", async () => {
      const network = await serving({ variables: VARIABLES }, false, "node1");
      await network.serve("client", "tcp :: 90");
      expect(await network.ask("node1", "tcp fd00::20 90")).toBe("fd00::11 fd00::20");
    });

    test("a gateway that refuses the machine's MAC address selects the routed mode, although the peer admits it", async () => {
      const network = await TwoNodes.create({ variables: VARIABLES }, true);
      await network.on(
        "switch",
        `nft 'table bridge uplink { chain out { type filter hook forward priority 0; oifname "client" ${FOREIGN_MAC} drop; }; }'`,
      );
      await network.agent("node1", "start", "serve");
      await network.serve("node1/machine", "tcp 0.0.0.0 80");
      expect(await network.ask("client", `tcp ${VIP} 80`)).toBe(`${CLIENT} ${VIP}`);
    });

    test("a node whose machine has changed from the routed to the direct mode is no router", async () => {
      const network = await TwoNodes.create({ variables: VARIABLES }, false);
      await network.on("node1", ADD_VPN);
      await network.agent("node1", "start", "stop");
      await network.on("switch", "nft flush ruleset");
      await network.on("node1", "ip route delete 10.8.0.0/24");
      await network.agent("node1", "start");
      await network.on("node1", "ip route add 10.8.0.0/24 dev vpn");
      await network.on("client", `ip route add 10.8.0.0/24 via ${FORMER}`);
      expect(await network.ask("client", "tcp 10.8.0.2 90")).toBe("silent");
      await network.on("node1", "sysctl net.ipv4.ip_forward=1");
      await network.agent("node1", "stop");
      expect(await network.ask("client", "tcp 10.8.0.2 90")).toBe(`${CLIENT} 10.8.0.2`);
    });

    test("the former address answers at once after the other node has built its router again", async () => {
      const network = await serving({ variables: ADOPTED }, true, "node2");
      expect(await network.ask("client", `tcp ${FORMER} 80`)).toBe(`${CLIENT} ${FORMER}`);
      await network.agent("node2", "leave", "remove");
      await network.agent("node2", "start", "serve");
      await network.serve("node2/machine", "tcp 0.0.0.0 80");
      expect(await network.ask("client", `tcp ${FORMER} 80`)).toBe(`${CLIENT} ${FORMER}`);
    });

    test.each(MODES)(
      "$mode: a connection to a closed port waits during a change",
      async ({ admitsMacs }) => {
        const network = await serving({ variables: ADOPTED }, admitsMacs, "node2");
        const askAll = () =>
          Promise.all(
            [VIP, VIP6, FORMER].map((address) => network.ask("client", `tcp ${address} 81`)),
          );
        expect(await askAll()).toEqual(["refused", "refused", "refused"]);
        await network.agent("node2", "wait");
        expect(await askAll()).toEqual(["silent", "silent", "silent"]);
        expect(await network.ask("client", `tcp ${VIP} 80`)).toBe(`${CLIENT} ${VIP}`);
      },
    );

    test("in a cloud, only private peers see the virtual IP, and the metadata service keeps its hop limit and its guard", async () => {
      const network = await serving({ variables: VARIABLES, driver: "route" }, false, "node1");
      await network.on(
        "client",
        "for a in 169.254.169.254 168.63.129.16 10.2.0.1; do ip address add $a dev lo; done",
      );
      await network.serve("client", "tcp 0.0.0.0 90 1");
      for (const [server, source] of [
        ["10.2.0.1", VIP],
        [INTERNET, FORMER],
        ["169.254.169.254", FORMER],
        ["168.63.129.16", FORMER],
      ])
        expect(await network.ask("node1/machine", `tcp ${server} 90`)).toBe(`${source} ${server}`);
      expect(await network.ask("client", `tcp ${VIP} 80 ${INTERNET}`)).toBe(`${INTERNET} ${VIP}`);
      expect(
        await network.ask("node1/machine", "tcp 168.63.129.16 90", ["setpriv", "--reuid=65534"]),
      ).toBe("silent");
      await network.on(
        "node1/machine",
        "nft 'table ip seen { chain in { type filter hook input priority 0; ip ttl != 1 drop; }; }'",
      );
      expect(await network.ask("node1/machine", "tcp 169.254.169.254 90")).toBe(
        `${FORMER} 169.254.169.254`,
      );
    });

    test("behind a balancer, the declared ports of the serving node lead to the machine", async () => {
      const variables = { ...VARIABLES, VIP: "", VIP6: "", SERVICE_PORTS: "80" };
      const network = await serving({ variables, driver: "balancer" }, false, "node2");
      for (const port of [22, 6379]) await network.serve("node2/machine", `tcp 0.0.0.0 ${port}`);
      await network.serve("client", "tcp 0.0.0.0 90");
      for (const port of [80, 2222])
        expect(await network.ask("client", `tcp ${NODE2} ${port}`)).toBe(`${CLIENT} 192.0.0.2`);
      expect(await network.ask("client", `tcp ${NODE2} 6379`)).toBe("silent");
      expect(await network.ask("node2", `tcp ${NODE2} 80`)).toBe(`${NODE2} 192.0.0.2`);
      expect(await network.ask("node2/machine", `tcp ${CLIENT} 90`)).toBe(`${NODE2} ${CLIENT}`);
    });

    test.each(MODES)(
      "$mode: the machine reaches a resolver on the node's loopback, and a VPN of the node",
      async ({ admitsMacs }) => {
        const network = await TwoNodes.create({ variables: VARIABLES }, admitsMacs);
        await network.on(
          "node1",
          `${STRICT}; echo nameserver 127.0.0.53 >/etc/resolv.conf; ${ADD_VPN}`,
        );
        await network.agent("node1", "start", "serve");
        await network.serve("node1", "udp 127.0.0.53 53");
        expect(
          await network.on("node1", "cat /run/mirrorfarm-box.machine/shared/resolv.conf"),
        ).toBe("nameserver 169.254.53.1");
        expect(await network.ask("node1/machine", "udp 169.254.53.1 53")).toBe(
          "127.0.0.1 169.254.53.1",
        );
        expect(await network.ask("node1/machine", "tcp 10.8.0.2 90")).toBe("10.8.0.1 10.8.0.2");

        await network.on("node1", "nft delete table inet site");
        await network.on("client", `ip route add 10.8.0.0/24 via ${FORMER}`);
        expect(await network.ask("client", "tcp 10.8.0.2 90")).toBe("silent");
        await network.agent("node1", "leave", "remove");
        expect(
          await network.on(
            "node1",
            "nft list ruleset; ls /sys/class/net; cat /proc/sys/net/ipv?/conf/{all,eth0}/forwarding | sort -u",
          ),
        ).toBe("eth0\nlo\nvpn\n0");
      },
    );
  },
);
