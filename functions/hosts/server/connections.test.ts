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

test("if more nodes report in turn than there are connections, most keep theirs", () => {
  const { clock, connections, closed, accept } = setUp(80);
  const sockets = new Map<number, Connection>();
  for (let report = 0; report < 1_000; report += 1) {
    const kept = sockets.get(report % 100);
    const socket = kept && !closed.includes(kept.remoteAddress ?? "") ? kept : accept(`${report}`);
    sockets.set(report % 100, socket);
    connections.beginRequest(socket, "other")();
    clock.nowMs += 50;
  }
  expect(closed.length).toBeLessThan(250);
});

test("an unused idle connection is closed before one that carries reports", () => {
  const { clock, connections, closed, accept } = setUp(2);
  connections.beginRequest(accept("unused"), "other")();
  clock.nowMs += 20_000;
  connections.beginRequest(accept("used"), "other")();
  accept("new");
  expect(closed).toEqual(["unused"]);
});

test("among many connections, a new one replaces an unused one before the limit", () => {
  const { clock, connections, closed, accept } = setUp(20_000);
  connections.beginRequest(accept("unused"), "poll")();
  clock.nowMs += 20_000;
  for (let count = 0; count < 2_100; count += 1)
    connections.beginRequest(accept(`${count}`), "other")();
  expect([closed, connections.takeEvictionCount()]).toEqual([["unused"], 0]);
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
