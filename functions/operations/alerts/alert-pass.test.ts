/** Tests alerts end to end, from reports and events to a real receiver, with a fake clock. */
import { afterEach, assert, beforeEach, expect, test } from "vitest";
import { ATTEMPTS_MAX, HISTORY_MAX } from "#model/alerts/delivery.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { Preflight } from "#model/contract/diagnostics/preflight.ts";
import { ok } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { TestMirror } from "../../testing/test-mirror.ts";
import { report, usage } from "../../testing/test-report.ts";
import { LOOPBACK, WEBHOOK_SECRET, WebhookReceiver } from "../../testing/webhook-receiver.ts";
import { processReport } from "../../witness/reports.ts";
import { runAlertPass } from "./alert-pass.ts";
import { changeSettings, readAlerting, withChannel } from "./channels.ts";
import { readOpenAlerts } from "./evidence.ts";

type Reports = readonly [Partial<ModuleReport>?, Partial<ModuleReport>?];
const PROTECTED: Reports = [];
const ALONE: Reports = [{ state: "ALONE" }, { state: "STOP" }];
const DOWN: Reports = [{ readiness: "NotReady" }];

let nowMs: number;
let cp: ControlPlane;
let mirror: TestMirror;
let receiver: WebhookReceiver;
let cloudFindings: Preflight["findings"];

const pass = (isRoutine = false): Promise<number> => {
  const check = async (): Promise<Preflight> => ({
    moduleId: "shop",
    atMs: 0,
    outcome: "red",
    text: "",
    findings: cloudFindings,
  });
  return runAlertPass({ cp, preflights: { check }, alertAllow: LOOPBACK }, "prod", isRoutine);
};
/** Advances the clock, sends the nodes' reports and runs an alert pass. */
async function after(seconds: number, reports: Reports, isRoutine = false): Promise<number> {
  nowMs += seconds * 1000;
  await mirror.report(...reports);
  return pass(isRoutine);
}
const received = (): string[] => receiver.alerts.map(({ kind, status }) => `${kind} ${status}`);

function addChannel(id: string, { url }: WebhookReceiver) {
  const settings = { kind: "webhook", url, secret: WEBHOOK_SECRET } as const;
  return changeSettings(cp, "prod", (current) => withChannel(current, { id, key: id, settings }));
}

beforeEach(async () => {
  nowMs = 1_800_000_000_000;
  cp = memoryControlPlane({ nowMs: () => nowMs });
  receiver = await WebhookReceiver.start();
  mirror = new TestMirror(cp);
  await mirror.install();
  // This failover predates the channel.
  await mirror.changePrimary("promote");
  await addChannel("ops", receiver);
  await after(1, PROTECTED);
});
afterEach(() => receiver.stop());

test("a failover is sent at once, and its recovery after the grouping window", async () => {
  await mirror.changePrimary("promote");
  await Promise.all([pass(), pass(), pass()]);
  expect(receiver.alerts).toMatchObject([{ summary: "shop failed over from node2 to node1" }]);
  expect(await after(10, PROTECTED)).toBe(nowMs + 20_000);
  expect(received()).toEqual(["failover firing"]);
  await after(20, PROTECTED);
  expect(received()).toEqual(["failover firing", "failover resolved"]);
  expect(receiver.alerts[1]?.id).toBe(receiver.alerts[0]?.id);
});

test("a second failover is sent immediately, together with the pending alerts", async () => {
  await mirror.changePrimary("promote");
  await pass();
  await after(5, PROTECTED);
  await mirror.changePrimary("promote");
  await pass();
  expect(receiver.messages.map(({ alerts }) => alerts.length)).toEqual([1, 2]);
});

test("a handover raises an alert unless an operator asked for it", async () => {
  await mirror.log("commandAsked", { command: "switchover", operation: "op_1" });
  await after(1, PROTECTED);
  await mirror.changePrimary("release");
  await pass();
  expect(received()).toEqual([]);
  await after(100, PROTECTED);
  await mirror.changePrimary("release");
  await pass();
  expect(received()).toEqual(["failover firing"]);
});

test("a stalled resync raises an `unprotected` alert, a kind that older clients know", async () => {
  const stalled = { code: "resyncStalled", impact: "failover", text: "no progress" } as const;
  await after(1, [{ problems: [stalled] }, {}]);
  await after(60, PROTECTED);
  expect(received()).toEqual(["unprotected firing", "unprotected resolved"]);
  expect(receiver.alerts.map(({ cause }) => cause)).toEqual(["resyncStalled", "resyncStalled"]);
});

