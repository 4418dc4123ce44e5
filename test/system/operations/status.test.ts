/** Status and doctor name the cause of each problem. */
// @module-tag extra

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { EXTRA } from "#model/testing/length.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { Ledger } from "../../site/ledger.ts";
import { mirrorArchive, virtualIp } from "../../site/module-source.ts";
import { followRemedy } from "../../site/remedy.ts";
import { eventually, useSite } from "../../site/use-site.ts";

/** Without the checkers, which would keep the module in WAIT before it adds the address. */
const withAddress = (address: string) => ({
  elements: `<user/>${virtualIp(address, 'check="off"')}`,
});

const site = useSite();

/** Waits until status names the cause, and checks that doctor fails with the same one. */
async function expectReported(name: string, cause: RegExp): Promise<ModuleView> {
  const view = await site.waitForView(name, ({ why }) => cause.test(why));
  const doctor = await site.tryCli(`doctor ${name} --quiet`);
  expect(doctor.stdout).toMatch(cause);
  expect(doctor.stdout).not.toMatch(/would work|7402|wait for the resync/);
  expect(doctor.code).toBe(20);
  return view;
}

describe("without the peer and the control plane", () => {
  const FORCE = /mirrorfarm --local module force-primary .*/g;
  const SET_ASIDE = "has set aside files that may hold acknowledged writes";
  const orders = new Ledger(site, "orders", "10.77.0.77");
  const status = (node: string): Promise<string> => site.on(node, "mirrorfarm --local status");

  beforeAll(() => orders.start("node1", "node2", { service: 'boot="auto"' }));
  afterAll(() => site.cli("module stop orders"));

  async function loseLinkAnd(node: string): Promise<void> {
    await site.lab.network.isolate("control");
    await site.powerOff(node);
  }

  async function runPrintedCommand(node: string, peer: string): Promise<void> {
    await eventually(() => status(node)).toContain("--without-witness");
    const printed = await status(node);
    const commands = printed.match(FORCE) ?? [];
    expect(commands).toHaveLength(1);
    const doctor = await site.tryOn(node, "mirrorfarm --local doctor");
    expect([doctor.code, doctor.stdout.match(FORCE)]).toEqual([20, commands]);
    for (const text of [printed, doctor.stdout])
      expect(text).toContain(`make sure that ${peer} is powered off`);
    const before = orders.acks.length;
    await site.on(node, commands.join());
    await eventually(() => orders.acks.length).toBeGreaterThan(before + 20);
    expect(await status(node)).not.toContain("force-primary");
  }

  async function expectHealing(primary: string, peer: string): Promise<void> {
    await site.lab.network.heal();
    await site.boot(peer);
    const sinceMs = Date.now();
    await site.waitForView("orders", ({ nodes }) =>
      nodes.every(({ receivedAtMs }) => (receivedAtMs ?? 0) > sinceMs),
    );
    await orders.expectServing(primary, "PRIM");
    await orders.expectComplete(peer);
  }

  test("a fenced primary serves after the printed command, and the pair heals", async () => {
    await site.on("node1", "echo old >/srv/orders/note; sync /srv/orders/note /srv/orders");
    await loseLinkAnd("node2");
    await eventually(() => status("node1")).toContain("fenced: no quorum");
    await runPrintedCommand("node1", "node2");
    await site.on("node1", "echo newer >/srv/orders/note");
    await expectHealing("node1", "node2");
  });

  test("set-aside writes stay in status while their node is off", EXTRA, async () => {
    await eventually(() => site.cli("status")).toContain(`node2 ${SET_ASIDE}`);
    await site.powerOff("node2");
    await orders.expectServing("node1", "ALONE");
    await site.on("control", "systemctl restart mirrorfarm-server");
    await eventually(() => site.cli("status")).toContain(SET_ASIDE);
    await expectHealing("node1", "node2");
  });

  test("set-aside writes stay in status and doctor until the printed commands have run", async () => {
    await eventually(() => site.cli("status")).toContain(`node2 ${SET_ASIDE}`);
    expect(await status("node2")).toContain(SET_ASIDE);
    expect((await site.tryCli("doctor --quiet")).stdout).toContain("replication aside restore");
    await followRemedy(site, new RegExp(SET_ASIDE));
    expect(await site.on("node2", "cat /root/orders-*/note")).toBe("old");
  });

  test("a primary serves after it gave up, and after a reboot", EXTRA, async () => {
    await loseLinkAnd("node2");
    await eventually(() => status("node1")).toContain("resuming as primary");
    await runPrintedCommand("node1", "node2");
    await site.machine("node1").shutDown();
    await site.boot("node1");
    await runPrintedCommand("node1", "node2");
    await expectHealing("node1", "node2");
  });

  test("a surviving secondary serves", EXTRA, async () => {
    await loseLinkAnd("node1");
    await runPrintedCommand("node2", "node1");
    await expectHealing("node2", "node1");
    await eventually(() => status("node1")).toContain(SET_ASIDE);
    const [restore, purge] = (await status("node1")).match(/mirrorfarm --local repl[^`]*/g) ?? [];
    await site.on("node1", `${restore}; ${purge} --yes --confirm orders`);
    expect(await status("node1")).not.toContain(SET_ASIDE);
  });
});

test("a first start is reported as starting, and not as a failover", EXTRA, async () => {
  const scripts = { start_prim: "until [ -e /srv/go ]; do sleep 0.1; done" };
  const app = await site.install("app", { scripts });
  const started = app.command({ kind: "start", dataFrom: "node1" });
  const view = await site.waitForView("app", ({ why }) => why.includes("starting the app"));
  await site.onNodes("touch /srv/go");
  await started;
  expect(view).toMatchObject({ health: "Recovering", starting: true });
});

test("doctor fails while a firewall blocks the replication after a failover", EXTRA, async () => {
  await site.waitForHealth("app", "Protected");
  const doctor = () => site.tryCli("doctor app");
  for (const verdict of ["drop", "reject"]) {
    const chain = `type filter hook input priority 0; tcp dport 7410-7473 ${verdict};`;
    await site.on("node1", `nft 'table inet test { chain input { ${chain} }; }'`);
    try {
      await eventually(doctor).toMatchObject({
        code: 20,
        stdout: expect.stringMatching(/red +replication port on node2: cannot connect .* of node1/),
      });
    } finally {
      await site.on("node1", "nft delete table inet test");
    }
    await eventually(async () => (await doctor()).stdout).not.toContain("cannot connect");
  }
});

test("a blocked replication port is reported without any write", EXTRA, async () => {
  await site.waitForHealth("app", "Protected");
  const chain = "type filter hook input priority 0; tcp dport 7410-7411 drop;";
  await site.on("node2", `nft 'table inet test { chain input { ${chain} }; }'`);
  try {
    const view = await expectReported("app", /resync to node2 \(10\.[\d.]+ TCP port 741[01]\)/);
    expect(view.health).toBe("Unprotected");
  } finally {
    await site.on("node2", "nft delete table inet test");
  }
  await site.waitForHealth("app", "Protected");
});

test(
  "if a directory cannot be mounted, the module is Down and status shows the cause",
  EXTRA,
  async () => {
    await site.onNodes("mkdir /srv/checked; touch /srv/checked/{marker,data}");
    const rfs = '<rfs><replicated dir="/srv/checked"><tocheck path="marker"/></replicated></rfs>';
    const checked = await site.protect("checked", { rfs });
    await checked.command({ kind: "stop" });
    expect((await checked.view()).health).toBe("Stopped");
    await site.onNodes("rm /srv/checked/marker");
    await site.api.command("checked", { kind: "start" });
    await expectReported("checked", /marker/);
    await site.waitForHealth("checked", "Down");
    await checked.command({ kind: "stop" });
  },
);

test("a user with another uid on the secondary rules out Protected", EXTRA, async () => {
  for (const [node, uid] of Object.entries({ node1: 1501, node2: 1502 })) {
    await site.on(node, `useradd --uid ${uid} --gid 0 shop`);
  }
  const scripts = { start_prim: "install -d -o shop /srv/owned/data/base" };
  const owned = await site.install("owned", { scripts });
  await owned.command({ kind: "start", dataFrom: "node1" });
  const view = await expectReported("owned", /user shop has uid 1501 on node1 but 1502 on node2/);
  expect(view.health).not.toBe("Protected");
  await owned.command({ kind: "stop" });
});

test("a duplicate IP address is reported", EXTRA, async () => {
  await site.on("control", `ip addr add ${LAB_VIP}/32 dev eth0`);
  const shared = await site.install("shared", withAddress(LAB_VIP));
  await shared.command({ kind: "start", dataFrom: "node1" });
  const view = await expectReported("shared", /duplicate IP address.*MAC address/);
  expect(view.health).toBe("Unprotected");
  await shared.command({ kind: "stop" });
});

test(
  "if the virtual IP cannot be added, the module is Down and status shows the cause",
  EXTRA,
  async () => {
    const foreign = await site.install("foreign", withAddress("192.0.2.9"));
    await site.api.command("foreign", { kind: "start", dataFrom: "node1" });
    const view = await expectReported("foreign", /cannot add the virtual IP.*192\.0\.2\.9/);
    expect(view.health).toBe("Down");
    await foreign.command({ kind: "stop" });
  },
);

test("a configuration that the nodes refuse is reported", EXTRA, async () => {
  const elements = '<user nicestoptimeout="%UNDEFINED%"/>';
  await site.api.upload("refused", await mirrorArchive("refused", { elements }));
  expect((await expectReported("refused", /UNDEFINED/)).health).toBe("Down");
});

test("a dead primary is never shown as reachable after the takeover", EXTRA, async () => {
  await site.waitForHealth("app", "Protected");
  await site.powerOff("node1");
  const view = await site.waitForView("app", ({ witness }) => witness?.primary === "node2");
  expect(view.health).not.toBe("Protected");
  expect(view.nodes[0]).toMatchObject({ nodeId: "node1", silent: true });
  await expectReported("app", /node1/);
});
