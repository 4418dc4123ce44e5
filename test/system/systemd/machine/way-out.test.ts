// @module-tag extra
/** The unit that an uninstall leaves. standalone/run.test.ts has the other network modes. */
import { beforeAll, expect, test } from "vitest";
import { serveRepository } from "../../../site/apt-repository.ts";
import { Guide } from "../../../site/guide.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { prepareNodes, SOURCE, TestMachine } from "./test-machine.ts";

const [CLIENT, FORMER] = ["10.77.0.20", "10.77.0.11"];
const BOOT_ID = "cat /proc/sys/kernel/random/boot_id";
const FIREWALL = `flush ruleset
table inet site { chain input { type filter hook input priority 0; ip saddr 10.77.0.10 tcp dport 8080 drop; }; }
`;
const PURGE = `apt-get purge -yqq --autoremove mirrorfarm
  rm -rf /opt/mirrorfarm /usr/lib/mirrorfarm /var/lib/mirrorfarm /etc/mirrorfarm`;

const root = await debianRoot(12, "minimal");
const site = useSite({ root, diskMiB: 4096, commandMsMax: 400_000 });
const box = new TestMachine(site, "box", "10.77.0.51");
const shop = new TestMachine(site, "shop", "10.77.0.50");
const CREATE = `module create box --template machine --set link=routed --set ports=8080 --set probe_switchover=on --set rehearsal=on --set vip=${box.address}`;

beforeAll(() => prepareNodes(site, root), 300_000);

const enabled = (name: string) =>
  site.onNodes(`systemctl is-enabled standalone-${name} 2>/dev/null || true`);
const uninstall = (name: string) =>
  site.cli(`module uninstall ${name} --yes --confirm ${name} 2>&1`);
const inside = (script: string) =>
  site.on(
    "node1",
    `nsenter -at $(pgrep -P $(systemctl show -P MainPID standalone-shop)) sh -ec '${script}'`,
  );

test("after a failover, only the new primary gets the unit, although the old one was off", async () => {
  await box.create(`--set vip=${box.address} --set link=routed`);
  await site.powerOff("node1");
  await eventually(() => box.order("after-the-failover")).toBe(CLIENT);
  const output = await uninstall("box");
  expect(output).toMatch(/node2 was the last primary.*systemctl start standalone-box/s);
  expect(output).toContain(`mirrorfarm ${CREATE} --data-from node2`);
  await site.boot("node1");
  await eventually(() => site.journal("node1")).toContain("box is uninstalled");
  expect(await enabled("box")).toEqual(["", "enabled"]);
  await site.on("node2", "systemctl start standalone-box");
  await eventually(() => box.order("standalone")).toBe(CLIENT);
});

test("a new module starts on neither node until the unit is disabled, and then replaces it", async () => {
  await site.on("node2", "systemctl stop standalone-box");
  const refused = await site.tryCli(`${CREATE} --data-from node1`);
  expect([refused.code, (refused.stdout + refused.stderr).replace(/\s+/g, " ")]).toEqual([
    1,
    expect.stringContaining("systemctl disable --now standalone-box.service"),
  ]);
  expect(await box.order("")).toBe("");
  expect(await uninstall("box")).toContain("any unit of an earlier uninstall are unchanged");
  await site.on("node2", "systemctl disable --now standalone-box");
  const outdated = await site.tryCli(`${CREATE} --data-from node1`);
  expect([outdated.code, (outdated.stdout + outdated.stderr).replace(/\s+/g, " ")]).toEqual([
    4,
    expect.stringContaining("node2 has the machine's newest data"),
  ]);
  await site.on("node2", "systemctl restart mirrorfarm; sleep 10");
  expect(await box.order("")).toBe("");
  expect(await uninstall("box")).toContain("node2 keeps the unit of the earlier uninstall");
  await site.cli(`${CREATE} --data-from node2`);
  expect(await box.run("tail -n 1 /srv/orders")).toBe("standalone");
  expect(await site.on("node2", "find /etc -path '*standalone*box*'")).toBe("");
  expect(await site.cli("module start box --data-from node1 2>&1")).toContain("had no effect");
});

test("a last primary that is off during the uninstall leaves the unit when it is back", async () => {
  await site.cli("module stop box");
  await site.powerOff("node2");
  expect(await uninstall("box")).toContain("Once node2 has uninstalled box, it enables");
  await site.boot("node2");
  await eventually(() => enabled("box")).toEqual(["", "enabled"]);
});

