import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { median, table } from "../../bench/statistics.ts";
import type { Calls } from "./clouds.ts";
import type { DriversWorld } from "./world.ts";

interface FailoverSample {
  /** From the recording of a new primary until client packets reach it. */
  readonly packetsMs: number;
  readonly calls: Calls;
}

/** Each driver's API calls and client downtime per failover. */
export class FailoverMetrics {
  readonly #world: DriversWorld;
  readonly #before = new Map<string, Calls>();
  readonly #samples = new Map<string, FailoverSample[]>();

  constructor(world: DriversWorld) {
    this.#world = world;
  }

  async begin(): Promise<void> {
    for (const { module } of this.#world.modules) {
      this.#before.set(module, await this.#world.clouds.calls(module));
    }
  }

  /** Call once the module's address has converged. */
  async end(module: string, { witness }: ModuleView): Promise<void> {
    const { clouds, packets } = this.#world;
    const calls = await clouds.calls(module);
    const before = this.#before.get(module) ?? { reads: 0, moves: 0 };
    const decidedAtMs = await this.#world.decidedAtMs(module, witness?.epoch ?? 0);
    const arrivedAtMs = packets.firstAt(module, witness?.primary ?? "", decidedAtMs);
    const measures = this.#samples.get(module) ?? [];
    measures.push({
      packetsMs: (arrivedAtMs ?? Number.NaN) - decidedAtMs,
      calls: { reads: calls.reads - before.reads, moves: calls.moves - before.moves },
    });
    this.#samples.set(module, measures);
  }

  table(): string {
    const rows = [...this.#samples].map(([module, measures]) => {
      const seconds = measures.map(({ packetsMs }) => packetsMs / 1000);
      const calls = measures.map((measure) => measure.calls);
      return [
        module,
        ...[median(calls.map(({ reads }) => reads)), median(calls.map(({ moves }) => moves))],
        ...[median(seconds).toFixed(1), Math.max(...seconds).toFixed(1)],
      ];
    });
    return table([["driver", "reads", "moves", "median s", "most s"], ...rows]);
  }
}
