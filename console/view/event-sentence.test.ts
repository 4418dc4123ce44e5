import { expect, test } from "vitest";
import { eventSentence, eventSource } from "./event-sentence.ts";

/** The texts are those that agents and the control plane log. */
test.each([
  ["stateChanged", "ALONE reached", "alpha is primary, without a secondary."],
  ["stateChanged", "UP reached", "The module is running on alpha."],
  ["stateChanged", "DORMANT reached", "alpha is in state DORMANT."],
  [
    "stateChanged",
    "WAIT to ALONE: primary, alone: resyncing node2",
    "alpha is becoming primary; resyncing node2.",
  ],
  [
    "stateChanged",
    "PRIM to ALONE: primary, alone: node2 is out of sync",
    "alpha continues without a secondary; node2 is out of sync.",
  ],
  [
    "stateChanged",
    "SECOND to WAIT: this copy may lack acknowledged writes: waiting for node2",
    "alpha has to wait; alpha's copy may lack acknowledged writes: waiting for node2.",
  ],
  ["stateChanged", "PRIM to STOP: stopping", "alpha is stopping the module."],
  ["scriptStarted", "Script stop_prim > userlog_stop_prim.ulog", "alpha is running stop_prim."],
  ["scriptEnded", "Script start_prim ended: exited 0", "The script start_prim succeeded on alpha."],
  [
    "scriptEnded",
    "Script prestart ended: exited 3",
    "The script prestart failed on alpha with exit code 3.",
  ],
  [
    "resourceChanged",
    "Resource tcp.shop set to down: connection refused",
    "The checker tcp.shop fails on alpha: connection refused.",
  ],
  [
    "actionTaken",
    "Action restart: rule t_shop: tcp.shop is down",
    "alpha will restart the application; rule t_shop: tcp.shop is down.",
  ],
  [
    "peerLost",
    "node2 is unreachable: no heartbeat for 2122 ms",
    "alpha has had no heartbeat from node2 for 2.1 s.",
  ],
  [
    "resyncFinished",
    "resync finished in 626 ms: the secondary is in sync (delta resync: 4.2 MB sent, 4.3 MB compared; changes since the copies were last in sync)",
    "The resync finished in 626 ms (4.2 MB sent, 4.3 MB compared).",
  ],
  ["decided", "in sync: alpha, node2", "alpha and node2 are in sync."],
  ["decided", "resync: channelClosed", "The resync was interrupted: its connection closed."],
  ["decided", "/srv/shop is read-only", "/srv/shop is read-only."],
  ["constructor", "a kind of a later release", "a kind of a later release."],
  ["decided", "nginx has no unit file", "nginx has no unit file."],
])("%s %j reads as a sentence", (kind, text, expected) => {
  expect(eventSentence({ kind, text, nodeId: "alpha" })).toBe(expected);
});

test.each([
  ["commandAsked", "switchover shop (node2)", "ann requested the switchover of shop to node2."],
  [
    "commandAsked",
    "force-primary shop (node2). Up to 214 writes may be lost: disk died",
    "ann requested the forced promotion of shop on node2. Up to 214 writes may be lost: disk died.",
  ],
  [
    "commandAsked",
    "maintenance-on shop for 600 s",
    "ann requested the command maintenance-on for shop for 600 s.",
  ],
  [
    "commandFinished",
    "switchover shop: done. alpha is now primary",
    "The switchover of shop is done; alpha is now primary.",
  ],
  [
    "commandFinished",
    "start shop failed: start_prim exited 1",
    "The start of shop failed; start_prim exited 1.",
  ],
  ["commandFinished", "stop shop timed out", "The stop of shop timed out."],
])("a user's %s %j reads as a sentence", (kind, text, expected) => {
  expect(eventSentence({ kind, text, actor: "person:ann" })).toBe(expected);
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
