import { describe, expect, test } from "vitest";
import type { ModuleReport, NodeReport, QuorumFacts } from "../contract/agent/report.ts";
import type { AddressView } from "../contract/status/address-view.ts";
import type { NodeProblem } from "../contract/status/problems.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { withProbeProblems } from "../health/probe-problems.ts";
import { isLostByPeer, markSuperseded } from "./freshness.ts";
import { healthLabel } from "./module-health.ts";
import { problemsIn, problemsOf, withoutSymptoms } from "./problems.ts";
import { type HealthEvidence, localHealth, reportedHealth } from "./reported-health.ts";
import { safeExplanation } from "./safe-advice.ts";

const WITNESS = { epoch: 1, primary: "node1", inSync: ["node1", "node2"] };
const TAKEN_OVER = { epoch: 2, primary: "node2", inSync: ["node2"] };
const REPLICATION = { attached: true, lagMs: 0, backlogBytes: 0, resync: null, trees: [] };
const ADDRESS: AddressView = {
  driver: "aws-route",
  address: null,
  wantedNode: "node1",
  epoch: 1,
  state: "confirmed",
  text: "",
  sinceMs: 0,
};

type Changes = Partial<Omit<ModuleReport, "quorum">> & { quorum?: Partial<QuorumFacts> };

const reportOf = ({ quorum, ...changes }: Changes): ModuleReport => ({
  moduleId: "shop",
  mode: "mirror",
  state: "PRIM",
  readiness: "Ready",
  why: "",
  sinceMs: 0,
  quorum: { ...WITNESS, outdated: false, grant: null, fenced: false, transition: null, ...quorum },
  replication: REPLICATION,
  vips: [],
  resources: [],
  configurationVersion: 1,
  ...changes,
});

const node = (nodeId: string, changes: Changes): ModuleOnNode => ({
  nodeId,
  report: reportOf(changes),
  receivedAtMs: 0,
  silent: false,
  possibleLoss: null,
  problems: changes.problems,
});

const pair = (first: Changes, second: Changes): ModuleOnNode[] => [
  node("node1", first),
  node("node2", { state: "SECOND", ...second }),
];

function statusOf(nodes: ModuleOnNode[], evidence: Partial<HealthEvidence> = {}): string {
  const { witness = WITNESS } = evidence;
  const result = reportedHealth({
    mode: "mirror",
    nodes: markSuperseded(witness, nodes),
    witness,
    address: ADDRESS,
    isWanted: true,
    lastFailover: null,
    ...evidence,
  });
  return `${healthLabel(result)}: ${result.why}`;
}

test("status shows what is left of the resync that the primary reports", () => {
  const resync = {
    kind: "delta",
    phase: "copying",
    doneBytes: 2 ** 30,
    totalBytes: 2 ** 32,
    bytesPerSecond: 2 ** 24,
    secondsLeft: 192,
  } as const;
  const nodes = pair(
    { state: "ALONE", replication: { ...REPLICATION, resync } },
    { readiness: "Transient" },
  );
  expect(statusOf(nodes)).toContain(
    "node2 is resyncing (25 %, 3.0 GiB left, 16.0 MiB/s, about 3 min).",
  );
});

const problem = (impact: NodeProblem["impact"], code = "test") => ({
  problems: [{ code, impact, text: "the cause" }],
});
const WAIT = { state: "WAIT", readiness: "NotReady" } as const;
const ABSENT_VIP = { address: "10.0.0.9", interface: null, present: false, epoch: 1 };

