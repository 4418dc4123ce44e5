import { beforeAll, describe, expect, test } from "vitest";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import { Preflight, type PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { BackupStatus } from "#model/contract/jobs/backups.ts";
import { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { outcomeOf } from "#model/states/findings.ts";
import type { AddressDriver } from "../../addresses/reconciler/address-driver.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestAgents } from "../../testing/test-agents.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";
import { withBackupFinding } from "./backup-finding.ts";
import { evaluatePreflight, preflightSummary } from "./evaluate-preflight.ts";
import { Preflights } from "./preflights.ts";

const MODULE = "/v1/clusters/prod/modules/shop";
const SCRIPTS: PreflightFinding = { subject: "scripts", outcome: "green", text: "executable" };

const server = await serverForFile();
const nodes = [await TestNode.enrolled(server, "node1"), await TestNode.enrolled(server, "node2")];
beforeAll(async () => {
  await installMirror(server);
  await sendReport(0, "PRIM");
  await sendReport(1, "SECOND");
});

async function sendReport(
  index: number,
  state: "PRIM" | "SECOND" | "WAIT",
  overrides: Partial<ModuleReport> = {},
): Promise<void> {
  const base = report(state, { preflight: [SCRIPTS], ...overrides });
  const clock = { offsetMs: 3, errorMs: 1 };
  expect((await nodes[index]?.report({ ...base, clock }))?.status).toBe(200);
}

async function snapshot(): Promise<ClusterSnapshot> {
  return ClusterSnapshot.parse((await server.admin("GET", "/v1/clusters/prod")).json);
}

/** Evaluates the current snapshot, with `overrides` applied to every node. */
async function evaluate(
  overrides: Partial<ClusterSnapshot["nodes"][number]> = {},
): Promise<readonly PreflightFinding[]> {
  const { modules, nodes: all, serverTimeMs: nowMs } = await snapshot();
  const [module] = modules;
  if (module === undefined) throw new Error("no module");
  return evaluatePreflight({
    module,
    nodes: all.map((node) => ({ ...node, ...overrides })),
    nowMs,
  });
}
const check = async () => Preflight.parse((await server.admin("GET", `${MODULE}/preflight`)).json);
const redOf = (findings: readonly PreflightFinding[]) =>
  findings.filter(({ outcome }) => outcome === "red").map(({ subject }) => subject);

test("set-aside writes are a warning that names their set, until it is purged", async () => {
  const aside = { count: 2, newest: [], mayHoldLostWrites: true, lostWritesSet: "3fa81c20aa" };
  await sendReport(1, "SECOND", { aside });
  const remedy = expect.stringContaining("aside purge shop --node node2 --set 3fa81c20`");
  expect((await snapshot()).modules[0]).toMatchObject({
    health: "Protected",
    nodes: [{ problems: [] }, { problems: [{ code: "writesSetAside", remedy }] }],
  });
  expect((await check()).outcome).toBe("unknown");
  await sendReport(1, "SECOND", { aside: { count: 1, newest: [] } });
  expect((await check()).outcome).toBe("green");
});

test("with a required backup target, a mirror without backups is not green", async () => {
  const setTarget = (isRequired: boolean) =>
    server.admin("PUT", "/v1/clusters/prod/backup-target", {
      url: "s3:s3.example.com/shop",
      isRequired,
    });
  expect((await setTarget(true)).status).toBe(200);
  const preflight = await check();
  expect([preflight.outcome, redOf(preflight.findings)]).toEqual(["red", ["backups"]]);
  await setTarget(false);
  expect((await check()).outcome).toBe("green");
  const [module] = (await snapshot()).modules;
  const schedule = {
    url: "s3:s3.example.com/shop/db",
    everyMs: 60_000,
    keep: "last=1",
    isAppendOnly: false,
  };
  const outcomeWith = (state: BackupStatus["state"]) =>
    module &&
    withBackupFinding(
      { ...preflight, findings: [] },
      { ...module, backup: { ...schedule, state, last: null, error: null, verifiedAtMs: null } },
    ).outcome;
  expect((["pending", "late", "failed", "current"] as const).map(outcomeWith)).toEqual([
    "unknown",
    "red",
    "red",
    "green",
  ]);
});

describe("the preflight reports obstacles", () => {
  test("a copy that is not in sync", async () => {
    await sendReport(1, "WAIT");
    const findings = await evaluate();
    expect(redOf(findings)).toEqual(["data on node2"]);
    expect(preflightSummary("shop", findings, null)).toContain("1 check failed");
    await sendReport(1, "SECOND");
  });

  test("a TLS error is reported at once, and the heartbeat port is not blamed", async () => {
    expect((await check()).outcome).toBe("green");
    const unmeasured = { roundTripMs: null, lastHeardMs: null };
    await nodes[1]?.report({
      ...report("SECOND"),
      links: [{ peer: "node1", network: "lan", up: false, lossRatio: 1, ...unmeasured }],
      problems: [{ code: "peerLinkTls", impact: "failover", text: "certificate has expired" }],
    });
    const { findings } = await check();
    expect(redOf(findings)).toContain("peer link tls on node2");
    expect(JSON.stringify(findings)).not.toContain("7402");
    await sendReport(1, "SECOND");
  });

  test("a failed self-test without impact is red, but does not change the health", async () => {
    await nodes[1]?.report({
      ...report("SECOND"),
      problems: [
        { code: "selfTestMount", impact: "none", text: "cannot mount" },
        { code: "selfTestFarmRules", impact: "none", text: "cannot load the rules" },
      ],
    });
    expect(redOf(await evaluate())).toEqual(["self test mount on node2"]);
    expect((await snapshot()).modules[0]?.health).toBe("Protected");
    await sendReport(1, "SECOND");
  });

  test("a failed local check on a node", async () => {
    const failing = { ...SCRIPTS, outcome: "red" as const, remedy: "chmod +x" };
    await sendReport(1, "SECOND", { preflight: [failing] });
    expect(redOf(await evaluate())).toEqual(["scripts on node2"]);
    await sendReport(1, "SECOND");
  });

  test("an overdue certificate renewal and clock skew", async () => {
    const certificateEndsAtMs = (await snapshot()).serverTimeMs + 3_600_000;
    expect(redOf(await evaluate({ certificateEndsAtMs, clockOffsetMs: -90_000 }))).toEqual([
      ...["clock of node1", "certificate of node1"],
      ...["clock of node2", "certificate of node2"],
    ]);
  });

  test("an unmeasured value makes the outcome unknown", async () => {
    const findings = await evaluate({ clockOffsetMs: null });
    expect(outcomeOf(findings)).toBe("unknown");
    expect(preflightSummary("shop", findings, null)).toContain("as far as checked");
  });
});

test("the hourly check logs one event when it turns red and one when it recovers", async () => {
  const agents = new TestAgents();
  await agents.addSite("prod", "vip=10.0.0.50");
  const { cp, live } = agents.deps;
  const { lastSeq } = await cp.events.range("prod");
  let outcome: PreflightFinding["outcome"] = "green";
  const checkedNodes: string[] = [];
  const driver: AddressDriver = {
    kind: "fake",
    observe: () => Promise.reject(new Error("nobody moves anything")),
    step: () => Promise.reject(new Error("nobody moves anything")),
    async preflight({ nodeId }) {
      checkedNodes.push(nodeId);
      return [{ subject: "the route", outcome, text: "as it is" }];
    },
  };
  for (const next of ["green", "red", "red", "green"] as const) {
    outcome = next;
    await agents.tick();
    // A new instance each time, as on Lambda.
    await new Preflights({ cp, live, driverOf: () => driver }).sweep("prod");
  }
  // Only the secondary is checked as a target.
  expect(new Set(checkedNodes)).toEqual(new Set(["node2"]));
  const result = await cp.events.after("prod", lastSeq, 10);
  expect(result.map(({ severity }) => severity)).toEqual(["E", "S"]);
  expect(result[0]?.text).toContain("(the route)");
});

test("a disabled probe switchover passes, and the finding gives the command to enable it", async () => {
  const probeSwitchover = { state: "off", text: "no switchover", remedy: "the command" };
  await sendReport(0, "PRIM", { probeSwitchover });
  const finding = (await evaluate()).find(({ subject }) => subject === "action on a failed probe");
  expect(finding).toMatchObject({ outcome: "green", remedy: "the command" });
});

test("the response to a primary's report names a running drill if a probe switchover is due", async () => {
  let witnessVersion: { storeId: string | null; version: number } = { storeId: null, version: 0 };
  for (const request of [
    { kind: "read" },
    { kind: "firstPrimary", toEpoch: 1, historyId: "h1", because: "person" },
    { kind: "grow", epoch: 1, inSync: ["node1", "node2"] },
  ]) {
    const head = { id: request.kind, nodeId: "node1", moduleId: "shop", pairDecision: null };
    const vote = await nodes[0]?.call("POST", "/v1/modules/shop/votes", {
      ...head,
      ...witnessVersion,
      ...request,
    });
    const { storeId, record } = VoteAnswerSchema.parse(vote?.json);
    witnessVersion = { storeId, version: record?.version ?? 0 };
  }
  const probeSwitchover = { state: "waiting", text: "switching over after 30 s" };
  const waiting = report("PRIM", { probeSwitchover });
  const response = async (): Promise<unknown> => (await nodes[0]?.report(waiting))?.json;
  expect(await response()).not.toHaveProperty("runningJob");
  await sendReport(0, "PRIM");
  await sendReport(1, "SECOND");
  expect((await server.admin("POST", `${MODULE}/drills`, {})).json).toHaveProperty("id");
  expect(await response()).toMatchObject({ runningJob: "drill" });
});
