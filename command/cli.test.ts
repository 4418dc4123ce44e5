import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import type { ModuleReport, NodeReport } from "#model/contract/agent/report.ts";
import { ARCHIVE_BYTES_MAX, PIECE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { serverForFile } from "../functions/testing/server-for-file.ts";
import { report, usage } from "../functions/testing/test-report.ts";
import { ControlPlaneClient } from "../node-agent/cluster/control-plane/client.ts";
import { loadIdentity } from "../node-agent/cluster/identity/identity-store.ts";
import { folderForFile, folderForTest } from "../test/setup/temporary-folder.ts";
import { writeModuleFile } from "./testing/module-file.ts";
import { runCli } from "./testing/run-cli.ts";

/** Runs the CLI against a real control plane. The agent's real client simulates the nodes. */

const USERCONFIG = `<safe>
<service mode="mirror" defaultprim="alone" maxloop="3" loop_interval="24" failover="on">
  <heart pulse="700" timeout="30000"><heartbeat name="default"/></heart>
  <rfs><replicated dir="/srv/shop"/></rfs>
</service></safe>`;

const folder = folderForFile("mirrorfarm-cli-");
let archive: string;
let state: (nodeId: string) => string;
const clients: ControlPlaneClient[] = [];

async function cli(args: string[], ports?: Parameters<typeof runCli>[2]) {
  const environment = { MIRRORFARM_URL: server.served.url, HOME: folder };
  const { status, out, err } = await runCli(args, environment, ports);
  return { status, out, err };
}

/** Joins a node with the CLI, and returns a control plane client with its identity. */
async function joinNode(nodeId: string): Promise<ControlPlaneClient> {
  const token = await cli(["token", "create", nodeId]);
  expect(token).toMatchObject({ status: 0 });
  const url = server.served.agentUrl;
  const args = ["join", "--url", url, "--node", nodeId, "--state", state(nodeId)];
  const joined = await cli([...args, "--no-checks"], { input: `${token.out}\n` });
  expect(joined).toEqual({ status: 0, out: `${nodeId} has joined prod`, err: "" });
  const identity = await loadIdentity(state(nodeId));
  if (!identity.ok) throw new Error("no identity");
  const client = new ControlPlaneClient(identity.value, {
    nowMs: () => Date.now(),
    bootMs: () => performance.now(),
    random: () => 0.5,
  });
  clients.push(client);
  return client;
}

function withModule(base: NodeReport, change: Partial<ModuleReport>): NodeReport {
  return { ...base, modules: base.modules.map((module) => ({ ...module, ...change })) };
}

const server = await serverForFile();
beforeAll(async () => {
  state = (nodeId) => join(folder, nodeId);
  archive = join(folder, "shop.safe");
  await writeModuleFile(archive, USERCONFIG);
});
afterAll(() => {
  for (const client of clients) client.close();
});

describe("first steps, in sequence", () => {
  test("status of an empty cluster suggests installing a module", async () => {
    const { status, out } = await cli(["status"]);
    expect(status).toBe(0);
    expect(out).toContain("No modules. Run mirrorfarm protect, or mirrorfarm module install FILE");
  });

  test("validate works offline and reports the position of an error", async () => {
    expect(await cli(["module", "validate", archive])).toMatchObject({ status: 0 });
    const bad = join(folder, "bad.safe");
    await writeModuleFile(bad, USERCONFIG.replace("pulse=", "puls="));
    const { status, err } = await cli(["module", "validate", bad]);
    expect(status).toBe(1);
    expect(err).toContain("conf/userconfig.xml:3:10");
    expect(await cli(["module", "validate", "/nowhere.safe"])).toMatchObject({ status: 3 });
  });

  test("a dry run stores nothing, an install does", async () => {
    const dry = await cli(["module", "install", archive, "--dry-run"]);
    expect(dry.out).toContain("dry run, not installed");
    expect(await cli(["module", "wait", "shop", "--health", "Stopped"])).toMatchObject({
      status: 3,
    });
    const installed = await cli(["module", "install", archive]);
    expect(installed).toMatchObject({ status: 0 });
    expect(installed.out).toBe("shop version 1 installed, on node1, node2");
  });

  test("a module that is too large for one request is uploaded in pieces", async () => {
    const file = join(folder, "large.safe");
    const bytes = randomBytes(PIECE_BYTES_MAX);
    await writeModuleFile(file, USERCONFIG, { path: "bin/program", mode: 0o755, bytes });
    const dry = await cli(["module", "install", file, "--name", "shop", "--dry-run"]);
    expect(dry).toMatchObject({
      status: 0,
      out: expect.stringContaining("dry run, not installed"),
    });
    writeFileSync(file, Buffer.alloc(ARCHIVE_BYTES_MAX + 1));
    expect(await cli(["module", "install", file])).toMatchObject({ status: 2 });
  });

  test("address use validates the driver's settings, and address permissions lists its policy", async () => {
    const settings = join(folder, "address.json");
    const nodes = Object.fromEntries(
      ["node1", "node2"].map((node, n) => [node, { interface: `eni-0a1b2c3${n}` }]),
    );
    const modules = { shop: { address: "10.0.1.50" } };
    writeFileSync(settings, JSON.stringify({ region: "eu-west-1", nodes, modules }));
    const use = ["address", "use", "aws-secondary-ip", "--settings"];
    expect(await cli([...use, settings])).toMatchObject({ status: 0 });
    const { out } = await cli(["address", "permissions"]);
    expect(out).toContain("arn:aws:ec2:eu-west-1:*:network-interface/eni-0a1b2c30");
    const wrong = await cli([...use, "-"], { input: '{"region": "Ireland"}' });
    expect(wrong.err).toContain("addressSettings.region: expected a Region code");
    expect(await cli(["address", "use", "arp"])).toMatchObject({ status: 0 });
  });

  test("nodes join by a one-time token", async () => {
    await joinNode("node1");
    await joinNode("node2");
    const args = ["join", "--url", "https://127.0.0.1:1", "--node", "node1"];
    const again = await cli([...args, "--state", state("node1")]);
    expect(again).toMatchObject({ status: 8 });
    expect(again.err).toContain("this machine is already node node1 of cluster prod");
    const token = `mft1.${"x".repeat(43)}.${server.served.caFingerprint}`;
    const url = ["--url", server.served.agentUrl, "--node", "node1"];
    const spent = await cli(["join", ...url, "--state", join(folder, "n"), "--token", token]);
    expect(spent).toMatchObject({ status: 5 });
  });

  test("status shows what the nodes report, and exits by health", async () => {
    const [node1, node2] = clients;
    await node1?.report(report("PRIM"));
    await node2?.report(report("SECOND"));
    const { status, out } = await cli(["status", "--exit-code"]);
    expect(out).toMatch(/shop +Protected/);
    expect(out).toMatch(/shop +node1 +● PRIM/);
    expect(out).toMatch(/shop +node2 +◐ SECOND/);
    expect(status).toBe(0);
    await node1?.report(report("ALONE"));
    await node2?.report(report("WAIT"));
    expect((await cli(["status", "--exit-code"])).status).toBe(10);
    const json = JSON.parse((await cli(["--json", "status"])).out);
    expect(json.modules[0]).toMatchObject({ id: "shop", health: "Unprotected" });
  });

  test("status shows each node's usage or unknown, and points out missing backups", async () => {
    await clients[0]?.report({ ...report("PRIM"), usage: usage(8, { fullInSeconds: 7_200 }) });
    await clients[1]?.report(report("SECOND"));
    const { status, out } = await cli(["status", "--exit-code"]);
    expect(out.replaceAll(/ {2,}/g, " | ").split("\n")).toEqual(
      expect.arrayContaining([
        "node1 | 12 % | 3.0 GiB of 4.0 GiB | /data (shop) | 8.0 GiB of 100 GiB (8 %) | 90 % | low on space, full in about 2 h",
        "node2 | unknown | unknown | unknown",
        "shop: no backups -> mirrorfarm backup enable shop --to URL",
      ]),
    );
    expect(status).toBe(0);
  });

  test("terminal controls in a node's report are escaped", async () => {
    await clients[0]?.report(withModule(report("ALONE"), { why: "red \u001b[31m\nalert" }));
    const { out } = await cli(["status"]);
    expect(out).toContain("red \\u001b[31m\\u000aalert");
  });

  test("events are listed and filtered, as text and as JSON lines", async () => {
    const all = await cli(["events", "--utc", "--limit", "200"]);
    expect(all.out).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}Z [CEUSID] /);
    const lines = (await cli(["--json", "events", "--module", "shop"])).out.split("\n");
    expect(lines.every((line) => JSON.parse(line).moduleId === "shop")).toBe(true);
    expect(await cli(["events", "--since", "yesterday"])).toMatchObject({ status: 2 });
  });
});

