import { expect, test } from "vitest";
import type { EventRecord } from "#model/contract/status/events.ts";
import { eventRows } from "./event-rows.ts";

type Logged = readonly [atMs: number, kind: string, text: string, data?: EventRecord["data"]];

/** As logged by a real pair when its secondary returned. */
const REJOIN: readonly Logged[] = [
  [0, "resyncStarted", "resyncing the secondary"],
  [2, "peerBack", "receiving heartbeats from node2"],
  [35, "resyncStarted", "resyncing the secondary"],
  [9, "peerBack", "receiving heartbeats from node1"],
  [11, "stateChanged", "WAIT to SECOND: out of sync: resyncing from node1", { to: "SECOND" }],
  [21, "stateChanged", "SECOND reached", { to: "SECOND" }],
  [
    626,
    "resyncFinished",
    "resync finished: the secondary is in sync (delta resync: 0.0 MB sent, 0.0 MB compared; changes since the copies were last in sync)",
  ],
  [581, "resyncFinished", "resync finished: the secondary is in sync"],
  [725, "inSyncChanged", "in sync again: node1, node2", { inSync: "node1,node2" }],
  [
    655,
    "stateChanged",
    "ALONE to PRIM: node2 has caught up: waiting for the control plane to record it as in sync",
    { to: "PRIM" },
  ],
  [
    656,
    "decided",
    "node2 is joining: writes now wait for its acknowledgement",
    { topic: "rejoin" },
  ],
  [659, "stateChanged", "PRIM reached", { to: "PRIM" }],
  [735, "decided", "in sync: node1, node2", { topic: "rejoin" }],
  [663, "decided", "this copy is in sync again", { topic: "rejoin" }],
];

const recordsOf = (logged: readonly Logged[], change: Partial<EventRecord> = {}): EventRecord[] =>
  logged.map(([atMs, kind, text, data]) => ({
    seq: 0,
    offsetErrMs: 0,
    clusterId: "prod",
    moduleId: "app",
    actor: "",
    severity: "S",
    atMs,
    kind,
    text,
    data,
    ...change,
  }));
const rowsOf = (...events: EventRecord[][]) =>
  eventRows(events.flat().map((event, at) => ({ ...event, seq: at + 1 })));
const STEPS = REJOIN.filter(([, kind]) => kind !== "peerBack");

test("a resync is one row, which keeps all of its events", () => {
  const rows = rowsOf(recordsOf(REJOIN));
  expect(rows.map(({ text }) => text)).toEqual([
    "receiving heartbeats from node2",
    "receiving heartbeats from node1",
    expect.stringMatching(/^resync finished: .*delta resync/),
  ]);
  expect(rows.at(-1)?.data).toEqual({ durationMs: 626 });
  expect(rows.at(-1)?.steps).toHaveLength(STEPS.length);
});

test("a running resync is one row, whose key stays when it finishes", () => {
  expect(rowsOf(recordsOf(STEPS.slice(0, 4)))).toMatchObject([
    { text: "resyncing the secondary", key: rowsOf(recordsOf(STEPS))[0]?.key },
  ]);
});

test("a later resync, another module's resync and an error keep their own rows", () => {
  const rows = rowsOf(
    recordsOf(STEPS),
    recordsOf(STEPS, { moduleId: "web" }),
    recordsOf([[100, "decided", "resync: the disk is full"]], { severity: "E" }),
    recordsOf(STEPS.map(([atMs, ...rest]) => [atMs + 3_000, ...rest])),
  );
  const { length } = STEPS;
  expect(rows.map(({ steps }) => steps?.length)).toEqual([length, length, undefined, length]);
});

test("a change of primary that the witness logs twice is one row", () => {
  const text = "node1 becomes primary by switchover from node2";
  const logged = ["witnessReported", "epochChanged"].map((kind): Logged => [0, kind, text]);
  expect(rowsOf(recordsOf(logged))).toMatchObject([{ kind: "epochChanged" }]);
});
