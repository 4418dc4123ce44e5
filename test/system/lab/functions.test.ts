/**
 * Real agents with the control plane as it is deployed: cloud functions in containers that are frozen
 * between two calls, over an emulated table and queue. The module plants secrets in its logs.
 */

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { ReplicationHistory } from "#model/contract/diagnostics/replication-history.ts";
import { EXTRA } from "#model/testing/length.ts";
import { addAlertChannel, receivedAlerts } from "../../lab/alert-receiver.ts";
import { BareSite } from "../../lab/bare-site.ts";
import { CLI_ON_NODE, startAgent, startNodes } from "../../lab/cluster.ts";
import { waitFor } from "../../lab/command.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { unzipTexts } from "../../setup/unzip.ts";
import { virtualIp } from "../../site/module-source.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const SHOP = {
  elements: `${virtualIp(LAB_VIP)}<user><var name="DB_PASSWORD" value="planted-in-xml"/></user>
    <check><custom ident="health" exec="health" when="prim" action="restart"/></check>`,
  scripts: {
    start_prim: String.raw`echo "connecting with $DB_PASSWORD"; cat "$SAFEVAR/node.key"
      printf 'url=pg://app:%s@db\n\033[2J<b>cleared</b>\n' "$(echo planted)-in-log"
      ${process.execPath} -e 'http.createServer((_, to) => to.end(os.hostname())).listen(8080)' >/dev/null 2>&1 &
      echo $! >/run/shop.pid`,
    stop_prim: "[ ! -e /run/shop.pid ] || kill $(cat /run/shop.pid); rm -f /run/shop.pid",
    health: `safekit set -r "$2" -v up; exec sleep 3600`,
    poststop: "echo cannot unmount >&2; exit 3",
  },
};

const site = useSite(
  new BareSite((lab) => startNodes(lab, { module: "shop", controlPlane: "functions" })),
);

/** Waits until the client reaches that node at the address, and the functions have confirmed it. */
async function waitUntilServedBy(node: string): Promise<number> {
  await eventually(() => site.on("client", `curl -s -m 2 http://${LAB_VIP}:8080`)).toBe(node);
  const view = await site.waitForView(
    "shop",
    ({ address, witness }) =>
      address.state === "confirmed" &&
      address.wantedNode === node &&
      witness?.epoch === address.epoch,
  );
  return view.witness?.epoch ?? 0;
}

const local = (args: string): Promise<string> => site.on("node1", `${CLI_ON_NODE} --local ${args}`);

async function waitForOutput(commandLine: string, expected: RegExp): Promise<string> {
  const probe = async (): Promise<string> => {
    const { stdout, stderr } = await site.tryCli(commandLine);
    if (!expected.test(stdout)) throw new Error(`${stdout}\n${stderr}`);
    return stdout;
  };
  return await waitFor(`${commandLine} to print ${expected}`, probe, 60_000, 300);
}

async function readRedactedArchive(machine: string, path: string): Promise<Map<string, string>> {
  const files = await unzipTexts(readFileSync(site.lab.machine(machine).path(path)));
  const everything = [...files.values()].join("\n");
  const key = readFileSync(site.lab.machine("node2").path("/srv/mirrorfarm/node.key"), "utf8");
  expect(everything).not.toContain("planted-in");
  for (const line of key.trim().split("\n").slice(1, -1)) expect(everything).not.toContain(line);
  expect(everything).toContain("connecting with [redacted]");
  return files;
}

test("logs show each script's output, exit code and node, without secrets or escapes", async () => {
  await site.protect("shop", SHOP);
  await site.on("node1", "dd if=/dev/zero of=/srv/shop/file bs=64k count=64 conv=fsync");
  // Samples the traffic now; an idle node reports only every 30 s.
  await local("status");
  await site.module("shop").command({ kind: "switchover" });
  const logs = await waitForOutput("logs shop", /shop@node2 start_prim exited 0/);
  expect(logs).toContain("shop@node1 start_prim | connecting with [redacted]");
  expect(logs).toContain("shop@node2 start_prim | \\u001b[2J<b>cleared</b>");
  expect(logs).not.toContain("planted-in");
});