describe("an action", () => {
  /** Restarts shop on node1, which acknowledges the command with `outcome` and `text`. */
  async function restart(outcome: "done" | "refused", text: string) {
    const result = cli(["module", "restart", "shop", "--node", "node1", "--timeout", "20s"]);
    const [node1] = clients;
    const fetched = await node1?.commands([], 10_000);
    if (!fetched?.ok || fetched.value.commands[0] === undefined) throw new Error("no command");
    const [{ id, kind }] = fetched.value.commands;
    expect(kind).toBe("restart");
    await node1?.acknowledge([{ id, outcome, text }]);
    return result;
  }

  test("waits for the node's acknowledgement", async () => {
    const { status, err } = await restart("done", "restarted");
    expect(err).toContain("node1: restart done (restarted)");
    expect(status).toBe(0);
  });

  test("exits 4 if a node refuses it", async () => {
    expect(await restart("refused", "not now")).toMatchObject({ status: 4 });
  });

  test("is not followed with --no-wait, and Ctrl-C detaches", async () => {
    const once = await cli(["module", "restart", "shop", "--node", "node2", "--no-wait"]);
    expect(once).toMatchObject({ status: 0 });
    const interrupt = new AbortController();
    const result = cli(["module", "restart", "shop", "--node", "node2"], {
      signal: interrupt.signal,
      err: () => interrupt.abort(),
    });
    expect(await result).toMatchObject({ status: 130 });
  });
});

