/** Tests the control plane's functions in two AWS Regions, which race on one strongly consistent table. */
import { DynamoDBClient } from "@aws-sdk/client-dynamodb";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { ReplicatedTable } from "../../../../demo/cloud-emulator/testing/aws/dynamodb/replicated-table.ts";
import { FifoMessages } from "../../../../demo/cloud-emulator/testing/aws/sqs/fifo-messages.ts";
import {
  type AddressDriver,
  CALL_MS_MAX,
} from "../../../../functions/addresses/reconciler/address-driver.ts";
import { reconcileOnce } from "../../../../functions/addresses/reconciler/single-pass.ts";
import { type CloudDeps, openDepsOver } from "../../../../functions/hosts/lambda/open-deps.ts";
import {
  registerSecondRegion,
  secondRegionFinder,
} from "../../../../functions/hosts/lambda/second-region.ts";
import { StoreError } from "../../../../functions/state/ports.ts";
import { fastRetries } from "../../../../functions/state/stores/dynamodb/client-settings.ts";
import { Table } from "../../../../functions/state/stores/dynamodb/table.ts";
import { TestMirror } from "../../../../functions/testing/test-mirror.ts";
import { report } from "../../../../functions/testing/test-report.ts";
import { processReport } from "../../../../functions/witness/reports.ts";

type Region = CloudDeps & {
  readonly region: string;
  readonly table: Table;
  readonly nonceTable: Table;
};
const SECOND = "eu-west-2";
const VOTE_URL = "https://second.example/";
const SHOP = { clusterId: "prod", moduleId: "shop" };
let replicated: ReplicatedTable;
let first: Region;
let second: Region;

async function openRegion(region: string): Promise<Region> {
  const environment = await replicated.addRegion(region);
  const client = new DynamoDBClient({
    ...fastRetries(),
    region,
    endpoint: String(environment["AWS_ENDPOINT_URL_DYNAMODB"]),
    credentials: { accessKeyId: "test", secretAccessKey: "test" },
  });
  const open = (name: string): Table => new Table({ client, name, requestMs: 30_000 });
  const table = open(replicated.name);
  const deps = await openDepsOver({
    table,
    tableId: "id",
    queue: new FifoMessages(Date.now),
    secondRegion: SECOND,
  });
  return {
    ...deps,
    region,
    table,
    nonceTable: open(String(environment["MIRRORFARM_NONCE_TABLE"])),
  };
}

beforeAll(async () => {
  replicated = await ReplicatedTable.start(console.error);
  first = await openRegion("eu-west-1");
  second = await openRegion(SECOND);
  await new TestMirror(first.cp).install();
});
afterAll(() => replicated.stop());

/** A conflict can outlast the SDK's attempts. The node then sends its request again. */
const withRetries = <T>(send: () => Promise<T>, attempts = 10): Promise<T> =>
  send().catch((thrown: unknown) => {
    if (!(thrown instanceof StoreError) || attempts === 0) throw thrown;
    return withRetries(send, attempts - 1);
  });

async function force(
  { arbiter, cp }: Region,
  nodeId: string,
  version: number,
  moduleId = "shop",
): Promise<string> {
  const voter = { nodeId, moduleId };
  const result = await withRetries(() =>
    arbiter.vote(
      { ...voter, clusterId: "prod", nodes: ["node1", "node2"], timers: TIMER_PROFILES.default },
      {
        ...voter,
        kind: "force",
        id: `vote-${version}`,
        storeId: cp.storeId,
        version,
        pairDecision: null,
        toEpoch: version + 1,
        historyId: "h",
        by: "ann",
        reason: "test",
      },
    ),
  );
  return result.ok ? result.value.kind : result.error.code;
}

test("if two nodes request an epoch from different Regions at once, one is granted", async () => {
  for (let round = 0; round < 20 && replicated.conflicts < 3; round += 1) {
    const results = await Promise.all([
      force(first, "node1", 0, `m${round}`),
      force(second, "node2", 0, `m${round}`),
    ]);
    expect(results.sort()).toEqual(["granted", "refused"]);
  }
  expect(replicated.conflicts).toBeGreaterThan(0);
});

