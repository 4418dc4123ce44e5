/** The metrics, the alert rules and the dashboard's queries, checked by promtool. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import * as z from "zod/mini";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { METRICS } from "#model/metrics/metrics.ts";
import { openStateFolder } from "../../../functions/hosts/server/state-folder.ts";
import { saveSettings } from "../../../functions/operations/backups/backup-settings.ts";
import { openControlPlane } from "../../../functions/state/control-plane.ts";
import { Database } from "../../../functions/state/stores/sqlite/database.ts";
import { sqliteRecordStore } from "../../../functions/state/stores/sqlite/sqlite-store.ts";
import { installMirror } from "../../../functions/testing/install-mirror.ts";
import { memoryControlPlane } from "../../../functions/testing/memory-control-plane.ts";
import { TestNode } from "../../../functions/testing/test-node.ts";
import { report, usage } from "../../../functions/testing/test-report.ts";
import { call, TestServer } from "../../../functions/testing/test-server.ts";
import { agentMetrics } from "../../../node-agent/agent/agent-metrics.ts";
import { startProbe } from "../../../node-agent/modules/probe/probe-server.ts";
import { unpackDebianPackages } from "../../setup/debian-packages.ts";

const SHIPPED = join(import.meta.dirname, "../../../docs/reference/monitoring");
const RULES = join(SHIPPED, "prometheus-rules.yml");
const Dashboard = z.object({
  panels: z.array(z.object({ targets: z.array(z.object({ expr: z.string() })) })),
});

const NOW_MS = Date.now();
const enabledAtMs = 1;

/** A report with every optional metric, and a label that needs escaping. */
function fullReport(): NodeReport {
  const base = report("PRIM");
  const acknowledgement = { count: 1, medianMs: 1, p99Ms: null, buckets: [] };
  const traffic = {
    intervalMs: 1000,
    operationsPerSecond: 1,
    bytesPerSecond: 4096,
    sentBytesPerSecond: 1024,
    acknowledgement,
  };
  return {
    ...base,
    usage: usage(40, { fullInSeconds: 7200 }),
    clock: { offsetMs: -20, errorMs: 1 },
    links: [
      { peer: "node2", network: "default", up: true, roundTripMs: 2, lossRatio: 0, lastHeardMs: 1 },
    ],
    modules: base.modules.map((module) => ({
      ...module,
      backup: {
        enabledAtMs,
        last: { id: "0123abcd", atMs: NOW_MS, takenOn: "node1", bytes: 5, addedBytes: 1 },
        archived: { atMs: NOW_MS },
        attempt: null,
        verification: null,
        check: { atMs: NOW_MS, damagedBackups: 0 },
      },
      resources: [{ name: 'custom."a"\\\n{b}', value: "up", sinceMs: 0 }],
      replication: module.replication && { ...module.replication, traffic },
    })),
  };
}

/** Enabling them through the API would need a node with a repository. */
async function enableBackups(): Promise<void> {
  const { databaseFile } = await openStateFolder(join(server.folder, "state"), NOW_MS);
  const database = new Database(databaseFile, server.served.storeId);
  const cp = openControlPlane({ ...memoryControlPlane(), records: sqliteRecordStore(database) });
  await saveSettings(cp, "prod", "shop", {
    moduleId: "shop",
    repository: { url: "/backups", key: "key" },
    enabledAtMs,
    everyMs: 3_600_000,
    archiveEveryMs: 30_000,
    keep: "10",
    isAppendOnly: false,
  });
  database.close();
}

let server: TestServer;
let promtool: (input: string, ...args: string[]) => void;
let scraped: string;
const namesIn = (text: string): string[] => [...new Set(text.match(/mirrorfarm_\w+/g))].sort();

describe("Prometheus", () => {
  beforeAll(async () => {
    server = await TestServer.start();
    // conda-forge's package lacks promtool.
    await unpackDebianPackages(server.folder, ["prometheus"]);
    const program = join(server.folder, "usr/bin/promtool");
    promtool = (input, ...args) => {
      const { status, stdout, stderr } = spawnSync(program, args, {
        input,
        encoding: "utf8",
      });
      expect(status, stdout + stderr).toBe(0);
    };
    await installMirror(server);
    await enableBackups();
    await server.admin("PUT", "/v1/clusters/prod/alert-channels/chat", {
      kind: "slack",
      url: "http://localhost/",
    });
    const node = await TestNode.enrolled(server, "node1");
    await node.call("POST", "/v1/nodes/self/report", fullReport());
    scraped = (await server.admin("GET", "/metrics")).text;
  }, 300_000);
  afterAll(() => server?.stop());

  test("the control plane exports every metric, and none but node_reporting for a silent node", () => {
    promtool(scraped, "check", "metrics");
    expect(namesIn(scraped)).toEqual(
      Object.keys(METRICS)
        .map((name) => `mirrorfarm_${name}`)
        .sort(),
    );
    expect(scraped).toContain('lag_seconds{cluster="prod",node="node1",module="shop"} 0.001\n');
    expect(scraped).toContain(
      `backup_last_timestamp_seconds{cluster="prod",module="shop"} ${NOW_MS / 1000}\n`,
    );
    expect(scraped.match(/^.*[,{]node="node2".*$/gm)).toEqual([
      'mirrorfarm_node_reporting{cluster="prod",node="node2"} 0',
    ]);
  });

  test("a scrape holds only the clusters that the key and the prefix select", async () => {
    const other = await server.key("other", { test: "viewer" });
    const responses = [
      await server.asUser(other, "GET", "/metrics"),
      await server.admin("GET", "/metrics?prefix=t"),
    ];
    for (const { text } of responses)
      expect(namesIn(text)).toEqual(["mirrorfarm_control_plane_info"]);
  });

  test("the agent's probe exports the same series for its node", async () => {
    const metrics = agentMetrics({ clusterId: "prod", nodeId: "node1" }, async () => fullReport());
    const probe = await startProbe({
      host: "127.0.0.1",
      port: 0,
      answer: () => "ready",
      weight: () => null,
      metrics,
    });
    if (!probe.ok) throw new Error(probe.error);
    const { text } = await call("GET", `http://127.0.0.1:${probe.value.port}/metrics`);
    await probe.value.close();
    promtool(text, "check", "metrics");
    expect(text).toContain('state="PRIM"} 1');
    expect(scraped.split("\n")).toEqual(expect.arrayContaining(text.split("\n")));
  });

  test("the alert rules are valid and fire as specified", () => {
    promtool("", "check", "rules", RULES);
    promtool("", "test", "rules", join(import.meta.dirname, "prometheus-rule-tests.yml"));
  });

  test("the dashboard's queries parse, and they and the rules use only exported metrics", () => {
    const dashboard = readFileSync(join(SHIPPED, "grafana-dashboard.json"), "utf8");
    const rules = Dashboard.parse(JSON.parse(dashboard))
      .panels.flatMap(({ targets }) => targets)
      .map(({ expr }, index) => ({ record: `panel:${index}`, expr: expr.replace(/\$\w+/g, ".+") }));
    const file = join(server.folder, "dashboard.yml");
    writeFileSync(file, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
    promtool("", "check", "rules", file);
    expect(namesIn(scraped)).toEqual(
      expect.arrayContaining(namesIn(dashboard + readFileSync(RULES, "utf8"))),
    );
  });
});
