import { generateKeyPairSync, sign } from "node:crypto";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { decideVote } from "#model/quorum/decide-vote.ts";
import { releaseText } from "#model/quorum/pair.ts";
import type { VoteAnswer, VoteRequest } from "#model/quorum/votes.ts";
import { folderForFile } from "../../../test/setup/temporary-folder.ts";
import { isSignedBy } from "../../access/nodes/node-signature.ts";
import { ClusterEvents } from "../../state/event-log.ts";
import type { EventLog, RecordStore } from "../../state/ports.ts";
import { Signals } from "../../state/signals.ts";
import { Database } from "../../state/stores/sqlite/database.ts";
import { sqliteEventLog, sqliteRecordStore } from "../../state/stores/sqlite/sqlite-store.ts";
import { memoryEventLog, memoryRecordStore } from "../../state/stores/testing/memory-store.ts";
import { systemTimers } from "../../state/system-ports.ts";
import { openArbiter, type VoteContext } from "./step.ts";

const folder = folderForFile("arbiter-");
const databases: Database[] = [];
afterAll(() => {
  for (const database of databases) database.close();
});

const nodeKeys = new Map(
  ["node1", "node2"].map((id) => [id, generateKeyPairSync("ec", { namedCurve: "P-256" })]),
);
const publicKey = (nodeId: string): string | null =>
  nodeKeys.get(nodeId)?.publicKey.export({ format: "der", type: "spki" }).toString("base64") ??
  null;

function open(kind: string) {
  let records: RecordStore = memoryRecordStore("store-1");
  let log: EventLog = memoryEventLog(1000);
  if (kind === "sqlite") {
    const database = new Database(join(folder, `${databases.length}.db`), "store-1");
    databases.push(database);
    records = sqliteRecordStore(database);
    log = sqliteEventLog(database, 1000);
  }
  const clock = { nowMs: () => 1_800_000_000_000 };
  const events = new ClusterEvents(log, new Signals(systemTimers), clock);
  const reconciled: string[] = [];
  const arbiter = openArbiter({
    isSignedBy,
    records,
    clock,
    events,
    logger: { log: () => {} },
    decide: decideVote,
    findKey: async (_cluster, nodeId) => publicKey(nodeId),
    reconcile: (clusterId, moduleId) => {
      reconciled.push(`${clusterId}/${moduleId}`);
    },
  });
  const voteFirst = (nodeId = "node1", id = "vote-1") =>
    arbiter.vote(contextOf(nodeId), firstPrimaryVote(nodeId, id));
  return { arbiter, events, reconciled, voteFirst };
}

const contextOf = (nodeId: string): VoteContext => ({
  clusterId: "prod",
  moduleId: "shop",
  nodeId,
  nodes: ["node1", "node2"],
  timers: { witnessLeaseMs: 6000, witnessMarginMs: 300 },
});
const voteFields = (nodeId: string, id: string, version: number) => ({
  id,
  nodeId,
  moduleId: "shop",
  storeId: "store-1",
  version,
  pairDecision: null,
});
const firstPrimaryVote = (nodeId: string, id: string): VoteRequest => ({
  ...voteFields(nodeId, id, 0),
  kind: "firstPrimary",
  toEpoch: 1,
  historyId: `history-${nodeId}`,
  because: "person",
});
const granted = (response: VoteAnswer | undefined) => response?.kind === "granted";

