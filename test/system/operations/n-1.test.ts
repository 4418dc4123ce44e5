/** N-1: node3 is the secondary of three mirrors. It accepts the links of node1 and node2, and connects to node4. */
// @module-tag extra

import { expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { Guide } from "../../site/guide.ts";
import { Ledger } from "../../site/ledger.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const BACKUP = "node3";
const site = useSite({ controlPlane: "lambda", nodes: 4 });
const orders = new Ledger(site, "orders", "10.77.0.51");
const stock = new Ledger(site, "stock", "10.77.0.52");
const billing = new Ledger(site, "billing", "10.77.0.54");

async function peersOfBackup(): Promise<string> {
  const backup = (await site.snapshot()).nodes.find(({ id }) => id === BACKUP);
  return (backup?.links ?? [])
    .map(({ peer }) => peer)
    .sort()
    .join();
}

test("N-1: mirrors with new peers are added without restarting the running one", async () => {
  await stock.start("node2", BACKUP);
  await Promise.all([orders.start("node1", BACKUP), billing.start("node4", BACKUP)]);
  expect(await peersOfBackup()).toBe("node1,node2,node4");
  expect(await stock.starts("node2")).toEqual(["node2"]);
  expect(site.journal(BACKUP).match(/agent \S+ started/g)).toHaveLength(1);
});

test("N-1: two primaries die one after the other, both fail back, and nothing is lost", async () => {
  await site.powerOff("node1");
  await orders.expectServing(BACKUP, "ALONE");
  await site.powerOff("node4");
  await billing.expectServing(BACKUP, "ALONE");
  await orders.expectServing(BACKUP, "ALONE");

  await stock.expectServing("node2", "PRIM");
  const { stdout } = await site.tryCli("doctor stock");
  expect(stdout).toMatch(/A failover of stock (would work|to node\d is not tried)/);
  expect(stdout).not.toMatch(/node1|node4/);

  await site.boot("node1", "node4");
  await Promise.all([
    orders.expectServing("node1", "PRIM"),
    billing.expectServing("node4", "PRIM"),
  ]);
  for (const ledger of [orders, stock, billing]) await ledger.expectComplete(BACKUP);
  expect(await orders.starts(BACKUP)).toEqual(["node1", BACKUP, "node1"]);
  expect(await billing.starts(BACKUP)).toEqual(["node4", BACKUP, "node4"]);
  expect(await stock.starts(BACKUP)).toEqual(["node2"]);
});

test("N-1: uninstalling a mirror closes only the link to its peer", async () => {
  await site.module("orders").command({ kind: "stop" });
  await site.cli("module uninstall orders --yes --confirm orders");
  await eventually(peersOfBackup).toBe("node2,node4");
  await stock.expectServing("node2", "PRIM");
});

const mountsOfStock = (node: string): Promise<string> =>
  site.on(node, "grep -c ' /srv/stock fuse' /proc/mounts || true");

/** Sends requests over one connection, and exits if that connection breaks. */
const CLIENT = String.raw`exec 3<>/dev/tcp/10.77.0.52/8080
  while printf "GET /ping HTTP/1.1\r\nHost: stock\r\n\r\n" >&3; do sleep 0.1; done &
  exec cat <&3 >/dev/null`;

test.each([
  ["node1", "udp dport 7402", "node2 cannot reach UDP 7402 on node1"],
  ["node2", "ip saddr 10.77.0.11 tcp dport 7401", "node1 cannot reach TCP 7401 on node2"],
])("a move is refused if %s drops %s", EXTRA, async (node, match, message) => {
  const chain = `type filter hook input priority 0; ${match} drop;`;
  await site.on(node, `nft 'table inet test { chain input { ${chain} }; }'`);
  const { stderr } = await site.tryCli("module move stock --from node3 --to node1");
  await site.on(node, "nft delete table inet test");
  expect(stderr).toContain(message);
  await stock.expectServing("node2", "PRIM");
});

test("moving a secondary keeps the application, its connections and all existing files", async () => {
  await site.on("node1", "mkdir -p /srv/stock; echo precious >/srv/stock/notes");
  await site.on("control", `systemd-run --unit=client bash -c '${CLIENT}'`);
  const output = await new Guide(site, "operate").follow("Move a mirror");
  expect(await site.on("control", "systemctl is-active client")).toBe("active");
  expect(output).toContain("node1 already has files in /srv/stock");
  await stock.expectServing("node2", "PRIM");
  await stock.expectComplete("node1");
  expect(await stock.starts("node1")).toEqual(["node2"]);
  await eventually(() => site.cli("replication aside ls stock --json")).toContain("notes");
  expect(site.journal("node2")).not.toContain("stock fence lifted");
  await eventually(() => mountsOfStock(BACKUP)).toBe("0");
  expect(await stock.starts(BACKUP)).toEqual(["node2"]);
  await billing.expectServing("node4", "PRIM");
});

test("moving a primary to a node with an old copy costs one switchover", EXTRA, async () => {
  await site.cli("module move stock --from node2 --to node3");
  await stock.expectServing("node1", "PRIM");
  await stock.expectComplete(BACKUP);
  expect(await stock.starts(BACKUP)).toEqual(["node2", "node1"]);
  expect(site.journal(BACKUP)).not.toMatch(/stock resync .* may hold acknowledged writes/);
});

test(
  "a dead primary that returns after its move uninstalls the module without starting it",
  EXTRA,
  async () => {
    await site.powerOff("node1");
    await stock.expectServing(BACKUP, "ALONE");
    await site.cli("module move stock --from node1 --to node4");
    await site.boot("node1");
    await eventually(() => site.journal("node1")).toContain("stock is uninstalled");
    expect(await mountsOfStock("node1")).toBe("0");
    expect(await site.on("node1", "cat /srv/stock/starts")).not.toContain(BACKUP);
    await site.powerOff(BACKUP);
    await stock.expectServing("node4", "ALONE");
    expect(await stock.starts("node4")).toEqual(["node2", "node1", BACKUP, "node4"]);
  },
);
