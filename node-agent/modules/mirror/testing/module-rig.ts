import { join } from "node:path";
import type { Finding } from "#model/directories/identity.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import { decideVote } from "#model/quorum/decide-vote.ts";
import { freshDurableState } from "#model/quorum/durable-state.ts";
import type { PeerState } from "#model/quorum/peer-state.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { NodeConfig } from "#model/quorum/types.ts";
import { assert } from "#model/shared/assert.ts";
import { QuorumStore } from "../../../cluster/identity/quorum-store.ts";
import type { Heartbeats } from "../../../cluster/peer/heartbeats.ts";
import { samplePeerState } from "../../../cluster/peer/testing/sample-peer-state.ts";
import { LeaseCell } from "../../../platform/lease-cell.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";
import { systemTimers } from "../../../platform/timers.ts";
import type { TakenOverEngine } from "../../../storage/process/survivor-port.ts";
import { Service } from "../../lifecycle/service.ts";
import { hostParts } from "../../lifecycle/service-parts.ts";
import { moduleConfig } from "../../lifecycle/testing/test-config.ts";
import { TestModule, until } from "../../lifecycle/testing/test-module.ts";
import { DataPlane } from "../data/data-plane.ts";
import { LifeCycleWord } from "../quorum/life-cycle-word.ts";
import { MirrorModule } from "../quorum/mirror-module.ts";
import { FakeEngine } from "./fake-engine.ts";

export const QUORUM: NodeConfig = {
  moduleId: "shop",
  self: "node1",
  peers: ["node2"],
  timers: TIMER_PROFILES.fast,
  hasFailover: true,
  defaultPrimary: { kind: "alone" },
  addressMovedBy: "nodes",
};

/**
 * A mirror module with a real protocol, witness, disk and life cycle. The test sets the peer's
 * state and can advance the real clock. Replication is a fake.
 */
export class ModuleRig {
  readonly files = new TestModule();
  readonly cell = new LeaseCell();
  readonly lifeCycle = new LifeCycleWord(this.cell.buffer);
  readonly calls: string[] = [];
  readonly engines: FakeEngine[] = [];
  readonly events: ModuleEvent[] = [];
  readonly store = new QuorumStore(join(this.files.directory, "quorum.json"), "shop", "node1");
  readonly module: MirrorModule;
  record: WitnessRecord | null = null;
  findings: readonly Finding[] = [];
  unreplicatedFiles: readonly string[] = [];
  isWitnessUnreachable = false;
  /** The only way for a lone primary to lose its quorum without being deposed. */
  isRevoked = false;
  /** The state in the peer's heartbeats; null while the peer is unreachable. */
  peer: PeerState | null = null;
  /** The engine that an earlier agent left running. */
  survivor: TakenOverEngine | null = null;
  /** Prepares each engine before it is opened. */
  onEngine: (engine: FakeEngine) => void = () => undefined;
  #aheadMs = 0;
  #ids = 0;

  constructor() {
    const config = moduleConfig({});
    assert(config.mode === "mirror", "the test configuration is a mirror");
    this.module = this.#open(config);
  }

  get engine(): FakeEngine {
    const engine = this.engines.at(-1);
    assert(engine !== undefined, "no engine was opened yet");
    return engine;
  }

  readonly nowMs = (): number => Math.floor(performance.now()) + 1_000_000 + this.#aheadMs;

