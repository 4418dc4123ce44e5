import { expect, test } from "vitest";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type DurableState, freshDurableState } from "#model/quorum/durable-state.ts";
import { isPeerChangeDue } from "./choose-peer.ts";

const ENTRY: ModuleEntry = {
  id: "shop",
  mode: "mirror",
  version: 1,
  sha256: "",
  bytes: 1,
  nodes: ["a", "b"],
  uploadedAtMs: 0,
  uploadedBy: "ann",
};
const MOVING = { modules: [{ ...ENTRY, move: { from: "b", to: "c" } }] };
const ALONE = {
  ...freshDurableState("shop", "a", "boot", false),
  epoch: 1,
  primary: "a",
  inSync: ["a"],
};
const TERMS = { moduleId: "shop", epoch: 2, primary: "b", inSync: ["b"], historyId: "h" };

test("a lone primary changes its peer to the move's target, and back if the move is reverted", () => {
  expect(isPeerChangeDue(MOVING, ALONE, "b")).toBe(true);
  expect(isPeerChangeDue(MOVING, ALONE, "c")).toBe(false);
  expect(isPeerChangeDue({ modules: [ENTRY] }, ALONE, "c")).toBe(true);
});

test.each<[string, Partial<DurableState>]>([
  ["is in sync", { inSync: ["a", "b"] }],
  ["is joining", { joining: "b" }],
  ["is primary", { primary: "b" }],
  ["holds a release", { released: { ...TERMS, from: "a", to: "b", signature: "" } }],
  ["may have been elected", { pairVote: { terms: TERMS, signature: "" } }],
])("a node keeps a peer that %s", (_name, change) => {
  const durable = { ...ALONE, ...change };
  expect(isPeerChangeDue(MOVING, durable, "b")).toBe(false);
  expect(isPeerChangeDue({ modules: [{ ...ENTRY, nodes: ["a", "c"] }] }, durable, "b")).toBe(false);
});

test("the old node never pairs with the target", () => {
  const durable = { ...ALONE, nodeId: "b", primary: null, inSync: [] };
  expect(isPeerChangeDue(MOVING, durable, "a")).toBe(false);
});
