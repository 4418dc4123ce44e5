import { expect, test } from "vitest";
import { type DurableState, freshDurableState } from "../quorum/durable-state.ts";
import { type RemovalFacts, whyRetired } from "./retirement.ts";

const ALONE: DurableState = {
  ...freshDurableState("shop", "a", "boot", false),
  epoch: 2,
  primary: "a",
  inSync: ["a"],
};
const recorded = (epoch: number, primary: string): Partial<RemovalFacts> => ({
  recorded: { epoch, primary },
});
type Case = [string, Partial<DurableState>, Partial<RemovalFacts>];
const decide = (state: Case[1], facts: Case[2]): string | null =>
  whyRetired({
    isMoved: false,
    isMirror: true,
    bootId: "boot",
    durable: { ...ALONE, ...state },
    ...facts,
  });

test.each<Case>([
  ["a lone primary", { isStartWanted: true }, {}],
  ["a stopped primary after a reboot", { mayBeOld: true }, {}],
  ["the recorded primary", { inSync: ["a", "b"] }, recorded(2, "a")],
  ["a node that took over during the uninstall", {}, recorded(1, "b")],
  ["a node of a mirror that never had a primary", { primary: null }, {}],
  ["a node of an uninstalled farm", {}, { isMirror: false, durable: null }],
])("%s keeps the service", (_name, state, facts) => {
  expect(decide(state, facts)).toBeNull();
});

test.each<Case>([
  ["a secondary", { primary: "b" }, {}],
  ["a primary that was down during its move", {}, { isMoved: true }],
  ["a primary that missed a failover", {}, recorded(3, "b")],
  ["a primary that handed over during the uninstall", { primary: "b" }, recorded(1, "a")],
  ["a primary whose peer can take over", { inSync: ["a", "b"] }, {}],
  ["a primary whose peer was joining", { joining: "b" }, {}],
  ["a replaced primary", { isStartWanted: true, mayBeOld: true }, {}],
  ["a refused clone", { isStartWanted: true }, { bootId: "other" }],
  ["the target of an unfinished move", { primary: null, outdated: true }, {}],
  ["a node without its quorum state", {}, { durable: null }],
  ["a node that has left a farm", {}, { isMirror: false, isMoved: true }],
])("%s is retired", (_name, state, facts) => {
  expect(decide(state, facts)).not.toBeNull();
});