test.each<[string, Changes, Changes, RegExp]>([
  ["complete evidence", {}, {}, /^Protected/],
  ["a notice", problem("none"), {}, /^Protected/],
  ["a failed primary", problem("service"), {}, /^Down.*node1: the cause/],
  ["a failed secondary", {}, problem("service"), /^Unprotected.*node2: the cause/],
  ["a failing resync", problem("failover"), { readiness: "Transient" }, /^Unprotected.*cause/],
  ["a detached stream", {}, { replication: { ...REPLICATION, attached: false } }, /^Unprotected/],
  ["an outdated copy", {}, { quorum: { outdated: true } }, /^Unprotected.*outdated/],
  ["a secondary of an earlier epoch", {}, { quorum: { epoch: 0 } }, /^Unprotected.*epoch/],
  ["different versions", {}, { configurationVersion: 2 }, /^Unprotected.*node2 version 2/],
  ["a missing address", { vips: [ABSENT_VIP] }, {}, /^Unprotected.*10\.0\.0\.9/],
  [
    "a secondary without an interface for the address",
    {},
    { preflight: [{ subject: "virtual IP", outcome: "red", text: "interface eth1 not found" }] },
    /^Unprotected.*eth1/,
  ],
  ["an application that is not up", { readiness: "NotReady" }, {}, /^Down/],
  ["a first start", { readiness: "Transient" }, WAIT, /^Starting/],
  ["a directory check", { ...WAIT, quorum: { transition: "checking" } }, WAIT, /^Starting/],
  ["a blocked primary", WAIT, WAIT, /^Down/],
  ["a handover", { ...WAIT, quorum: { transition: "handingOver" } }, {}, /^Failing over/],
  ["a promotion", WAIT, { ...WAIT, quorum: { transition: "promoting" } }, /^Failing over/],
])("health with %s", (_, first, second, expected) => {
  expect(statusOf(pair(first, second))).toMatch(expected);
});

test.each<Partial<AddressView>>([
  { state: "failed" },
  { state: "requested" },
  { wantedNode: "node2" },
])("a cloud address with %o is not Protected", (address) => {
  expect(statusOf(pair({}, {}), { address: { ...ADDRESS, ...address } })).toMatch(/^Unprotected/);
});

test("a farm is Protected only with two or more nodes, all of them UP", () => {
  const up = pair({ state: "UP" }, { state: "UP" });
  const unreported = { ...node("node3", {}), report: null };
  expect(statusOf(up, { mode: "farm" })).toMatch(/^Protected/);
  expect(statusOf(up.slice(1), { mode: "light" })).toMatch(/^Unprotected/);
  expect(statusOf([...up, unreported], { mode: "farm" })).toMatch(/^Unprotected: node3/);
});

test("an unreachable primary is a failover only if the secondary has lost it and may take over", () => {
  const status = (second: Changes, areHeartbeatsLost: boolean): string => {
    const nodes = pair({}, second).map((one) => ({ ...one, silent: one.nodeId === "node1" }));
    return statusOf(nodes, { areHeartbeatsLost });
  };
  expect(status({}, true)).toMatch(/^Failing over/);
  expect(status({}, false)).toMatch(/^Unknown/);
  expect(status({ maintenance: { untilMs: 1, by: "ann", reason: "" } }, true)).toMatch(/^Unknown/);
});

test("a module stopped by a failure is Down", () => {
  const nodes = pair(
    { state: "STOP", ...problem("service", "stoppedByFailure") },
    { state: "STOP" },
  );
  expect(statusOf(nodes, { isWanted: false })).toMatch(/^Down.*the cause/);
});

