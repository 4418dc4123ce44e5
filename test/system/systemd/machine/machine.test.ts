/** The template `machine`, administered as one VM. */
import { beforeAll, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import { Guide } from "../../../site/guide.ts";
import { workInMinute } from "../../../site/idle-work.ts";
import { connectionError, connectionsDuring } from "../../../site/new-connections.ts";
import { replaceAgent } from "../../../site/package-upgrade.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { APT_SOURCE, prepareNodes, TestMachine } from "./test-machine.ts";

const CLIENT = "10.77.0.20";
const root = await debianRoot(12, "minimal");
const site = useSite({ controlPlane: "lambda", root, diskMiB: 4096 });
const box = new TestMachine(site, "box", "10.77.0.50");
const other = new TestMachine(site, "other", "10.77.0.51");

beforeAll(() => prepareNodes(site, root), 300_000);

const epoch = async () => (await site.module("box").view()).witness?.epoch;

test("a machine from a tarball serves its clients, and keeps a change through a power cut", async () => {
  const guide = new Guide(site, "machine");
  await guide.follow("Build a machine from a tarball");
  expect(await box.primary()).toBe("node1");
  expect(await guide.follow("Administer the machine")).toBe("running");
  expect(await box.order("first")).toBe(CLIENT);
  // As Docker does at its start.
  await box.run("sysctl net.ipv4.ip_forward=1");
  await box.run("useradd late; ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime; sync -f /");
  const id = await box.run("cat /etc/machine-id");
  expect(await box.order("second")).toBe(CLIENT);
  await site.powerOff("node1");
  await eventually(() => box.order("")).toBe(CLIENT);
  expect(
    await box.run(
      "id -un late; readlink /etc/localtime; cat /etc/machine-id; grep . /srv/orders",
      "node2",
    ),
  ).toBe(`late\n/usr/share/zoneinfo/Asia/Tokyo\n${id}\nfirst\nsecond`);
  await site.boot("node1");
  expect(await box.primary()).toBe("node2");
});

async function rebootInside(): Promise<void> {
  const bootId = await box.run(
    "cat /proc/sys/kernel/random/boot_id; systemd-run -q --on-active=0.1 --timer-property=AccuracySec=1ms reboot",
  );
  await eventually(() =>
    box.run("cat /proc/sys/kernel/random/boot_id").catch(() => bootId),
  ).not.toBe(bootId);
  await eventually(() => box.order("")).toBe(CLIENT);
}

test("a reboot inside is no failure, however often it happens", EXTRA, async () => {
  const before = await epoch();
  for (let count = 0; count < 5; count += 1) await rebootInside();
  expect(await epoch()).toBe(before);
  expect(await site.cli("logs box --node node2")).not.toContain("Script stop_prim");
});

test("no connection is refused during a switchover, a restart or a reboot", EXTRA, async () => {
  const orders = { address: box.address, port: 8080, request: "\n" };
  for (const command of ["switch", "restart"]) {
    const change = () => site.cli(`module ${command} box`).then(() => box.primary());
    expect(Object.keys(await connectionsDuring(site, orders, change))).toEqual(["answered"]);
  }
  // The server ends without notice, and with it the requests that it has accepted.
  const accepted = ["answered", "closed", "Connection reset by peer"];
  const outcomes = Object.keys(await connectionsDuring(site, orders, rebootInside));
  expect(outcomes.filter((outcome) => !accepted.includes(outcome))).toEqual([]);
  await eventually(() => connectionError(site, box.address, 8099)).toBe("Connection refused");
});

test("a machine keeps its clients after a restart with a new version", EXTRA, async () => {
  await site.cli("module set box start_timeout=9m --restart");
  await box.primary();
  const script = `for _ in $(seq 30); do timeout 2 bash -c ': </dev/tcp/${box.address}/8080'; sleep 0.1; done`;
  await site.on("client", `set -e; ${script}`);
});

test("an idle node with a machine starts hardly any program, and rarely wakes", EXTRA, async () => {
  // The first minute ends the checks that follow a boot.
  await site.on("node1", "sleep 65");
  for (const work of await Promise.all(
    ["node1", "node2"].map((node) => workInMinute(site, node)),
  )) {
    expect(work.programs).toBeLessThanOrEqual(2);
    expect(work.wakeUpsPerSecond).toBeLessThan(190);
  }
});

test("an open shell does not keep the machine from shutting down", EXTRA, async () => {
  const node = await box.primary();
  await site.on(node, "systemd-run -q mirrorfarm shell box -- sleep infinity");
  await eventually(() => box.run("pgrep -cx sleep || true")).not.toBe("0");
  await site.cli("module restart box");
  expect(site.journal(node)).not.toMatch(/machine-box.service: .*timed out/);
});

test("path add is refused, because the machine would not see the node's path", EXTRA, async () => {
  const { code, stderr } = await site.tryCli("module path add box /srv/more");
  expect([code, stderr]).toEqual([2, expect.stringContaining("already replicated")]);
});

test("an unusable address is refused before the machine stops", EXTRA, async () => {
  const bootId = () => box.run("cat /proc/sys/kernel/random/boot_id");
  const before = await bootId();
  await site.onNodes("ip address add fd00::$(hostname | tr -dc 0-9)/64 dev eth0 nodad");
  for (const [setting, error] of [
    ["vip=10.88.0.5", "no interface is in the subnet of 10.88.0.5"],
    [`vip=${CLIENT}`, "is in use by the machine with MAC address"],
    [`vip=${box.address} vip6=fd00::2`, "fd00::2 is this node's own address"],
  ]) {
    const { code, stderr } = await site.tryCli(`module set box ${setting} --restart`);
    expect([code, stderr.replace(/\s+/g, " ")]).toEqual([1, expect.stringContaining(`${error}`)]);
  }
  await site.cli("module set box vip6=");
  expect([await bootId(), await box.order("")]).toEqual([before, CLIENT]);
});

test("a service that fails at a boot makes the module Down, and moves nothing", EXTRA, async () => {
  const node = await box.primary();
  await site.cli("module create box --template machine --set start_timeout=40s");
  await box.run("systemctl disable -q orders");
  const { code, stderr } = await site.tryCli("module restart box");
  expect([code, stderr]).toEqual([1, expect.stringContaining("nothing listens on port 8080")]);
  const bootId = () => box.run("cat /proc/sys/kernel/random/boot_id", node);
  const before = await bootId();
  await site.waitForHealth("box", "Down");
  await box.run("systemctl enable -q --now orders", node);
  expect([await box.primary(), await bootId()]).toEqual([node, before]);
  await site.cli("module create box --template machine --set start_timeout=10m");
});

test("apt installs an SSH server, which answers at the virtual IP", EXTRA, async () => {
  await box.install(["openssh-server"]);
  const banner = "exec 3<>/dev/tcp/10.77.0.50/22; head -c 7 <&3";
  expect(await site.on("client", banner)).toBe("SSH-2.0");
});

test("the node's own server takes no order of the machine's clients", EXTRA, async () => {
  const server = `use IO::Socket::INET; $s = IO::Socket::INET->new(LocalPort => 8080, Listen => 9, ReuseAddr => 1) or die;
    while ($c = $s->accept) { print $c "node\\n"; close $c }`;
  for (const node of ["node1", "node2"]) site.write(node, "/srv/own.pl", server);
  await site.onNodes("systemd-run -q --unit=own perl /srv/own.pl");
  const ask = `bash -c 'exec 3<>/dev/tcp/${box.address}/8080; echo >&3; head -n 1 <&3'`;
  // A connection waits during the move, so only a short limit samples each of its phases.
  const sample = `until [ -e /tmp/end ]; do timeout 0.2 ${ask} || true; done`;
  const answers = site.on("client", `${sample}; timeout 60 ${ask}`);
  await site.cli("module switch box");
  await box.primary();
  await site.on("client", "touch /tmp/end");
  expect(new Set((await answers).split("\n"))).toEqual(new Set([CLIENT]));
  await site.onNodes("systemctl stop own");
});

test(
  "a firewall inside that admits only the client moves nothing, and is no outage",
  EXTRA,
  async () => {
    const before = await epoch();
    const rule = `iif != lo tcp dport 8080 ip saddr != ${CLIENT} drop`;
    await box.run(
      `nft 'table inet site { chain input { type filter hook input priority 0; ${rule}; }; }'`,
    );
    await site.waitForView("box", ({ nodes }) =>
      nodes.some(({ report }) => report?.probeSwitchover?.text.includes("the same on both nodes")),
    );
    await site.waitForHealth("box", "Protected");
    expect([await box.order(""), await epoch()]).toEqual([CLIENT, before]);
    await box.run("nft delete table inet site");
  },
);

test("a machine returns on the same node after each poweroff", EXTRA, async () => {
  const before = await epoch();
  const bootId = () => box.run("cat /proc/sys/kernel/random/boot_id");
  for (let count = 0; count < 5; count += 1) {
    const last = await bootId();
    await box.run("systemd-run -q --on-active=0.1 --timer-property=AccuracySec=1ms poweroff");
    await eventually(() => bootId().catch(() => last)).not.toBe(last);
  }
  expect([await box.order(""), await epoch()]).toEqual([CLIENT, before]);
});

test("the machine's firewall blocks its clients, but not the agent", EXTRA, async () => {
  const node = await box.primary();
  await box.run(
    `nft 'flush ruleset; table inet filter { chain input { type filter hook input priority 0; ip saddr ${CLIENT} drop; }; }'`,
  );
  expect(await box.order("blocked")).toBe("");
  expect(await box.primary()).toBe(node);
  await box.run("nft flush ruleset");
  expect(await box.order("")).toBe(CLIENT);
});

test(
  "a firewall on the node that forwards nothing does not cut the machine off",
  EXTRA,
  async () => {
    await site.on(
      await box.primary(),
      "nft 'flush ruleset; table inet filter { chain forward { type filter hook forward priority 0; policy drop; }; }'",
    );
    await eventually(() => box.order("")).toBe(CLIENT);
  },
);

test("the machine resolves names through a resolver on the node's loopback", EXTRA, async () => {
  // Answers each query with 10.9.9.9, but only to a loopback address.
  const resolver = `use IO::Socket::INET;
    $s = IO::Socket::INET->new(LocalAddr => "127.0.0.1:53", Proto => "udp") or die;
    while ($s->recv($q, 512)) { next if $s->peerhost !~ /^127/;
      $s->send(substr($q, 0, 2) . pack("n5", 0x8180, 1, 1, 0, 0) . substr($q, 12) . pack("n3NnC4", 0xc00c, 1, 1, 1, 4, 10, 9, 9, 9)) }`;
  const node = await box.primary();
  site.write(node, "/srv/resolver.pl", resolver);
  await site.on(node, "systemd-run -q perl /srv/resolver.pl");
  await eventually(() => box.run("getent ahostsv4 billing.example || true")).toContain("10.9.9.9");
});

test(
  "status shows a failed unit and a full disk, and neither restarts the machine",
  EXTRA,
  async () => {
    const before = await epoch();
    await box.run("systemd-run -q --unit=broken false; cat /dev/zero >/fill || true");
    await eventually(() => site.cli("status box")).toMatch(
      /0 B of \d+ MiB free; failed units: broken.service/,
    );
    expect((await site.tryCli("doctor box")).stdout).toContain("delete files in the machine");
    await box.run("rm /fill; systemctl reset-failed");
    await eventually(() => site.cli("status box")).toContain("failed units: none");
    expect(await epoch()).toBe(before);
  },
);

test("a file system that has turned read-only is restarted", EXTRA, async () => {
  const node = await box.primary();
  await site.on(
    node,
    `unshare --mount sh -ec 'mount -o remount,rw /sys
      echo test >/sys/fs/ext4/$(basename $(cat /run/mirrorfarm-box.machine/device))/trigger_fs_error'`,
  );
  expect(await box.order("refused")).toBe("");
  await eventually(() => box.order("")).toBe(CLIENT);
});

test("a rehearsal boots the machine on the secondary, and changes nothing", EXTRA, async () => {
  const secondary = (await box.primary()) === "node1" ? "node2" : "node1";
  const command = "mirrorfarm rehearse box -- sh -c 'head -n 1 /srv/orders; rm /srv/orders'";
  expect(await site.on(secondary, command)).toBe("first");
  expect(await box.run("head -n 1 /srv/orders")).toBe("first");
});

test("a new package on both nodes does not restart the machine", EXTRA, async () => {
  const bootId = () => box.run("cat /proc/sys/kernel/random/boot_id");
  const before = await bootId();
  for (const node of ["node1", "node2"])
    await replaceAgent(site, node, () => site.installPackage(node));
  expect([await bootId(), await box.order("")]).toEqual([before, CLIENT]);
});

test("an empty replacement of a node serves the machine after a power cut", EXTRA, async () => {
  if ((await box.primary()) !== "node1") await site.cli("module switch box");
  await site.replaceMachine("node2");
  await site.installPackage("node2");
  await site.on("node2", APT_SOURCE);
  await site.join(await site.cli("node replace node2 --yes --confirm node2 2>&1"));
  await site.cli("module wait box --health Protected --timeout 3m");
  expect(await box.order("before-the-cut")).toBe(CLIENT);
  await site.powerOff("node1");
  await eventually(() => box.order("")).toBe(CLIENT);
  expect(await box.run("grep . /srv/orders | tail -n 1", "node2")).toBe("before-the-cut");
  await site.boot("node1");
  await box.primary();
});

test(
  "a second machine has its own identity, and shares a node and a port with the first",
  EXTRA,
  async () => {
    await other.create();
    if ((await box.primary()) !== "node1") await site.cli("module switch box");
    expect(await other.run("cat /etc/machine-id")).not.toBe(await box.run("cat /etc/machine-id"));
    expect(await other.order("only-other")).toBe(CLIENT);
    expect(await box.order("only-box")).toBe(CLIENT);
    expect(await other.run("hostname; cat /srv/orders")).toBe("other\nonly-other");
    expect(await other.run("exec 3<>/dev/tcp/10.77.0.50/8080; echo >&3; head -n 1 <&3")).not.toBe(
      "",
    );
  },
);

test("a machine follows an address that moves to its own node", EXTRA, async () => {
  await site.cli(
    "module create other --template machine --set link=routed && mirrorfarm module restart other",
  );
  const ask = `timeout 3 bash -c 'exec 3<>/dev/tcp/${other.address}/8080; echo >&3; head -n 1 <&3'`;
  for (let count = 0; count < 2; count += 1) {
    await site.cli("module switch other");
    await other.primary();
    expect(await box.run(ask)).toBe(box.address);
  }
});

test("a running firewalld neither cuts a routed machine off nor gets a rule", EXTRA, async () => {
  const node = await other.primary();
  await serveRepository(site, ["firewalld", "netbase"]);
  await site.on(
    node,
    `apt-get -q update; apt-get install -yqq --no-install-recommends firewalld netbase
    firewall-offline-cmd --add-service=mirrorfarm; systemctl restart firewalld; firewall-cmd --state`,
  );
  await eventually(() => other.order("")).toBe(CLIENT);
  await site.on(node, "firewall-cmd --reload");
  expect([await other.order(""), await box.order("")]).toEqual([CLIENT, CLIENT]);
  expect(await site.on(node, "nft list chain inet firewalld filter_FORWARD")).not.toContain("mfm-");
  await site.on(node, "systemctl disable -q --now firewalld");
});

test("without a virtual IP, the ports lead inside on the serving node", EXTRA, async () => {
  await site.cli(
    "module create other --template machine --set vip= && mirrorfarm module restart other",
  );
  const address = site.lab.network.address(await other.primary());
  expect(await other.order("direct", "client", address)).toBe(CLIENT);
  expect(await other.run("tail -n 1 /srv/orders")).toBe("direct");
  expect(await box.order("still-box")).toBe(CLIENT);
  expect(await box.run("tail -n 1 /srv/orders")).toBe("still-box");
});

test(
  "a machine changes to the routed mode once the network drops its MAC address",
  EXTRA,
  async () => {
    expect(await site.cli("status box")).toContain("direct mode");
    await site.lab.network.refuseOtherMacs();
    expect(await box.order("")).toBe("");
    await eventually(() => box.order("")).toBe(CLIENT);
    await site.cli("module switch box");
    await eventually(() => box.order("")).toBe(CLIENT);
    const node = await box.primary();
    expect(await site.cli("status box")).toContain("routed mode");
    // The other machine takes this port at every other address of the node.
    if ((await other.primary()) !== node) await site.cli("module switch other");
    await other.primary();
    await box.order("from-the-node", node);
    expect(await box.run("tail -n 1 /srv/orders")).toBe("from-the-node");
  },
);
