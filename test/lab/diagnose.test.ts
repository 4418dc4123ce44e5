/** Logs, support archives and history through real agents, with planted secrets. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ReplicationHistory } from "#model/contract/replication-history.ts";
import { useRig } from "../operations/rig.ts";
import { LAB_PROGRAM } from "../setup/shared-builds.ts";
import { unzipTexts } from "../setup/unzip.ts";
import { startNodes } from "./cluster.ts";
import { waitFor } from "./command.ts";

const CLI = `${process.execPath} ${join(LAB_PROGRAM, "node-agent/cli/cli-main.ts")}`;
const SHOP = {
  elements: `<user><var name="DB_PASSWORD" value="planted-in-xml"/></user>
    <check><custom ident="health" exec="health" when="prim" action="restart"/></check>`,
  scripts: {
    start_prim: String.raw`echo "connecting with $DB_PASSWORD"; cat "$SAFEVAR/node.key"
      printf 'url=pg://app:%s@db\n\033[2J<b>cleared</b>\n' "$(echo planted)-in-log"`,
    health: `safekit set -r "$2" -v up; exec sleep 3600`,
    poststop: "echo cannot unmount >&2; exit 3",
  },
};

// The cloud functions have no long polls and no shared memory: the harder of the two deployments.
const rig = useRig({}, (lab) =>
  startNodes(lab, { say: () => undefined, module: "shop", controlPlane: "functions" }),
);

const local = (words: string): Promise<string> =>
  rig.on("node1", `${CLI} --state /srv/mirrorfarm --local ${words}`);

async function printed(commandLine: string, expected: RegExp): Promise<string> {
  const probe = async (): Promise<string> => {
    const { stdout, stderr } = await rig.cli(commandLine);
    if (!expected.test(stdout)) throw new Error(`${stdout}\n${stderr}`);
    return stdout;
  };
  return await waitFor(`${commandLine} to print ${expected}`, probe, 60_000, 300);
}

async function archiveOn(machine: string, path: string): Promise<Map<string, string>> {
  const files = await unzipTexts(readFileSync(rig.lab.machine(machine).path(path)));
  const everything = [...files.values()].join("\n");
  const key = readFileSync(rig.lab.machine("node2").path("/srv/mirrorfarm/node.key"), "utf8");
  expect(everything).not.toContain("planted-in");
  for (const line of key.trim().split("\n").slice(1, -1)) expect(everything).not.toContain(line);
  expect(everything).toContain("connecting with [redacted]");
  return files;
}

test("logs show each script's output, exit code and node, without secrets or escapes", async () => {
  await rig.protect("shop", SHOP);
  await rig.on("node1", "dd if=/dev/zero of=/srv/shop/file bs=64k count=64 conv=fsync");
  // Samples the traffic now; a calm node reports only every 30 s.
  await local("status");
  await rig.cluster.command({ kind: "switchover" });
  const logs = await printed("logs shop", /shop@node2 start_prim exited 0/);
  expect(logs).toContain("shop@node1 start_prim | connecting with [redacted]");
  expect(logs).toContain("shop@node2 start_prim | \\u001b[2J<b>cleared</b>");
  expect(logs).not.toContain("planted-in");
});

test("failovers, checkers and replication have a history", async () => {
  await printed("failover ls", /switchover +node1 +node2/);
  await printed("failover show shop", /switchover from node1 to node2[\s\S]*start_prim/);
  await printed("checker rules shop", /c_health +custom\.health is down +restart/);
  await printed("checker history shop", /node1 +custom\.health +up/);
  const history = await printed("replication history shop --json", /"p99Ms":\d/);
  const { nodes } = ReplicationHistory.parse(JSON.parse(history));
  expect(nodes[0]?.points.some(({ bytesPerSecond }) => Number(bytesPerSecond) > 0)).toBe(true);
});

test("a snapshot covers all nodes, and names a node that is unreachable", async () => {
  await rig.cluster.command({ kind: "stop", node: "node1" }).catch(() => undefined);
  await printed("logs shop -n node1 --severity E", /cannot unmount\n.* poststop exited 3/);
  expect(await rig.cli("snapshot /srv/all.zip")).toMatchObject({ code: 0, stderr: "" });
  const all = await archiveOn("control", "/srv/all.zip");
  expect(all.get("nodes/node2/modules/shop/installed/conf/userconfig.xml")).toContain(
    "DB_PASSWORD",
  );
  expect(JSON.parse(all.get("nodes/node1/status.json") ?? "").modules).toHaveLength(1);

  await rig.powerOff("node1");
  const partial = await rig.cli("snapshot /srv/partial.zip");
  expect(partial).toMatchObject({ code: 0, stderr: expect.stringContaining("node1 is missing") });
  const files = await archiveOn("control", "/srv/partial.zip");
  expect(files.get("README.txt")).toMatch(/Missing:\n- node1 /);
});

test("a node without its agent still gives its logs and a snapshot", async () => {
  await rig.lab.machine("node1").boot();
  expect(await local("logs")).toContain("shop@node1 Script start_prim");
  await local("snapshot /srv/alone.zip");
  const files = await archiveOn("node1", "/srv/alone.zip");
  expect(files.get("README.txt")).toMatch(/status\.json: .*unreachable/);
});