describe("maintenance", () => {
  test("sends its duration and reason to every node", async () => {
    const args = ["module", "maintenance", "on", "shop", "--for", "2h", "--reason", "new memory"];
    const result = cli([...args, "--timeout", "20s"]);
    for (const client of clients) {
      // Skip the commands that earlier tests left unacknowledged.
      const known: string[] = [];
      let command: NodeCommand | undefined;
      for (let poll = 0; poll < 5 && command === undefined; poll += 1) {
        const fetched = await client.commands(known, 10_000);
        if (!fetched.ok) throw new Error("no command");
        known.push(...fetched.value.commands.map(({ id }) => id));
        command = fetched.value.commands.find(({ kind }) => kind === "maintenance-on");
      }
      expect(command).toMatchObject({ forMs: 7_200_000, reason: "new memory" });
      await client.acknowledge([
        { id: command?.id ?? "", outcome: "done", text: "in maintenance" },
      ]);
    }
    expect(await result).toMatchObject({ status: 0 });
  });

  test("defaults to one hour and is limited to one week", async () => {
    const help = await cli(["module", "maintenance", "on", "--help"]);
    expect(help.out.replace(/\s+/g, " ")).toContain("at most 7d (default: 1h)");
    const tooLong = await cli(["module", "maintenance", "on", "shop", "--for", "8d"]);
    expect(tooLong).toMatchObject({ status: 2 });
    const result = await cli(["--json", "module", "maintenance", "on", "shop", "--no-wait"]);
    expect(JSON.parse(result.out)).toMatchObject({ kind: "maintenance-on", forMs: 3_600_000 });
  });
});

describe("doctor", () => {
  test("prints each check and exits 0 if a failover would work", async () => {
    const preflight = [{ subject: "scripts", outcome: "green" as const, text: "executable" }];
    await clients[0]?.report(withModule(report("PRIM"), { preflight }));
    await clients[1]?.report(
      withModule(report("SECOND"), { preflight, rehearsal: { mode: "off" } }),
    );
    expect(await cli(["doctor", "shop"])).toMatchObject({
      status: 0,
      out: expect.stringMatching(/to node2 is not tried.* mirrorfarm rehearse shop\.$/),
    });
    const rehearsal = { mode: "off", proof: { atMs: 1, isRehearsal: true } };
    await clients[1]?.report(withModule(report("SECOND"), { preflight, rehearsal }));
    const { status, out } = await cli(["doctor", "shop"]);
    expect(out).toMatch(/^green +data on node2: in sync, and ready to take over$/m);
    expect(out.split("\n").at(-1)).toBe("A failover of shop would work right now.");
    expect(status).toBe(0);
    const all = JSON.parse((await cli(["--json", "doctor"])).out);
    expect(all[0]).toMatchObject({ moduleId: "shop", outcome: "green" });
    expect(await cli(["doctor", "nothing"])).toMatchObject({ status: 3 });
    await clients[0]?.report(report("ALONE"));
  });
});

describe("a destructive command", () => {
  const force = ["module", "force-primary", "shop", "--to", "node2", "--no-wait"];

  test("requires --yes --confirm without a terminal", async () => {
    const { status, err } = await cli(force);
    expect(status).toBe(2);
    expect(err).toContain("add --yes --confirm shop");
    expect(err).toMatch(/node1 last reported .* ago, as ALONE/);
    expect(err).toContain("possible data loss is unknown");
    expect(await cli([...force, "--yes"])).toMatchObject({ status: 2 });
    expect(await cli([...force, "--yes", "--confirm", "mail"])).toMatchObject({ status: 2 });
  });

  test("requires typing the module's name on a terminal", async () => {
    const interactive = { isInteractive: true, ask: async () => "yes" };
    expect(await cli(force, interactive)).toMatchObject({ status: 1 });
    const typed = await cli(force, { ...interactive, ask: async () => "shop" });
    // After the confirmation, the control plane may still refuse the command.
    expect([0, 4, 8]).toContain(typed.status);
    expect(typed.err).not.toContain("not confirmed");
  });

  test("such as uninstall is sent only after confirmation", async () => {
    expect(await cli(["module", "uninstall", "shop"])).toMatchObject({ status: 2 });
    const args = ["module", "uninstall", "shop", "--no-wait", "--yes", "--confirm", "shop"];
    const done = await cli(args);
    expect([0, 8]).toContain(done.status);
  });
});

