import { describe, expect, test } from "vitest";
import { fc } from "../testing/random-cases.ts";
import { decideVote } from "./decide-vote.ts";
import type { PairDecision } from "./pair.ts";
import type { WitnessRecord } from "./record.ts";
import { TIMER_PROFILES } from "./timers.ts";
import type { VoteRequest, WitnessSettings } from "./votes.ts";
import type { Watermark, Watermarks } from "./watermarks.ts";

const settings: WitnessSettings = {
  storeId: "s1",
  nodes: ["a", "b"],
  timers: { witnessLeaseMs: 6000, witnessMarginMs: 300 },
};
const inSyncRecord: WitnessRecord = {
  moduleId: "shop",
  storeId: "s1",
  version: 7,
  epoch: 3,
  historyId: "h1",
  primary: "a",
  inSync: ["a", "b"],
  grant: null,
  requests: [],
  isRecovering: false,
  reports: [],
};
const alone: WitnessRecord = { ...inSyncRecord, inSync: ["a"] };
const leased: WitnessRecord = {
  ...inSyncRecord,
  grant: { holder: "a", epoch: 3, expiresAtMs: 10_000 },
};
const head = {
  moduleId: "shop",
  storeId: "s1",
  version: 7,
  pairDecision: null as PairDecision | null,
} as const;
const promoteB = {
  ...head,
  kind: "promote",
  id: "b-1",
  nodeId: "b",
  fromEpoch: 3,
  toEpoch: 4,
  release: null,
  isLastResort: false,
} as const satisfies VoteRequest;
const shrinkA = {
  ...head,
  kind: "grant",
  id: "a-1",
  nodeId: "a",
  epoch: 3,
  inSync: ["a"],
} as const satisfies VoteRequest;
const release = { moduleId: "shop", epoch: 3, from: "a", to: "b", signature: "x" };
const firstA = {
  ...head,
  kind: "firstPrimary",
  id: "a-0",
  nodeId: "a",
  version: 0,
  toEpoch: 1,
  historyId: "h1",
  because: "person",
} as const satisfies VoteRequest;
const forceB = {
  ...head,
  kind: "force",
  id: "b-f",
  nodeId: "b",
  toEpoch: 4,
  historyId: "h2",
  by: "ann",
  reason: "a is gone",
} as const satisfies VoteRequest;

const decide = (record: WitnessRecord | null, request: VoteRequest, nowMs = 1000) =>
  decideVote(record, request, nowMs, settings);
const outcome = (record: WitnessRecord | null, request: VoteRequest, nowMs = 1000) => {
  const { answer } = decide(record, request, nowMs);
  return answer.kind === "refused" ? answer.refusal : answer.kind;
};

describe("promotion", () => {
  type Promotion = Extract<VoteRequest, { kind: "promote" }>;
  const withRelease = (part: Partial<typeof release>) => ({ release: { ...release, ...part } });

  test.each<[string, WitnessRecord | null, Partial<Promotion>, string]>([
    ["is granted to a member of the set if no lease exists", inSyncRecord, {}, "granted"],
    ["is granted during a lease after a release", leased, { release }, "granted"],
    ["ignores a release of an older epoch", leased, withRelease({ epoch: 2 }), "grantLive"],
    ["ignores a release by a non-primary", leased, withRelease({ from: "c" }), "grantLive"],
    ["ignores a release to another node", leased, withRelease({ to: "a" }), "grantLive"],
    ["is refused outside the in-sync set", alone, {}, "notInSync"],
    ["is refused without a record", null, { version: 0 }, "noRecord"],
  ])("%s", (_, record, change, expected) => {
    expect(outcome(record, { ...promoteB, ...change })).toBe(expected);
  });

  test.each([
    ["is refused during another node's lease", 9999, "grantLive"],
    ["is refused during the lease's margin", 10_299, "grantLive"],
    ["is granted after the lease and its margin", 10_300, "granted"],
  ])("%s", (_, nowMs, expected) => {
    expect(outcome(leased, promoteB, nowMs)).toBe(expected);
  });

  test.each<[string, Partial<Promotion>, string]>([
    ["from an older epoch", { fromEpoch: 2 }, "deposed"],
    ["from a newer epoch without a pair decision", { fromEpoch: 5 }, "witnessBehind"],
    ["for a used epoch", { toEpoch: 3 }, "invalid"],
    ["for an older record version", { version: 6 }, "versionMoved"],
    ["for another store", { storeId: "s0" }, "storeChanged"],
    ["without a store id", { storeId: null }, "storeChanged"],
    ["to an unknown node", { nodeId: "c" }, "invalid"],
  ])("is refused %s", (_, change, refusal) => {
    expect(outcome(inSyncRecord, { ...promoteB, ...change })).toBe(refusal);
  });

  test("records the new epoch, a set of one and a lease, and moves the address", () => {
    const { record, effects } = decide(inSyncRecord, promoteB);
    expect(record).toMatchObject({
      epoch: 4,
      primary: "b",
      inSync: ["b"],
      version: 8,
      grant: { holder: "b", epoch: 4, expiresAtMs: 7000 },
    });
    expect(effects).toContainEqual({ kind: "reconcile", epoch: 4, primary: "b" });
  });

  test("with a release the old primary stays in the set", () => {
    const { record } = decide(leased, { ...promoteB, release });
    expect(record?.inSync).toEqual(["a", "b"]);
  });
});

