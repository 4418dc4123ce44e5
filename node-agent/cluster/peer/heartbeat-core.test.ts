import { randomBytes } from "node:crypto";
import { beforeEach, describe, expect, test } from "vitest";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { LeaseCell, MainProgress } from "../../platform/lease-cell.ts";
import type { SessionKeys } from "../../storage/engine-port.ts";
import { DatagramCipher } from "./datagram-cipher.ts";
import { HeartbeatCore } from "./heartbeat-core.ts";
import type { HeartbeatView } from "./heartbeats.ts";
import type { ThreadEvent } from "./thread-messages.ts";

const LEASE_MS = 2_000;

/** Two nodes whose network and clocks the test controls. */
class NodePair {
  readonly wire: { from: NodeId; datagram: Buffer }[] = [];
  readonly one: TestNode;
  readonly two: TestNode;

  constructor() {
    this.one = new TestNode("node1", this.wire);
    this.two = new TestNode("node2", this.wire);
    this.newSession();
  }

  newSession(): void {
    const keys = {
      sessionId: randomBytes(16),
      heartbeatKey: randomBytes(32),
      replicationKey: randomBytes(32),
    };
    this.one.session({ ...keys, peerId: "node2" });
    this.two.session({ ...keys, peerId: "node1" });
  }

  /** Advances both clocks and both main threads' progress counters. */
  advance(ms: number): void {
    for (const node of [this.one, this.two]) {
      node.nowMs += ms;
      node.main.count();
    }
  }

  /** Delivers all queued datagrams and their replies. */
  deliver(isLost: (from: NodeId) => boolean = () => false): void {
    for (let next = this.wire.shift(); next !== undefined; next = this.wire.shift()) {
      if (isLost(next.from)) continue;
      (next.from === "node1" ? this.two : this.one).core.receive(0, next.datagram);
    }
  }

  /** Sends a heartbeat from each of the nodes, and delivers everything. */
  exchange(...senders: TestNode[]): void {
    for (const node of senders) node.core.beat();
    this.deliver();
  }
}

class TestNode {
  nowMs = 1_000_000;
  readonly main = new MainProgress();
  readonly cell = new LeaseCell();
  readonly events: ThreadEvent[] = [];
  core: HeartbeatCore;
  readonly #nodeId: NodeId;
  readonly #wire: NodePair["wire"];

  constructor(nodeId: NodeId, wire: NodePair["wire"]) {
    this.#nodeId = nodeId;
    this.#wire = wire;
    this.core = this.startAgent(1);
  }

