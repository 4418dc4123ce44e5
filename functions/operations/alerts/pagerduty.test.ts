/** From reports to a loopback mock that follows the documentation of PagerDuty's Events API v2. */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import * as z from "zod/mini";
import { ChannelSettings, channelKindOf, FLEET } from "#model/contract/status/alerts.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { TestMirror } from "../../testing/test-mirror.ts";
import { LOOPBACK } from "../../testing/webhook-receiver.ts";
import { runAlertPass } from "./alert-pass.ts";
import { changeSettings, channelView, withChannel } from "./channels.ts";

const routingKey = "a1".repeat(16);
const newKey = "b2".repeat(16);
const keys = {
  routing_key: z.literal([routingKey, newKey]),
  dedup_key: z.string().check(z.maxLength(255)),
};
const Event = z.discriminatedUnion("event_action", [
  z.object({ ...keys, event_action: z.literal("resolve") }),
  z.object({
    ...keys,
    event_action: z.literal("trigger"),
    payload: z.object({
      summary: z.string().check(z.minLength(1), z.maxLength(1024)),
      source: z.string().check(z.minLength(1)),
      severity: z.enum(["critical", "error", "warning", "info"]),
      timestamp: z.iso.datetime(),
    }),
  }),
]);

async function start(owner: string) {
  const incidents: { key: string; summary: string; isOpen: boolean }[] = [];
  const state = { nowMs: 1_800_000_000_000, allowance: Number.POSITIVE_INFINITY };
  const server = createServer(async (request, response) => {
    const event = Event.safeParse(await json(request)).data;
    if (event === undefined) return response.writeHead(400).end();
    if (state.allowance === 0) return response.writeHead(429).end();
    state.allowance -= 1;
    const id = `${event.routing_key} ${event.dedup_key}`;
    const open = incidents.find(({ key, isOpen }) => isOpen && key === id);
    if (open !== undefined) open.isOpen = event.event_action === "trigger";
    else if (event.event_action === "trigger")
      incidents.push({ key: id, summary: event.payload.summary, isOpen: true });
    return response.writeHead(202).end();
  });
  const eventsUrl = `http://127.0.0.1:${await listenOnLoopback(server)}/v2/enqueue`;
  onTestFinished(() => void server.close());
  const cp = memoryControlPlane({ nowMs: () => state.nowMs });
  const mirror = new TestMirror(cp);
  await mirror.install();
  await mirror.changePrimary("promote");
  state.nowMs += 1_000;
  const setKey = (key: string) => {
    const settings = ChannelSettings.parse({ kind: "pagerduty", routingKey: key, eventsUrl });
    return changeSettings(cp, owner, (old) => withChannel(old, { id: "pager", key, settings }));
  };
  await setKey(routingKey);
  const deps = { cp, preflights: { check: async () => null }, alertAllow: LOOPBACK };
  /** Evaluates the alerts now, and again when every wait for a delivery has passed. */
  const deliver = async (): Promise<void> => {
    for (const waitMs of [0, 60_000]) {
      state.nowMs += waitMs;
      for (const id of ["prod", FLEET]) await runAlertPass(deps, id, false);
    }
  };
  const report = async (): Promise<void> => void (await mirror.report());
  return { incidents, state, mirror, deliver, report, setKey };
}

test.each(["prod", FLEET])("a channel of %s opens an incident and resolves it", async (owner) => {
  const { incidents, mirror, deliver, report } = await start(owner);
  await mirror.changePrimary("promote");
  await deliver();
  expect(incidents[0]).toMatchObject({
    summary: "prod: shop failed over from node2 to node1",
    isOpen: true,
  });
  await report();
  await deliver();
  expect(incidents[0]?.isOpen).toBe(false);
});

test.each(["prod", FLEET])(
  "a replaced key of %s resolves its incident, and opens no other",
  async (owner) => {
    const { incidents, mirror, deliver, report, setKey } = await start(owner);
    await mirror.changePrimary("promote");
    await deliver();
    await setKey(newKey);
    await report();
    await deliver();
    expect(incidents.filter(({ isOpen }) => isOpen)).toEqual([]);
    const count = incidents.length;
    await mirror.changePrimary("promote");
    await deliver();
    expect(new Set(incidents.slice(count).map(({ key }) => key.split(" ")[0]))).toEqual(
      new Set([newKey]),
    );
  },
);

test("after a rate limit within a batch, no resolved incident is opened again", async () => {
  const { incidents, state, mirror, deliver } = await start("prod");
  state.allowance = 2;
  for (let count = 0; count < 2; count += 1) await mirror.changePrimary("promote");
  await deliver();
  expect(incidents.map(({ isOpen }) => isOpen)).toEqual([false]);
  state.allowance = Number.POSITIVE_INFINITY;
  await deliver();
  const failovers = incidents.filter(({ summary }) => summary.includes("failed over"));
  expect(failovers.map(({ isOpen }) => isOpen)).toEqual([false, true]);
});

test("a listed channel has a kind that released clients know, and no key", () => {
  const settings = ChannelSettings.parse({ kind: "pagerduty", routingKey });
  const view = channelView({ id: "pager", key: "k", settings }, null);
  expect(view).toMatchObject({ kind: "webhook", destination: "https://events.pagerduty.com" });
  expect(channelKindOf(view)).toBe("pagerduty");
  expect(JSON.stringify(view)).not.toContain(routingKey);
});
