/**
 * An emulated AWS deployment of the control plane. The functions' bundles run in containers,
 * triggered by HTTP, a queue and a schedule, and share one table and one KMS key. The triggers come
 * from `CLOUD_FUNCTIONS`, as in a real deployment.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import * as z from "zod/mini";
import {
  CLOUD_FUNCTIONS,
  type FunctionName,
  moverScaling,
  NEW_ACCOUNT_CONCURRENCY,
} from "../../../../../functions/hosts/lambda/environment.ts";
import type { Table } from "../../../../../functions/state/stores/dynamodb/table.ts";
import { EmulatedTables } from "../dynamodb/emulated-tables.ts";
import { EmulatedKey } from "../kms/emulated-key.ts";
import { EmulatedQueue } from "../sqs/emulated-queue.ts";
import { Container } from "./container.ts";
import { eventOf, isRouteOf, writeResult } from "./function-url.ts";
import { type Pace, ServiceMeter, type Usage } from "./service-meter.ts";
import { WebSocketGateway } from "./websocket-gateway.ts";

const STOPPED_TIMERS = new URL("stopped-timers.mjs", import.meta.url);
const POLL_MS = 20;
const INSTANCE_POLLS_MAX = 100;
const BatchResult = z.object({
  batchItemFailures: z.array(z.object({ itemIdentifier: z.string() })),
});

export interface DeploymentOptions {
  /** Has a folder for each function, as `packaging/lambda/bundles.ts` makes them. */
  readonly bundles: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly writeLog: (text: string) => void;
  /** Containers per function. Unlike in AWS, a cold start slows other calls and so causes more. */
  readonly instancesMax?: number | undefined;
  /** Receives the usage of every invocation. */
  readonly meter?: { readonly pace: Pace; record(usage: Usage): void };
}

/** The concurrency quota of a new account is exhausted. */
export class Throttled extends Error {}

interface Instance {
  readonly name: FunctionName;
  readonly container: Promise<Container>;
  readonly meter: ServiceMeter | null;
  isBusy: boolean;
}

export class EmulatedDeployment {
  readonly table: Table;
  readonly queue: EmulatedQueue;
  readonly gateway = new WebSocketGateway((event) => this.invoke("vote", event));
  /** Functions that an outage keeps from starting. */
  stopped: readonly string[] = [];
  readonly #options: DeploymentOptions;
  readonly #tables: EmulatedTables;
  readonly #key: EmulatedKey;
  readonly #instances = new Set<Instance>();
  readonly #timers: NodeJS.Timeout[] = [];

  private constructor(
    options: DeploymentOptions,
    tables: EmulatedTables,
    table: Table,
    queue: EmulatedQueue,
    key: EmulatedKey,
  ) {
    this.#options = options;
    this.#tables = tables;
    this.table = table;
    this.queue = queue;
    this.#key = key;
    this.#every(POLL_MS, "mover", () => this.#poll());
  }

  static async start(options: DeploymentOptions): Promise<EmulatedDeployment> {
    const [tables, queue, key] = await Promise.all([
      EmulatedTables.start(),
      EmulatedQueue.start(),
      EmulatedKey.start(),
    ]);
    return new EmulatedDeployment(options, tables, await tables.make(), queue, key);
  }

  scheduleSweeps(): void {
    const { everyMinutes } = CLOUD_FUNCTIONS.sweep.calledBy;
    this.#every(everyMinutes * 60_000, "sweep", () => this.invoke("sweep", {}));
  }

  /** Running invocations of one function, or of all. */
  running(name?: FunctionName): number {
    return [...this.#instances].filter(
      (entry) => entry.isBusy && entry.name === (name ?? entry.name),
    ).length;
  }

