/**
 * Tests the registration of farm nodes in a target group, with the real reconciler and SDK against
 * an emulated AWS. A node is deregistered only because of its own report, never for being silent.
 */
import "@aws-sdk/client-elastic-load-balancing-v2";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { AwsCloud } from "../../../demo/cloud-emulator/aws/aws-cloud.ts";
import { AWS_STATE, REGION, TARGET_GROUP, VMS } from "../../../demo/cloud-emulator/aws/two-vms.ts";
import { CloudServer } from "../../../demo/cloud-emulator/core/cloud-server.ts";
import { MemoryFabric } from "../../../demo/cloud-emulator/core/fabric.ts";
import { SteppedTime } from "../../../demo/cloud-emulator/core/time.ts";
import { openDrivers } from "../../../functions/addresses/drivers/open-drivers.ts";
import { Reconciler } from "../../../functions/addresses/reconciler/reconciler.ts";
import type { ControlPlane } from "../../../functions/state/control-plane.ts";
import { memoryControlPlane } from "../../../functions/testing/memory-control-plane.ts";
import { moduleEntry, putClusterWith } from "../../../functions/testing/put-cluster.ts";
import { report as nodeReport } from "../../../functions/testing/test-report.ts";
import { processReport } from "../../../functions/witness/reports.ts";

process.env["AWS_ACCESS_KEY_ID"] ??= "AKIDEXAMPLE";
process.env["AWS_SECRET_ACCESS_KEY"] ??= "not-a-secret";

const CLUSTER = "prod";
const NODES = ["node1", "node2"] as const;
type Node = (typeof NODES)[number];
/** In emulated time. */
const WAIT_MS_MAX = 5 * 60_000;

let time: SteppedTime;
let fabric: MemoryFabric;
let cloud: AwsCloud;
let server: CloudServer;
let cp: ControlPlane;
let reconciler: Reconciler;

beforeEach(async () => {
  time = new SteppedTime(10);
  fabric = new MemoryFabric();
  cloud = new AwsCloud({
    time,
    fabric,
    region: REGION,
    state: AWS_STATE,
    readLagMs: 300,
    routingLagMs: 500,
    policy: null,
    passesProbe: () => true,
  });
  server = await CloudServer.start(cloud, time);
  cp = memoryControlPlane(time, time);
  const nodes = NODES.map((id) => ({ id, addresses: { default: `10.0.1.1${id.at(-1)}` } }));
  const addressSettings = {
    region: REGION,
    endpoint: server.endpoint,
    nodes: Object.fromEntries(NODES.map((node) => [node, { target: VMS[node] }])),
    modules: { web: { targetGroups: [TARGET_GROUP], switchBy: "register" } },
  };
  const request = { nodes, addressDriver: "aws-target-group", addressSettings };
  await putClusterWith(cp, CLUSTER, request, moduleEntry("web", "farm"));
  const arbiter = {
    vote: () => Promise.reject(new Error("no farm votes")),
    record: async () => null,
    remove: async () => undefined,
  };
  reconciler = new Reconciler({
    cp,
    arbiter,
    driverOf: openDrivers(cp, { proxy: null, scripts: new Map() }),
  });
});
afterEach(async () => {
  reconciler.close();
  cp.signals.close();
  cloud.stop();
  await server.stop();
  time.stop();
});

async function sendReport(node: Node, weight: number, state: ModuleReport["state"] = "UP") {
  const [template] = nodeReport(state).modules;
  if (template === undefined) throw new Error("no module");
  const farm = { weight, drain: null };
  const web: ModuleReport = { ...template, moduleId: "web", mode: "farm", quorum: null, farm };
  await processReport(cp, CLUSTER, node, { ...nodeReport(state), modules: [web] });
  reconciler.onReport(CLUSTER, node, web);
}
const reached = () =>
  fabric
    .reached(TARGET_GROUP)
    .map((machine) => NODES.find((node) => VMS[node] === machine) ?? machine)
    .toSorted();
async function until(condition: () => boolean): Promise<void> {
  const endMs = time.nowMs() + WAIT_MS_MAX;
  while (!condition()) {
    if (time.nowMs() > endMs) throw new Error(`clients reach ${reached().join()}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}
const removals = () =>
  server.calls.filter(({ operation }) => operation === "DeregisterTargets").length;

test("only serving nodes receive traffic", async () => {
  await sendReport("node1", 100);
  await sendReport("node2", 0);
  await until(() => reached().join() === "node1");
  await sendReport("node2", 100);
  await until(() => reached().join() === "node1,node2");
  expect(server.violations).toEqual([]);
});

test("neither a silent node nor the last reporting node is deregistered", async () => {
  await sendReport("node1", 100);
  await sendReport("node2", 100);
  await until(() => reached().join() === "node1,node2");
  const quietMs = time.nowMs() + 60_000;
  await until(() => time.nowMs() > quietMs);
  // Both nodes are silent now. node1 then reports that it has stopped.
  reconciler.request(CLUSTER, "web");
  await sendReport("node1", 0, "STOP");
  const laterMs = time.nowMs() + 30_000;
  await until(() => time.nowMs() > laterMs);
  expect([removals(), reached()]).toEqual([0, ["node1", "node2"]]);
});
