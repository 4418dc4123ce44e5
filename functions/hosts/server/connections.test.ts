import { expect, test } from "vitest";
import { type Connection, Connections } from "./connections.ts";
import { Scheduler } from "./scheduler.ts";

function setUp(limit: number) {
  const clock = { nowMs: 0 };
  const connections = new Connections(limit, () => clock.nowMs);
  const closed: string[] = [];
  const accept = (name: string): Connection => {
    const socket = { remoteAddress: name, destroy: () => closed.push(name), once: () => {} };
    connections.accept(socket);
    return socket;
  };
  return { clock, connections, closed, accept };
}

test("at the limit, idle connections are closed first, and a vote outlasts all others", () => {
  const { connections, closed, accept } = setUp(5);
  connections.beginRequest(accept("vote"), "vote");
  accept("handshake");
  connections.beginRequest(accept("report"), "other");
  connections.beginRequest(accept("poll"), "poll");
  connections.beginRequest(accept("idle"), "vote")();
  for (const name of "abcde") accept(name);
  expect(closed).toEqual(["idle", "poll", "report", "handshake", "a"]);
  expect([connections.size, connections.takeEvictionCount()]).toEqual([5, 5]);
});

test("a connection that stays silent is closed before a node's idle one", () => {
  const { clock, connections, closed, accept } = setUp(2);
  connections.beginRequest(accept("idle"), "other")();
  accept("silent");
  clock.nowMs += 6_000;
  accept("new");
  expect(closed).toEqual(["silent"]);
});

test("routine requests start a few per turn, and are refused once their queue is full", async () => {
  const queue = new Scheduler(40);
  let started = 0;
  const all = Array.from({ length: 40 }, () => queue.admitRequest().then(() => started++));
  expect(await queue.admitRequest()).toBe(false);
  await new Promise(setImmediate);
  expect(started).toBe(16);
  await Promise.all(all);
});

test("the newest handshakes start first, and a full queue drops the oldest", async () => {
  const scheduler = new Scheduler(20);
  const started: number[] = [];
  const admit = async (n: number) => (await scheduler.admitHandshake()) && started.push(n);
  await Promise.all(Array.from({ length: 21 }, (_, n) => admit(n)));
  expect(started).toHaveLength(20);
  expect(started.slice(-4)).toEqual([1, 2, 3, 4]);
});
