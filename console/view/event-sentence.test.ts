import { expect, test } from "vitest";
import { eventSentence, eventSource, type LoggedEvent } from "./event-sentence.ts";

const transient = (from: string, to: string, why: string) => ({
  from,
  to,
  ready: "Transient",
  why,
});

test.each<[string, LoggedEvent["data"], string]>([
  [
    "stateChanged",
    { from: "WAIT", to: "ALONE", ready: "Ready" },
    "alpha is primary, without a secondary.",
  ],
  ["stateChanged", { from: "WAIT", to: "UP", ready: "Ready" }, "The module is running on alpha."],
  ["stateChanged", { from: "UP", to: "DORMANT", ready: "Ready" }, "alpha is in state DORMANT."],
  [
    "stateChanged",
    transient("PRIM", "ALONE", "primary, alone: node2 is out of sync"),
    "alpha continues without a secondary. Status: primary, alone: node2 is out of sync.",
  ],
  [
    "stateChanged",
    transient("SECOND", "WAIT", "this copy may lack acknowledged writes"),
    "alpha has to wait. Status: alpha's copy may lack acknowledged writes.",
  ],
  ["scriptStarted", { script: "stop_prim" }, "alpha is running stop_prim."],
  [
    "scriptEnded",
    { script: "start_prim", exitCode: 0 },
    "The script start_prim succeeded on alpha.",
  ],
  [
    "scriptEnded",
    { script: "prestart", exitCode: null, why: "timed out" },
    "The script prestart failed on alpha: timed out.",
  ],
  [
    "resourceChanged",
    { resource: "tcp.shop", to: "down", why: "connection refused" },
    "The checker tcp.shop fails on alpha: connection refused.",
  ],
  [
    "actionTaken",
    { action: "restart", why: "rule t_shop: tcp.shop is down" },
    "alpha will restart the application; rule t_shop: tcp.shop is down.",
  ],
  [
    "peerLost",
    { peer: "node2", silentMs: 2122 },
    "alpha has had no heartbeat from node2 for 2.1 s.",
  ],
  ["inSyncChanged", { inSync: "alpha,node2" }, "The witness recorded alpha and node2 as in sync."],
  [
    "resyncFinished",
    { durationMs: 626, isFull: false, bytesSent: 1024, bytesChecked: 2048 },
    "The resync finished in 626 ms (1.0 KiB sent, 2.0 KiB compared).",
  ],
  [
    "decided",
    { topic: "resyncFailed", why: "channelClosed" },
    "The resync was interrupted: its connection closed.",
  ],
  [
    "commandAsked",
    { name: "switchover", node: "node2", why: "" },
    "ann requested the switchover of shop to node2.",
  ],
  [
    "commandAsked",
    { name: "force-primary", node: "node2", why: "Up to 214 writes may be lost.\ndisk died" },
    "ann requested the forced promotion of shop on node2. Up to 214 writes may be lost; disk died.",
  ],
  [
    "commandAsked",
    { name: "maintenance-on", node: null, why: "for 600 s" },
    "ann requested the command maintenance-on for shop; for 600 s.",
  ],
])("%s with the data %j reads as a sentence, whatever its text", (kind, data, expected) => {
  const event = { kind, text: "reworded", data, moduleId: "shop", nodeId: "alpha" };
  expect(eventSentence({ ...event, actor: "person:ann" })).toBe(expected);
});

/** The data is that of release 0.6.0. */
test.each<[string, LoggedEvent["data"], string]>([
  ["stateChanged", { from: "PRIM", to: "STOP", ready: "Transient" }, "PRIM to STOP: stopping"],
  ["scriptEnded", { script: "prestart", exitCode: 3 }, "Script prestart ended: exited 3"],
  ["resourceChanged", { resource: "tcp.shop", to: "down" }, "Resource tcp.shop set to down: EIO"],
  ["actionTaken", { action: "restart" }, "Action restart: rule t_shop: tcp.shop is down"],
  ["peerLost", { peer: "node2" }, "node2 is unreachable: no heartbeat for 2122 ms"],
  ["resyncFinished", undefined, "resync finished: the secondary is in sync"],
  ["commandAsked", { command: "switchover", node: "node2" }, "switchover shop (node2)"],
  ["commandFinished", { command: "stop", state: "failed" }, "stop shop timed out"],
  ["decided", undefined, "nginx has no unit file"],
  ["constructor", undefined, "a kind of a later release"],
])("a stored %s with the data %j shows its whole text", (kind, data, text) => {
  expect(eventSentence({ kind, text, data, nodeId: "alpha" })).toContain(`${text}.`);
});

test("the source of an event is its user, or else its node, the witness or the control plane", () => {
  const sources = [
    { actor: "person:ann", nodeId: "alpha" },
    { actor: "node:alpha", nodeId: "alpha" },
    { actor: "witness" },
    { actor: "control-plane" },
  ].map((origin) => eventSource({ kind: "decided", text: "", ...origin }));
  expect(sources).toEqual(["ann", "alpha", "witness", "control plane"]);
});