test("a vote that is sent to both Regions is granted by both, and recorded once", async () => {
  expect(await Promise.all([force(first, "node1", 0), force(second, "node1", 0)])).toEqual([
    "granted",
    "granted",
  ]);
  expect(await second.arbiter.record("prod", "shop")).toMatchObject({ version: 1 });
});

const send = ({ cp }: Region, changes: Partial<NodeReport>): ReturnType<typeof processReport> =>
  withRetries(() => processReport(cp, "prod", "node1", { ...report("PRIM"), ...changes }));

test("the second Region is announced only for its own, strongly consistent table", async () => {
  const { records, clock } = second.cp;
  await expect(registerSecondRegion(second.nonceTable, records, SECOND, VOTE_URL)).rejects.toThrow(
    "not strongly consistent",
  );
  expect(await send(first, {})).toMatchObject({
    value: { answer: { secondRegionUrl: undefined } },
  });
  await registerSecondRegion(second.table, records, SECOND, VOTE_URL);
  expect(await send(first, {})).toMatchObject({ value: { answer: { secondRegionUrl: VOTE_URL } } });
  expect(
    await secondRegionFinder({ ...records, storeId: "restored" }, clock, SECOND)(),
  ).toBeUndefined();
});

test("the newest report is kept, in whichever order the Regions store them", async () => {
  await Promise.all([send(first, { sequence: 1 }), send(second, { sequence: 2 })]);
  expect(await send(first, { sequence: 0 })).toMatchObject({ value: { isRepeated: true } });
  expect((await first.cp.reports.read("prod", "node1"))?.value.report.sequence).toBe(2);
  expect(await send(first, { sequence: 0, instanceId: "restarted" })).toMatchObject({
    value: { isRepeated: false },
  });
});

test("an event that reaches both Regions is logged once", async () => {
  const events: NodeReport["events"] = [
    { id: "e1", atMs: 1, kind: "decided", severity: "S", text: "twice" },
  ];
  await Promise.all([first, second].map((region) => send(region, { sequence: 5, events })));
  const logged = await first.cp.events.after("prod", 0, 100);
  expect(logged.filter(({ text }) => text === "twice")).toHaveLength(1);
});

class FakeDriver implements AddressDriver {
  readonly kind = "fake";
  isMoved = false;
  readonly observe = vi.fn<AddressDriver["observe"]>(async () => ({
    kind: this.isMoved ? "agrees" : "differs",
    address: null,
    text: "observed",
  }));
  readonly step = vi.fn<AddressDriver["step"]>(async () => {
    this.isMoved = true;
    return { kind: "done", text: "moved" };
  });

  pass(region: Region, nowMs = 0): ReturnType<typeof reconcileOnce> {
    // The clock is frozen, so no call times out on a busy machine.
    const timers = { after: () => ({ cancel: () => undefined }) };
    const cp = { ...region.cp, timers, clock: { nowMs: () => nowMs } };
    return reconcileOnce({ ...region, cp, driverOf: () => this }, SHOP, 0);
  }
}

test("a mover discards its observation if the other Region has moved the address since", async () => {
  const cloud = new FakeDriver();
  cloud.observe.mockImplementationOnce(async () => {
    await cloud.pass(second);
    return { kind: "differs", address: null, text: "obsolete" };
  });
  await cloud.pass(first);
  expect(cloud.step).toHaveBeenCalledTimes(1);
  expect((await first.cp.addresses.read("prod", "shop"))?.value.state).toBe("confirmed");
});

test("if the cloud refuses one Region's move, the other Region may retry at once", async () => {
  const cloud = new FakeDriver();
  cloud.step.mockResolvedValueOnce({ kind: "retry", text: "unreachable" });
  await cloud.pass(first);
  await cloud.pass(second);
  expect(cloud.isMoved).toBe(true);
});

test.each(["the lease's end", "a new epoch"])(
  "a move without a response blocks the other Region until %s",
  async (end) => {
    const cloud = new FakeDriver();
    cloud.step.mockResolvedValueOnce({ kind: "unknown", text: "no response" });
    await cloud.pass(first);
    expect((await cloud.pass(second)).retryMs).not.toBeNull();
    expect(cloud.isMoved).toBe(false);
    if (end === "a new epoch") await force(second, "node1", 1);
    await cloud.pass(second, end === "a new epoch" ? 0 : CALL_MS_MAX);
    expect(cloud.isMoved).toBe(true);
  },
);
