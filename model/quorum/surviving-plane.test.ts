import { describe, expect, test } from "vitest";
import { type DurableState, freshDurableState, WITNESS } from "./durable-state.ts";
import { decideNode, type NodeState } from "./node.ts";
import type { PeerState } from "./peer-state.ts";
import { mayAdoptDataPlane, type SurvivingPlane } from "./surviving-plane.ts";
import { TIMER_PROFILES } from "./timers.ts";
import type { NodeConfig, NodeEffect, NodeEvent } from "./types.ts";

const timers = TIMER_PROFILES.default;
const CONFIG: NodeConfig = {
  moduleId: "m",
  self: "a",
  peers: ["b"],
  timers,
  hasFailover: true,
  defaultPrimary: { kind: "alone" },
  addressMovedBy: "nodes",
};
const EPOCH = 3;
const START_MS = 1_000_000;

const durable = (change: Partial<DurableState> = {}): DurableState => ({
  ...freshDurableState("m", "a", "os", false),
  epoch: EPOCH,
  historyId: "h",
  copyHistoryId: "h",
  primary: "a",
  inSync: ["a", "b"],
  isStartWanted: true,
  isStoppedCleanly: false,
  longestPromiseMs: timers.peerLeaseMs,
  ...change,
});
const PRIMARY: SurvivingPlane = { role: "primary", epoch: EPOCH, attached: ["b"] };
const DETACHED_PRIMARY: SurvivingPlane = { role: "primary", epoch: EPOCH, attached: [] };
const SECONDARY: SurvivingPlane = { role: "secondary", epoch: EPOCH, isAttached: true };
const asSecondary = (change: Partial<DurableState> = {}) => durable({ primary: "b", ...change });

describe("mayAdoptDataPlane, when a restarted agent finds a running data plane,", () => {
  test.each<[string, DurableState | null, SurvivingPlane, boolean]>([
    ["keeps a primary that matches the durable state", durable(), PRIMARY, true],
    ["keeps a detached primary", durable(), DETACHED_PRIMARY, true],
    ["ends a primary of an older epoch", durable({ epoch: 4 }), PRIMARY, false],
    [
      "ends a primary that released its epoch",
      durable({ released: signedRelease() }),
      PRIMARY,
      false,
    ],
    ["ends a primary with an open request", durable({ asked: 4 }), PRIMARY, false],
    ["ends a primary that was stopped", durable({ isStartWanted: false }), PRIMARY, false],
    ["ends a primary whose state was lost", null, PRIMARY, false],
    ["ends a primary if the durable state names the peer", asSecondary(), PRIMARY, false],
    ["keeps an attached secondary", asSecondary(), SECONDARY, true],
    ["ends an outdated secondary", asSecondary({ outdated: true }), SECONDARY, false],
    ["ends a detached secondary", asSecondary(), { ...SECONDARY, isAttached: false }, false],
  ])("%s", (_name, savedState, plane, expected) => {
    expect(mayAdoptDataPlane(savedState, plane, "a")).toBe(expected);
  });
});

function signedRelease(): NonNullable<DurableState["released"]> {
  return { epoch: EPOCH, moduleId: "m", from: "a", to: "b", signature: "signed" };
}

/** Drives `decideNode`, and holds the effects of the last decision. */
class Node {
  state: NodeState;
  effects: readonly NodeEffect[];
  nowMs = START_MS;

  constructor(savedState: DurableState, surviving: SurvivingPlane) {
    const event: NodeEvent = {
      kind: "started",
      durable: savedState,
      isStateLost: false,
      bootId: "os",
      incarnation: "run2",
      data: "hasData",
      atBoot: "asBefore",
      newHistoryId: "new",
      isServiceUp: true,
      surviving,
    };
    const decided = decideNode({ config: CONFIG }, event, this.nowMs);
    [this.state, this.effects] = [decided.state, decided.effects];
  }

  handle(event: NodeEvent): this {
    const decided = decideNode(this.state, event, this.nowMs);
    [this.state, this.effects] = [decided.state, decided.effects];
    return this;
  }

  after(ms: number): this {
    this.nowMs += ms;
    return this.handle({ kind: "ticked" });
  }

