import { expect, test } from "vitest";
import { type DurableState, freshDurableState } from "../../quorum/durable-state.ts";
import type { RemovalFacts } from "../../states/retirement.ts";
import { specOf } from "../machine-spec.ts";
import {
  conflictingModule,
  formerAddressLoss,
  getsStandaloneUnit,
  standaloneUnitText,
} from "./standalone-unit.ts";

const RECORDED = { epoch: 2, primary: "a", leavesUnit: true };
type Case = [string, Partial<DurableState>, Partial<RemovalFacts>];
const decide = (state: Case[1], facts: Case[2]): boolean =>
  getsStandaloneUnit({
    isMoved: false,
    isMirror: true,
    bootId: "boot",
    durable: { ...freshDurableState("box", "a", "boot", false), epoch: 2, primary: "a", ...state },
    recorded: RECORDED,
    ...facts,
  });

test.each<Case>([
  ["the last primary", { inSync: ["a", "b"] }, {}],
  ["a last primary that was off", { mayBeOld: true, isStartWanted: true }, { bootId: "next" }],
])("%s gets the unit", (_, state, facts) => {
  expect(decide(state, facts)).toBe(true);
});

test.each<Case>([
  ["a secondary", { primary: "b" }, { recorded: { ...RECORDED, primary: "b" } }],
  ["a primary that missed a failover", {}, { recorded: { ...RECORDED, epoch: 3, primary: "b" } }],
  ["a primary that handed over during the uninstall", { epoch: 3, primary: "b" }, {}],
  ["a node that took over unrecorded", { epoch: 3 }, { recorded: { ...RECORDED, primary: "b" } }],
  ["a node whose disk is from before its promotion", { epoch: 1, primary: "b" }, {}],
  ["an outdated copy", { outdated: true }, {}],
  ["a node without its state", {}, { durable: null }],
  ["a node that the module has moved from", {}, { isMoved: true }],
  ["a node that knows no record", {}, { recorded: undefined }],
  ["the primary of a rollback", {}, { recorded: { epoch: 2, primary: "a" } }],
  ["the primary of a destroyed cluster", {}, { recorded: { ...RECORDED, leavesUnit: false } }],
])("%s gets no unit", (_, state, facts) => {
  expect(decide(state, facts)).toBe(false);
});

test("a unit conflicts with a new module of its name or its disk", () => {
  const image = "/srv/my 100%/root.img";
  const text = standaloneUnitText(specOf("box", { MACHINE_IMAGE: image }));
  const conflict = (moduleId: string, image: string, unit = text) =>
    conflictingModule("standalone-box.service", () => unit, { moduleId, image });
  expect(conflict("box", "/srv/other/root.img")).toBe("box");
  expect(conflict("shop", image)).toBe("box");
  expect(conflict("shop", "/srv/other/root.img")).toBeNull();
  expect(conflict("box", image, "[Service]\nExecStart=/srv/own\n")).toBeNull();
});

test("the former address is lost only if its node is not the last primary", () => {
  const nodes = ["1", "2"].map((n) => ({ id: `node${n}`, addresses: { default: `10.0.0.1${n}` } }));
  const loss = (address: string, primary: string) =>
    formerAddressLoss("shop", address, primary, nodes);
  expect(loss("10.0.0.11/24", "node2")).toMatch(
    /^10.0.0.11 will no longer.*make node1 the primary/,
  );
  expect(loss("10.0.0.11/24", "node1")).toBeNull();
  expect(loss("10.0.0.5/24", "node2")).toBeNull();
});