  /** A direct invocation, like `aws lambda invoke`. */
  async invoke(name: FunctionName, event: unknown): Promise<unknown> {
    for (let polls = 0; this.#isFull(name); polls += 1) {
      if (polls === INSTANCE_POLLS_MAX) throw new Throttled("Rate Exceeded.");
      await pause(POLL_MS);
    }
    if (this.stopped.includes(name)) throw new Error("the Region is impaired");
    if (this.running() >= NEW_ACCOUNT_CONCURRENCY) throw new Throttled("Rate Exceeded.");
    const idle = [...this.#instances].find((entry) => entry.name === name && !entry.isBusy);
    const instance = idle ?? this.#addInstance(name);
    instance.isBusy = true;
    const container = await instance.container;
    try {
      const result = await container.invoke(event);
      const usage = instance.meter?.take(name, event, result, container.cpuMs);
      if (usage !== undefined) this.#options.meter?.record(usage);
      return result;
    } finally {
      instance.isBusy = false;
      if (container.hasFailed) await this.#removeInstance(instance);
      for (const text of [this.queue, this.#key].flatMap(({ violations }) =>
        violations.splice(0),
      )) {
        this.#options.writeLog(`AWS would have refused: ${text}`);
      }
    }
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "GET", url = "/" } = request;
    const isVote = CLOUD_FUNCTIONS.vote.calledBy.routes.some((key) => isRouteOf(key, method, url));
    try {
      if (await this.gateway.post(request, response)) return;
      writeResult(await this.invoke(isVote ? "vote" : "api", await eventOf(request)), response);
    } catch (thrown) {
      this.#options.writeLog(`${method} ${url}: ${String(thrown)}`);
      response.writeHead(thrown instanceof Throttled ? 429 : 500).end();
    }
  }

  async stop(): Promise<void> {
    for (const timer of this.#timers.splice(0)) clearInterval(timer);
    this.gateway.stop();
    await Promise.all([...this.#instances].map((instance) => this.#removeInstance(instance)));
    await Promise.all([this.queue.stop(), this.#key.stop(), this.#tables.stop()]);
  }

  #isFull(name: FunctionName): boolean {
    const { instancesMax = Number.POSITIVE_INFINITY } = this.#options;
    // The API is never throttled here, because operators' requests are not retried.
    return name !== "api" && this.running(name) >= instancesMax;
  }

  #every(intervalMs: number, name: FunctionName, run: () => Promise<unknown>): void {
    const report = (thrown: unknown): void => {
      if (this.#timers.length > 0) this.#options.writeLog(`${name}: ${String(thrown)}`);
    };
    this.#timers.push(setInterval(() => void run().catch(report), intervalMs));
  }

  #addInstance(name: FunctionName): Instance {
    const pace = this.#options.meter?.pace;
    const services = { table: this.#tables.endpoint, queue: this.queue.url };
    const isBlocked = async (): Promise<boolean> => (await container).isBlocked;
    const meter = pace === undefined ? null : new ServiceMeter({ ...services, pace, isBlocked });
    const container = this.#startContainer(name, meter);
    const instance = { name, meter, container, isBusy: false };
    this.#instances.add(instance);
    return instance;
  }

  async #removeInstance(instance: Instance): Promise<void> {
    if (!this.#instances.delete(instance)) return;
    await (await instance.container).stop();
    instance.meter?.stop();
  }

  async #startContainer(name: FunctionName, meter: ServiceMeter | null): Promise<Container> {
    const { bundles, writeLog } = this.#options;
    const proxy = await meter?.listen();
    const environment = {
      AWS_REGION: "eu-west-1",
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
      AWS_ENDPOINT_URL_DYNAMODB: proxy ?? this.#tables.endpoint,
      AWS_ENDPOINT_URL_KMS: this.#key.endpoint,
      MIRRORFARM_TABLE: this.table.name,
      MIRRORFARM_TABLE_ID: this.table.name,
      MIRRORFARM_QUEUE_URL: proxy ?? this.queue.url,
      MIRRORFARM_CA_KEY: this.#key.id,
      ...(this.#options.meter?.pace === "lockstep" && {
        NODE_OPTIONS: `--import=${STOPPED_TIMERS}`,
      }),
      ...this.#options.environment,
    };
    const options = {
      freezesWhenIdle: true,
      writeLog: (text: string) => writeLog(`${name}: ${text.trim()}`),
    };
    return Container.start(join(bundles, name), environment, options);
  }

  /** The event source mapping. It waits for a free slot, where Lambda's would back off and retry. */
  async #poll(): Promise<void> {
    if (this.stopped.includes("mover") || this.#isFull("mover")) return;
    const { batchSize, maxConcurrency } = moverScaling(NEW_ACCOUNT_CONCURRENCY);
    if (this.running("mover") >= maxConcurrency || this.running() >= NEW_ACCOUNT_CONCURRENCY)
      return;
    const Records = this.queue.fifo.receive(batchSize);
    if (Records.length === 0) return;
    const { batchItemFailures } = BatchResult.parse(await this.invoke("mover", { Records }));
    const failedIds = batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);
    await this.queue.fifo.completeExcept(Records, failedIds);
  }
}
