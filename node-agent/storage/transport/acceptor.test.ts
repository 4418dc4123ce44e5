import { randomBytes } from "node:crypto";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { close } from "../../platform/linux/file.ts";
import { linuxNetwork } from "../../platform/linux/network.ts";
import { PollSet } from "../../platform/linux/poll.ts";
import { listenOn, localPort, socketAddress } from "../../platform/linux/socket.ts";
import type { SessionKey } from "../engine-port.ts";
import { Acceptor } from "./acceptor.ts";
import { Connector } from "./connector.ts";
import type { Established, Pollable } from "./pollable.ts";
import { Sessions } from "./sessions.ts";

const session = (peerId: string, replicationKey = randomBytes(32)): SessionKey => ({
  sessionId: Buffer.alloc(16, 7),
  replicationKey,
  peerId,
});

describe.each(["127.0.0.1", "::1"])("the replication port on %s", (host) => {
  const sessions = new Sessions();
  const accepted: Established[] = [];
  const sockets: Socket[] = [];
  const poll = new PollSet(32);
  let acceptor: Acceptor;
  let port: number;
  let nowMs: number;

  beforeEach(() => {
    nowMs = 0;
    const listener = listenOn(host, 0);
    expect(listener).toBeGreaterThan(0);
    port = localPort(listener);
    acceptor = new Acceptor({
      listener,
      moduleId: "shop",
      nodeId: "node2",
      sessions,
      userTimeoutMs: 2000,
      network: linuxNetwork,
      onAccepted: (_, established) => accepted.push(established),
    });
  });
  afterEach(() => {
    acceptor.close();
    for (const endpoint of accepted.splice(0)) close(endpoint.fd);
    for (const socket of sockets.splice(0)) socket.destroy();
  });

  function pollOnce(...others: Pollable[]): void {
    const all = [...acceptor.pollables, ...others];
    for (let slot = 0; slot < 32; slot += 1) {
      const endpoint = all[slot];
      poll.set(slot, endpoint?.fd ?? -1, endpoint?.events ?? 0);
    }
    poll.wait(5);
    all.forEach((endpoint, slot) => {
      if (poll.ready(slot) !== 0) endpoint.onReady(poll.ready(slot));
    });
    acceptor.tick(nowMs);
  }

  /** Polls a bounded number of times, until the handshake has succeeded or failed. */
  function attempt(key: SessionKey, moduleId = "shop"): { connected: Established[] } {
    const connected: Established[] = [];
    const connector = new Connector({
      purpose: "live",
      moduleId,
      nodeId: "node1",
      userTimeoutMs: 2000,
      network: linuxNetwork,
      session: () => key,
      addresses: () => [{ host, port }],
      onConnected: (established) => connected.push(established),
    });
    connector.tick(nowMs);
    for (let count = 0; count < 50 && connected.length === 0; count += 1) pollOnce(connector);
    for (let count = 0; count < 10 && accepted.length === 0; count += 1) pollOnce();
    connector.close();
    for (const endpoint of connected) close(endpoint.fd);
    return { connected };
  }

  test.each([
    ["another key", session("node2"), "shop"],
    ["another module", session("node2", Buffer.alloc(32, 1)), "other"],
    ["another name", session("node3", Buffer.alloc(32, 1)), "shop"],
  ])("rejects a client with %s", (_, clientSession, moduleId) => {
    sessions.add(session("node1", Buffer.alloc(32, 1)));
    attempt(clientSession, moduleId);
    expect(accepted).toEqual([]);
  });

  test("bounds the number and age of idle connections, and still accepts a valid client", async () => {
    const key = randomBytes(32);
    sessions.add(session("node1", key));
    for (let count = 0; count < 20; count += 1) {
      const socket = connect(port, host);
      socket.on("error", () => {});
      await new Promise((resolve) => socket.on("connect", resolve));
      sockets.push(socket);
      pollOnce();
    }
    expect(acceptor.pollables.length).toBeLessThanOrEqual(9);
    expect(attempt(session("node2", key)).connected).toHaveLength(1);
    expect(accepted).toHaveLength(1);
    nowMs += 10_000;
    pollOnce();
    expect(acceptor.pollables).toHaveLength(1);
  });
});

describe("socketAddress", () => {
  test.each([
    ["::1", "00000000000000000000000000000001"],
    ["fe80::1:2", "fe800000000000000000000000010002"],
    ["2001:db8:1:2:3:4:5:6", "20010db8000100020003000400050006"],
    ["::ffff:10.1.2.3", "00000000000000000000ffff0a010203"],
  ])("encodes %s as sixteen bytes", (host, hex) => {
    const address = socketAddress(host, 0x1234);
    expect(Buffer.from(address ?? []).toString("hex", 8, 24)).toBe(hex);
    expect(address?.subarray(2, 4)).toEqual(Uint8Array.of(0x12, 0x34));
  });

  test("returns null for a host name, a zone id or an invalid address", () => {
    for (const host of ["localhost", "fe80::1%eth0", "1.2.3", ""]) {
      expect(socketAddress(host, 1)).toBeNull();
    }
  });
});