test("failovers, checkers and replication have a history", async () => {
  await waitForOutput("failover ls", /switchover +node1 +node2/);
  await waitForOutput("availability", /switchover from node1 to node2/);
  await waitForOutput("failover show shop", /switchover from node1 to node2[\s\S]*start_prim/);
  await waitForOutput("checker rules shop", /c_health +custom\.health is down +restart/);
  await waitForOutput("checker history shop", /node1 +custom\.health +up/);
  const history = await waitForOutput("replication history shop --json", /"p99Ms":\d/);
  const { nodes } = ReplicationHistory.parse(JSON.parse(history));
  expect(nodes[0]?.points.some(({ bytesPerSecond }) => Number(bytesPerSecond) > 0)).toBe(true);
});

test("a command is pushed to idle nodes", async () => {
  const pushes = () => site.journal("control").split("pushed to an agent").length;
  const before = pushes();
  await site.module("shop").command({ kind: "start" });
  await eventually(pushes).toBeGreaterThan(before);
});

test("a snapshot covers all nodes, and names a node that is unreachable", async () => {
  await site
    .module("shop")
    .command({ kind: "stop", node: "node1" })
    .catch(() => undefined);
  await waitForOutput("logs shop -n node1 --severity E", /cannot unmount\n.* poststop exited 3/);
  expect(await site.tryCli("snapshot /srv/all.zip")).toMatchObject({ code: 0, stderr: "" });
  const all = await readRedactedArchive("control", "/srv/all.zip");
  expect(all.get("nodes/node2/modules/shop/installed/conf/userconfig.xml")).toContain(
    "DB_PASSWORD",
  );
  expect(JSON.parse(all.get("nodes/node1/status.json") ?? "").modules).toHaveLength(1);

  await site.powerOff("node1");
  const partial = await site.tryCli("snapshot /srv/partial.zip");
  expect(partial).toMatchObject({ code: 0, stderr: expect.stringContaining("node1 is missing") });
  const files = await readRedactedArchive("control", "/srv/partial.zip");
  expect(files.get("README.txt")).toMatch(/Missing:\n- node1 /);
});

test("a node without its agent still provides its logs and a snapshot", async () => {
  await site.boot("node1");
  expect(await local("logs")).toContain("shop@node1 Script start_prim");
  await local("snapshot /srv/alone.zip");
  const files = await readRedactedArchive("node1", "/srv/alone.zip");
  expect(files.get("README.txt")).toMatch(/status\.json: .*unreachable/);
});

test("when the primary loses power, the functions promote the secondary and move the address", async () => {
  startAgent(site.lab, "node1");
  await eventually(() => local("module start shop")).toBeDefined();
  await site.waitForHealth("shop", "Protected");
  await addAlertChannel(site);
  const before = await waitUntilServedBy("node2");
  await site.powerOff("node2");
  expect(await waitUntilServedBy("node1")).toBeGreaterThan(before);
  await eventually(() => receivedAlerts(site.lab)).toContain(
    "shop failed over from node2 to node1",
  );
  await site.boot("node2");
  startAgent(site.lab, "node2");
  await site.module("shop").waitForStates({ node1: "PRIM", node2: "SECOND" });
});

describe("backups", EXTRA, () => {
  test("the functions schedule, list, verify and restore backups", async () => {
    await site.waitForHealth("shop", "Protected");
    await site.on("node1", "echo saved >/srv/shop/file");
    await site.cli("backup enable shop --to /srv/backups");
    await site.cli("backup now shop");
    expect(await site.cli("backup ls shop")).toContain("node2");
    await site.cli("backup verify shop");
    await site.on("node1", "rm /srv/shop/file");
    await site.cli("backup restore shop --yes --confirm shop");
    expect(await site.onNodes("cat /srv/shop/file")).toEqual(["saved", "saved"]);
    await site.on("node1", "rm -r /srv/backups");
    await expect(site.cli("backup now shop")).rejects.toThrow("no repository at this URL");
    await eventually(() => receivedAlerts(site.lab).join()).toMatch(/backup/i);
  });
});