test("set-aside files raise an alert only if they may hold lost writes, until a purge", async () => {
  const aside = { count: 1, newest: [] };
  await after(1, [{ aside }, { aside }]);
  expect(received()).toEqual([]);
  await after(1, [{ aside }, { aside: { ...aside, mayHoldLostWrites: true } }]);
  // A restarted agent has not listed its sets yet.
  await after(60, [{ aside }, {}]);
  expect(received()).toEqual(["copiesDiffer firing"]);
  await after(60, [{ aside }, { aside }]);
  expect(received()).toEqual(["copiesDiffer firing", "copiesDiffer resolved"]);
  expect(receiver.alerts.map(({ cause }) => cause)).toEqual(["writesSetAside", "writesSetAside"]);
});

const causes = (): string[] => receiver.alerts.map(({ cause, status }) => `${cause} ${status}`);

test.each(["node1", "node2"])(
  "a nearly full disk on %s alerts once, however it varies",
  async (node) => {
    const withFree = async (seconds: number, ...disk: Parameters<typeof usage>): Promise<void> => {
      mirror.usage.set(node, usage(...disk));
      await after(seconds, PROTECTED);
    };
    await withFree(60, 10);
    expect(causes()).toEqual([]);
    for (const percent of [9, 30, 9, 30, 30, 9, 11, 11, 11, 11]) await withFree(900, percent);
    for (const seconds of [900, 3_600]) await withFree(seconds, 0, { space: null });
    expect(receiver.alerts).toMatchObject([
      {
        kind: "doctorRed",
        summary: "shop has a disk that is nearly full",
        detail: expect.stringContaining(`/data on ${node}: 9.0 GiB of 100 GiB (9 %) free`),
      },
    ]);
    for (const seconds of [60, 1_799]) await withFree(seconds, 12);
    expect(causes()).toEqual(["diskLow firing"]);
    await withFree(1, 12);
    expect(causes()).toEqual(["diskLow firing", "diskLow resolved"]);
  },
);

test("a disk alert stays open while its node is not reporting", async () => {
  mirror.usage.set("node1", usage(50)).set("node2", usage(5));
  await after(1, PROTECTED);
  for (const seconds of [60, 3_600]) {
    nowMs += seconds * 1000;
    await processReport(cp, "prod", "node1", { ...report("ALONE"), usage: usage(50) });
    await pass();
  }
  expect(causes().filter((cause) => cause.startsWith("disk"))).toEqual(["diskLow firing"]);
});

test("a state disk that is low on inodes alerts, and another module's disk does not", async () => {
  const space = { totalBytes: 100, freeBytes: 90, totalInodes: 100, freeInodes: 9 };
  mirror.usage.set("node1", usage(0, { space, modules: ["other"] }));
  await after(60, PROTECTED);
  expect(causes()).toEqual([]);
  mirror.usage.set("node1", usage(0, { space, modules: [], isStateDisk: true }));
  await after(60, PROTECTED);
  expect(receiver.alerts).toMatchObject([{ detail: expect.stringContaining("low on inodes") }]);
});

test("a disk that is filling up alerts, and a reloaded agent does not resolve the alert", async () => {
  for (const fullInSeconds of [7_200, undefined, undefined, 3_600, null]) {
    mirror.usage.set("node2", usage(40, { fullInSeconds }));
    await after(3_600, PROTECTED);
  }
  expect(receiver.alerts).toMatchObject([{ detail: expect.stringContaining("full in about 2 h") }]);
  await after(1_800, PROTECTED);
  expect(causes()).toEqual(["diskFilling firing", "diskFilling resolved"]);
});

const last = {
  id: "c",
  endedAtMs: 0,
  outcome: "different",
  text: "1 file differs",
  result: null,
  isMended: false,
} as const;
const replication = { attached: true, lagMs: 0, backlogBytes: 0, resync: null, trees: [] };
const DIFFERING: Reports = [
  { replication: { ...replication, comparison: { running: null, dueAtMs: null, last } } },
];
const RESTARTING: Reports = [{ readiness: "Transient" }];
const UNREACHABLE: Reports = [
  {},
  { probes: [{ target: "node2", outcome: "failed", text: "cannot connect" }] },
];
const OTHER_RELEASE: Reports = [{ applicationVersion: "7.2.4" }, { applicationVersion: "7.0.15" }];
const FULL_DISK: Reports = [{ preflight: [{ subject: "disk", outcome: "red", text: "full" }] }];

