/** Patches, deliveries, logs and commands for a machine, on Lambda and under a client's load. */
import { beforeAll, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { Guide } from "../../../site/guide.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { OldServer } from "./old-server.ts";
import { prepareNodes, SOURCE, TestMachine } from "./test-machine.ts";
import { publish, VENDOR_SOURCE } from "./vendor.ts";

const STEP = { ...EXTRA, timeout: 600_000 };
const root = await debianRoot(12, "minimal");
const site = useSite({ controlPlane: "lambda", root, diskMiB: 4096, commandMsMax: STEP.timeout });
const box = new TestMachine(site, "box", "10.77.0.50");
const orders = new OldServer(site);

const running = () => box.run("cat /run/shop.version");
const bootId = () => box.run("cat /proc/sys/kernel/random/boot_id");

async function attempt(line: string): Promise<string> {
  const { code, stdout, stderr } = await site.tryCli(line);
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(line, stdout, stderr);
  return `${stdout} ${stderr} exit ${code}`.replace(/\s+/g, " ");
}

beforeAll(() => prepareNodes(site, root), 300_000);

test("a vendor's package arrives in a machine that was given no size", STEP, async () => {
  await site.cli(
    `module create box --template machine --set source=${SOURCE} --set ports=8080 --set vip=${box.address} --data-from node1`,
  );
  await publish(site, 1);
  await box.run(VENDOR_SOURCE);
  orders.startClient(box.address);
  const before = await bootId();
  await site.on("control", "echo 'echo migrated >> /srv/migrations' > ~/migrate.sh");
  await new Guide(site, "upgrade").follow("Deliver software to a machine");
  expect([await running(), await bootId()]).toEqual(["1", before]);
  expect(await box.run("cat /srv/migrations")).toBe("migrated");
});

test("a parameter that only a new machine takes is refused", STEP, async () => {
  const before = await bootId();
  for (const line of [
    "rollout start --name box --clusters prod --set source=/srv/shop-2.tar",
    "module set box size=3G --restart",
    "module set box name=other --restart",
  ])
    expect(await attempt(line)).toMatch(/applies only to a new machine.*exit 4/);
  expect(await bootId()).toBe(before);
});

test(
  "a security update is counted, and installed with one restart if it needs one",
  STEP,
  async () => {
    await publish(site, 2, "withoutRestart");
    await box.run("apt-get -q update; echo mine >/etc/shop.conf");
    await eventually(() => site.cli("status box")).toContain("security updates: 1");
    expect(await attempt("doctor box")).toMatch(/security updates in the machine: 1 -> .*exit 0/);
    expect(await attempt("patch --only machines")).toMatch(/in use by shop.service.*exit 0/);
    expect([await running(), await box.run("cat /etc/shop.conf")]).toEqual(["2", "mine"]);
    await eventually(() => site.cli("status box")).toContain("security updates: none");
    const before = await bootId();
    expect(await attempt("patch --only machines")).toMatch(/up to date.*exit 0/);
    expect(await bootId()).toBe(before);
  },
);

test("a version that fails in the rehearsal never reaches the machine", STEP, async () => {
  await publish(site, 3, "broken");
  expect(await attempt("patch")).toMatch(
    /shop.service has failed.*last output: bad setting.*is unchanged.*exit 1/,
  );
  expect(await box.run("dpkg-query -W shop; systemctl is-active shop")).toBe("shop\t2\nactive");
  expect((await site.module("box").view()).health).toBe("Protected");
});

test(
  "after a version has failed in the machine, the printed command brings back the old one",
  STEP,
  async () => {
    await publish(site, 4, "brokenOnline");
    const output = await attempt("patch --only machines");
    expect(output).toMatch(/unhealthy: shop.service has failed.*exit 1/);
    // With nothing left to install, a repetition must not let the fleet go on.
    expect(await attempt("patch --only machines --no-rehearsal")).toMatch(/unhealthy.*exit 1/);
    await site.on(await box.primary(), /mirrorfarm shell .*?undo/.exec(output)?.[0] ?? "false");
    await eventually(() => running().catch(() => "")).toBe("2");
    await eventually(() => box.run("systemctl is-system-running").catch(() => "")).toBe("running");
    expect(await box.run("cat /etc/shop.conf /etc/shop.defaults")).toBe("mine\n2");
  },
);

test("a patch of the nodes and the machine restarts it once, in the switchover", STEP, async () => {
  await publish(site, 5, "withoutRestart");
  await site.onNodes(`${VENDOR_SOURCE}; mkdir -p /tmp/old/DEBIAN
    printf '%s\\n' 'Package: shop' 'Version: 1' 'Architecture: all' 'Maintainer: none' 'Description: shop' >/tmp/old/DEBIAN/control
    dpkg-deb --build /tmp/old; dpkg -i /tmp/old.deb`);
  const [primary, boots] = [
    await box.primary(),
    await box.run("journalctl --list-boots -q | wc -l"),
  ];
  expect(await attempt("patch")).toMatch(/No restart is needed.*1 of 1 clusters patched.*exit 0/);
  expect(await box.primary()).not.toBe(primary);
  expect([await running(), await box.run("cat /etc/shop.conf")]).toEqual(["5", "mine"]);
  expect(Number(await box.run("journalctl --list-boots -q | wc -l"))).toBe(Number(boots) + 1);
});

test("a script that fails stops the job, with its last output", STEP, async () => {
  await site.on("control", "printf '#!/bin/bash\\r\\necho no such table; exit 3\\r\\n' > bad.sh");
  expect(await attempt("patch --machine box --script bad.sh")).toMatch(
    /no such table The script has exited with 3.*is unchanged.*exit 1/,
  );
});

test("a switchover during a script needs a confirmation, and the job names it", STEP, async () => {
  await site.on("control", "echo 'touch /run/migrating; sleep 300' > slow.sh");
  const patch = attempt("patch --machine box --script slow.sh --no-rehearsal");
  await eventually(() => box.run("ls /run/migrating").catch(() => "")).not.toBe("");
  expect(await attempt("module switch box")).toContain("would interrupt the patch");
  await site.cli("module switch box --confirm box");
  expect(await patch).toMatch(/switchover.*may have run in part.*exit 1/);
});

test("logs shows the machine's journal, also for one unit", STEP, async () => {
  await box.run(
    "systemd-run -q --wait -u note sh -c 'echo from the unit; sleep 0.2'; logger from a user; journalctl --sync",
  );
  const all = await site.cli("logs box");
  for (const text of ["sh: from the unit", "root: from a user", "Script start_prim"])
    expect(all).toContain(text);
  const unit = await site.cli("logs box --unit note");
  expect(unit).toContain("from the unit");
  expect(unit).not.toMatch(/from a user|Script/);
  expect(await site.cli("logs box --no-journal")).not.toContain("from the unit");
});

test("on the control host, each command works or names its node", STEP, async () => {
  const primary = await box.primary();
  for (const line of ["shell box -- id -un", "module exec box -- id -un"]) {
    const [, node = "", command = ""] =
      /log in to (\w+) \(10.77.0.1\d\), and run: sudo (.*?)\)? exit 8/.exec(await attempt(line)) ??
      [];
    expect([node, await site.on(primary, command)]).toEqual([primary, "root"]);
  }
  const standby = primary === "node1" ? "node2" : "node1";
  const size = () => site.onNodes(`stat -c %s ${box.image}`);
  const before = await size();
  await site.on(
    standby,
    "fallocate -l $(($(stat -f -c '%a * %S' /srv) - 300 * 2 ** 20)) /srv/ballast",
  );
  expect(await attempt(`module grow box ${Number(before[0]) / 2 ** 20 + 128}M`)).toMatch(
    new RegExp(`${standby} has room for a disk of at most.*exit 1`),
  );
  await site.on(standby, "rm /srv/ballast");
  expect(await size()).toEqual(before);
});

test("no acknowledged order was lost", STEP, async () => {
  await orders.expectAllOrders(await box.primary());
});