describe("a report stops being current", () => {
  test("when the witness or a serving node is in a newer epoch", () => {
    expect(statusOf(pair({}, {}), { witness: TAKEN_OVER })).toMatch(/^Failing over/);
    const nodes = pair({}, { state: "ALONE", quorum: TAKEN_OVER });
    expect(markSuperseded(WITNESS, nodes).map(({ silent }) => silent)).toEqual([true, false]);
    expect(markSuperseded(TAKEN_OVER, [node("node1", { state: "STOP" })])[0]?.silent).toBe(false);
  });

  test("when the peer has lost the node, unless the node has reported since", () => {
    const seen = (nodeId: string, peer: string, receivedAtMs: number, lastHeardMs: number) => ({
      nodeId,
      receivedAtMs,
      links: [
        { peer, network: "lan", up: lastHeardMs === 0, roundTripMs: 1, lossRatio: 0, lastHeardMs },
      ],
    });
    const observer = seen("node1", "node2", 20_000, 5_000);
    expect(isLostByPeer(seen("node2", "node1", 14_000, 0), observer)).toBe(true);
    expect(isLostByPeer(seen("node2", "node1", 19_000, 0), observer)).toBe(false);
    expect(isLostByPeer(seen("node2", "node1", 15_600, 600), observer)).toBe(false);
    expect(isLostByPeer(seen("node2", "node1", 14_000, 0), { ...observer, links: [] })).toBe(false);
  });
});

test.each(["peerLinkUnreachable", "versionMismatch"])(
  "%s is not reported when the peer is down",
  (code) => {
    const first = node("node1", problem("failover", code));
    const second = node("node2", {});
    expect(problemsOf(withoutSymptoms([first, second]))).toHaveLength(1);
    expect(problemsOf(withoutSymptoms([first, { ...second, silent: true }]))).toEqual([]);
  },
);

test("a peer link problem concerns mirrors only, also in local status", () => {
  const mirror = reportOf({});
  const report: NodeReport = {
    agentVersion: "1",
    bootId: "b",
    instanceId: "i",
    sentAtMs: 0,
    modules: [mirror, reportOf({ moduleId: "web", mode: "farm" })],
    links: [],
    events: [],
  };
  const broken = { ...report, ...problem("failover", "peerLinkTls") };
  expect(localHealth(report, mirror)).toBe("Protected");
  expect(localHealth(broken, mirror)).toBe("Unprotected");
  expect(problemsIn(broken, "web")).toEqual([]);
});

test("an unreported primary whose heartbeats still arrive is Unknown, not Down", () => {
  const unreported = { ...node("node1", {}), report: null, silent: true };
  const nodes = [unreported, node("node2", { state: "SECOND" })];
  const expected = "Unknown: node1 does not report, but node2 still receives its heartbeats.";
  expect(statusOf(nodes, { witness: null })).toBe(expected);
  expect(statusOf(nodes, { witness: { ...WITNESS, inSync: ["node1"] } })).toBe(expected);
  expect(statusOf(nodes, { witness: null, areHeartbeatsLost: true })).toMatch(
    /^Unknown.*may still be serving/,
  );
});

test("a module with a routed address is Protected only if the primary holds the address", () => {
  const address = { ...ADDRESS, address: "10.0.0.9" };
  const holding = (held: string) =>
    pair({ vips: [{ ...ABSENT_VIP, address: held, present: true }] }, {});
  expect(statusOf(pair({}, {}), { address })).toMatch(/^Unprotected.*--set vip=10.0.0.9/);
  expect(statusOf(holding("10.0.0.8"), { address })).toMatch(/^Unprotected/);
  expect(statusOf(holding("10.0.0.9"), { address })).toMatch(/^Protected/);
  expect(statusOf(pair({}, {}), { address: { ...address, driver: "aws-elastic-ip" } })).toMatch(
    /^Protected/,
  );
});

test("a module whose address could not follow a failover is Unprotected", () => {
  const text = "db sends to node1; a failover would fail: node2 is not a backend of db";
  expect(statusOf(pair({}, {}), { address: { ...ADDRESS, text, wouldFailoverFail: true } })).toBe(
    `Unprotected: ${text}.`,
  );
});