describe("the primary's requests", () => {
  const growA = { ...shrinkA, kind: "grow", inSync: ["a", "b"] } as const satisfies VoteRequest;
  test.each<[string, WitnessRecord, VoteRequest, string]>([
    ["a renewal may shrink the set", inSyncRecord, shrinkA, "granted"],
    ["a renewal cannot grow the set", alone, { ...shrinkA, inSync: ["a", "b"] }, "invalid"],
    ["a renewal must list the requester", inSyncRecord, { ...shrinkA, inSync: ["b"] }, "invalid"],
    [
      "only the primary may renew",
      inSyncRecord,
      { ...shrinkA, nodeId: "b", inSync: ["b"] },
      "notPrimary",
    ],
    [
      "a deposed primary cannot renew",
      { ...inSyncRecord, epoch: 4, primary: "b" },
      shrinkA,
      "deposed",
    ],
    ["a grow may add the peer", alone, growA, "granted"],
    ["a grow cannot drop a node", inSyncRecord, { ...growA, inSync: ["a"] }, "invalid"],
    ["a grow cannot add an unknown node", alone, { ...growA, inSync: ["a", "c"] }, "invalid"],
    ["only the primary may grow the set", alone, { ...growA, nodeId: "b" }, "notPrimary"],
  ])("%s", (_, record, request, expected) => {
    expect(outcome(record, request)).toBe(expected);
  });

  test("a grow drops the lease in the same write", () => {
    const granted = { ...alone, grant: leased.grant };
    expect(decide(granted, growA).record).toMatchObject({ grant: null, inSync: ["a", "b"] });
  });
});

describe("late, lost and duplicated requests", () => {
  test("a repeat of a granted request is granted again and changes nothing", () => {
    const first = decide(inSyncRecord, promoteB);
    const again = decide(first.record, promoteB, 3000);
    expect(again.answer.kind).toBe("granted");
    expect(again.record).toBe(first.record);
    expect(again.effects).toEqual([]);
  });

  test("a granted request voids earlier requests, even if it changes nothing", () => {
    const grow = { ...shrinkA, id: "a-9", kind: "grow", inSync: ["a", "b"] } as const;
    const confirmed = decide(alone, shrinkA).record;
    expect(outcome(confirmed, grow)).toBe("versionMoved");
  });

  test("a request refused for a lease is still refused after the lease has expired", () => {
    const refused = decide(leased, promoteB, 1000);
    expect(refused.record?.version).toBe(8);
    expect(outcome(refused.record, promoteB, 60_000)).toBe("versionMoved");
  });

  test("of a shrink and a promotion for the same version, exactly one is granted", async () => {
    await fc.assert(
      fc.property(fc.constantFrom(...permutations), (order) => {
        let record: WitnessRecord | null = inSyncRecord;
        const grantedKinds: string[] = [];
        for (const request of order) {
          const d = decide(record, request);
          if (d.answer.kind === "granted") grantedKinds.push(request.kind);
          record = d.record;
        }
        expect(new Set(grantedKinds).size).toBe(1);
      }),
    );
  });
  const permutations: readonly (readonly VoteRequest[])[] = [
    [promoteB, shrinkA, promoteB],
    [shrinkA, promoteB, shrinkA],
    [promoteB, promoteB, shrinkA],
  ];
});

