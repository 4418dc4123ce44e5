/** Drills, drains and rollouts through the CLI, with real agents and a client that keeps writing. */
// @module-tag extra

import { describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { Ledger } from "../../site/ledger.ts";
import { farmArchive, mirrorArchive } from "../../site/module-source.ts";
import { NODE } from "../../site/site.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const site = useSite({ controlPlane: "lambda" });
const orders = new Ledger(site, "orders", "10.77.0.51");

async function run(commandLine: string, code = 0): Promise<string> {
  const finished = await site.tryCli(commandLine);
  const output = finished.stderr + finished.stdout;
  expect(finished.code, output).toBe(code);
  return output;
}

test("a drill switches over and back without losing a write, and reports it", async () => {
  await orders.start("node1", "node2");
  await site.waitForView("orders", ({ nodes }) => nodes.every(({ report }) => report?.preflight));
  await run("drill orders --report /srv/drill.md");
  const report = await site.on("control", "cat /srv/drill.md");
  expect(report).toContain("**Passed.** orders switched over to node2 and back to node1.");
  expect(report).toMatch(/Service interruption, switch to node2 \| \d+\.\d s/);
  expect(report).toContain("Only node2 has 10.77.0.51");
  expect(report).toMatch(/Compare the copies \| Succeeded/);
  await orders.expectServing("node1", "PRIM");
  expect(await orders.starts("node2")).toEqual(["node1", "node2", "node1"]);
});

test("a drain moves the primary and the farm share away, and undrain returns both", async () => {
  await site.install("web", await farmArchive());
  await site.module("web").command({ kind: "start" });
  await site.waitForHealth("web", "Protected");
  const isDrained = async () => (await site.module("web").report("node1"))?.farm?.drain !== null;

  await run("node drain node1");
  await orders.expectServing("node2", "PRIM");
  expect(await isDrained()).toBe(true);
  expect(await run("node drain node2", 4)).toContain("no other node serves web");

  await run("node undrain node1");
  await orders.expectServing("node1", "PRIM");
  expect(await isDrained()).toBe(false);
  expect(await run("node undrain node1", 4)).toContain("node1 is not drained");
});

const shop = (startScript: string) => ({ scripts: { start_prim: startScript } });
const WORKS = "[ ! -e /srv/broken ]";

test("a rollout rolls a broken version back; a drill returns from a broken node", async () => {
  await site.protect("shop", shop(WORKS));
  const archive = await mirrorArchive("shop", shop("exit 3"));
  site.write("control", "/srv/shop.safe", archive);
  expect(await run("rollout start /srv/shop.safe --clusters prod", 1)).toMatch(
    /start_prim exited 3.*Rolled back to version 1/,
  );
  const { health, witness, nodes } = await site.module("shop").view();
  expect([health, ...nodes.map(({ version }) => version?.running)]).toEqual(["Protected", 1, 1]);

  const secondary = nodes.find(({ nodeId }) => nodeId !== witness?.primary)?.nodeId ?? "";
  await site.on(secondary, "touch /srv/broken");
  const output = await run("drill shop", 1);
  expect(output).toMatch(new RegExp(`"Switch over to ${secondary}" failed: .*start_prim`));
  expect(output).toContain(`The application is running on ${witness?.primary}.`);
});

describe("client probes", EXTRA, () => {
  test("a drill and the list of outages include the application's warm-up", async () => {
    const listen = `setTimeout(() => net.createServer((socket) => socket.on("error", () => {}).resume()).listen(8090), 3000)`;
    await site.protect("warm", {
      elements: `<user starttimeout="2m"><var name="SERVICE_PORTS" value="8090"/><var name="PROBE_SWITCHOVER" value="on"/></user>
      <check><tcp ident="web" when="prim"><to addr="127.0.0.1" port="8090"/></tcp></check>`,
      scripts: {
        start_prim: `${NODE} -e '${listen}' >/dev/null 2>&1 & echo $! >/run/warm.pid`,
        stop_prim: "kill $(cat /run/warm.pid); rm -f /run/warm.pid",
      },
    });
    const drilled = [...(await run("drill warm")).matchAll(/Interruption: ([\d.]+) s/g)];
    const listed = [
      ...(await run("availability warm")).matchAll(/([\d.]+)s +planned: switchover from/g),
    ];
    expect([drilled.length >= 2, listed.length]).toEqual([true, 2]);
    // Load can only lengthen an outage. The margin is for the nodes' clocks and the probe interval.
    for (const [, seconds] of [...drilled, ...listed]) expect(Number(seconds)).toBeGreaterThan(2);
    await eventually(() => run("status")).toMatch(/warm@node1: node2 connects to \S+ port 8090/);
  });

  test("a blocked probe beside an established connection is a warning, and no outage", async () => {
    const client = await site.on(
      "control",
      "bash -c 'exec 3<>/dev/tcp/10.77.0.11/8090; sleep 300 >/dev/null 2>&1 & echo $!'",
    );
    const chain = "type filter hook input priority 0; ip saddr 10.77.0.12 tcp dport 8090 drop;";
    await site.on("node1", `nft 'table inet harden { chain input { ${chain} }; }'`);
    try {
      await eventually(() => run("status")).toMatch(/ETIMEDOUT.*but clients reach the service/);
      await site.waitForHealth("warm", "Protected");
      await eventually(() => run("availability warm")).not.toContain("node2 cannot connect");
    } finally {
      await site.on("node1", "nft delete table inet harden");
      await site.on("control", `kill ${client}`);
    }
    await eventually(() => run("status")).toContain("warm@node1: switches over if the probe fails");
  });

  test("a primary that clients cannot reach switches over once", async () => {
    const block = (node: string): Promise<string> =>
      site.on(
        node,
        "nft 'table inet typo { chain input { type filter hook input priority 0; iif != lo tcp dport 8090 drop; }; }'",
      );
    await block("node1");
    const connect = "timeout 2 bash -c ': </dev/tcp/10.77.0.12/8090' && echo connected";
    await eventually(() => site.on("control", connect)).toBe("connected");
    await site.waitForHealth("warm", "Protected");
    expect(await run("failover show warm")).toMatch(/node2 cannot connect to \S+ port 8090/);

    await block("node2");
    await eventually(() => run("status")).toMatch(/ETIMEDOUT.*firewall of both nodes blocks/);
    await site.waitForHealth("warm", "Protected");
    await site.onNodes("nft delete table inet typo");
  });

  test("a drill re-arms the probe switchover", async () => {
    await site.waitForHealth("warm", "Protected");
    await run("drill warm");
    await eventually(() => run("status")).toContain("warm@node2: switches over if the probe fails");
  });
});
