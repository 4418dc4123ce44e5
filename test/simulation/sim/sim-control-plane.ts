import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { AddressView } from "#model/contract/status/address-view.ts";
import type { AgentRun } from "#model/quorum/incumbent.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { VoteRequest } from "#model/quorum/votes.ts";
import { type ControlPlane, openControlPlane } from "../../../functions/state/control-plane.ts";
import {
  memoryBlobStore,
  memoryEventLog,
} from "../../../functions/state/stores/testing/memory-store.ts";
import { Hedge, VOTE_HEDGE_MS } from "../../../node-agent/cluster/control-plane/hedge.ts";
import type { VoteOutcome } from "../../../node-agent/modules/mirror/quorum/witness.ts";
import type { Lifetime } from "./machine.ts";
import { RaceCoverage } from "./race-coverage.ts";
import { SimAddressDriver } from "./sim-address-driver.ts";
import { CLUSTER } from "./sim-agent.ts";
import { SimConfiguration } from "./sim-configuration.ts";
import type { SimNode } from "./sim-node.ts";
import { type RegionState, SimRegion } from "./sim-region.ts";
import { SimStore } from "./sim-store.ts";
import type { World } from "./world.ts";

/** Faults of the control plane itself. Probabilities are from 0 to 1. */
export type ControlPlaneFaults = {
  isDown: boolean;
  /** Probability of an unusable reply: 429, 500, HTML or a truncated body. */
  invalidReply: number;
  /** Probability that a request is delivered a second time, much later. */
  lateDuplicate: number;
  /** Drops the reply to the next granted promotion. */
  losesPromotion: boolean;
  /** Delay before a request is processed. */
  delayMs: number;
};

const NO_FAULTS: ControlPlaneFaults = {
  isDown: false,
  invalidReply: 0,
  lateDuplicate: 0,
  losesPromotion: false,
  delayMs: 0,
};
const DUPLICATE_DELAY_MS_MAX = 60_000;
const SLOW_REGION_MS = [VOTE_HEDGE_MS, 15_000] as const;
const WITNESS = `witness/${CLUSTER}`;

/** The witness and the reconciler, wired as in functions/hosts/server, over a simulated store. */
export class SimControlPlane {
  readonly store: SimStore;
  readonly faults: ControlPlaneFaults = { ...NO_FAULTS };
  readonly driver: SimAddressDriver;
  readonly configuration: SimConfiguration;
  /** Lets a scenario observe or replace each reply before it is sent. */
  intercept = (_request: VoteRequest, outcome: VoteOutcome): VoteOutcome => outcome;
  readonly #world: World;
  readonly #prng;
  readonly #races: RaceCoverage;
  readonly #cp: ControlPlane;
  readonly #records = new ParseCache<WitnessRecord>();
  readonly #addresses = new ParseCache<AddressView>();
  readonly #regions: [SimRegion, ...SimRegion[]];
  readonly #hedges = new WeakMap<Lifetime, Hedge>();

