import { Worker } from "node:worker_threads";
import type { AddressSettings } from "#model/contract/cluster/configuration.ts";
import type { Fault } from "../../../demo/cloud-emulator/core/faults.ts";
import type { Node } from "../contract/address-drivers/rig.ts";
import type { Platform } from "./rigs.ts";

/** One driver and the module that uses it. */
export type DriverInfo = {
  readonly module: string;
  readonly driver: string;
  /** Absent where the driver needs none. */
  readonly settings?: AddressSettings;
  /** True if health checks move the traffic, without an API call. */
  readonly isProbeDriven: boolean;
  /** The names of the API operations that read the address's state, and of those that move it. */
  readonly reads: readonly string[];
  readonly moves: readonly string[];
  /** The real cloud's typical delay until traffic follows a move. */
  readonly propagationMs: number;
};
/** Cumulative counts of API calls. */
export type Calls = { readonly reads: number; readonly moves: number };

export type FromClouds =
  | {
      readonly kind: "ready";
      readonly environment: Record<string, string>;
      readonly scripts: ReadonlyMap<string, string>;
      readonly clouds: readonly DriverInfo[];
    }
  | { readonly kind: "reached"; readonly module: string; readonly to: readonly string[] }
  | { readonly kind: "counted"; readonly module: string; readonly calls: Calls }
  | { readonly kind: "landed"; readonly module: string; readonly hasLanded: boolean }
  | { readonly kind: "stopped"; readonly violations: readonly string[] };
export type ToClouds =
  | { readonly kind: "setHealthy"; readonly module: string; readonly node: Node | null }
  | { readonly kind: "fault"; readonly module: string; readonly fault: Omit<Fault, "when"> }
  | { readonly kind: "heal"; readonly module: string }
  | { readonly kind: "count"; readonly module: string }
  | { readonly kind: "landNow"; readonly module: string }
  | { readonly kind: "stop" };

/** The thread takes a while to load the cloud SDKs on a busy machine. */
const RESPONSE_MS_MAX = 30_000;

/** The emulated clouds of one platform's drivers, in a worker thread. */
export class Clouds {
  readonly #worker: Worker;
  readonly #reached = new Map<string, readonly string[]>();
  readonly #waiting = new Set<(message: FromClouds) => void>();
  #failure: Error | null = null;
  readonly #followers = new Map<string, (to: readonly string[]) => void>();
  drivers: readonly DriverInfo[] = [];
  /** For the control plane's process. */
  environment: Readonly<Record<string, string>> = {};
  /** The control plane's address scripts, by name. */
  scripts: ReadonlyMap<string, string> = new Map();

  private constructor(worker: Worker) {
    this.#worker = worker;
    worker.unref();
    worker.on("error", (cause) => {
      this.#failure = cause instanceof Error ? cause : new Error(String(cause));
    });
    worker.on("message", (message: FromClouds) => {
      if (message.kind === "reached") {
        this.#reached.set(message.module, message.to);
        this.#followers.get(message.module)?.(message.to);
      }
      for (const listener of [...this.#waiting]) listener(message);
    });
  }

  /** The clouds' time runs `timeFactor` times faster than real time. */
  static async open(
    namespacePath: string,
    platform: Platform,
    timeFactor: number,
  ): Promise<Clouds> {
    const worker = new Worker(new URL("./clouds-thread.ts", import.meta.url), {
      workerData: { namespacePath, platform, timeFactor },
    });
    const clouds = new Clouds(worker);
    const ready = await clouds.#next("ready", () => true);
    clouds.drivers = ready.clouds;
    clouds.environment = ready.environment;
    clouds.scripts = ready.scripts;
    return clouds;
  }

  /** Calls `follower` with the machines that the module's address reaches, now and on each change. */
  follow(module: string, follower: (to: readonly string[]) => void): void {
    this.#followers.set(module, follower);
    follower(this.reached(module));
  }

  reached(module: string): readonly string[] {
    return this.#reached.get(module) ?? [];
  }

  async calls(module: string): Promise<Calls> {
    const counted = this.#next("counted", (message) => message.module === module);
    this.#post({ kind: "count", module });
    return (await counted).calls;
  }

  /** Sets the node that passes the balancers' health checks; null for none. */
  setHealthy(module: string, node: Node | null): void {
    this.#post({ kind: "setHealthy", module, node });
  }

  fault(module: string, fault: Omit<Fault, "when">): void {
    this.#post({ kind: "fault", module, fault });
  }

  heal(module: string): void {
    this.#post({ kind: "heal", module });
  }

  /** Runs the delayed calls now. Returns false if there were none. */
  async landNow(module: string): Promise<boolean> {
    const landed = this.#next("landed", (message) => message.module === module);
    this.#post({ kind: "landNow", module });
    return (await landed).hasLanded;
  }

  /** Returns the requests and responses that violated an API description. */
  async close(): Promise<readonly string[]> {
    const stopped = this.#next("stopped", () => true);
    this.#post({ kind: "stop" });
    const { violations } = await stopped;
    await this.#worker.terminate();
    return violations;
  }

  #post(message: ToClouds): void {
    this.#worker.postMessage(message);
  }

  #next<Kind extends FromClouds["kind"]>(
    kind: Kind,
    matches: (message: Extract<FromClouds, { kind: Kind }>) => boolean,
  ): Promise<Extract<FromClouds, { kind: Kind }>> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => onTimeout(), RESPONSE_MS_MAX);
      const listener = (message: FromClouds) => {
        if (!hasKind(message, kind) || !matches(message)) return;
        this.#waiting.delete(listener);
        clearTimeout(timer);
        resolve(message);
      };
      const onTimeout = () => {
        this.#waiting.delete(listener);
        reject(
          new Error(`timed out waiting for "${kind}" from the clouds`, { cause: this.#failure }),
        );
      };
      this.#waiting.add(listener);
    });
  }
}

const hasKind = <Kind extends FromClouds["kind"]>(
  message: FromClouds,
  kind: Kind,
): message is Extract<FromClouds, { kind: Kind }> => message.kind === kind;
