import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decideVote } from "#model/quorum/decide-vote.ts";
import { type DurableState, freshDurableState } from "#model/quorum/durable-state.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { freshRecord } from "#model/quorum/recover-record.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { host } from "../../platform/host.ts";
import { excludePeer, recordedPrimary, type Witness } from "./last-primary.ts";

const STOPPED = { epoch: 2, historyId: "h", primary: "a", inSync: ["a", "b"] };
const SETTINGS = { storeId: "store", nodes: ["a", "b"], timers: TIMER_PROFILES.default };
const UNREACHABLE: Witness = {
  ask: async () => ({ kind: "unknown", detail: "down", needsOperator: false, isRejected: false }),
};

function witnessWith(changes: Partial<WitnessRecord>, afterAnswer: Partial<WitnessRecord> = {}) {
  const witness = {
    record: { ...freshRecord("shop", "store"), ...STOPPED, ...changes },
    async ask(request: Parameters<Witness["ask"]>[0]) {
      const { record, answer } = decideVote(witness.record, request, 0, SETTINGS);
      witness.record = { ...witness.record, ...record, ...afterAnswer };
      return { kind: "answered", answer } as const;
    },
  };
  return witness;
}

function exclude(witness: Witness, changes: Partial<DurableState> = {}) {
  const store = new ModuleStore(folderForTest("last-primary-"), new Map());
  mkdirSync(store.folder("shop"));
  const durable = { ...freshDurableState("shop", "a", host.bootId(), false), ...STOPPED };
  const quorum = new QuorumStore(join(store.folder("shop"), "quorum.json"), "shop", "a");
  quorum.write({ ...durable, ...changes });
  return excludePeer(witness, store, "a", "shop");
}

test("the last primary of a stopped mirror removes its peer from the in-sync set", async () => {
  const witness = witnessWith({});
  expect(await exclude(witness)).toEqual([{ moduleId: "shop", epoch: 2, primary: "a" }]);
  expect(witness.record.inSync).toEqual(["a"]);
});

test.each<[string, Partial<DurableState>, Partial<WitnessRecord>]>([
  ["was still started", { isStartWanted: true }, {}],
  ["has crashed", { isStoppedCleanly: false }, {}],
  ["is a clone whose agent never ran", { bootId: "other" }, {}],
  ["has an open request", { asked: 3 }, {}],
  ["is the secondary", { primary: "b" }, { primary: "b" }],
  ["has missed a takeover", {}, { epoch: 3, primary: "b" }],
  ["has missed a takeover and the way back", {}, { epoch: 4 }],
  ["faces a recovering witness", {}, { isRecovering: true }],
  ["was restored", {}, { watermarks: { historyId: "h", nodes: [{ nodeId: "a", mark: [2, 1] }] } }],
])("a node that %s leaves its peer in the set", async (_name, durable, record) => {
  const witness = witnessWith(record);
  expect(await exclude(witness, durable)).toEqual([]);
  expect(witness.record.inSync).toEqual(["a", "b"]);
});

test("a takeover between the read and the request wins", async () => {
  expect(await exclude(witnessWith({}, { version: 1, epoch: 3, primary: "b" }))).toEqual([]);
});

test("without the witness, no node counts as the last primary", async () => {
  expect(await exclude(UNREACHABLE)).toEqual([]);
  expect(await recordedPrimary(UNREACHABLE, "a", "shop")).toEqual([]);
});