describe("exit codes", () => {
  test.each([
    [["modul"], 2],
    [["module", "strat", "shop"], 2],
    [["module", "wait", "shop"], 2],
    [["status", "--nonsense"], 2],
    [["--local", "events"], 2],
    [["module", "switch", "nothing"], 3],
    [["--cluster", "nowhere", "status"], 3],
    [["--local", "--state", "/nowhere", "status"], 7],
    [["--help"], 0],
  ])("%j exits %i", async (args, expected) => {
    expect((await cli(args)).status).toBe(expected);
  });

  test("an invalid secret exits 5, and an unreachable control plane exits 7", async () => {
    const MIRRORFARM_SECRET = "z".repeat(43);
    const wrong = { MIRRORFARM_URL: server.served.apiUrl, MIRRORFARM_SECRET };
    const unreachable = { MIRRORFARM_URL: "http://127.0.0.1:1", MIRRORFARM_SECRET };
    expect((await runCli(["status"], wrong)).status).toBe(5);
    expect((await runCli(["status"], unreachable)).status).toBe(7);
    expect((await runCli(["status"], { HOME: folder })).status).toBe(5);
  });
});

describe("--local", () => {
  let agent: Server;
  let directory: string;
  const requests: string[] = [];
  const bodies: unknown[] = [];
  beforeEach(async () => {
    directory = folderForTest("mirrorfarm-agent-");
    agent = createServer((incoming, response) => {
      requests.push(`${incoming.method} ${incoming.url}`);
      incoming.on("data", (bytes) => bodies.push(JSON.parse(String(bytes))));
      const status = { clusterId: "prod", nodeId: "node1", report: report("PRIM") };
      const refused = { id: "c1", outcome: "refused", text: "node1 is not in the in-sync set" };
      response.end(JSON.stringify(incoming.method === "GET" ? status : refused));
    });
    await new Promise<void>((resolve) => agent.listen(join(directory, "agent.sock"), resolve));
  });
  afterEach(async () => {
    await new Promise((resolve) => agent.close(resolve));
  });

  test("doctor checks this node, and is inconclusive at best", async () => {
    const doctor = ["--local", "--state", directory, "doctor"];
    expect(await cli(doctor)).toMatchObject({
      status: 10,
      out: expect.stringContaining("Checked shop on node1 only: 0 of"),
    });
    expect((await cli([...doctor, "other"])).err).toContain("other is not installed on node1");
  });

  test("force-primary to another node does not promote this one", async () => {
    const force = "module force-primary shop --to node2 --yes --confirm shop".split(" ");
    expect(await cli(["--local", "--state", directory, ...force])).toMatchObject({ status: 2 });
    expect(requests.at(-1)).toBe("GET /v1/status");
  });

  test("sends commands to the local agent and reports its refusals", async () => {
    const local = ["--local", "--state", directory];
    expect((await cli([...local, "status"])).out).toMatch(/shop +node1 +● PRIM/);
    const forced = ["module", "force-primary", "shop", "--to", "node1", "--yes"];
    const refused = await cli([...local, ...forced, "--confirm", "shop"]);
    expect(refused).toMatchObject({ status: 4, out: "node1 is not in the in-sync set" });
    expect(requests.at(-1)).toBe("POST /v1/modules/shop/commands");
    expect(bodies.at(-1)).not.toHaveProperty("withoutWitness");
    await cli([...local, ...forced, "--confirm", "shop", "--without-witness"]);
    expect(bodies.at(-1)).toMatchObject({ kind: "force-primary", withoutWitness: true });
    const unconfirmed = await cli([...local, "module", "force-primary", "shop", "--to", "node1"]);
    expect(unconfirmed).toMatchObject({ status: 2 });
    expect(unconfirmed.err).toContain("another node may have continued without it");
    await cli([...local, "module", "maintenance", "on", "shop", "--for", "30m"]);
    expect(bodies.at(-1)).toMatchObject({ kind: "maintenance-on", forMs: 1_800_000 });
  });
});
