import { expect, test } from "vitest";
import { err, ok } from "../shared/result.ts";
import {
  decideSwitchover,
  nextMark,
  type SwitchoverEvidence,
  unfitnessOf,
} from "./probe-switchover.ts";

const failure = "10.0.0.50 port 5432 (ETIMEDOUT)";
const DUE: SwitchoverEvidence = {
  peer: "node2",
  probe: { failure },
  mark: undefined,
  clients: ok({ quietForMs: 27_000, hasSeenClient: false }),
  hasFailover: true,
  isInMaintenance: false,
  hasDisabledChecker: false,
  job: null,
  isPeerInSync: true,
  recentError: null,
};

test.each<[Partial<SwitchoverEvidence>, string, string]>([
  [{}, "switching", "to node2"],
  [{ mark: "expired" }, "switching", "to node2"],
  [{ clients: ok({ quietForMs: 27_000, hasSeenClient: true }) }, "switching", "to node2"],
  [{ clients: ok({ quietForMs: 26_999, hasSeenClient: false }) }, "waiting", "after 30 s"],
  [{ clients: ok({ quietForMs: 26_999, hasSeenClient: true }) }, "clientsArrive", "still reach"],
  [{ clients: err("nft timed out") }, "blocked", "nft timed out"],
  [{ hasFailover: false }, "blocked", 'failover="off"'],
  [{ isInMaintenance: true }, "blocked", "maintenance"],
  [{ hasDisabledChecker: true }, "blocked", "checker is disabled"],
  [{ job: "drill" }, "blocked", "drill"],
  [{ isPeerInSync: false }, "blocked", "not in sync"],
  [{ probe: { failure, unfit: "ownersDiffer" } }, "blocked", "ownersDiffer"],
  [{ probe: { failure, hasSwitched: true } }, "blocked", "already switched"],
  [{ mark: "recent" }, "blocked", "already switched"],
  [{ probe: { isAnswered: true } }, "armed", "30 s"],
  [{ probe: {} }, "disarmed", "no successful probe"],
  [{ probe: null }, "disarmed", "no successful probe"],
])("with the probe failing for 30 s and %j, the switchover is %s", (change, state, text) => {
  expect(decideSwitchover({ ...DUE, ...change })).toEqual({
    state,
    text: expect.stringContaining(text),
  });
});

test.each([
  [false, 3_599_999, "recent"],
  [false, 3_600_000, "expired"],
  [true, 0, undefined],
])(
  "if reachable as primary is %s and peer probes succeeded for %i ms, a recent mark becomes %s",
  (isReachablePrimary, peerAnsweredForMs, mark) => {
    expect(nextMark("recent", { isReachablePrimary, peerAnsweredForMs })).toBe(mark);
  },
);

test.each([
  ["startCheckFailed", "failover", "startCheckFailed"],
  ["lastStartFailed", "none", "lastStartFailed"],
  ["wasUnreachable", "none", undefined],
] as const)("the problem %s with impact %s blocks a takeover as: %s", (code, impact, unfitness) => {
  expect(unfitnessOf({ problems: [{ code, impact, text: "" }] })).toBe(unfitness);
});