describe.each(["memory", "sqlite"])("votes over %s", (kind) => {
  test("exactly one of a thousand concurrent requests is granted", async () => {
    const { arbiter, voteFirst } = open(kind);
    const responses = await Promise.all(
      Array.from({ length: 1000 }, (_, i) =>
        voteFirst(i % 2 === 0 ? "node1" : "node2", `vote-${i}`),
      ),
    );
    const answered = responses.flatMap((response) => (response.ok ? [response.value] : []));
    expect(answered.filter(granted)).toHaveLength(1);
    expect(answered).toHaveLength(1000);
    const record = await arbiter.record("prod", "shop");
    expect(record?.epoch).toBe(1);
    const winner = answered.find(granted);
    expect(record?.primary).toBe(winner?.record?.primary);
  });

  test("a repeat of a granted request is granted again and changes nothing", async () => {
    const { arbiter, events, voteFirst } = open(kind);
    const grant = { ok: true, value: { kind: "granted" } };
    expect(await voteFirst()).toMatchObject(grant);
    const before = await arbiter.record("prod", "shop");
    expect(await voteFirst()).toMatchObject(grant);
    expect(await arbiter.record("prod", "shop")).toEqual(before);
    const logged = await events.after("prod", 0, 100);
    expect(logged.filter((event) => event.kind === "epochChanged")).toHaveLength(1);
  });
});

describe("the arbiter", () => {
  test("requests reconciliation and logs the epoch change after storing a vote", async () => {
    const { events, reconciled, voteFirst } = open("memory");
    await voteFirst();
    expect(reconciled).toEqual(["prod/shop"]);
    const logged = await events.after("prod", 0, 100);
    expect(logged.find((event) => event.kind === "epochChanged")?.data).toMatchObject({
      epochBefore: 0,
      epoch: 1,
      fromNode: null,
      toNode: "node1",
    });
  });

  test("rejects a vote for another node or module", async () => {
    const { arbiter } = open("memory");
    const forged = await arbiter.vote(contextOf("node2"), firstPrimaryVote("node1", "vote-1"));
    expect(forged.ok ? "" : forged.error.code).toBe("forbidden");
    const elsewhere = { ...firstPrimaryVote("node1", "vote-1"), moduleId: "other" };
    const other = await arbiter.vote(contextOf("node1"), elsewhere);
    expect(other.ok ? "" : other.error.code).toBe("forbidden");
    expect(await arbiter.record("prod", "shop")).toBeNull();
  });

  test("accepts a release only if the primary signed it", async () => {
    const { arbiter, voteFirst } = open("memory");
    await voteFirst();
    const terms = { moduleId: "shop", epoch: 1, from: "node1", to: "node2" };
    const signedBy = (nodeId: string) => {
      const key = nodeKeys.get(nodeId)?.privateKey;
      if (key === undefined) throw new Error("no key");
      const text = Buffer.from(releaseText(terms));
      const signature = sign("sha256", text, { key, dsaEncoding: "ieee-p1363" });
      return { ...terms, signature: signature.toString("base64url") };
    };
    const promote = (id: string, signer: string): VoteRequest => ({
      ...voteFields("node2", id, 1),
      kind: "promote",
      fromEpoch: 1,
      toEpoch: 2,
      release: signedBy(signer),
      isLastResort: false,
    });
    const forged = await arbiter.vote(contextOf("node2"), promote("vote-2", "node2"));
    expect(forged.ok ? "" : forged.error.code).toBe("badSignature");
    const genuine = await arbiter.vote(contextOf("node2"), promote("vote-3", "node1"));
    expect(genuine.ok).toBe(true);
  });

  test("rejects a pair decision unless both of the module's nodes signed it", async () => {
    const { arbiter } = open("memory");
    const signature = "A".repeat(86);
    const terms = {
      moduleId: "shop",
      epoch: 5,
      primary: "node1",
      inSync: ["node1"],
      historyId: "h",
    };
    for (const signers of [["node1", "node1"], ["node1", "node3"], ["node1"]]) {
      const signatures = signers.map((nodeId) => ({ nodeId, signature }));
      const pairDecision = { terms, signatures };
      const request: VoteRequest = { ...voteFields("node1", "v", 0), kind: "adopt", pairDecision };
      const response = await arbiter.vote(contextOf("node1"), request);
      expect(response.ok ? "" : response.error.code).toBe("badSignature");
    }
  });
});