describe("first start", () => {
  test("creates the record, once", () => {
    const { record, answer } = decide(null, firstA);
    expect(answer.kind).toBe("granted");
    expect(record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a"], version: 1 });
    expect(outcome(record, { ...firstA, id: "b-0", nodeId: "b" })).toBe("versionMoved");
    expect(outcome(record, { ...firstA, id: "b-1", nodeId: "b", version: 1 })).toBe("recordExists");
  });
});

describe("a pair decision", () => {
  const decision: PairDecision = {
    terms: { moduleId: "shop", epoch: 6, primary: "b", inSync: ["a", "b"], historyId: "h1" },
    signatures: [
      { nodeId: "a", signature: "x" },
      { nodeId: "b", signature: "y" },
    ],
  };
  const adopt = { ...head, kind: "adopt", id: "b-2", nodeId: "b", pairDecision: decision } as const;

  test("is adopted before the request that carries it is decided", () => {
    const request = { ...promoteB, nodeId: "a", fromEpoch: 6, toEpoch: 7, pairDecision: decision };
    expect(decide(inSyncRecord, request).record).toMatchObject({ epoch: 7, primary: "a" });
  });
  test("drops a lease of the older epoch", () => {
    expect(decide(leased, adopt).record).toMatchObject({ epoch: 6, primary: "b", grant: null });
  });
  test("is ignored when the record has moved past it", () => {
    const later = { ...inSyncRecord, epoch: 9 };
    expect(decide(later, adopt).record).toMatchObject({ epoch: 9, primary: "a" });
  });
});

describe("a witness that lost its store", () => {
  const stateOf = (part: object) => ({
    epoch: 3,
    historyId: "h1",
    primary: "a",
    inSync: ["a", "b"],
    outdated: false,
    asked: 3,
    ...part,
  });
  const reportOf = (nodeId: string, version: number, part: object = {}): VoteRequest => ({
    ...head,
    kind: "report",
    id: `${nodeId}-r${version}`,
    nodeId,
    version,
    disk: stateOf(part),
  });
  const rebuilt = (a: object, b: object) => {
    const one = decide(null, reportOf("a", 0, a)).record;
    return decide(one, reportOf("b", one?.version ?? 0, b)).record;
  };

  test("promotes no node until every data node has reported", () => {
    const one = decide(null, reportOf("b", 0)).record;
    expect(one?.isRecovering).toBe(true);
    expect(outcome(one, { ...promoteB, version: 1 })).toBe("recovering");
    expect(outcome(one, { ...firstA, version: 1 })).toBe("recovering");
  });
  test("rebuilds from the highest epoch, and assumes that its primary may hold a lease", () => {
    expect(rebuilt({}, {})).toMatchObject({
      epoch: 3,
      primary: "a",
      inSync: ["a", "b"],
      isRecovering: false,
      grant: { holder: "a" },
    });
  });
  test.each<[string, object, object, readonly string[]]>([
    ["the primary's own set counts", { inSync: ["a"] }, {}, ["a"]],
    ["an outdated node is excluded", {}, { outdated: true }, ["a"]],
    ["a node of an older epoch is excluded", {}, { epoch: 2 }, ["a"]],
    ["if the primary lost its state, the peer is excluded", { epoch: 0 }, {}, ["a"]],
  ])("%s", (_, a, b, expected) => {
    expect(rebuilt(a, b)?.inSync).toEqual(expected);
  });
  test("with two histories in one epoch, recovery needs a force", () => {
    const record = rebuilt({}, { historyId: "h2" });
    expect(record?.isRecovering).toBe(true);
    const force = { ...forceB, version: record?.version ?? 0, historyId: "h3" };
    expect(decide(record, force).record).toMatchObject({ primary: "b", isRecovering: false });
  });
  test("a backup is recognised by its store id, and the nodes' epoch wins", () => {
    const backup = { ...inSyncRecord, storeId: "s0", epoch: 1, version: 40 };
    expect(outcome(backup, { ...promoteB, version: 40 })).toBe("recovering");
    const one = decide(backup, reportOf("a", 40)).record;
    const two = decide(one, reportOf("b", 41)).record;
    expect(two).toMatchObject({ epoch: 3, storeId: "s1", isRecovering: false });
  });
  test("the end of a recovery checks the address, even if the primary is the same", () => {
    const one = decide({ ...inSyncRecord, storeId: "s0", version: 40 }, reportOf("a", 40));
    expect(one.effects).toEqual([]);
    const two = decide(one.record, reportOf("b", 41));
    expect(two.effects).toEqual([{ kind: "reconcile", epoch: 3, primary: "a" }]);
  });
});

describe("force", () => {
  test("makes an outdated node primary of a new history, and logs a critical event", () => {
    const { record, effects } = decide(alone, forceB);
    expect(record).toMatchObject({ epoch: 4, primary: "b", historyId: "h2", inSync: ["b"] });
    expect(effects).toContainEqual(expect.objectContaining({ severity: "critical" }));
  });
  test("is refused during another node's lease, or for a used epoch", () => {
    expect(outcome(leased, forceB)).toBe("grantLive");
    expect(outcome(alone, { ...forceB, toEpoch: 3 })).toBe("deposed");
  });
});

describe("a change of the timer profile", () => {
  const tolerant = { ...settings, timers: TIMER_PROFILES.tolerant };

  test("does not lengthen the lease of a repeated request", () => {
    const { record } = decide(inSyncRecord, shrinkA);
    expect(decideVote(record, shrinkA, 2000, tolerant).answer).toMatchObject({ leaseMs: 6000 });
  });

  test("does not shorten a lease that its holder may still count on", () => {
    const { record, answer } = decideVote(inSyncRecord, shrinkA, 1000, tolerant);
    expect(answer).toMatchObject({ leaseMs: tolerant.timers.witnessLeaseMs });
    const renewed = decide(record, { ...shrinkA, id: "a-2", version: 8 }, 2000);
    expect(renewed.answer).toMatchObject({ kind: "granted", leaseMs: 6000 });
    expect(renewed.record?.grant?.expiresAtMs).toBe(record?.grant?.expiresAtMs);
  });
});

describe("watermarks", () => {
  const both = (mark: Watermark, historyId = "h1"): Watermarks => ({
    historyId,
    nodes: ["a", "b"].map((nodeId) => ({ nodeId, mark })),
  });
  const marked: WitnessRecord = { ...inSyncRecord, watermarks: both([3, 5]) };
  const afterRead = (watermarks: Watermarks) =>
    decide(marked, { ...head, kind: "read", id: "a-2", nodeId: "a", watermarks }).record;

  test("a read records higher watermarks of the same history, and keeps the version", () => {
    expect(afterRead(both([3, 6]))).toEqual({ ...marked, watermarks: both([3, 6]) });
    expect(afterRead(both([3, 4]))).toBe(marked);
    expect(afterRead(both([3, 6], "h2"))).toBe(marked);
  });

  test.each<[Watermark | undefined, string, string]>([
    [[3, 4], "notInSync", "versionMoved"],
    [[2, 9], "notInSync", "versionMoved"],
    [[3, 5], "granted", "granted"],
    [undefined, "granted", "granted"],
  ])("a node at %j: promotion %s, dropping its peer %s", (reached, promotion, shrink) => {
    expect(outcome(marked, { ...promoteB, reached })).toBe(promotion);
    expect(outcome(marked, { ...shrinkA, reached })).toBe(shrink);
  });
});
