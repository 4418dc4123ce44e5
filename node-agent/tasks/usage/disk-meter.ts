/** Measures directories in the background, so that a report never waits for a disk. */
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { DISKS_MAX, type DiskUsage } from "#model/contract/status/usage.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { type DiskHistory, fullInSeconds, withSample } from "#model/usage/disk-trend.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import { freeSpaceFinding } from "./free-space-finding.ts";
import type { Measurement } from "./measure-disk.ts";

/** An older measurement is reported as unknown. */
const AGE_MS_MAX = 45_000;
/** After this time, the next directory is measured although the call has not returned. */
const PATIENCE_MS = 1_000;
/** A hung call occupies one of the four threads that also serve the agent's files and DNS. */
const CALLS_MAX = 2;

export type Target = {
  readonly directory: string;
  /** Null for the state directory. */
  readonly moduleId: string | null;
  /** A call would block until the fence ends. */
  readonly isFenced?: boolean;
  /** A resync fills the disk quickly, but only to the primary's level. */
  readonly isResyncing?: boolean;
};

type MeterPorts = {
  targets(): readonly Target[];
  measure(directory: string): Promise<Measurement>;
  nowMs(): number;
};

type Reading = Measurement & { readonly atMs: number };

export class DiskMeter {
  readonly #ports: MeterPorts;
  /** By directory. */
  readonly #readings = new Map<string, Reading>();
  readonly #errors = new Map<string, string>();
  /** By device. */
  readonly #histories = new Map<string, DiskHistory>();
  /** The owners of the running calls. A module's directories usually hang together. */
  readonly #calls = new Set<Target["moduleId"]>();
  #isPolling = false;

  constructor(ports: MeterPorts) {
    this.#ports = ports;
  }

  /** Measures all targets, or only those without a current figure. Never rejects. */
  async poll(scope: "all" | "unknown"): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    for (const { directory } of this.#ports.targets()) {
      if (scope === "unknown" && this.#current(directory) !== undefined) continue;
      // A fence may have begun during the previous call.
      const target = this.#ports.targets().find((other) => other.directory === directory);
      if (target === undefined || target.isFenced === true) continue;
      if (this.#calls.has(target.moduleId) || this.#calls.size >= CALLS_MAX) continue;
      const { promise, resolve } = Promise.withResolvers<void>();
      const limit = setTimeout(resolve, PATIENCE_MS).unref();
      await Promise.race([this.#measure(target), promise]);
      clearTimeout(limit);
    }
    this.#updateHistories();
    this.#isPolling = false;
  }

  async #measure({ directory, moduleId }: Target): Promise<void> {
    const atMs = this.#ports.nowMs();
    this.#calls.add(moduleId);
    try {
      this.#readings.set(directory, { ...(await this.#ports.measure(directory)), atMs });
      this.#errors.delete(directory);
    } catch (error) {
      this.#errors.set(directory, describeError(error));
    } finally {
      this.#calls.delete(moduleId);
    }
  }

  #current(directory: string): Reading | undefined {
    const reading = this.#readings.get(directory);
    return reading && this.#ports.nowMs() - reading.atMs <= AGE_MS_MAX ? reading : undefined;
  }

  /** The targets by device, each group with its newest current reading. */
  #groups() {
    const deviceOf = ({ directory }: Target): string =>
      this.#readings.get(directory)?.device ?? directory;
    return [...Map.groupBy(this.#ports.targets(), deviceOf)].map(([device, targets]) => {
      const readings = targets.flatMap(({ directory }) => this.#current(directory) ?? []);
      return { device, targets, reading: readings.sort((a, b) => a.atMs - b.atMs).at(-1) };
    });
  }

  #updateHistories(): void {
    const groups = this.#groups();
    for (const { device, targets, reading } of groups) {
      if (reading === undefined) continue;
      const isResyncing = targets.some((target) => target.isResyncing);
      const history = isResyncing ? [] : (this.#histories.get(device) ?? []);
      this.#histories.set(device, withSample(history, reading.space, reading.atMs));
    }
    const used = new Set(
      groups.flatMap(({ device, targets }) => [device, ...targets.map((one) => one.directory)]),
    );
    for (const map of [this.#readings, this.#errors, this.#histories]) {
      for (const key of map.keys()) if (!used.has(key)) map.delete(key);
    }
  }

  get disks(): DiskUsage[] {
    return this.#groups()
      .slice(0, DISKS_MAX)
      .map(({ device, targets, reading }) => ({
        path: sentence(this.#readings.get(targets[0]?.directory ?? "")?.mountPoint ?? device),
        modules: [...new Set(targets.flatMap(({ moduleId }) => moduleId ?? []))],
        ...(targets.some(({ moduleId }) => moduleId === null) && { isStateDisk: true }),
        space: reading?.space ?? null,
        fullInSeconds: reading && fullInSeconds(this.#histories.get(device) ?? []),
      }));
  }

  /** Doctor's findings about the state directory and a mirror's directories. */
  findings(moduleId: string): PreflightFinding[] {
    return this.#ports
      .targets()
      .filter((target) => (target.moduleId ?? moduleId) === moduleId)
      .map(({ directory }) =>
        freeSpaceFinding(
          directory,
          this.#current(directory)?.space ?? this.#errors.get(directory) ?? "no recent measurement",
        ),
      );
  }
}
