import type { WitnessRecord } from "#model/quorum/record.ts";
import { type QuorumTimers, TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { VoteAnswer, VoteRequest } from "#model/quorum/votes.ts";
import { allCheckers } from "../checkers/all.ts";
import type { Checker } from "../checkers/checker.ts";
import { Client } from "../client.ts";
import type { Wire } from "../sim-net.ts";
import { World, type WorldOptions } from "../world.ts";
import { DecisionChecker } from "./decision-checker.ts";
import { ScenarioNode } from "./scenario-node.ts";

export type ScenarioOptions = Partial<Omit<WorldOptions, "checkers">>;

type Voter = "a" | "b" | "W";
/** One direction between two voters. W is the witness. */
export type Direction = `${Voter}>${Voter}`;

const CALLS_PER_SECOND = 3;

/** Scripts a simulated world step by step, under all checkers, while the application writes. */
export class Scenario {
  readonly world: World;
  readonly a: ScenarioNode;
  readonly b: ScenarioNode;
  readonly nodes: readonly ScenarioNode[];
  readonly timers: QuorumTimers;
  /** Every vote that the witness answered, whether or not the reply arrived. */
  readonly votes: { readonly request: VoteRequest; readonly answer: VoteAnswer }[] = [];
  readonly #clients: readonly Client[];
  #onStep: (() => void) | null = null;

  /** Both machines are off and have never run the module. */
  constructor(options: ScenarioOptions = {}) {
    const own = [this.#observer(), new DecisionChecker(() => this.nodes)];
    const world = new World({
      seed: 1,
      checkers: (moduleId) => [...allCheckers(), ...(moduleId === "shop" ? own : [])],
      ...options,
    });
    this.world = world;
    this.timers = TIMER_PROFILES[world.profile];
    this.a = new ScenarioNode(world.a.shop, this.runUntil.bind(this));
    this.b = new ScenarioNode(world.b.shop, this.runUntil.bind(this));
    this.nodes = [this.a, this.b];
    world.controlPlane.intercept = (request, outcome) => {
      if (outcome.kind === "answered") this.votes.push({ request, answer: outcome.answer });
      return outcome;
    };
    this.#clients = world.modules.map((module) => new Client(module));
    for (const client of this.#clients) client.burst(Number.POSITIVE_INFINITY, CALLS_PER_SECOND);
  }

  /** A pair in sync that has acknowledged writes. By default, a is primary. */
  static async inSync(options: ScenarioOptions = {}): Promise<Scenario> {
    const scenario = new Scenario(options);
    await scenario.start();
    await scenario.runUntilInSync();
    await scenario.runUntil("written to", () => scenario.acknowledgedCount >= 2);
    return scenario;
  }

  /** A pair in which a acknowledges alone, because b's agent is down. */
  static async alone(): Promise<Scenario> {
    const scenario = await Scenario.inSync();
    scenario.b.killAgent();
    await scenario.runUntil("alone", () => scenario.a.acksAlone);
    return scenario;
  }

  async start(): Promise<void> {
    for (const node of this.nodes) await node.boot();
    for (const replica of this.world.replicas()) replica.sendCommand("start");
  }

  stopWriting(): void {
    for (const client of this.#clients) client.stop();
  }

  get nowMs(): number {
    return this.world.clock.nowMs;
  }

  get record(): WitnessRecord | null {
    return this.world.shop.record;
  }

  get acknowledgedCount(): number {
    return this.world.shop.oracle.ackedCount;
  }

  node(id: string): ScenarioNode {
    return id === "a" ? this.a : this.b;
  }

  leader(): "a" | "b" | null {
    return this.world.leader()?.id ?? null;
  }

  isInSync(): boolean {
    return this.world.isInSync();
  }

  runFor(durationMs: number): Promise<void> {
    return this.world.runFor(durationMs);
  }

  /** Stops at the step after which the condition holds, and returns the elapsed time. */
  async runUntil(description: string, condition: () => boolean, limitMs = 60_000): Promise<number> {
    const startMs = this.nowMs;
    let isMet = condition();
    this.#onStep = () => {
      isMet ||= condition();
      if (isMet) this.world.clock.endRun();
    };
    if (!isMet) await this.runFor(limitMs);
    this.#onStep = null;
    if (!isMet) throw new Error(`timed out waiting for "${description}": ${this.world.summary()}`);
    return this.nowMs - startMs;
  }

  runUntilInSync(limitMs?: number): Promise<number> {
    return this.runUntil("in sync", () => this.isInSync(), limitMs);
  }

  /** Suspends the checkers' time limits, for a reason to wait that liveness-timers.ts cannot see. */
  allowWaiting(): void {
    this.world.activeFaults += 1;
  }

  cut(...directions: readonly Direction[]): void {
    this.impair(directions, { isCut: true });
  }

  reconnect(...directions: readonly Direction[]): void {
    this.impair(directions, { isCut: false });
  }

  cutPair(): void {
    this.cut("a>b", "b>a");
  }

  /** Cuts the witness off from one node, or from both. */
  cutWitness(only?: "a" | "b"): void {
    for (const { id } of this.nodes) {
      if (id === (only ?? id)) this.cut(`${id}>W`, `W>${id}`);
    }
  }

  isolate(id: "a" | "b"): void {
    this.cutPair();
    this.cutWitness(id);
  }

  /** Drops this share of the witness's replies. */
  loseReplies(share: number): void {
    this.impair(["W>a", "W>b"], { loss: share });
  }

  /** Blocks replication, while heartbeats pass. */
  blockStream(isBlocked: boolean): void {
    this.world.logFault(`replication is ${isBlocked ? "blocked" : "unblocked"}`);
    this.world.sockets.isBlocked = isBlocked;
  }

  impair(directions: readonly Direction[], change: Partial<Wire>): void {
    this.world.logFault(`${directions.join(" ")}: ${JSON.stringify(change)}`);
    for (const direction of directions) {
      Object.assign(this.world.net.wire(direction.charAt(0), direction.charAt(2)), change);
    }
  }

  /** Ends all faults of the network and the control plane, except `blockStream`. */
  heal(): void {
    this.world.logFault("the network is healed");
    this.world.net.heal();
    this.world.controlPlane.heal();
  }

  #observer(): Checker {
    return {
      name: "scenario",
      onStep: () => this.#onStep?.(),
      onPublish: ({ id }, state) => {
        this.node(id).published = state;
      },
      onGrantLeases: ({ id }, epoch) => {
        this.node(id).leaseEpoch = epoch;
      },
      onText: (text) => {
        if (/^[ab] [A-Z] /.test(text)) this.node(text.charAt(0)).log += `${text}\n`;
      },
    };
  }
}
