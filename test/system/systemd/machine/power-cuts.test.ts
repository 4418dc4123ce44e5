/** Random power cuts, partitions and freezes of a machine under load, in each network mode. `npm run test:long` makes 60. */
// @module-tag part
import { randomInt } from "node:crypto";
import { copyFileSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { cases } from "#model/testing/length.ts";
import { must, run } from "../../../lab/command.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { type AddressWatch, watchAddress } from "./address-watch.ts";
import { prepareNodes, TestMachine } from "./test-machine.ts";

const ACKNOWLEDGED = "/srv/acknowledged";
/** The image is fragmented, and the host's disk may be busy. */
const COPY_MS_MAX = 300_000;
/** Keeps pages and metadata dirty. */
const CHURN = `printf '%s\\n' [Service] 'ExecStart=sh -c "while sleep 0.5; do rm -rf /srv/churn; cp -a /etc /srv/churn; head -c 2M /dev/urandom >/srv/churn/noise; done"' \\
  [Install] WantedBy=multi-user.target >/etc/systemd/system/churn.service; systemctl enable --now churn; sync -f /`;

const root = await debianRoot(12, "minimal");

describe.each(["direct", "routed"])("in %s mode", (mode) => {
  const site = useSite({ root });
  const box = new TestMachine(site, "box", "10.77.0.50");

  const acknowledged = () =>
    readFileSync(site.lab.machine("client").path(ACKNOWLEDGED), "utf8").split("\n").slice(0, -1);
  async function awaitOrder(): Promise<void> {
    const count = acknowledged().length;
    await eventually(() => acknowledged().length).toBeGreaterThan(count + 1);
  }

  async function cutPower(...nodes: string[]): Promise<void> {
    await site.powerOff(...nodes);
    if (nodes.length === 1) await awaitOrder();
    await site.boot(...nodes);
  }

  const FAULTS: Record<string, (primary: string, secondary: string) => Promise<void>> = {
    "a power cut of the primary": (primary) => cutPower(primary),
    "a partition of the primary": async (primary) => {
      await site.lab.network.isolate(primary);
      await awaitOrder();
      await site.lab.network.heal();
    },
    // Unlike that of a paused VM, its kernel keeps running.
    "a freeze of the primary": async (primary) => {
      site.machine(primary).freeze();
      await awaitOrder();
      await sleep(randomInt(3_000));
      site.machine(primary).thaw();
    },
    "a power cut of both nodes": cutPower,
    "a fence that ends": async (primary, secondary) => {
      await site.lab.network.isolate(secondary);
      await site.lab.network.isolate(primary);
      await sleep(randomInt(3_000, 6_000));
      await site.lab.network.heal();
    },
    "a power cut of the secondary": (_primary, secondary) => cutPower(secondary),
  };
  /** Each fault once, and then mostly those of the primary. */
  const ROUNDS = Array.from({ length: cases(6) }, (_, round) => {
    const names = Object.keys(FAULTS);
    return [
      round + 1,
      names[round] ?? [...names, ...names.slice(0, 3)][randomInt(9)] ?? "",
    ] as const;
  });

  let watch: AddressWatch;

  afterAll(() => watch?.stop());
  beforeAll(async () => {
    if (mode === "routed") await site.lab.network.refuseOtherMacs();
    await prepareNodes(site, root);
    await box.create();
    expect(await site.on("node1", "ip address")).toSatisfy(
      (listing: string) => listing.includes(box.address) === (mode === "routed"),
    );
    watch = await watchAddress(site, box.address, await box.run("cat /sys/class/net/eth0/address"));
    await box.run(CHURN);
    const client = site.lab.machine("client");
    copyFileSync(join(import.meta.dirname, "order-client.py"), client.path("/srv/order-client.py"));
    site.write("client", ACKNOWLEDGED, "");
    client.start("orders", ["python3", "/srv/order-client.py", box.address, ACKNOWLEDGED]);
  }, 600_000);

  /** Checks the secondary's copy, which is the one that the next failover uses. */
  async function checkFileSystem(primary: string, secondary: string): Promise<void> {
    const copy = join(site.lab.folder, "checked-disk");
    const machineRoot = "/proc/$(pgrep -P $(systemctl show -P MainPID machine-box))/root";
    await site.on(primary, `fsfreeze --freeze ${machineRoot}/`);
    const args = ["--sparse=always", site.machine(secondary).path(box.image), copy];
    await must("cp", args, { limitMs: COPY_MS_MAX }).finally(() =>
      site.on(primary, `fsfreeze --unfreeze ${machineRoot}/`),
    );
    await must("e2fsck", ["-p", "-E", "journal_only", copy]);
    expect(await run("e2fsck", ["-fn", copy])).toMatchObject({ code: 0 });
    rmSync(copy);
  }

  /** The host's loop devices on the node's mount. Their paths are ambiguous across namespaces. */
  async function loopDevices(node: string): Promise<number> {
    const mount = await site.on(node, `findmnt -nro MAJ:MIN -T ${box.image} | tail -n 1`);
    const owners = await must("losetup", ["--list", "--noheadings", "--output=BACK-MAJ:MIN"]);
    return owners.split(/\s+/).filter((owner) => owner === mount).length;
  }

  const peerOf = (node: string) => (node === "node1" ? "node2" : "node1");

  test.each(ROUNDS)(
    "round %i: %s loses no flushed order, needs no repair, and leaves the address on one node",
    async (_, fault) => {
      const before = await box.primary();
      await awaitOrder();
      // An earlier round's partition has set its unflushed files aside.
      if (fault === "a power cut of both nodes")
        for (const node of ["node1", "node2"])
          await site.tryCli(`replication aside purge box --node ${node} --yes --confirm box`);
      await sleep(randomInt(3_000));
      await FAULTS[fault]?.(before, peerOf(before));
      await awaitOrder();
      await site.cli("module wait box --health Protected --timeout 2m");
      const primary = await box.primary();
      if (fault === "a power cut of both nodes")
        expect(await site.cli("status")).not.toContain("may hold acknowledged writes");
      const expected = acknowledged();
      const stored = new Set((await box.run("cat /srv/orders")).split("\n"));
      expect(expected.filter((order) => !stored.has(order))).toEqual([]);
      expect([await loopDevices(primary), await loopDevices(peerOf(primary))]).toEqual([1, 0]);
      await checkFileSystem(primary, peerOf(primary));
      expect(site.journal("node1") + site.journal("node2")).not.toContain("e2fsck has repaired");
      const counts = await watch.counts();
      expect([counts["both"], Number(counts[primary]) > 0]).toEqual([0, true]);
    },
  );
});
