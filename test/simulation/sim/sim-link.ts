import { Buffer } from "node:buffer";
import type {
  LinkMessage,
  PeerLink,
  SessionUpListener,
} from "../../../node-agent/cluster/peer/link.ts";
import type { SessionKeys } from "../../../node-agent/storage/engine-port.ts";
import type { Lifetime, Machine } from "./machine.ts";
import type { Prng } from "./prng.ts";
import type { SimNet } from "./sim-net.ts";

type Segment = { readonly text: string; hasArrived: boolean };

const RETRANSMIT_MS = 200;

/** One agent's end of the mutual-TLS link. */
export class SimLink implements PeerLink {
  readonly machine: Machine;
  readonly lifetime: Lifetime;
  readonly #net: SimNet;
  readonly #onUp: SessionUpListener[] = [];
  readonly #onMessage: ((message: LinkMessage) => void)[] = [];
  /** Sent in this session and not delivered yet, oldest first. */
  #inFlight: Segment[] = [];
  #session: SessionKeys | null = null;
  other: SimLink | null = null;
  isClosed = false;

  constructor(machine: Machine, lifetime: Lifetime, net: SimNet) {
    this.machine = machine;
    this.lifetime = lifetime;
    this.#net = net;
  }

  get isUp(): boolean {
    return this.other !== null;
  }

  get isAvailable(): boolean {
    return this.lifetime.isAlive && !this.isClosed && !this.machine.isStalled("main");
  }

  send(topic: string, body: unknown): boolean {
    const { other } = this;
    if (other === null) return false;
    const segment = { text: JSON.stringify({ topic, body }), hasArrived: false };
    this.#inFlight.push(segment);
    this.#transmit(other, segment);
    return true;
  }

  /** Like TCP: retransmits until the segment arrives or the session ends, and delivers in order. */
  #transmit(other: SimLink, segment: Segment): void {
    const { machine } = this;
    const retransmit = (): void => {
      machine.clock.after("work", RETRANSMIT_MS, () => {
        if (this.other === other) this.#transmit(other, segment);
      });
    };
    const arrive = (isRepeat: boolean): void => {
      if (isRepeat || this.other !== other) return;
      segment.hasArrived = true;
      for (let [next] = this.#inFlight; next?.hasArrived; [next] = this.#inFlight) {
        const { text } = next;
        this.#inFlight.shift();
        const session = other.#session;
        other.machine.run(other.lifetime, "main", () => {
          // As in tls-link.ts, a frozen agent never reads the rest of a session that was replaced.
          if (session !== other.#session) return;
          for (const listener of other.#onMessage) listener(JSON.parse(text));
        });
      }
    };
    if (!this.#net.transmit(machine.id, other.machine.id, arrive, false, retransmit)) retransmit();
  }

  onMessage(listener: (message: LinkMessage) => void): void {
    this.#onMessage.push(listener);
  }

  onSessionUp(listener: SessionUpListener): void {
    this.#onUp.push(listener);
  }

  onSessionDown(): void {}
  onDuplicatePeer(): void {}
  replaceIdentity(): void {}
  follow(): readonly SessionKeys[] {
    return [];
  }

  async close(): Promise<void> {
    this.isClosed = true;
  }

  up(keys: SessionKeys, other: SimLink): void {
    this.other = other;
    this.#session = keys;
    this.#inFlight = [];
    const hello = { nodeId: other.machine.id, instanceId: "", bootId: "", agentVersion: "1" };
    this.machine.after(this.lifetime, "main", "work", 0, () => {
      for (const listener of this.#onUp) listener(keys, hello, "");
    });
  }
}

const POLL_MS = 600;
const LOST_MS = 5000;

/** Connects the two agents whenever they can reach each other, with new keys for each session. */
export class LinkBroker {
  readonly #net: SimNet;
  readonly #prng: Prng;
  readonly #current: () => readonly [SimLink | null, SimLink | null];
  #session: readonly [SimLink, SimLink] | null = null;
  #lostMs = 0;

  constructor(net: SimNet, prng: Prng, current: () => readonly [SimLink | null, SimLink | null]) {
    this.#net = net;
    this.#prng = prng;
    this.#current = current;
  }

  /** Opens or closes the session, and returns the delay until the next poll. */
  poll(): number {
    const [a, b] = this.#current();
    const canConnect =
      a !== null && b !== null && a.isAvailable && b.isAvailable && this.#isReachable(a, b);
    const session = this.#session;
    if (session !== null) {
      const isSame = session[0] === a && session[1] === b;
      this.#lostMs = canConnect ? 0 : this.#lostMs + POLL_MS;
      const isOver = !isSame || !session[0].lifetime.isAlive || !session[1].lifetime.isAlive;
      if (!isOver && this.#lostMs < LOST_MS) return POLL_MS;
      for (const end of session) end.other = null;
      this.#session = null;
    }
    if (canConnect) this.#connect(a, b);
    return POLL_MS;
  }

  #isReachable(a: SimLink, b: SimLink): boolean {
    const [one, two] = [a.machine.id, b.machine.id];
    return !this.#net.wire(one, two).isCut && !this.#net.wire(two, one).isCut;
  }

  #connect(a: SimLink, b: SimLink): void {
    this.#session = [a, b];
    this.#lostMs = 0;
    const bytes = (count: number) =>
      Uint8Array.from({ length: count }, () => this.#prng.int(0, 255));
    // A leaked key would expose this canary (checkers/s12-secrets.ts).
    const secret = () => Uint8Array.from(Buffer.concat([Buffer.from("CANARY-key-"), bytes(21)]));
    const shared = { sessionId: bytes(16), heartbeatKey: secret(), replicationKey: secret() };
    a.up({ ...shared, peerId: b.machine.id }, b);
    b.up({ ...shared, peerId: a.machine.id }, a);
  }
}