  /** Advances the clock, in steps that are too small to count as a stall. */
  advanceClock(durationMs: number): void {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= 200) {
      this.#aheadMs += Math.min(200, leftMs);
      this.tick();
    }
  }

  tick(): void {
    const lastHeardBootMs = this.peer === null ? null : this.nowMs();
    if (this.peer !== null) this.module.onPeerState(this.peer);
    this.module.onView({
      atBootMs: this.nowMs(),
      lastHeardBootMs,
      lastAnsweredBootMs: lastHeardBootMs,
      peerInstanceId: null,
      peerBootId: null,
      grants:
        this.peer?.role === "following"
          ? {
              shop: {
                epoch: this.peer.epoch,
                untilBootMs: this.nowMs() + TIMER_PROFILES.fast.witnessLeaseMs,
              },
            }
          : {},
      networks: [],
      dropped: { malformed: 0, unknownSession: 0, unauthentic: 0, replayed: 0 },
      hungModules: [],
      hasHungMainThread: false,
      lastListedBootMs: lastHeardBootMs === null ? {} : { shop: lastHeardBootMs },
    });
  }

  /** Starts a new module as primary, with this node's copy chosen as the valid one. */
  async startAsPrimary(): Promise<void> {
    await this.module.start("asBefore");
    this.module.control.command({ kind: "start", dataFrom: "node1" });
    await this.waitFor(() => this.module.service.state === "ALONE");
  }

  /** Starts the module as an in-sync secondary in the peer's epoch 3. */
  async startAsSecondary(): Promise<void> {
    const known = { epoch: 3, historyId: "h1", primary: "node2", inSync: ["node1", "node2"] };
    const fresh = freshDurableState("shop", "node1", "boot1", false);
    this.store.write({ ...fresh, ...known, copyHistoryId: "h1", isStartWanted: true });
    this.peer = {
      ...samplePeerState("shop", "node2"),
      ...known,
      copyHistoryId: "h1",
      standingVoteAsk: null,
      isReady: false,
    };
    await this.module.start("asBefore");
    await this.waitFor(() => this.calls.includes("e1 follow 3"));
  }

  /** Waits for a condition while the clock runs faster than real time. */
  async waitFor(condition: () => boolean): Promise<void> {
    await until(() => {
      this.advanceClock(50);
      return condition();
    });
  }

  async close(): Promise<void> {
    await this.module.close();
    await this.files.close();
  }

  #open(config: MirrorConfig): MirrorModule {
    const { files, cell, nowMs } = this;
    return new MirrorModule({
      moduleId: "shop",
      config,
      quorum: QUORUM,
      cell,
      store: this.store,
      lifeCycle: this.lifeCycle,
      bootId: "boot1",
      incarnation: "run1",
      clock: { bootMs: nowMs, unixMs: nowMs },
      timers: systemTimers,
      heartbeats: noopHeartbeats,
      witness: {
        ask: async (request) => {
          if (this.isWitnessUnreachable || this.isRevoked)
            return { kind: "unknown", cause: "away" };
          const settings = { storeId: "store1", nodes: ["node1", "node2"] };
          const { timers } = QUORUM;
          const vote = decideVote(this.record, request, nowMs(), { ...settings, timers });
          this.record = vote.record;
          return { kind: "answered", answer: vote.answer };
        },
      },
      isRevoked: () => this.isRevoked,
      sign: (text) => `signed ${text}`,
      newId: () => {
        this.#ids += 1;
        return `id${this.#ids}`;
      },
      inspectData: () => "hasData",
      checkDirectories: async () => this.findings,
      adoptDirectories: async () => undefined,
      unreplicatedFiles: () => this.unreplicatedFiles,
      newDataPlane: (onEvent) =>
        new DataPlane({
          sync: async () => true,
          cell,
          onEvent,
          onEngineEvent: () => undefined,
          takeOver: async () => this.survivor,
          newEngine: () => {
            const engine = new FakeEngine(`e${this.engines.length + 1}`, this.calls);
            this.engines.push(engine);
            this.onEngine(engine);
            return engine;
          },
          open: {
            moduleId: "shop",
            nodeId: "node1",
            trees: [],
            leaseCell: cell.buffer,
            listen: { host: "127.0.0.1", port: 0 },
            stateDirectory: files.directory,
          },
        }),
      newService: (hooks) =>
        new Service({
          ...hooks,
          save: (record) => this.lifeCycle.write(record),
          parts: hostParts({
            moduleId: "shop",
            nodeId: "node1",
            config,
            directories: files.directories,
            containment: files.containment,
            mountPoints: [],
            sparedProcessIds: () => [],
            nowUnixMs: nowMs,
            areAddressesMovedByArp: false,
          }),
        }),
      emit: (event) => this.events.push(event),
      onChanged: () => undefined,
    });
  }
}

const noopHeartbeats: Heartbeats = {
  setModule: () => undefined,
  removeModule: () => undefined,
  publish: () => undefined,
  requestLease: () => undefined,
  setLeaseTerms: async () => ({ lastPromiseEndsBootMs: null, longestPromiseMs: 0 }),
  addSession: () => undefined,
  movePeer: () => undefined,
  guard: () => undefined,
  onPeerState: () => undefined,
  onView: () => undefined,
  close: async () => undefined,
};
