/** A cluster outlives its control plane, addresses and certificates. Each test continues the last. */

// @module-tag extra
import { readdirSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { agentProcessId } from "../../lab/agent-process.ts";
import { canStepClocks, clockAhead } from "../../lab/wall-clock.ts";
import { lacking } from "../../setup/needs.ts";
import { followRemedy } from "../../site/remedy.ts";
import { eventually, useSite } from "../../site/use-site.ts";

// This process would reject a certificate from the future.
const site = useSite({ server: "--no-tls" });

beforeAll(async () => {
  await site.protect("app", {
    scripts: { start_prim: "hostname >> /srv/app/starts; sync /srv/app/starts" },
  });
});

const logCount = (node: string, text: string): number => site.journal(node).split(text).length - 1;
const starts = (node: string): Promise<string> => site.on(node, "timeout 5 cat /srv/app/starts");
const threadCount = (node: string): number =>
  readdirSync(`/proc/${agentProcessId(site.lab.machine(node))}/task`).length;

async function recover(node: string): Promise<void> {
  const line = await site.cli(`cluster recover prod ${node}`);
  expect(await site.on(node, line)).toContain(`${node} has joined prod`);
}

test("the server loads a renewed TLS certificate without a restart, once its key matches", async () => {
  const shell = (script: string) =>
    site.on("control", `mkdir -pm 700 /srv/tls; cd /srv/tls; ${script}`);
  const subject = () => shell("openssl s_client 127.0.0.1:7400 </dev/null 2>&1 | grep ^subject");
  const serverId = () => shell("systemctl show -P MainPID mirrorfarm-server");
  await shell(`for name in first second third; do
      openssl req -x509 -newkey ed25519 -nodes -subj /CN=$name -keyout $name.key -out $name.crt
    done
    ln -s first.crt crt; ln -s first.key key
    mirrorfarm server install --url 10.77.0.10 --tls-cert crt --tls-key key
    systemctl kill -s KILL mirrorfarm-server`);
  await eventually(subject).toContain("first");
  const server = await serverId();

  await shell("ln -sf second.crt crt");
  await eventually(() => site.journal("control")).toContain("keeping the current TLS certificate");
  expect(await subject()).toContain("first");
  await shell("ln -sf second.key key");
  await eventually(subject).toContain("second");
  await shell("mv third.key key; mv third.crt crt");
  await eventually(subject).toContain("third");

  expect(await serverId()).toBe(server);
  expect(await shell("stat -c %a /run/mirrorfarm-server-tls/tls-key")).toBe("600");
  await site.cli("module wait app --health Protected");
  await site.installServer();
});

test("without a control plane, a stopped primary hands over, and its successor serves alone", async () => {
  await site.powerOff("control");
  await site.on("node1", "mirrorfarm --local module stop app; sync -f /srv");
  await site.powerOff("node1");
  await eventually(() => starts("node2")).toBe("node1\nnode2");
  await site.on("node2", "echo alone > /srv/app/file; sync /srv/app/file");
});

test("the nodes join a new control plane, and the application keeps running", async () => {
  const agent = agentProcessId(site.lab.machine("node2"));
  await site.replaceMachine("control");
  await site.installPackage("control");
  await site.installServer();
  await recover("node2");

  // node1 trusts only the lost CA, but must still connect to node2, which has joined the new one.
  await site.boot("node1");
  const start = () => site.on("node1", "mirrorfarm --local module start app");
  await eventually(start).toBeDefined();
  await eventually(() => site.on("node1", "cat /srv/app/file")).toBe("alone");

  await recover("node1");
  await site.waitForHealth("app", "Protected");
  for (const node of ["node1", "node2"]) {
    await eventually(() => site.journal(node)).toContain("certificate renewed");
  }
  expect(await starts("node2")).toBe("node1\nnode2");
  expect(agentProcessId(site.lab.machine("node2"))).toBe(agent);
});

test("the new control plane decides a failover", async () => {
  await site.disableAgent("node2");
  await site.powerOff("node2");
  await eventually(() => starts("node1")).toBe("node1\nnode2\nnode1");
});

test("a secondary that boots with another address reports it, leaks nothing, and rejoins by one command", async () => {
  await site.module("app").waitForStates({ node1: "ALONE" });
  await site.on("node1", "hostname >/srv/app/starts");
  await site.bootWith("node2", "ip addr flush dev eth0; ip addr add 10.77.0.33/24 dev eth0");
  // The retries are logged every ten seconds.
  const failures = () => logCount("node2", "listen EADDRNOTAVAIL");
  await eventually(failures).toBeGreaterThan(0);
  const threads = threadCount("node2");
  const doctor = async () => (await site.tryCli("doctor")).stdout;
  await eventually(doctor).toContain("mirrorfarm node set-address node2");
  await eventually(failures).toBeGreaterThan(1);
  expect(threadCount("node2")).toBeLessThanOrEqual(threads + 2);

  await site.on("node1", "echo meanwhile > /srv/app/file");
  await followRemedy(site, /is not on this machine/, { fill: { ADDRESS: "10.77.0.33" } });
  await site.waitForHealth("app", "Protected");
  expect(await site.on("node2", "cat /srv/app/file /srv/app/starts")).toBe("meanwhile\nnode1");
});

test("neither a mistyped address nor a change of the primary's address restarts the application", async () => {
  await site.cli("node set-address node2 10.77.0.99");
  await site.waitForView("app", ({ why }) => why.includes("10.77.0.99"));
  await site.on("node1", "ip addr add 10.77.0.34/24 dev eth0");
  await site.cli("node set-address node1 10.77.0.34");
  await eventually(() => site.on("node1", "ss -Huln")).toContain("10.77.0.34:7402");
  await site.cli("node set-address node2 10.77.0.33");
  await site.on("node1", "echo 1 > /proc/sys/net/ipv4/conf/eth0/promote_secondaries");
  await site.on("node1", `ip addr del ${site.lab.network.address("node1")}/24 dev eth0`);
  await site.on("node1", "echo moved > /srv/app/file");
  const copy = () => site.on("node2", "cat /srv/app/file /srv/app/starts");
  await eventually(copy).toBe("moved\nnode1");
  await site.waitForHealth("app", "Protected");

  await site.cli("module switch app");
  await site.module("app").waitForStates({ node1: "SECOND", node2: "PRIM" });
  expect(await site.on("node1", "ss -Htln")).toContain("10.77.0.34:");
});

const needs = lacking("libfaketime", canStepClocks ? null : "sudo apt-get install libfaketime");

test.skipIf(!canStepClocks)(
  `a cluster that was off for three weeks is protected again${needs}`,
  async () => {
    const renewals = () => site.nodes.map(({ name }) => logCount(name, "certificate renewed"));
    const before = renewals();
    const settings = `printf '%s\\n' ${clockAhead("21d").join(" ")} | tee -a /etc/mirrorfarm/{agent,server}.conf`;
    const machines = ["control", "node1", "node2"];
    for (const name of machines) await site.on(name, `${settings}; sync -f /srv`);
    for (const { name } of site.nodes) await site.disableAgent(name);
    const { nodes } = (await site.snapshot()).cluster.settings;
    await site.powerOff(...machines);
    // With the control plane up first, a node's renewal ends while its peer link is still starting.
    await site.boot("control");
    await site.waitForView("app", ({ health }) => health !== "Protected");
    for (const { id, addresses } of nodes)
      await site.bootWith(
        id,
        `ip addr flush dev eth0; ip addr add ${addresses["default"]}/24 dev eth0`,
      );
    await site.waitForHealth("app", "Protected");
    await eventually(renewals).toEqual(before.map((count) => count + 1));
  },
);
