import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { NodeCommands } from "#model/contract/agent/commands.ts";
import { type Recording, recording } from "#model/units/plan/testing/recordings.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";

const server = await serverForFile();
const nodes = [await TestNode.enrolled(server, "node1"), await TestNode.enrolled(server, "node2")];

/** Requests a plan while each node gives its answers in turn. Null: the agent lacks the question. */
async function plan(
  request: object,
  answers: readonly (readonly unknown[])[],
  extra: object = {},
): Promise<unknown> {
  for (const node of nodes)
    await node.call("POST", "/v1/nodes/self/report", { ...report("STOP"), ...extra });
  const response = server.admin("POST", "/v1/clusters/prod/protection-plan", request);
  const serve = async (node: TestNode, index: number): Promise<void> => {
    for (const answer of answers[index] ?? []) {
      const polled = await node.call("GET", "/v1/nodes/self/commands?waitMs=20000&queries=1");
      await node.call("POST", "/v1/nodes/self/answers", {
        id: NodeCommands.parse(polled.json).queries?.[0]?.id,
        outcome: answer === null ? "unsupported" : "answered",
        content: gzipSync(JSON.stringify(answer)).toString("base64"),
      });
    }
  };
  await Promise.all(nodes.map(serve));
  return (await response).json;
}

const fromNode1 = ({ inspection, primary, standby }: Recording) => [
  [inspection, primary],
  [standby],
];

test("the node that runs the units becomes the primary", async () => {
  const { units, inspection, primary, standby } = recording("mosquitto");
  const stopped = {
    ...inspection,
    units: inspection.units.map((unit) => ({ ...unit, isRunning: false })),
  };
  expect(
    await plan({ units, vip: "10.0.0.50" }, [
      [stopped, standby],
      [inspection, primary],
    ]),
  ).toMatchObject({ name: "mosquitto", primary: "node2", template: "mirror", blockers: [] });
});

test("on cloud VMs, only a plan with an ARP address is blocked", async () => {
  const recorded = recording("mosquitto");
  const request = { units: recorded.units, dataFrom: "node1" };
  const onAws = { machine: { cloud: "aws", id: "i-1" } };
  expect(await plan({ ...request, vip: "10.0.0.50" }, fromNode1(recorded), onAws)).toMatchObject({
    blockers: [{ code: "arp-in-cloud" }],
  });
  expect(await plan(request, fromNode1(recorded), onAws)).toMatchObject({ blockers: [] });
});

test("units that run on both nodes block the plan", async () => {
  const { units, inspection, primary, standby } = recording("mosquitto");
  expect(
    await plan({ units }, [
      [inspection, primary],
      [inspection, standby],
    ]),
  ).toMatchObject({ blockers: [{ code: "runs-on-both" }] });
});

test("a ready template is used with its own paths, unless the request declines it", async () => {
  const recorded = recording("postgresql");
  const request = { units: recorded.units, dataFrom: "node1" };
  expect(await plan(request, fromNode1(recorded))).toMatchObject({
    template: "postgresql",
    values: { service: "postgresql@15-main", listen: "*" },
    paths: [{ path: "/var/lib/postgresql/15/main" }, { path: "/etc/postgresql/15/main" }],
    blockers: [],
    warnings: [],
  });
  expect(await plan({ ...request, generic: true }, fromNode1(recorded))).toMatchObject({
    template: "mirror",
  });
});

test("an invalid module blocks the plan", async () => {
  const request = { units: ["mosquitto"], dataFrom: "node1", vip: "10.0.0.500" };
  expect(await plan(request, fromNode1(recording("mosquitto")))).toMatchObject({
    blockers: [{ code: "module-invalid" }],
  });
});

test("an older agent is told to upgrade", async () => {
  expect(await plan({ units: ["app"], dataFrom: "node1" }, [[null]])).toMatchObject({
    message: "the agent of node1 is too old to inspect services",
    remedy: "upgrade Mirrorfarm on both nodes first",
  });
});
