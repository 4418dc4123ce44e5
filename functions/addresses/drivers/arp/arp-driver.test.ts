import { describe, expect, test } from "vitest";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { CALL, DESIRED, OBSERVED } from "../../../testing/driver-call.ts";
import { memoryControlPlane } from "../../../testing/memory-control-plane.ts";
import { report } from "../../../testing/test-report.ts";
import { arpDriver } from "./arp-driver.ts";

const NOW_MS = 1_800_000_000_000;
const desired = { ...DESIRED, nodeAddress: "10.0.0.2" };

interface NodeFixture extends Partial<Pick<ModuleReport, "state" | "readiness">> {
  readonly hasVip: boolean;
  readonly epoch: number;
  readonly receivedAgoMs?: number;
  readonly sinceAgoMs?: number;
  readonly fenced?: boolean;
  /** Adds a second virtual IP on another interface, either present or missing. */
  readonly hasSecond?: boolean;
}

const HOLDING = { hasVip: true, epoch: 2 };
const LACKING = { hasVip: false, epoch: 2 };
const BOTH_HOLDING = { node1: { ...HOLDING, epoch: 1 }, node2: HOLDING };

async function open(nodes: Readonly<Record<string, NodeFixture>>) {
  const cp = memoryControlPlane({ nowMs: () => NOW_MS });
  for (const [nodeId, node] of Object.entries(nodes)) {
    const { events, ...nodeReport } = report(node.state ?? "ALONE");
    const [module] = nodeReport.modules;
    if (module === undefined || module.quorum === null) throw new Error("no module");
    const quorum = { ...module.quorum, epoch: node.epoch, fenced: node.fenced ?? false };
    const first = {
      address: "10.0.0.50",
      interface: "eth0",
      present: node.hasVip,
      epoch: node.epoch,
    };
    const second = { ...first, address: "fd00::50", interface: "eth1" };
    const { hasSecond } = node;
    const vips = hasSecond === undefined ? [first] : [first, { ...second, present: hasSecond }];
    const sinceMs = NOW_MS - (node.sinceAgoMs ?? 60_000);
    const readiness = node.readiness ?? "Ready";
    const modules = [{ ...module, quorum, vips, sinceMs, readiness }];
    const receivedAtMs = NOW_MS - (node.receivedAgoMs ?? 100);
    const clock = { receivedAtMs, offsetMs: 0, errorMs: 5, silenceTold: false };
    await cp.reports.write("prod", nodeId, 0, { report: { ...nodeReport, modules }, ...clock });
  }
  return { cp, driver: arpDriver(cp) };
}
const observe = async (nodes: Readonly<Record<string, NodeFixture>>) =>
  (await (await open(nodes)).driver.observe(desired, CALL)).kind;

describe("the arp driver", () => {
  test.each<[string, Readonly<Record<string, NodeFixture>>, string]>([
    ["the primary has the virtual IP", { node2: HOLDING }, "agrees"],
    ["the primary lacks the virtual IP", { node2: LACKING }, "differs"],
    ["the primary is silent", { node2: { ...HOLDING, receivedAgoMs: 60_000 } }, "unknown"],
    ["the primary never reported", {}, "unknown"],
    ["the primary is in an older epoch", { node2: { ...LACKING, epoch: 1 } }, "unknown"],
    ["the primary is starting", { node2: { ...LACKING, readiness: "Transient" } }, "unknown"],
    ["the primary is fenced", { node2: { ...LACKING, fenced: true } }, "unknown"],
    ["the old primary still has the virtual IP", BOTH_HOLDING, "differs"],
    [
      "the old primary had the virtual IP in its last report before the failover",
      {
        node1: { hasVip: true, epoch: 1, receivedAgoMs: 4_000 },
        node2: { hasVip: true, epoch: 2, sinceAgoMs: 2_500 },
      },
      "agrees",
    ],
  ])("observes the expected state when %s", async (_name, nodes, expected) => {
    expect(await observe(nodes)).toBe(expected);
  });

  test("sends one withdraw request, with the epoch, to a secondary that holds the virtual IP", async () => {
    const { cp, driver } = await open(BOTH_HOLDING);
    await driver.step(desired, CALL, OBSERVED);
    await driver.step(desired, CALL, OBSERVED);
    const operations = await cp.operations.list("prod");
    expect(operations).toHaveLength(1);
    expect(operations[0]?.value.operation).toMatchObject({
      kind: "withdraw-address",
      epoch: 2,
      steps: [{ nodeId: "node1" }],
    });
  });

  test("reports each virtual IP separately when a module has several", async () => {
    const { driver } = await open({ node2: { ...HOLDING, hasSecond: false } });
    const observed = await driver.observe(desired, CALL);
    expect(observed).toMatchObject({ kind: "differs", text: "node2 lacks fd00::50 on eth1" });
    expect(observed.objects?.map(({ id, state }) => `${id} ${state}`)).toEqual([
      "10.0.0.50 on eth0 agrees",
      "fd00::50 on eth1 differs",
    ]);
  });

  test("asks the primary to announce a missing virtual IP", async () => {
    const { cp, driver } = await open({ node2: LACKING });
    await driver.step(desired, CALL, OBSERVED);
    const [created] = await cp.operations.list("prod");
    expect(created?.value.operation).toMatchObject({
      kind: "announce-address",
      steps: [{ nodeId: "node2" }],
    });
  });
});