describe("probes", () => {
  const probed = (outcome: "answered" | "failed" | "inconclusive" | "off"): Changes => ({
    probes: [{ target: "node1", outcome, text: "the result" }],
  });
  const PENDING = "Unprotected: Running on node1; waiting for the first probe by";

  test.each([
    ["no outside result", probed("answered"), { probes: [] }, `${PENDING} node2.`],
    ["no local result", { probes: [] }, probed("answered"), `${PENDING} node1.`],
    ["both results", probed("answered"), probed("answered"), "Protected"],
    ["a port that admits only clients", probed("answered"), probed("inconclusive"), "Protected"],
    ["no service ports", probed("off"), { probes: [] }, "Protected"],
    ["a peer that cannot probe", probed("answered"), probed("off"), "Protected"],
    ["a peer that reports no probes", probed("answered"), {}, "Protected"],
  ])("the health of a pair with %s", (_, primary, secondary, status) => {
    expect(statusOf(pair(primary, secondary))).toContain(status);
  });

  test("a failed probe beside working clients is only a warning", () => {
    const nodes = withProbeProblems(pair({ hasClients: true }, probed("failed")));
    expect(statusOf(nodes)).toMatch(/^Protected/);
    expect(nodes[0]?.problems).toMatchObject([{ code: "probeBlocked", impact: "none" }]);
  });

  test.each([
    ["blocked", /^Down: .*the result; the reason/],
    ["clientsArrive", /^Unprotected: Running on node1.*the result; the reason/],
  ])("a failed probe in the state %s is shown with the reason", (state, status) => {
    const nodes = pair({ probeSwitchover: { state, text: "the reason" } }, probed("failed"));
    expect(statusOf(withProbeProblems(nodes))).toMatch(status);
  });
});

describe("an unreachable node", () => {
  const without = (id: string, nodes: ModuleOnNode[]): ModuleOnNode[] =>
    nodes.map((one) => ({ ...one, silent: one.nodeId === id }));
  const UNKNOWN =
    /^Unknown: node1 is unreachable and may still be serving: check the service from a client/;

  test.each<[string, Changes, Partial<HealthEvidence>]>([
    ["an outdated peer", { ...WAIT, quorum: { outdated: true } }, {}],
    ["a peer that lent its vote", { ...WAIT, quorum: { voteLent: true } }, {}],
    ["a stopped peer", { state: "STOP" }, {}],
    ["a failed peer", { ...WAIT, ...problem("service") }, {}],
    ["an outdated witness", { ...WAIT, quorum: { epoch: 3 } }, { witness: TAKEN_OVER }],
    ["a stopped farm node", { state: "STOP" }, { mode: "farm" }],
  ])("may be serving beside %s", (_, second, evidence) => {
    expect(statusOf(without("node1", pair({}, second)), evidence)).toMatch(UNKNOWN);
  });

  test("may be serving after a stop that did not reach it", () => {
    const nodes = without("node1", pair({}, { state: "STOP" }));
    expect(statusOf(nodes, { isWanted: false })).toContain(
      "node1 is unreachable and may still be serving",
    );
  });

  test("does not hide that the primary is Down", () => {
    expect(statusOf(without("node2", pair(WAIT, {})))).toMatch(/^Down: No reporting node/);
  });

  test("does not make a replicating primary count as alone", () => {
    expect(statusOf(without("node2", pair({}, {})))).toBe(
      "Unprotected: node1 is primary, but node2 is unreachable.",
    );
  });
});

test("a node advises a force only if its peer does not answer, and after a check from a client", () => {
  const link = {
    peer: "node1",
    network: "lan",
    up: false,
    lossRatio: 1,
    roundTripMs: null,
    lastHeardMs: null,
  };
  const reason = "waiting for node1, or for force-primary";
  expect(safeExplanation({ reason, advice: "force" }, () => [link])).toEqual({
    reason: `${reason}; before a force, check the service from a client`,
    advice: "force",
  });
  expect(
    safeExplanation({ reason, advice: "force" }, () => [{ ...link, isBlocked: true }]),
  ).toEqual({
    reason: expect.stringMatching(/^no heartbeats.*\(UDP 7402 by default\)$/),
  });
  expect(safeExplanation({ reason }, () => [link])).toEqual({ reason });
});
