/** Status and doctor claim only what was observed, and advise no risk while a safe remedy exists. */
// @module-tag extra
import { expect, test } from "vitest";
import { LAB_VIP } from "../../lab/lab.ts";
import { Ledger } from "../../site/ledger.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const site = useSite();
const ledger = new Ledger(site, "shop", LAB_VIP);
const SHARED = /control plane runs on.*third machine.*mirrorfarm deploy/s;

const output = (machine: string, command: string): Promise<string> =>
  site.on(machine, `mirrorfarm ${command} 2>&1 || true`);

/** Status and doctor, from the control plane and from node2. */
async function expectEverywhere(cause: RegExp, forbidden: RegExp): Promise<void> {
  for (const command of ["status", "doctor", "--local status", "--local doctor"]) {
    const read = () => output(command.startsWith("--local") ? "node2" : "control", command);
    await eventually(read).toMatch(cause);
    expect(await read()).not.toMatch(forbidden);
  }
}

test("a control plane on its own machine raises no warning", async () => {
  await ledger.start("node1", "node2");
  expect(await output("control", "doctor")).not.toMatch(SHARED);
  expect(await output("node2", "node check")).not.toMatch(SHARED);
});

test("a blocked heartbeat port is named, and no force is advised", async () => {
  await site.cli("module stop shop --node node2");
  const chain = "type filter hook input priority 0; udp dport 7402 drop;";
  await site.onNodes(`nft 'table inet test { chain input { ${chain} }; }'`);
  await site.waitForView("shop", ({ why }) => why.includes("no heartbeats"));
  await site.cli("module start shop --node node2 --no-wait");
  await site.waitForView("shop", ({ nodes }) => nodes[1]?.report?.state === "WAIT");
  await expectEverywhere(/UDP 7402/, /force-primary|--data-from|module start/);
});

test("a cut-off primary that serves its client is Unknown", async () => {
  for (const other of ["node2", "control"]) await site.lab.network.cut("node1", other);
  await site.onNodes("nft delete table inet test");
  const view = await site.waitForView("shop", ({ nodes }) => nodes[0]?.silent === true);
  await eventually(() => ledger.acks.length).toBeGreaterThan(ledger.acks.length + 20);
  expect(view).toMatchObject({ health: "Unknown", address: { state: "unknown" } });
  expect((await site.tryCli("status --exit-code")).code).toBe(20);
  await expectEverywhere(/check the service from a client/, /No node is serving/);
  await eventually(() => site.cli("status --all")).toContain("1 Unknown");
  expect(await site.cli("availability")).toContain("may be serving");
  await site.lab.network.heal();
  await ledger.expectServing("node1", "PRIM");
  expect(await site.cli("availability")).not.toContain("may be serving");
});

test("a running restore is named, and no start is advised", async () => {
  // The primary's last script holds the restore while node2 is stopped.
  await site.protect("app", { scripts: { poststop: "until [ -e /srv/go ]; do sleep 0.1; done" } });
  await site.onNodes("mkdir /srv/base; echo restored >/srv/base/file");
  await site.on("node2", "touch /srv/go");
  const restore = site.tryCli("backup restore app --from-directory /srv/base --yes --confirm app");
  try {
    await site.waitForView("app", ({ nodes }) => nodes[1]?.report?.state === "STOP");
    await expectEverywhere(/Restore of app/, /module start|start the module|force-primary/);
  } finally {
    await site.onNodes("touch /srv/go");
  }
  expect((await restore).code).toBe(0);
});

test("server install, node check and doctor detect a control plane on a node", async () => {
  await site.powerOff("control");
  await site.onNodes("echo 10.77.0.12 farm.test >>/etc/hosts");
  expect(await output("node2", "server install --url farm.test --packages /tmp")).toMatch(SHARED);
  const lines = await site.on("node2", "mirrorfarm cluster recover prod node1 node2");
  for (const [line, node = ""] of lines.matchAll(/^echo .* --node (node\d)$/gm))
    await site.on(node, line);
  await site.on("node2", "mirrorfarm module wait shop --health Protected");
  const doctor = await site.tryOn("node2", "mirrorfarm doctor shop");
  expect(doctor).toMatchObject({ code: 20, stdout: expect.stringMatching(SHARED) });
  expect(await output("node2", "node check")).toMatch(SHARED);
  expect(await output("node1", "node check")).not.toMatch(SHARED);
});

test("join warns on the control plane's machine, whatever its URL", async () => {
  for (const host of ["localhost", "10.77.0.12"]) {
    const join = `join --state /srv/other --url https://${host}:7443 --node node3 --token none`;
    expect(await output("node2", join)).toMatch(SHARED);
  }
});