  startAgent(instance: number): HeartbeatCore {
    const end = { localAddress: "", localPort: 0, peerAddress: "", peerPort: 0 };
    const ports = {
      bootMs: () => this.nowMs,
      send: (_: number, datagram: Buffer) => this.#wire.push({ from: this.#nodeId, datagram }),
      post: (event: ThreadEvent) => this.events.push(event),
      cipher: new DatagramCipher(this.#nodeId),
    };
    this.core = new HeartbeatCore(
      {
        nodeId: this.#nodeId,
        instanceId: `${this.#nodeId}-${instance}`,
        bootId: "boot",
        heartbeatMs: 200,
        hangAfterMs: 10_000,
        networks: [{ name: "lan", ...end }],
        mainProgress: this.main.buffer,
      },
      ports,
    );
    this.core.take({ kind: "setModule", moduleId: "shop", cell: this.cell.buffer });
    return this.core;
  }

  session(keys: SessionKeys): void {
    this.core.take({ kind: "addSession", keys });
  }

  grantLeases(epoch: number | null): ThreadEvent | undefined {
    const terms = epoch === null ? null : { epoch, peerLeaseMs: LEASE_MS };
    this.core.take({ kind: "promise", requestId: 1, moduleId: "shop", terms });
    return this.events.at(-1);
  }

  requestLease(epoch: number | null): void {
    this.core.take({ kind: "seekGrant", moduleId: "shop", epoch });
    this.cell.serve(epoch);
  }

  publish(state: unknown, moduleId: ModuleId = "shop"): void {
    this.core.take({ kind: "publish", moduleId, stateJson: JSON.stringify(state) });
  }

  peerStates(): unknown[] {
    return this.events.flatMap((event) => (event.kind === "peerState" ? [event.state] : []));
  }

  view(): HeartbeatView {
    const views = this.events.flatMap((event) => (event.kind === "view" ? [event.view] : []));
    const view = views.at(-1);
    if (view === undefined) throw new Error("no view was posted");
    return view;
  }
}

let pair: NodePair;
beforeEach(() => {
  pair = new NodePair();
});

describe("a lease", () => {
  test("starts at the send time for its holder, and at the receive time for its grantor", () => {
    pair.two.grantLeases(7);
    pair.one.requestLease(7);
    pair.one.core.beat();
    pair.advance(150);
    pair.deliver();
    expect(pair.one.cell.leaseUntilBootMs()).toBe(1_000_000 + 0.9 * LEASE_MS);
    expect(pair.two.grantLeases(null)).toMatchObject({
      answer: { lastPromiseEndsBootMs: 1_000_150 + LEASE_MS, longestPromiseMs: LEASE_MS },
    });
  });

  test("is not granted for another epoch, or after the grantor has stopped", () => {
    pair.one.requestLease(7);
    pair.two.grantLeases(6);
    pair.exchange(pair.one);
    expect(pair.one.cell.leaseUntilBootMs()).toBeNull();
    pair.two.grantLeases(7);
    pair.two.grantLeases(null);
    pair.exchange(pair.one);
    expect(pair.one.cell.leaseUntilBootMs()).toBeNull();
    expect(pair.two.grantLeases(null)).toMatchObject({ answer: { lastPromiseEndsBootMs: null } });
  });

  test("expires without acknowledgements, even if the peer's heartbeats arrive", () => {
    pair.two.grantLeases(7);
    pair.one.requestLease(7);
    pair.exchange(pair.one);
    for (let n = 0; n < 10; n += 1) {
      pair.advance(200);
      pair.one.core.beat();
      pair.two.core.beat();
      pair.deliver((from) => from === "node1");
    }
    expect(pair.one.cell.isLive(pair.one.nowMs)).toBe(false);
    pair.one.core.beat();
    expect(pair.one.view().lastHeardBootMs).toBe(pair.one.nowMs);
    expect(pair.one.view().lastAnsweredBootMs).toBe(1_000_000);
  });

  test("survives the loss of a third of the datagrams", () => {
    pair.two.grantLeases(7);
    pair.one.requestLease(7);
    pair.exchange(pair.one);
    let n = 0;
    for (let round = 0; round < 100; round += 1) {
      pair.advance(200);
      pair.one.core.beat();
      pair.deliver(() => {
        n += 1;
        return n % 3 === 0;
      });
      expect(pair.one.cell.isLive(pair.one.nowMs)).toBe(true);
    }
    expect(pair.one.view().networks[0]?.lossRatio).toBeGreaterThan(0.2);
  });

  test("is dropped when the holder requests another epoch", () => {
    pair.two.grantLeases(7);
    pair.one.requestLease(7);
    pair.one.core.beat();
    pair.one.requestLease(8);
    pair.deliver();
    expect(pair.one.cell.leaseUntilBootMs()).toBeNull();
  });
});

describe("a hung thread", () => {
  test("a main thread that is hung for hangAfterMs stops heartbeats and acknowledgements", () => {
    pair.two.grantLeases(7);
    pair.one.requestLease(7);
    pair.two.nowMs += 9_999;
    pair.exchange(pair.one);
    expect(pair.one.cell.leaseUntilBootMs()).not.toBeNull();
    pair.two.nowMs += 1;
    pair.one.requestLease(null);
    pair.one.requestLease(7);
    pair.exchange(pair.one, pair.two);
    expect(pair.one.cell.leaseUntilBootMs()).toBeNull();
    expect(pair.two.view().hasHungMainThread).toBe(true);
    pair.advance(1);
    pair.exchange(pair.one);
    expect(pair.one.cell.leaseUntilBootMs()).not.toBeNull();
  });

  test("a hung data thread stops the leases of its own module only", () => {
    const other = new LeaseCell();
    other.serve(3);
    pair.one.core.take({ kind: "setModule", moduleId: "mail", cell: other.buffer });
    pair.two.core.take({ kind: "setModule", moduleId: "mail", cell: new LeaseCell().buffer });
    pair.one.core.take({ kind: "seekGrant", moduleId: "mail", epoch: 3 });
    const terms = { epoch: 3, peerLeaseMs: LEASE_MS };
    pair.two.core.take({ kind: "promise", requestId: 2, moduleId: "mail", terms });
    pair.two.grantLeases(7);
    pair.one.requestLease(7);
    pair.two.cell.watchDataThread(true);
    pair.exchange(pair.two);
    pair.advance(10_001);
    pair.exchange(pair.one, pair.two);
    expect(pair.one.cell.leaseUntilBootMs()).toBeNull();
    expect(other.leaseUntilBootMs()).not.toBeNull();
    expect(pair.two.view().hungModules).toEqual(["shop"]);
    // The peer can see which module is hung.
    const listed = pair.one.view().lastListedBootMs;
    expect((listed["mail"] ?? 0) - (listed["shop"] ?? 0)).toBeGreaterThan(10_000);
    pair.two.cell.countDataProgress();
    pair.exchange(pair.one);
    expect(pair.one.cell.leaseUntilBootMs()).not.toBeNull();
  });
});

describe("a peer's published state", () => {
  test("arrives with each heartbeat, and is never replaced by an older one", () => {
    pair.one.publish("first");
    pair.one.core.beat();
    const late = pair.wire.splice(0);
    pair.one.publish("second");
    pair.exchange(pair.one);
    pair.wire.push(...late);
    pair.deliver();
    expect(pair.two.peerStates()).toEqual(["second"]);
  });

  test("arrives under both the previous session and the new one", () => {
    pair.one.publish("first");
    pair.one.core.beat();
    const underOldSession = pair.wire.splice(0);
    pair.newSession();
    pair.wire.push(...underOldSession);
    pair.deliver();
    pair.one.publish("second");
    pair.exchange(pair.one);
    expect(pair.two.peerStates()).toEqual(["first", "second"]);
  });

  test("is accepted from a restarted agent, and no longer from its predecessor", () => {
    for (let n = 0; n < 3; n += 1) pair.one.core.beat();
    pair.one.publish("of the first agent");
    pair.one.core.beat();
    pair.deliver((from) => from === "node1" && pair.wire.length > 0);
    pair.one.core.beat();
    const late = pair.wire.splice(0);
    pair.one.startAgent(2);
    pair.newSession();
    pair.one.publish("of the second agent");
    pair.exchange(pair.one);
    pair.wire.push(...late);
    pair.deliver();
    expect(pair.two.peerStates()).toEqual(["of the first agent", "of the second agent"]);
    pair.two.core.beat();
    expect(pair.two.view().peerInstanceId).toBe("node1-2");
  });
});

describe("an invalid datagram is counted and dropped:", () => {
  let datagram: Buffer;
  beforeEach(() => {
    pair.one.publish("state");
    pair.one.core.beat();
    const [sent] = pair.wire.splice(0);
    if (sent === undefined) throw new Error("nothing was sent");
    datagram = sent.datagram;
  });

  test("a flipped bit anywhere", () => {
    for (let at = 0; at < datagram.length; at += 1) {
      const forged = Buffer.from(datagram);
      forged[at] = (forged[at] ?? 0) ^ 1;
      pair.two.core.receive(0, forged);
    }
    expect(pair.two.peerStates()).toEqual([]);
    pair.two.core.receive(0, datagram);
    expect(pair.two.peerStates()).toEqual(["state"]);
    pair.two.core.beat();
    const { malformed, unauthentic, unknownSession, replayed } = pair.two.view().dropped;
    expect(malformed + unauthentic + unknownSession + replayed).toBe(datagram.length);
  });

  test("a replay", () => {
    pair.two.core.receive(0, datagram);
    pair.two.core.receive(0, datagram);
    pair.two.core.beat();
    expect(pair.two.view().dropped.replayed).toBe(1);
    expect(pair.two.peerStates()).toHaveLength(1);
  });

  test("a datagram that is reflected to its sender", () => {
    pair.one.core.receive(0, datagram);
    pair.one.core.beat();
    expect(pair.one.view().dropped.unauthentic).toBe(1);
  });

  test.each([0, 1, 24, 40, 9_000])("%i bytes of noise", (length) => {
    pair.two.core.receive(0, randomBytes(length));
    pair.two.core.beat();
    expect(pair.two.view().lastHeardBootMs).toBeNull();
  });
});

test("the guard's report has the lease expiry, and ignores the fence of a hung agent", () => {
  expect(pair.one.core.guardReport()).toEqual({ isMainHung: false, modules: [] });
  const targets = { addresses: [], cgroupPath: "/c", processMark: null, ownMounts: [] };
  pair.one.core.take({ kind: "guard", moduleId: "shop", targets });
  pair.one.requestLease(7);
  pair.one.cell.setStandingVote(7);
  pair.one.cell.fence();
  const leaseUntilBootMs = Number.MAX_SAFE_INTEGER;
  const report = { moduleId: "shop", leaseUntilBootMs, isFencedByAgent: true, targets };
  expect(pair.one.core.guardReport()).toEqual({ isMainHung: false, modules: [report] });
  pair.one.nowMs += 10_001;
  expect(pair.one.core.guardReport()).toEqual({
    isMainHung: true,
    modules: [{ ...report, isFencedByAgent: false }],
  });
});

test("a delayed datagram of a previous agent is dropped, even if that agent was never heard", () => {
  pair.one.publish("old");
  pair.one.core.beat();
  const late = pair.wire.splice(0);
  pair.one.startAgent(2);
  pair.newSession();
  pair.one.publish("new");
  pair.exchange(pair.one);
  pair.wire.push(...late);
  pair.deliver();
  pair.one.publish("newer");
  pair.exchange(pair.one);
  expect(pair.two.peerStates()).toEqual(["new", "newer"]);
  expect(pair.two.view().peerInstanceId).toBe("node1-2");
});