test("after the purge and a reboot, the machine has its addresses, SSH and firewall", async () => {
  await serveRepository(site, ["openssh-server"]);
  await site.addUnit(
    "node1",
    "orders",
    "ExecStart=perl /srv/orders.pl",
    `ExecStop=sh -c '${BOOT_ID} >/srv/stopped'`,
  );
  site.write("node1", "/etc/nftables.conf", FIREWALL);
  await site.on(
    "node1",
    `apt-get -q update; apt-get install -yqq --no-install-recommends openssh-server; apt-mark auto nftables
    tar -xf ${SOURCE} -C / ./srv/orders.pl; rm -r ${SOURCE} /srv/machines/box; systemctl enable --now orders ssh`,
  );
  await site.cli(
    `protect --machine --node node1 --name shop --vip ${shop.address} --size 1200M --yes`,
  );
  await shop.run("systemctl enable --now nftables");
  const identity = `ssh-keyscan -t ed25519 ${shop.address} 2>/dev/null; ip neighbour show ${shop.address} | cut -d' ' -f5`;
  const before = await site.on("client", identity);
  expect(before).toMatch(/ssh-ed25519 \S+\n02:/);
  const leave = () => new Guide(site, "machine").follow("Run the machine without Mirrorfarm");
  const again = /^ +(mirrorfarm module create .*)/m.exec(await leave())?.[1] ?? "";
  expect(again).toMatch(/--set ports=\S*8080/);
  await site.on("node1", "systemctl disable --now standalone-shop");
  await site.on("control", again);
  await shop.primary();
  await eventually(() => shop.order("", "client", FORMER)).toBe(CLIENT);
  const output = await leave();
  expect(output).toContain("/etc/systemd/system/standalone-shop.service");
  await eventually(() => shop.order("before-the-purge")).toBe(CLIENT);
  expect(await enabled("shop")).toEqual(["enabled", ""]);
  const bootId = await inside(BOOT_ID);
  await site.onNodes(PURGE);
  await Promise.all(site.nodes.map((node) => node.shutDown()));
  await site.boot("node1", "node2");
  await eventually(() => shop.order("at-the-virtual-ip")).toBe(CLIENT);
  expect(await shop.order("at-the-former-address", "client", FORMER)).toBe(CLIENT);
  await eventually(() => site.on("client", `ip neighbour flush all; ${identity}`)).toBe(before);
  expect(await shop.order("blocked", "control")).toBe("");
  expect(await inside("grep . /srv/orders | uniq")).toBe(
    "before-the-purge\nat-the-virtual-ip\nat-the-former-address",
  );
  // As Docker does at its start.
  await inside("ip link add docker0 type bridge; sysctl net.ipv4.ip_forward=1; unshare -mnp true");
  expect(await site.on("node1", "systemctl is-active orders || true")).toBe("inactive");
  expect(await inside("cat /srv/stopped")).toBe(bootId);
  await eventually(() => box.order("")).toBe(CLIENT);
}, 900_000);

test("the former address survives a restart of the node's firewall", async () => {
  await site.on("node1", "systemctl restart nftables");
  await eventually(() => shop.order("", "client", FORMER)).toBe(CLIENT);
});

test("a reboot inside boots the machine again, and a stop leaves its disk clean", async () => {
  const bootId = () => inside(BOOT_ID);
  const before = await bootId();
  await inside("systemd-run -q --on-active=0.1 --timer-property=AccuracySec=1ms reboot");
  await eventually(() => bootId().catch(() => before)).not.toBe(before);
  await eventually(() => shop.order("")).toBe(CLIENT);
  const features = await site.on(
    "node1",
    `systemctl stop standalone-shop; dumpe2fs -h ${shop.image} | grep features`,
  );
  expect(features).not.toContain("needs_recovery");
  expect(await site.on("node1", "systemctl show -P Result standalone-shop")).toBe("success");
});

test("the unit does not start on a disk that an operator has attached", async () => {
  const device = await site.on("node1", `losetup --find --show ${shop.image}`);
  const { code } = await site.tryOn("node1", "systemctl start standalone-shop");
  await site.on("node1", `losetup --detach ${device}`);
  expect(code).toBe(1);
  await eventually(() => site.journal("node1")).toContain("root.img is in use by a loop device");
});