  /** The peer answers a heartbeat with a lease. */
  receiveLease(): this {
    return this.handle({
      kind: "heartbeatViewChanged",
      peer: "b",
      lastHeardMs: this.nowMs,
      peerLeaseEpoch: EPOCH,
      peerLeaseUntilMs: this.nowMs + 0.9 * timers.peerLeaseMs,
    });
  }

  get kinds(): readonly string[] {
    return this.effects.map(({ kind }) => kind);
  }

  effect<K extends NodeEffect["kind"]>(kind: K): NodeEffect | undefined {
    return this.effects.find((effect) => effect.kind === kind);
  }

  get published(): PeerState | undefined {
    return this.state.outputs?.peerStates["b"];
  }
}

describe("a primary's data plane that outlived the agent", () => {
  const leading = (isAttached: boolean) => ({
    kind: "leading",
    secondaries: { b: { isAttached } },
  });

  test("is fenced first, and its application is not stopped", () => {
    const node = new Node(durable(), PRIMARY);
    expect(node.kinds[0]).toBe("fence");
    expect(node.kinds).not.toContain("setTarget");
    expect(node.effect("requestPeerLease")).toMatchObject({ epoch: EPOCH });
  });

  test("resumes alone immediately if it holds a standing vote", () => {
    const alone = { inSync: ["a"], standingVotes: [{ from: "b", epoch: EPOCH }] };
    const node = new Node(durable(alone), PRIMARY);
    expect(node.effect("fence")).toBeUndefined();
    expect(node.effect("serve")).toMatchObject({ ackBy: [] });
    // The in-sync set on disk overrides the plane's list of attached peers.
    expect(node.state.role).toMatchObject(leading(false));
  });

  test("still requires a peer that detached while the node waited", () => {
    const node = new Node(durable(), PRIMARY);
    node
      .handle({ kind: "replicationDetached", peer: "b", cause: "the link" })
      .after(50)
      .receiveLease();
    expect(node.state.role).toMatchObject(leading(false));
    expect(node.effect("serve")).toMatchObject({ ackBy: ["b"] });
  });

  test("keeps a peer that attached while the node waited", () => {
    const node = new Node(durable({ joining: "b" }), DETACHED_PRIMARY);
    node.handle({ kind: "replicationAttached", peer: "b", epoch: EPOCH }).after(50).receiveLease();
    expect(node.state.role).toMatchObject(leading(true));
  });

  test("is killed without thawing when a newer epoch has begun", () => {
    const node = new Node(durable(), PRIMARY).after(50);
    const state = peer({ epoch: 4, primary: "b", inSync: ["b"], role: "leading" });
    node.handle({ kind: "peerStateReceived", state });
    expect(node.effect("killApplication")).toBeDefined();
    expect(node.effect("serve")).toBeUndefined();
    expect(node.effect("thaw")).toBeUndefined();
    node.handle({ kind: "serviceStopped" });
    expect(node.state.surviving).toBe(null);
  });

  test("is killed after giveUpAfter without quorum", () => {
    const node = new Node(durable(), PRIMARY).after(timers.giveUpAfterMs - 1);
    expect(node.effect("killApplication")).toBeUndefined();
    expect(node.after(1).effect("killApplication")).toBeDefined();
  });

  test("is killed on a stop, because stop scripts would block on its fenced files", () => {
    const node = new Node(durable(), PRIMARY).handle({
      kind: "commanded",
      command: { kind: "stop" },
    });
    expect(node.effect("killApplication")).toBeDefined();
  });
});

function peer(change: Partial<PeerState>): PeerState {
  const { published } = new Node(asSecondary(), SECONDARY);
  if (published === undefined) throw new Error("nothing was published");
  return {
    ...published,
    nodeId: "b",
    primary: "b",
    inSync: ["a", "b"],
    epoch: EPOCH,
    isAttached: false,
    ...change,
  };
}

describe("a primary whose peer was replaced by a move", () => {
  const resume = (from: string): Node =>
    new Node(durable({ inSync: ["a"], standingVotes: [{ from, epoch: EPOCH }] }), DETACHED_PRIMARY);

  test("keeps serving on the witness's standing vote", () => {
    expect(resume(WITNESS).effect("serve")).toMatchObject({ epoch: EPOCH, ackBy: [] });
  });

  test("discards the former peer's standing vote", () => {
    const node = resume("former");
    expect(node.kinds).not.toContain("serve");
    expect(node.state.durable.standingVotes).toEqual([]);
  });
});
