/**
 * A step is a node's atomic response to one input: `decideNode`, its effects in order, and the
 * decisions on the effects that complete immediately (granting stopped, receiver drained, text
 * signed). Only a crash can interrupt a step, right after one of its durable writes.
 */
import type { DurableState } from "#model/quorum/durable-state.ts";
import { decideNode, type NodeState } from "#model/quorum/node.ts";
import { mayAdoptDataPlane, type SurvivingPlane } from "#model/quorum/surviving-plane.ts";
import { HOLDER_SHARE } from "#model/quorum/timers.ts";
import type { NodeConfig, NodeEffect, NodeEvent } from "#model/quorum/types.ts";
import { assert } from "#model/shared/assert.ts";
import type { BootMs, Epoch, NodeId } from "#model/shared/ids.ts";
import { effectOrderViolation } from "./effect-order.ts";
import {
  type DataPlane,
  type DeadNode,
  type ExploredNode,
  type Heartbeat,
  type Link,
  type LinkInput,
  type LiveNode,
  linkOf,
  type NodeInput,
  type Shell,
  survivingPlane,
} from "./explored-node.ts";
import { NOW_MS, TICK_MS } from "./explored-timers.ts";
import { roleEventName } from "./role-events.ts";
import { sortedByKey } from "./sorted-by-key.ts";
import { checkDurableState, checkHistory, FIRST_HISTORY, InvariantViolation } from "./violation.ts";

export type Step = {
  readonly node: LiveNode;
  /** The node's clock at the end. */
  readonly nowMs: BootMs;
  /** Epochs that the data plane began to serve. */
  readonly served: readonly Epoch[];
  /** The step flushed this copy. */
  readonly isSynced: boolean;
  /** The node as a crash would leave it after each of the step's durable writes. */
  readonly crashes: readonly DeadNode[];
  /** The role and event of each decision, for coverage. */
  readonly roleEvents: readonly string[];
};

/** Exceeds every valid chain of decisions, so reaching it means a cycle. */
const DECISIONS_MAX = 40;

export function step(config: NodeConfig, previous: ExploredNode, input: NodeInput): Step {
  return new NodeStep(config, previous).run(input);
}

const FRESH_SHELL: Shell = {
  grantingEpoch: null,
  grantedUntilMs: null,
  requestedLeaseEpoch: null,
  leases: {},
  data: { kind: "refuse" },
  refuseBelow: 0,
  isFenced: false,
  links: {},
  flush: null,
  runsService: false,
  durable: null,
};

/** The shell at a boot. A surviving data plane is adopted, or closed with its application. */
function shellOf({ self }: NodeConfig, { durable, plane, runsService }: DeadNode): Shell {
  const surviving = plane === null ? null : toSurvivingPlane(plane);
  if (plane === null || surviving === null || !mayAdoptDataPlane(durable, surviving, self)) {
    return { ...FRESH_SHELL, runsService: plane === null && runsService };
  }
  // The `started` event reports these attachments as part of the surviving plane.
  const links = Object.fromEntries(
    Object.entries(plane.links).map(([id, link]) => [id, link === "unreported" ? "live" : link]),
  );
  return { ...FRESH_SHELL, ...plane, links, runsService: true, isFenced: true };
}

/** A broken stream still counts as attached until its break is reported. */
function toSurvivingPlane({ data, links }: DataPlane): SurvivingPlane | null {
  const connected = Object.keys(links).filter((id) => links[id] !== "none");
  const { kind } = data;
  if (kind === "refuse") return null;
  if (kind === "follow")
    return { role: "secondary", epoch: data.epoch, isAttached: connected.length > 0 };
  const attached = connected.filter((id) => data.ackBy.includes(id));
  return { role: "primary", epoch: data.epoch, attached };
}

class NodeStep {
  readonly #config: NodeConfig;
  readonly #previous: ExploredNode;
  #state: NodeState | null;
  #shell: Shell;
  #durable: DurableState | null;
  #nowMs = NOW_MS;
  readonly #events: NodeEvent[] = [];
  readonly #served: Epoch[] = [];
  readonly #crashes: DeadNode[] = [];
  readonly #roleEvents: string[] = [];
  #isSynced = false;

  constructor(config: NodeConfig, previous: ExploredNode) {
    this.#config = config;
    this.#previous = previous;
    const isLive = previous.kind === "live";
    this.#state = isLive ? { ...previous.state, config } : null;
    this.#shell = isLive ? previous.shell : shellOf(config, previous);
    this.#durable = isLive ? (previous.shell.durable ?? previous.state.durable) : previous.durable;
  }