  constructor(world: World) {
    this.#world = world;
    const { clock } = world;
    this.#prng = world.prng.fork("control plane");
    this.#races = new RaceCoverage(world);
    this.store = new SimStore(clock, world.prng.fork("table"));
    this.store.onWrite = (partition, id, previous, next) => {
      const record = parse(next);
      if (partition === WITNESS && record !== null)
        world.module(id).onRecord(parse(previous), record);
    };
    this.driver = new SimAddressDriver(world);
    this.#cp = openControlPlane({
      clock: { nowMs: () => Math.floor(1_800_000_000_000 + clock.trueMs) },
      timers: { after: (delayMs, fire) => ({ cancel: clock.after("calendar", delayMs, fire) }) },
      random: { bytes: (count) => new Uint8Array(count), id: (prefix) => `${prefix}_1` },
      records: this.store,
      log: memoryEventLog(200),
      blobs: memoryBlobStore(),
      logger: { log: (severity, text) => world.note(`W ${severity} ${text}`) },
    });
    this.configuration = new SimConfiguration(world, this.#cp, (id) => {
      for (const { reconciler } of this.#regions) reconciler.request(CLUSTER, id);
    });
    this.#regions = [new SimRegion(this.#cp, this.driver)];
  }

  recordOf(moduleId: string): WitnessRecord | null {
    return this.#records.read(this.store.peek(WITNESS, moduleId), moduleId);
  }

  get nowUnixMs(): number {
    return this.#cp.clock.nowMs();
  }

  /** Creates the cluster record. Call it once, before the nodes start. */
  async begin(): Promise<void> {
    await this.configuration.begin();
    await this.#regions[0].reconciler.sweep(CLUSTER);
  }

  heal(): void {
    Object.assign(this.faults, NO_FAULTS);
    this.store.heal();
    this.driver.heal();
  }

  /** The address status that operators see. */
  addressStatus(moduleId: string): AddressView | null {
    return this.#addresses.read(this.store.peek(`addresses/${CLUSTER}`, moduleId), moduleId);
  }

  /** Restarts the process, which loses its pending work. The store survives. */
  restart(): void {
    for (const [index, region] of this.#regions.entries()) {
      region.restart(this.#regions.length > 1 ? `region-${index}` : undefined);
      void region.reconciler.sweep(CLUSTER).catch(() => undefined);
    }
  }

  /** Deploys a second Region if there is none. The other Region recovers. */
  impairRegion(impaired: number, state: RegionState, skewMs: number): void {
    this.#regions[1] ??= new SimRegion(this.#cp, this.driver);
    // The first skew stays, because a change of sign would step the clock by twice the skew.
    this.#regions[1].skewMs ||= skewMs;
    for (const [index, region] of this.#regions.entries()) {
      region.state = index === impaired ? state : "healthy";
    }
    this.restart();
  }

  restoreStore(isEmpty: boolean): void {
    this.store.restore(isEmpty, (key) => !key.startsWith("witness/"));
    this.#world.onStoreRestored(this.#world.shop.record);
  }

  ask(
    node: SimNode,
    lifetime: Lifetime,
    request: VoteRequest,
    timeoutMs: number,
    onOutcome: (outcome: VoteOutcome) => void,
  ): void {
    const [first, second] = this.#regions;
    if (second === undefined) {
      this.#sendToRegion(first, node, lifetime, request, timeoutMs, onOutcome);
      return;
    }
    const send = (region: SimRegion): Promise<VoteOutcome> =>
      new Promise((resolve) =>
        this.#sendToRegion(region, node, lifetime, request, timeoutMs, resolve),
      );
    const hedge = this.#hedges.get(lifetime) ?? new Hedge();
    this.#hedges.set(lifetime, hedge);
    void hedge
      .call({
        first: () => send(first),
        second: () => send(second),
        isValidResponse: ({ kind }) => kind === "answered",
        startTimer: (fire) => node.machine.after(lifetime, "main", "work", VOTE_HEDGE_MS, fire),
      })
      .then(onOutcome);
  }

  /** A vote request over HTTPS. It may be lost in either direction, duplicated or delayed. */
  #sendToRegion(
    region: SimRegion,
    node: SimNode,
    lifetime: Lifetime,
    request: VoteRequest,
    timeoutMs: number,
    onOutcome: (outcome: VoteOutcome) => void,
  ): void {
    const { net } = this.#world;
    const { machine, id } = node;
    let isSettled = false;
    const settle = (outcome: VoteOutcome): void => {
      if (isSettled) return;
      isSettled = true;
      cancel();
      onOutcome(outcome);
    };
    const cancel = machine.after(lifetime, "main", "work", timeoutMs, () =>
      settle({ kind: "unknown", cause: "it took too long" }),
    );
    const text = JSON.stringify(request);
    const run = node.agent?.run ?? null;
    this.#races.onRequest(request);
    // Periodic reads of the record are part of the steady state.
    const isRoutine = request.kind === "read" && this.isHealthy;
    if (isRoutine) node.replica(request.moduleId).lastReadMs = machine.clock.nowMs;
    const reply = (outcome: VoteOutcome): void => {
      const isGranted = outcome.kind === "answered" && outcome.answer.kind === "granted";
      const onLost = (): void => {
        if (isGranted) this.#races.onReplyLost(request);
      };
      if (isGranted && request.kind === "promote" && this.faults.losesPromotion) {
        this.faults.losesPromotion = false;
        this.#world.markDisturbed();
        onLost();
        return;
      }
      const arrive = (): void => machine.run(lifetime, "main", () => settle(outcome));
      if (!net.transmit("W", id, arrive, isRoutine, onLost)) onLost();
    };
    const handle = () =>
      void this.#handle(region, id, run, JSON.parse(text)).then((outcome) =>
        reply(this.intercept(request, outcome)),
      );
    net.transmit(id, "W", handle, isRoutine);
    if (this.#prng.chance(this.faults.lateDuplicate)) {
      this.#world.markCovered("a request delivered late");
      const arrived = this.#races.onLate(request);
      this.#world.clock.after("work", this.#prng.between(500, DUPLICATE_DELAY_MS_MAX), () => {
        arrived();
        net.transmit(id, "W", handle);
      });
    }
  }

  /** A clone of the node's machine, with its key and disk, contacts the control plane. */
  async presentClone({ id, agent }: SimNode): Promise<void> {
    if (agent === null || agent.run === null) return;
    const copy = { instanceId: `copy-${id}`, bootId: `boot-of-copy-${id}`, machineId: "copied" };
    const admitted = await this.#regions[0].incumbents.admit(CLUSTER, id, {
      ...agent.run,
      ...copy,
    });
    if (admitted.ok) this.#world.fail(new Error(`a copy of ${id} was admitted`));
  }

  report(node: SimNode, report: ModuleReport): void {
    this.#world.checkText(JSON.stringify(report));
    this.#world.net.transmit(node.id, "W", () => {
      if (this.faults.isDown) return;
      for (const { reconciler } of this.#regions) reconciler.onReport(CLUSTER, node.id, report);
    });
  }

  async #handle(
    region: SimRegion,
    nodeId: string,
    run: AgentRun | null,
    request: VoteRequest,
  ): Promise<VoteOutcome> {
    const { clock } = this.#world;
    const { promise, resolve } = Promise.withResolvers<void>();
    const isRoutine = request.kind === "read" && this.isHealthy;
    const slowMs = region.state === "slow" ? this.#prng.between(...SLOW_REGION_MS) : 0;
    clock.after(
      isRoutine && slowMs === 0 ? "routine" : "work",
      1 + this.faults.delayMs + slowMs,
      resolve,
    );
    await promise;
    if (region.state === "refusing") return { kind: "unknown", cause: "connection refused" };
    if (this.faults.isDown || region.state === "black-holed")
      return await new Promise(() => undefined);
    if (this.#prng.chance(this.faults.invalidReply))
      return { kind: "unknown", cause: "status 500" };
    const timers = TIMER_PROFILES[this.#world.profile];
    const { moduleId } = request;
    const context = { clusterId: CLUSTER, moduleId, nodeId, nodes: ["a", "b"], timers };
    try {
      const admitted = run === null ? null : await region.incumbents.admit(CLUSTER, nodeId, run);
      // Refusing a late request of a dead agent is harmless.
      const isLive = this.#nodeOf(nodeId)?.agent?.run?.instanceId === run?.instanceId;
      if (admitted?.ok === false && admitted.error.code === "secondMachine" && isLive) {
        this.#world.fail(new Error(`${nodeId} was rejected as a copy: ${admitted.error.message}`));
      }
      const result = await region.arbiter.vote(context, request);
      if (region !== this.#regions[0]) this.#world.markCovered("a vote in the second Region");
      if (result.ok) this.#races.onGranted(request, result.value);
      if (this.faults.isDown || region.state === "mute") return await new Promise(() => undefined);
      return result.ok
        ? { kind: "answered", answer: result.value }
        : { kind: "unknown", cause: result.error.code };
    } catch (error) {
      return { kind: "unknown", cause: String(error) };
    }
  }

  #nodeOf(nodeId: string): SimNode | undefined {
    return this.#world.both().find(({ id }) => id === nodeId);
  }

  get isHealthy(): boolean {
    const { isDown, invalidReply, lateDuplicate, delayMs } = this.faults;
    return !isDown && invalidReply + lateDuplicate + delayMs === 0 && this.store.isHealthy;
  }
}

/** Caches parsed records by module, because checkers read them often and they seldom change. */
class ParseCache<T> {
  readonly #known = new Map<string, { readonly text: string | null; readonly value: T | null }>();

  read(text: string | null, moduleId: string): T | null {
    let known = this.#known.get(moduleId);
    if (known === undefined || known.text !== text) {
      known = { text, value: text === null ? null : JSON.parse(text) };
      this.#known.set(moduleId, known);
    }
    return known.value;
  }
}

const parse = (text: string | null): WitnessRecord | null =>
  text === null ? null : JSON.parse(text);
