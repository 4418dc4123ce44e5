import { assert, expect, onTestFinished, test } from "vitest";
import { observe } from "#model/alerts/conditions.ts";
import { type Condition, decideAlerts } from "#model/alerts/decide-alerts.ts";
import { AGENT_CAPABILITIES } from "#model/contract/agent/capabilities.ts";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { Preflight } from "#model/contract/diagnostics/preflight.ts";
import { DEFAULT_TIMINGS } from "#model/contract/status/alerts.ts";
import { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { newProblem } from "#model/problems/problem.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";
import { TestServer } from "../../testing/test-server.ts";

/** Status and doctor after these reports of node1 and node2. The server's boot id is `server-boot`. */
async function statusAfter(reports: readonly (NodeReport | null)[], network = "10.0.0") {
  const nodes = [1, 2].map((n) => ({ id: `node${n}`, addresses: { default: `${network}.${n}` } }));
  const server = await TestServer.start({
    bootId: "server-boot",
    cluster: { id: "prod", nodes, addressDriver: "arp", timers: "default" },
  });
  onTestFinished(() => server.stop());
  await installMirror(server);
  for (const [index, body] of reports.entries()) {
    const node = await TestNode.enrolled(server, `node${index + 1}`);
    if (body !== null) expect((await node.report(body)).status).toBe(200);
  }
  const get = async (path: string): Promise<unknown> =>
    (await server.admin("GET", `/v1/clusters/prod${path}`)).json;
  return {
    module: ClusterSnapshot.parse(await get("")).modules[0] ?? assert.fail(),
    doctor: Preflight.parse(await get("/modules/shop/preflight")),
  };
}

test.each([
  ["fails for a node on the server's machine", "server-boot", "10.0.0", 1],
  ["passes for a node on another machine", "other-boot", "10.0.0", 0],
  ["passes for the playground's nodes", "server-boot", "127.0.2", 0],
])("doctor %s", async (_, bootId, network, count) => {
  const { module, doctor } = await statusAfter(
    [report("PRIM"), { ...report("SECOND"), bootId }],
    network,
  );
  const remedies = doctor.findings
    .filter(({ outcome }) => outcome === "red")
    .map(({ remedy }) => remedy);
  expect(remedies).toEqual(
    Array(count).fill(expect.stringMatching(/third machine.*mirrorfarm deploy/)),
  );
  expect(module.health).toBe("Protected");
});

const agentOf = (agentVersion: string) => ({
  agentVersion,
  capabilities: agentVersion === "0.6.0" ? [] : [...AGENT_CAPABILITIES],
});
const FORCE =
  "waiting for node1; if that node is permanently lost, force-primary promotes this copy";
const DATA_FROM = "if it is lost, name the good copy with `module start MODULE --data-from NODE`";

test.each([
  ["0.7.0", { why: "start with --data-from", choosesCopy: true }],
  ["0.6.0", { why: FORCE }],
  ["0.6.0", { why: DATA_FROM }],
])(
  "if both nodes report, missing heartbeats replace the reason of %s: %j",
  async (agentVersion, fields) => {
    const link = {
      peer: "node1",
      network: "default",
      up: false,
      lossRatio: 1,
      roundTripMs: null,
      lastHeardMs: null,
    };
    const seen = await statusAfter([
      report("ALONE"),
      { ...report("WAIT", fields), ...agentOf(agentVersion), links: [link] },
    ]);
    expect(seen.module.why).toMatch(/no heartbeats from node1.*UDP 7402/);
    expect(JSON.stringify(seen)).not.toMatch(/force-primary|data-from|module start/);
  },
);

test.each([
  ["directoryReplaced", "0.7.0"],
  ["directoryMissing: other files", "0.7.0"],
  ["directoryReplaced", "0.6.0"],
] as const)(
  "%s of %s advises a force only while the peer does not serve",
  async (key, agentVersion) => {
    const problem = newProblem(key, "wrong disk", { moduleId: "shop", nodeId: "node2" });
    const problems = [agentVersion === "0.6.0" ? { ...problem, choosesCopy: undefined } : problem];
    const own = { ...report("WAIT", { problems }), ...agentOf(agentVersion) };
    const advice = async (peer: "ALONE" | "WAIT"): Promise<string> =>
      JSON.stringify((await statusAfter([report(peer), own])).doctor);
    expect(await advice("ALONE")).not.toContain("force-primary");
    expect(await advice("WAIT")).toContain("force-primary");
  },
);

test("a primary that may be serving raises one critical alert as early as an outage", async () => {
  const { module } = await statusAfter([null, report("WAIT")]);
  expect(module).toMatchObject({ health: "Unknown", mayBeDown: true });
  const decide = (nowMs: number, conditions: readonly Condition[]) =>
    decideAlerts({
      conditions,
      observations: [observe(module, null)],
      incidents: [],
      timings: DEFAULT_TIMINGS,
      nowMs,
      newId: () => "alert",
    });
  const fired = decide(15_000, decide(0, []).conditions);
  expect(fired.alerts).toMatchObject([
    { kind: "down", severity: "critical", summary: "shop may be down" },
  ]);
  expect(decide(600_000, fired.conditions).alerts).toEqual([]);
});
