/** One host carries the primary and the control plane. It fails, and returns after a force. */
// A release run has these histories in test/simulation/scenarios/diverged-histories.test.ts.
// @module-tag long
import { beforeAll, expect, test } from "vitest";
import { LAB_VIP } from "../../lab/lab.ts";
import { virtualIp } from "../../site/module-source.ts";
import { followRemedy } from "../../site/remedy.ts";
import { NODE } from "../../site/site.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const SERVER = `http.createServer((_, reply) => reply.end(fs.readFileSync("/srv/shop/orders"))).listen(8080)`;
const DIVERGED = /the copies have diverged/;
const LONG = { timeout: 400_000 };

const site = useSite();
const status = (node: string): Promise<string> => site.on(node, "mirrorfarm --local status");
const served = (): Promise<string> => site.on("client", `curl -fsm 3 http://${LAB_VIP}:8080/`);
const order = (node: string, text: string): Promise<string> =>
  site.on(node, `echo ${text} >>/srv/shop/orders; sync /srv/shop/orders /srv/shop`);

beforeAll(async () => {
  await site.protect("shop", {
    service: 'boot="auto"',
    elements: `<user/>${virtualIp(LAB_VIP)}`,
    scripts: {
      start_prim: `${NODE} -e '${SERVER}' >/dev/null 2>&1 & echo $! >/run/shop.pid`,
      stop_prim: "kill $(cat /run/shop.pid); rm -f /run/shop.pid",
    },
  });
  await order("node1", "before");
});

async function loseHostAndForce(lost: string, survivor: string, text: string): Promise<void> {
  await site.lab.network.isolate("control");
  await site.powerOff("control", lost);
  await site.lab.network.heal();
  await eventually(() => status(survivor)).toContain("--without-witness");
  const [command = ""] =
    /mirrorfarm --local module force-primary .*/.exec(await status(survivor)) ?? [];
  await site.on(survivor, command);
  await order(survivor, text);
  await eventually(served).toContain(text);
}

async function bootHost(node: string): Promise<void> {
  await site.boot("control", node);
  await eventually(() => site.on(node, "ip address")).toContain(`${LAB_VIP}/`);
}

/** Leaves `lost` serving the order `returned-TAG`, and `survivor` preserved with `forced-TAG`. */
async function diverge(lost: string, survivor: string, tag: string): Promise<void> {
  await loseHostAndForce(lost, survivor, `forced-${tag}`);
  await site.machine(survivor).shutDown();
  await bootHost(lost);
  await order(lost, `returned-${tag}`);
  await site.boot(survivor);
  const both = /node\d recorded \d+ changes? \(\d+ B\) from .* to .*; node\d recorded \d+ change/;
  const view = await site.waitForView("shop", ({ why }) => both.test(why));
  expect(view.health).toBe("Unprotected");
  for (const node of [lost, survivor]) await eventually(() => status(node)).toMatch(both);
  await eventually(served).toContain(`returned-${tag}`);
  expect(await site.on(survivor, "cat /srv/shop/orders")).toContain(`forced-${tag}`);
}

async function expectKept(kept: string, loser: string, setAside: string): Promise<void> {
  await site.waitForHealth("shop", "Protected");
  await eventually(served).toContain(kept);
  expect(await site.on(loser, "cat /srv/shop/orders")).toBe(await served());
  await followRemedy(site, new RegExp(`${loser} has set aside files`));
  expect(await site.on(loser, "cat /root/shop-*/orders")).toContain(setAside);
}

test("a host that boots before its link is up does not undo the force", async () => {
  await loseHostAndForce("node1", "node2", "after");
  for (const machine of ["control", "node1"]) {
    for (const other of ["node2", "client"]) await site.lab.network.cut(machine, other);
  }
  await bootHost("node1");
  await order("node1", "unseen");
  await site.lab.network.heal();
  await expectKept("after", "node1", "unseen");
});

test(
  "a forced node that was off is preserved, and the printed force keeps its history",
  LONG,
  async () => {
    await diverge("node2", "node1", "1");
    await followRemedy(site, DIVERGED, { only: "force-primary" });
    await expectKept("forced-1", "node2", "returned-1");
  },
);

test("the resync that the local status prints keeps the serving history", LONG, async () => {
  await diverge("node1", "node2", "2");
  const [command] = /mirrorfarm --local replication resync[^`]*/.exec(await status("node2")) ?? [];
  await site.on("node2", `${command} --yes --confirm shop`);
  await expectKept("returned-2", "node2", "forced-2");
});
