/** Tests the channels of all clusters from reports to a real receiver, with a fake clock. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { subjectOf } from "#model/alerts/message-text.ts";
import { type ChannelSettings, FLEET } from "#model/contract/status/alerts.ts";
import { ok } from "#model/shared/result.ts";
import { type ControlPlane, openControlPlane } from "../../state/control-plane.ts";
import { StoreError } from "../../state/ports.ts";
import { memoryEventLog } from "../../state/stores/testing/memory-store.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { clusterName, putReports, seedFleet } from "../../testing/test-fleet.ts";
import { TestMirror } from "../../testing/test-mirror.ts";
import { LOOPBACK, WEBHOOK_SECRET, WebhookReceiver } from "../../testing/webhook-receiver.ts";
import { Message } from "../queue/messages.ts";
import { runAlertPass } from "./alert-pass.ts";
import { handleAlertWork, queueAlertPass, queueRoutinePasses } from "./alert-work.ts";
import { changeSettings, readChannelViews, testChannel, withChannel } from "./channels.ts";
import { alertScopes } from "./records.ts";

let nowMs: number;
let cp: ControlPlane;
let mirror: TestMirror;
let receiver: WebhookReceiver;

const deps = () => ({ cp, preflights: { check: async () => null }, alertAllow: LOOPBACK });

function addChannel(owner: string, kind: "webhook" | "slack" | "heartbeat", to = receiver) {
  const settings: ChannelSettings =
    kind === "webhook" ? { kind, url: to.url, secret: WEBHOOK_SECRET } : { kind, url: to.url };
  const channel = { id: kind, key: cp.random.id("msg"), settings };
  return changeSettings(cp, owner, (current) => withChannel(current, channel));
}

/** Advances the clock, and runs every cluster's pass and then the fleet's until it has sent all. */
async function after(seconds: number, isRoutine = false): Promise<void> {
  nowMs += seconds * 1000;
  const clusters = [...(await alertScopes(cp)).keys()].filter((id) => id !== FLEET);
  await Promise.all(clusters.map((id) => runAlertPass(deps(), id, isRoutine)));
  while ((await runAlertPass(deps(), FLEET, isRoutine)) <= nowMs);
}
const received = (): string[] =>
  receiver.messages.flatMap(({ alerts }) =>
    alerts.map(({ clusterId, kind, status }) => `${clusterId} ${kind} ${status}`),
  );

beforeEach(async () => {
  nowMs = 1_800_000_000_000;
  const base = memoryControlPlane({ nowMs: () => nowMs });
  cp = openControlPlane({ ...base, log: memoryEventLog(50_000) });
  receiver = await WebhookReceiver.start();
  mirror = new TestMirror(cp);
  await mirror.install();
  // This failover predates the channel.
  await mirror.changePrimary("promote");
  await mirror.report();
  nowMs += 1_000;
});
afterEach(() => receiver.stop());

test("a cluster without a channel reports a failover that precedes its first pass", async () => {
  await addChannel(FLEET, "webhook");
  await mirror.changePrimary("promote");
  await Promise.all([after(0), after(0)]);
  expect(received()).toEqual([]);
  await after(10);
  expect(received()).toEqual(["prod failover firing"]);
  expect(receiver.messages).toMatchObject([{ clusterId: FLEET, consoleUrl: "/c/prod" }]);
});

test("2,000 silent clusters make one text, and a webhook gets every alert", async ({
  onTestFinished,
}) => {
  const chat = await WebhookReceiver.start();
  onTestFinished(() => chat.stop());
  await seedFleet(cp, 1_999);
  await addChannel(FLEET, "webhook");
  await addChannel(FLEET, "slack", chat);
  for (const seconds of [20, 60, 10]) await after(seconds);
  expect(chat.requests).toHaveLength(1);
  expect(JSON.parse(chat.requests[0]?.body ?? "").text).toMatch(
    /^\[CRITICAL\] 2000 clusters: shop is not reporting \(.*\)\nClusters: prod, site-00000, .* and 1970 more\.\nIn .*\n\n\/$/,
  );
  expect([receiver.messages.length, new Set(received()).size]).toEqual([4, 2_000]);
  expect(receiver.messages.map(subjectOf)[0]).toBe(
    "[CRITICAL] 500 clusters: shop is not reporting",
  );
  nowMs += 30_000;
  for (const index of [0, 1, 2]) await putReports(cp, clusterName(index), "PRIM", "SECOND");
  for (const seconds of [0, 10]) await after(seconds);
  expect(chat.requests[1]?.body).toContain("[RESOLVED] 3 clusters: shop is Protected");
});

