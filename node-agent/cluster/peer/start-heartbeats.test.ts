import { randomBytes } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { afterEach, expect, test } from "vitest";
import { freePort } from "#model/testing/free-port.ts";
import { until } from "#model/testing/until.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import { bootMs } from "../../platform/linux/clock.ts";
import type { Heartbeats, HeartbeatView, PeerStateMessage } from "./heartbeats.ts";
import { startHeartbeats } from "./start-heartbeats.ts";
import { samplePeerState } from "./testing/sample-peer-state.ts";

// These tests use the real thread and loopback sockets, with a relay that can drop datagrams.

const cleanUps: (() => Promise<unknown> | unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function bindSocket(): Promise<{ socket: Socket; port: number }> {
  const socket = createSocket("udp4");
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  return { socket, port: socket.address().port };
}

/** Forwards datagrams to a port, unless `shouldDrop` returns true. */
async function startRelay(toPort: number) {
  const { socket, port } = await bindSocket();
  const relay = { port, shouldDrop: (): boolean => false };
  socket.on("message", (datagram) => {
    if (!relay.shouldDrop()) socket.send(datagram, toPort, "127.0.0.1");
  });
  cleanUps.push(() => new Promise<void>((resolve) => socket.close(resolve)));
  return relay;
}

const newKeys = () => ({
  sessionId: randomBytes(16),
  heartbeatKey: randomBytes(32),
  replicationKey: randomBytes(32),
});

function settingsOf(nodeId: string, localPort: number, peerPort: number) {
  const [localAddress, peerAddress] = ["127.0.0.1", "127.0.0.1"];
  return {
    nodeId,
    instanceId: `${nodeId}-1`,
    bootId: "boot",
    heartbeatMs: 50,
    hangAfterMs: 5_000,
    networks: [{ name: "lan", localAddress, localPort, peerAddress, peerPort }],
  };
}

async function pair() {
  const [port1, port2] = [await freePort("udp"), await freePort("udp")];
  const [to1, to2] = [await startRelay(port1), await startRelay(port2)];
  const keys = newKeys();
  const start = async (nodeId: string, localPort: number, peerPort: number) => {
    const thread = await startHeartbeats({ guardDescriptor: null });
    const heartbeats: Heartbeats = thread.addPeer(settingsOf(nodeId, localPort, peerPort));
    cleanUps.push(() => thread.close());
    const cell = new LeaseCell();
    const views: HeartbeatView[] = [];
    const states: PeerStateMessage[] = [];
    heartbeats.onView((view) => views.push(view));
    heartbeats.onPeerState((message) => states.push(message));
    heartbeats.setModule({ moduleId: "shop", cell });
    heartbeats.addSession({ ...keys, peerId: nodeId === "node1" ? "node2" : "node1" });
    return { heartbeats, cell, views, states };
  };
  const one = await start("node1", port1, to2.port);
  const two = await start("node2", port2, to1.port);
  return { one, two, to1, to2 };
}

test("a primary's lease lasts while the peer renews it, and expires first for the holder", async () => {
  const { one, two, to1 } = await pair();
  one.cell.serve(7);
  one.heartbeats.requestLease("shop", 7);
  await two.heartbeats.setLeaseTerms("shop", { epoch: 7, peerLeaseMs: 400 });
  await until(() => one.cell.isLive(bootMs()), "the grant begins");
  // The lease survives the loss of a third of the acknowledgements.
  let n = 0;
  to1.shouldDrop = () => {
    n += 1;
    return n % 3 === 0;
  };
  const beforeMs = bootMs();
  await until(() => {
    expect(one.cell.isLive(bootMs())).toBe(true);
    return bootMs() - beforeMs > 1_000;
  }, "a second under loss");
  const closed = await two.heartbeats.setLeaseTerms("shop", null);
  const endsMs = closed.lastPromiseEndsBootMs ?? 0;
  expect(one.cell.leaseUntilBootMs()).toBeLessThan(endsMs);
  await until(() => !one.cell.isLive(bootMs()), "the grant ends");
  // An acknowledgement in flight may have renewed it meanwhile.
  expect(one.cell.leaseUntilBootMs()).toBeLessThan(endsMs);
});

test("a published state reaches the peer, and the views show the peer and the round trip", async () => {
  const { one, two } = await pair();
  const state = samplePeerState("shop", "node1");
  one.heartbeats.publish("shop", state);
  await until(() => two.states.length > 0, "the state arrives");
  expect(two.states[0]).toMatchObject({ moduleId: "shop", state, peerInstanceId: "node1-1" });
  await until(() => (one.views.at(-1)?.networks[0]?.roundTripMs ?? 0) > 0, "a round trip");
  expect(two.views.at(-1)?.peerInstanceId).toBe("node1-1");
});

test("a failed bind is reported and retried until it succeeds", async () => {
  const { socket, port } = await bindSocket();
  const failures: string[] = [];
  const thread = await startHeartbeats({
    guardDescriptor: null,
    onNetworkFailed: (network, detail) => failures.push(`${network}: ${detail}`),
  });
  const heartbeats = thread.addPeer(settingsOf("node1", port, port));
  cleanUps.push(() => thread.close());
  await until(() => failures.length > 0, "the failure is reported");
  expect(failures[0]).toContain("lan: bind EADDRINUSE");
  await new Promise<void>((resolve) => socket.close(resolve));
  const views: HeartbeatView[] = [];
  heartbeats.onView((view) => views.push(view));
  heartbeats.addSession({ ...newKeys(), peerId: "node2" });
  // The node receives its own datagrams, which count as forged because of the direction's key.
  await until(() => (views.at(-1)?.dropped.unauthentic ?? 0) > 0, "datagrams arrive again");
});