test.each([
  ["down", DOWN, 15, "not up on node2"],
  ["down", RESTARTING, 15, "starting the application"],
  ["down", UNREACHABLE, 15, "cannot connect"],
  ["doctorRed", OTHER_RELEASE, 60, "7.0.15 on node1, 7.2.4 on node2"],
  ["unprotected", ALONE, 300, "running alone"],
  ["doctorRed", FULL_DISK, 60, "disk on node2: full"],
])(
  "%s fires once after its waiting time, and is resolved",
  async (kind, reports, seconds, detail) => {
    await after(1, reports);
    await after(seconds - 1, PROTECTED);
    expect(await after(1, reports)).toBe(nowMs + seconds * 1000);
    await after(seconds - 1, reports);
    expect(received()).toEqual([]);
    await after(1, reports);
    expect(receiver.alerts[0]?.detail).toContain(detail);
    await after(10 * seconds, reports);
    await after(1, PROTECTED);
    expect(received()).toEqual([`${kind} firing`, `${kind} resolved`]);
  },
);

test("differing copies alert immediately, and the alert stays open while no comparison is possible", async () => {
  await after(1, DIFFERING);
  await after(60, ALONE);
  expect(received()).toEqual(["copiesDiffer firing"]);
  await after(60, PROTECTED);
  expect(received()).toEqual(["copiesDiffer firing", "copiesDiffer resolved"]);
});

test("when all nodes stop reporting, an `unknown` alert fires and the `down` alert stays open", async () => {
  await after(1, DOWN);
  await after(15, DOWN);
  for (const seconds of [60, 60]) {
    nowMs += seconds * 1000;
    await pass();
  }
  expect(received()).toEqual(["down firing", "unknown firing"]);
});

test.each([
  ["stop", "STOP", false],
  ["start", "STOP", true],
  ["stop", "ALONE", true],
] as const)(
  "silence after a %s request and a last report of %s raises `unknown`: %s",
  async (request, state, fires) => {
    await cp.wanted.change("prod", "shop", () =>
      ok({ isWanted: request === "start", sinceMs: nowMs }),
    );
    await after(1, [{ state }, { state: "STOP" }]);
    for (const seconds of [60, 60, 60]) {
      nowMs += seconds * 1000;
      await pass();
    }
    expect(received().includes("unknown firing")).toBe(fires);
  },
);

test("a failed hourly preflight alerts only if a repeated cloud check also fails", async () => {
  await cp.preflights.write("prod", "shop", 0, { outcome: "red" });
  cloudFindings = [];
  for (const seconds of [60, 60]) await after(seconds, PROTECTED, true);
  expect(received()).toEqual([]);
  cloudFindings = [{ subject: "route", outcome: "red", text: "access denied" }];
  for (const isRoutine of [true, false, true]) await after(30, PROTECTED, isRoutine);
  expect(receiver.alerts).toMatchObject([{ kind: "doctorRed", detail: "route: access denied" }]);
});

test.each([1, 4])("an alert names each of %i causes and cuts no command short", async (length) => {
  await cp.preflights.write("prod", "shop", 0, { outcome: "red" });
  const remedy = `run \`mirrorfarm module path add shop ${"/directory".repeat(60 / length)}\``;
  const texts = Array.from({ length }, (_, at) => `path ${at} is not replicated`);
  cloudFindings = texts.map((text) => ({ subject: "node1", outcome: "red", text, remedy }));
  for (const seconds of [30, 60]) await after(seconds, PROTECTED, true);
  const detail = receiver.alerts[0]?.detail ?? "";
  for (const text of texts) expect(detail).toContain(text);
  expect(detail.replaceAll(remedy, "")).not.toContain("path add");
});

test("maintenance silences a module until it ends", async () => {
  const maintenance = { untilMs: nowMs + 1_000_000, by: "ann", reason: "" };
  for (const seconds of [1, 900]) await after(seconds, [{ readiness: "NotReady", maintenance }]);
  await after(1, DOWN);
  expect(received()).toEqual([]);
  await after(15, DOWN);
  expect(received()).toEqual(["down firing"]);
});