test("the fleet gets a cluster's open alert and its recovery, whatever happens to the cluster's channels", async ({
  onTestFinished,
}) => {
  const own = await WebhookReceiver.start();
  onTestFinished(() => own.stop());
  await addChannel("prod", "webhook", own);
  await mirror.changePrimary("promote");
  await after(0);
  await addChannel(FLEET, "webhook");
  await after(10);
  await changeSettings(cp, "prod", (current) => ok({ ...current, channels: [] }));
  await addChannel("prod", "webhook", own);
  nowMs += 30_000;
  await mirror.report();
  for (const seconds of [0, 10]) await after(seconds);
  expect(received()).toEqual(["prod failover firing", "prod failover resolved"]);
  expect(own.alerts.map(({ id }) => id)).toEqual(receiver.alerts.map(({ id }) => id));
});

test("an alert arrives once although the log and then the receiver have failed", async () => {
  await addChannel(FLEET, "webhook");
  await mirror.changePrimary("promote");
  const { append } = cp.log;
  cp.log.append = async (...entries) => {
    await append(...entries);
    throw new StoreError("unknown", "timeout");
  };
  await after(0);
  cp.log.append = append;
  receiver.status = 500;
  await after(10);
  expect(await readChannelViews(cp, FLEET)).toMatchObject([
    { pending: 1, lastAttempt: { error: expect.stringContaining("500") } },
  ]);
  receiver.status = 204;
  await after(30);
  expect(received()).toEqual(["prod failover firing"]);
});

test("a channel that is added again and tested gets no earlier alert", async () => {
  await addChannel(FLEET, "webhook");
  await mirror.changePrimary("promote");
  for (const seconds of [0, 10]) await after(seconds);
  await changeSettings(cp, FLEET, (current) => ok({ ...current, channels: [] }));
  await mirror.changePrimary("promote");
  await mirror.report();
  nowMs += 1_000;
  await addChannel(FLEET, "webhook");
  await testChannel(deps(), FLEET, "webhook", "ann");
  for (const seconds of [0, 10]) await after(seconds);
  expect(receiver.alerts.map(({ kind }) => kind)).toEqual(["failover", "test"]);
  expect(receiver.messages.map(subjectOf)[1]).toBe("[INFO] all clusters: test alert");
});

test("a heartbeat for all clusters is one call, and turns on no cluster's alerts", async () => {
  await addChannel(FLEET, "heartbeat");
  await after(1, true);
  expect([...(await alertScopes(cp)).keys()]).toEqual([FLEET]);
  expect(receiver.messages).toMatchObject([{ alerts: [] }]);
});

test("on Lambda, the queue delivers a failover without a sweep, and drops stale routine passes", async () => {
  const queued: string[] = [];
  const queue = { send: async (_group: string, text: string) => void queued.push(text) };
  const drain = async (): Promise<void> => {
    for (
      let text = queued.shift();
      text !== undefined && received().length === 0;
      text = queued.shift()
    ) {
      const work = Message.parse(JSON.parse(text));
      const seconds = "alertsOf" in work ? await handleAlertWork({ ...deps(), queue }, work) : null;
      if (seconds === null) continue;
      nowMs += seconds * 1000;
      queued.push(text);
    }
  };
  await addChannel(FLEET, "webhook");
  await queueRoutinePasses({ cp, queue });
  expect(queued.map((text) => JSON.parse(text).alertsOf)).toEqual([[FLEET], ["prod"]]);
  nowMs += 121_000;
  await mirror.changePrimary("promote");
  await drain();
  expect(received()).toEqual([]);
  await queueAlertPass({ cp, queue }, "prod");
  await drain();
  expect(received()).toEqual(["prod failover firing"]);
});
