import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decideVote } from "#model/quorum/decide-vote.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { MEMORY_BYTES } from "../../../platform/module-memory.ts";
import { systemTimers } from "../../../platform/timers.ts";
import { linuxHostPorts } from "../host-ports.ts";
import type { MirrorPorts } from "../open-mirror.ts";
import { FakeEngine } from "./fake-engine.ts";
import { UnreachablePeering } from "./unreachable-peering.ts";

/**
 * A node with an unreachable peer, a real witness and a temporary state directory. The test can
 * advance the real clock. Replication is a fake.
 */
export class IsolatedNode {
  readonly directory = mkdtempSync(join(tmpdir(), "mirrorfarm-node-"));
  readonly engines: FakeEngine[] = [];
  readonly restartReasons: string[] = [];
  readonly peer: UnreachablePeering;
  readonly ports: MirrorPorts;
  #record: WitnessRecord | null = null;
  #aheadMs = 0;
  #ids = 0;

  constructor() {
    this.peer = new UnreachablePeering(this.nowMs);
    const { directory, nowMs } = this;
    this.ports = {
      nodeId: "node1",
      cluster: {
        id: "prod",
        networks: ["default"],
        timers: "fast",
        addressDriver: "arp",
        nodes: [
          { id: "node1", addresses: { default: "10.0.0.1" } },
          { id: "node2", addresses: { default: "10.0.0.2" } },
        ],
      },
      clock: { bootMs: nowMs, unixMs: nowMs },
      timers: systemTimers,
      machine: linuxHostPorts,
      heartbeats: this.peer.peering.heartbeats,
      witness: {
        ask: async (request) => {
          const settings = { storeId: "store1", nodes: ["node1", "node2"] };
          const timers = TIMER_PROFILES.fast;
          const vote = decideVote(this.#record, request, nowMs(), { ...settings, timers });
          this.#record = vote.record;
          return { kind: "answered", answer: vote.answer };
        },
      },
      bootId: "boot1",
      stateDirectory: directory,
      productDirectory: "/opt/product",
      commandsDirectory: join(directory, "commands"),
      sparedProcessIds: () => [process.pid],
      newMemory: () => new SharedArrayBuffer(MEMORY_BYTES),
      findSurvivor: () => null,
      replicationListen: { host: "127.0.0.1", port: 0 },
      sign: (text) => `signed ${text}`,
      newId: () => {
        this.#ids += 1;
        return `id${this.#ids}`;
      },
      newEngine: () => {
        const engine = new FakeEngine();
        this.engines.push(engine);
        return engine;
      },
      restartAgent: (reason) => this.restartReasons.push(reason),
    };
  }

  readonly nowMs = (): number => Math.floor(performance.now()) + 1_000_000 + this.#aheadMs;

  /** Advances the clock, and delivers a heartbeat view without the peer. */
  tick(): void {
    this.#aheadMs += 100;
    this.peer.tick(this.nowMs());
  }

  scripts(folder: string, bodies: Readonly<Record<string, string>>): void {
    mkdirSync(join(folder, "bin"), { recursive: true });
    for (const [name, body] of Object.entries(bodies)) {
      // Overwriting a script that is being executed fails with ETXTBSY.
      rmSync(join(folder, "bin", name), { force: true });
      writeFileSync(join(folder, "bin", name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
    }
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