test("a failing channel is retried under the same id, without affecting another", async () => {
  const other = await WebhookReceiver.start();
  await addChannel("other", other);
  receiver.status = 503;
  await mirror.changePrimary("promote");
  expect(await pass()).toBe(nowMs + 5_000);
  await after(4, ALONE);
  expect(await after(1, ALONE)).toBe(nowMs + 10_000);
  receiver.status = 204;
  await after(10, ALONE);
  other.stop();
  expect(receiver.requests.map(({ headers }) => headers["webhook-id"])).toEqual(
    Array(3).fill("ops_1"),
  );
  expect(other.requests).toHaveLength(1);
});

test("a restart by a checker raises a `down` alert, a kind that older clients know", async () => {
  await mirror.log("resourceChanged", { to: "down" });
  await mirror.log("actionTaken", { action: "restart" });
  await after(1, RESTARTING);
  await after(30, PROTECTED);
  expect(received()).toEqual(["down firing", "down resolved"]);
  expect(receiver.alerts[0]).toMatchObject({
    cause: "restarted",
    severity: "warning",
    detail: "resourceChanged. actionTaken",
  });
});

test.each([
  ["120", 120],
  [new Date(1_800_000_091_000).toUTCString(), 90],
  ["9".repeat(400), 3_600],
  ["soon", 5],
])("Retry-After sets the time of the next attempt (%#)", async (value, seconds) => {
  receiver.status = 429;
  receiver.headers = { "retry-after": value };
  await mirror.changePrimary("promote");
  await after(0, PROTECTED);
  await after(seconds - 1, PROTECTED);
  expect(receiver.requests).toHaveLength(1);
  await after(1, PROTECTED);
  expect(receiver.requests).toHaveLength(2);
});

test("a heartbeat is sent by each routine pass, and carries no alerts", async () => {
  const settings = { kind: "heartbeat", url: receiver.url } as const;
  await changeSettings(cp, "prod", (current) =>
    withChannel(current, { id: "ops", key: "beat", settings }),
  );
  await mirror.changePrimary("promote");
  for (const isRoutine of [true, false, true]) {
    expect(await after(30, PROTECTED, isRoutine)).toBe(Number.POSITIVE_INFINITY);
  }
  expect(receiver.messages).toMatchObject([{ alerts: [] }, { alerts: [] }]);
});

test("delivery is abandoned after the last attempt, and the next message counts the dropped alerts", async () => {
  receiver.status = 500;
  await mirror.changePrimary("promote");
  await after(0, PROTECTED);
  for (let turn = 0; turn < ATTEMPTS_MAX + 5; turn += 1) await after(900, PROTECTED);
  expect(receiver.requests).toHaveLength(ATTEMPTS_MAX);
  expect((await cp.events.newest("prod", 1))[0]?.text).toContain("giving up after 30 attempts");
  receiver.status = 204;
  await mirror.changePrimary("promote");
  await pass();
  expect(receiver.messages).toMatchObject([{ dropped: 2, alerts: [{ kind: "failover" }] }]);
});

test("a burst is split into messages, and alerts beyond the history limit are counted as dropped", async () => {
  for (let turn = 0; turn < 60; turn += 1) {
    nowMs += 1_000;
    await mirror.changePrimary("promote");
  }
  while ((await pass()) <= nowMs);
  expect(receiver.messages.map(({ dropped }) => dropped)).toEqual([19, 0, 0, 0, 0]);
  expect(receiver.alerts).toHaveLength(HISTORY_MAX);
});

test("a new cluster of the same name inherits no channel", async () => {
  const cluster = await cp.clusters.read(EVERYWHERE, "prod");
  await cp.clusters.remove(EVERYWHERE, "prod", cluster?.version ?? 0);
  await mirror.install();
  expect(await readAlerting(cp, "prod")).toMatchObject({ value: { settings: { channels: [] } } });
  await mirror.changePrimary("promote");
  await pass();
  expect([receiver.requests, await cp.records.list("alert-settings/all")]).toEqual([[], []]);
});

test("an open alert is listed with the present reason, without another message", async () => {
  const details = async () => {
    const alerting = await readAlerting(cp, "prod");
    assert(alerting.ok);
    const { state } = alerting.value;
    return (await readOpenAlerts(cp, "prod", state)).map(({ detail }) => detail);
  };
  await after(0, ALONE);
  await after(600, ALONE);
  const [before, sent] = [await details(), received()];
  expect(before).toEqual([expect.stringContaining("node2")]);
  await after(1, [{ state: "ALONE" }, { state: "WAIT", why: "a checker is down" }]);
  expect([await details(), received()]).toEqual([
    [expect.not.stringContaining(before[0] ?? "")],
    sent,
  ]);
});