  run(input: NodeInput): Step {
    this.#applyInput(input);
    this.#decideAll();
    const state = this.#state;
    assert(state !== null, "a step must end with a live node");
    const { config: _, ...withoutConfig } = state;
    const isWritten = JSON.stringify(this.#durable) === JSON.stringify(state.durable);
    this.#patch({ durable: isWritten ? null : this.#durable });
    return {
      node: { kind: "live", state: withoutConfig, shell: this.#shell },
      nowMs: this.#nowMs,
      served: this.#served,
      isSynced: this.#isSynced,
      crashes: this.#crashes,
      roleEvents: this.#roleEvents,
    };
  }

  #decideAll(): void {
    for (let count = 0; this.#events.length > 0; count += 1) {
      assert(count < DECISIONS_MAX, "the decisions of one step do not terminate");
      const event = this.#events.shift();
      if (event !== undefined) this.#decide(event);
    }
  }

  #applyInput(input: NodeInput): void {
    switch (input.kind) {
      case "timePasses":
        this.#passTime(input);
        return;
      case "peerHeard":
        this.#receiveHeartbeat(input);
        return;
      case "heartbeatAnswered":
        this.#receiveLease(input.peer, input.epoch);
        this.#events.push(this.#heartbeatEvent(input.peer));
        return;
      case "answered":
        this.#events.push({
          kind: "voteAnswered",
          requestId: input.answer.requestId,
          answer: input.answer,
        });
        return;
      case "unanswered":
        this.#events.push({ kind: "voteFailed", requestId: input.requestId, cause: "no answer" });
        return;
      case "commanded":
        this.#events.push(input);
        return;
      case "booted":
        this.#boot(input.data);
        return;
      default:
        this.#applyLinkInput(input.kind, input.peer);
    }
  }

  #passTime({ beats, answered }: Extract<NodeInput, { kind: "timePasses" }>): void {
    const { peers } = this.#config;
    this.#nowMs += TICK_MS;
    for (const [peer, epoch] of Object.entries(answered)) this.#receiveLease(peer, epoch);
    for (const peer of peers) {
      const beat = beats.find((b) => b.state.nodeId === peer);
      if (beat === undefined) this.#events.push(this.#heartbeatEvent(peer));
      else this.#receiveHeartbeat(beat);
    }
    this.#events.push({ kind: "ticked" });
  }

  #applyLinkInput(kind: LinkInput, peer: NodeId): void {
    const { data } = this.#shell;
    switch (kind) {
      case "attached":
        // The data plane requires the peer from the attachment on, before the decision learns of
        // it.
        if (data.kind === "serve") {
          const ackBy = [...new Set([...data.ackBy, peer])].sort();
          this.#patch({ data: { ...data, ackBy } });
        }
        this.#link(peer, "unreported");
        return;
      case "linkBroken":
        if (linkOf(this.#shell, peer) !== "none") this.#link(peer, "broken");
        return;
      case "linkReported":
        this.#notifyLink(peer);
        return;
      case "flushed":
        this.#patch({ flush: null });
        this.#events.push({ kind: "peerFlushed", peer });
        return;
      case "flushFailed":
        this.#patch({ flush: null });
        this.#events.push({ kind: "flushFailed", peer, cause: "the stream broke" });
        return;
    }
  }

  #link(peer: NodeId, link: Link): void {
    const { [peer]: _, ...others } = this.#shell.links;
    const links = link === "none" ? others : sortedByKey({ ...others, [peer]: link });
    this.#patch({ links });
  }

  #notifyLink(peer: NodeId): void {
    const { data } = this.#shell;
    if (linkOf(this.#shell, peer) === "broken") {
      this.#link(peer, "none");
      this.#events.push({ kind: "replicationDetached", peer, cause: "the stream broke" });
      return;
    }
    this.#link(peer, "live");
    if (data.kind === "serve") {
      this.#events.push({ kind: "replicationAttached", peer, epoch: data.epoch });
    } else if (data.kind === "follow") {
      this.#events.push({ kind: "resyncFinished", epoch: data.epoch });
    }
  }

  /** The peer answered a heartbeat that requested a lease. */
  #receiveLease(peer: NodeId, epoch: Epoch): void {
    const untilMs = this.#nowMs + this.#config.timers.peerLeaseMs * HOLDER_SHARE;
    this.#patch({ leases: sortedByKey({ ...this.#shell.leases, [peer]: { epoch, untilMs } }) });
  }

  #receiveHeartbeat({ state, requestedLeaseEpoch }: Heartbeat): void {
    if (requestedLeaseEpoch !== null && requestedLeaseEpoch === this.#shell.grantingEpoch) {
      this.#patch({ grantedUntilMs: this.#nowMs + this.#config.timers.peerLeaseMs });
    }
    const received = { kind: "peerStateReceived", state } as const;
    this.#events.push(this.#heartbeatEvent(state.nodeId, this.#nowMs), received);
  }

  #heartbeatEvent(peer: NodeId, heardMs: BootMs | null = null): NodeEvent {
    const lease = this.#shell.leases[peer];
    return {
      kind: "heartbeatViewChanged",
      peer,
      lastHeardMs: heardMs ?? this.#state?.peers[peer]?.lastHeardMs ?? null,
      peerLeaseUntilMs: lease?.untilMs ?? null,
      peerLeaseEpoch: lease?.epoch ?? null,
    };
  }

  #boot(data: "empty" | "hasData"): void {
    assert(this.#previous.kind === "dead", "only a dead node boots");
    const { self } = this.#config;
    const surviving = toSurvivingPlane(this.#shell);
    this.#events.push({
      kind: "started",
      durable: this.#previous.durable,
      isStateLost: false,
      bootId: this.#previous.hasLostPower || this.#previous.durable === null ? "os-new" : "os",
      incarnation: `${self}-boot`,
      data,
      isServiceUp: this.#shell.runsService,
      ...(surviving === null ? {} : { surviving }),
      atBoot: "asBefore",
      newHistoryId: FIRST_HISTORY,
    });
  }

  #decide(event: NodeEvent): void {
    const { self } = this.#config;
    this.#roleEvents.push(roleEventName(this.#state?.role.kind ?? "unstarted", event.kind));
    const decision = decideNode(this.#state ?? { config: this.#config }, event, this.#nowMs);
    checkHistory(this.#state, decision.state);
    this.#state = decision.state;
    // A surviving plane stays fenced until the first decision.
    if (event.kind === "started")
      this.#patch({ isFenced: decision.state.outputs?.isFenced === true });
    const violation = effectOrderViolation(self, decision.state, decision.effects);
    if (violation !== null) throw new InvariantViolation(violation);
    if (this.#durable !== null)
      checkDurableState(self, this.#durable, decision.state.durable, event);
    for (const effect of decision.effects) {
      this.#apply(effect);
      if (effect.kind === "persist") this.#crashHere(effect.durable);
    }
  }

  #crashHere(durable: DurableState): void {
    const { runsService } = this.#shell;
    const plane = survivingPlane(this.#shell);
    this.#crashes.push({ kind: "dead", durable, runsService, plane, hasLostPower: false });
  }

  #patch(part: Partial<Shell>): void {
    this.#shell = { ...this.#shell, ...part };
  }

  #apply(e: NodeEffect): void {
    switch (e.kind) {
      case "persist":
        this.#durable = e.durable;
        return;
      case "fence":
        this.#patch({ isFenced: true });
        return;
      case "thaw":
        this.#patch({ isFenced: false });
        return;
      case "grantLeases":
        this.#patch({ grantingEpoch: e.epoch });
        if (e.epoch === null) {
          const lastLeaseEndsMs = this.#shell.grantedUntilMs;
          this.#events.push({ kind: "grantingStopped", lastLeaseEndsMs });
        }
        return;
      case "requestPeerLease": {
        const current = Object.entries(this.#shell.leases).filter(([, g]) => g.epoch === e.epoch);
        this.#patch({ requestedLeaseEpoch: e.epoch, leases: Object.fromEntries(current) });
        for (const peer of this.#config.peers) this.#events.push(this.#heartbeatEvent(peer));
        return;
      }
      case "sign":
        this.#events.push({ kind: "signed", text: e.text, signature: this.#config.self });
        return;
      case "setTarget": {
        const isDown = e.state === "STOP" || e.state === "WAIT";
        this.#patch({ runsService: !isDown });
        if (isDown) this.#events.push({ kind: "serviceStopped" });
        return;
      }
      case "killApplication":
        this.#endData();
        this.#patch({ runsService: false });
        this.#events.push({ kind: "serviceStopped" });
        return;
      default:
        this.#applyToData(e);
    }
  }

  #endData(): void {
    this.#patch({ data: { kind: "refuse" }, links: {}, flush: null });
  }

  #applyToData(e: NodeEffect): void {
    const { data } = this.#shell;
    switch (e.kind) {
      case "serve":
        assert(e.epoch >= this.#shell.refuseBelow, "serves an epoch that it refuses");
        if (data.kind !== "serve" || data.epoch !== e.epoch) this.#endData();
        // A primary that resumes a surviving plane must hold every write, like a new one.
        if (data.kind !== "serve" || data.epoch !== e.epoch || this.#previous.kind === "dead") {
          this.#served.push(e.epoch);
        }
        this.#patch({
          data: { kind: "serve", epoch: e.epoch, ackBy: e.ackBy },
          refuseBelow: e.epoch,
        });
        for (const peer of this.#config.peers)
          if (!e.ackBy.includes(peer)) this.#link(peer, "none");
        return;
      case "follow":
        assert(e.epoch >= this.#shell.refuseBelow, "follows an epoch that it refuses");
        if (data.kind !== "follow" || data.epoch !== e.epoch) this.#endData();
        this.#patch({ data: { kind: "follow", epoch: e.epoch }, refuseBelow: e.epoch });
        return;
      case "refuseBelow": {
        const refuseBelow = Math.max(this.#shell.refuseBelow, e.epoch);
        this.#patch({ refuseBelow });
        if (data.kind === "follow" && data.epoch < refuseBelow) this.#endData();
        return;
      }
      case "drainReceiver":
        if (data.kind === "follow") this.#endData();
        this.#events.push({ kind: "receiverDrained" });
        return;
      case "flushPeer":
        this.#patch({ flush: { peer: e.peer, epoch: e.epoch } });
        return;
      case "closeData":
        this.#endData();
        this.#isSynced = true;
        this.#events.push({ kind: "dataClosed", isSynced: true });
        return;
      default:
        return;
    }
  }
}
