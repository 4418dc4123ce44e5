/**
 * An exhaustive search, ordered by the number of faults and then by depth. The first violation ends
 * it. Afterwards every state must be recoverable: it has a fault-free path to a serving pair in sync.
 *
 * A state is not expanded again if it was already reached with at least the same budget, because
 * that visit covered all its moves.
 */

import { type Budget, Budgets } from "./budgets.ts";
import { Driver } from "./driver.ts";
import { durableOf, IDS, type Id, Interners, type World } from "./explored-world.ts";
import { isNetworkHealthy, isServedInSync } from "./in-sync.ts";
import { eachMove, type Move } from "./moves.ts";
import { Queue } from "./queue.ts";
import { RecoveryGraph } from "./recovery-graph.ts";
import { RowTable, WIDTH } from "./row-table.ts";
import { initialWorld, type StartOptions } from "./start.ts";
import { InvariantViolation } from "./violation.ts";

export type SearchOptions = StartOptions & {
  /** The search starts from one in-sync pair for each of these primaries. */
  readonly primaries: readonly Id[];
  /** Resets the fault budget whenever the pair is in sync and idle (`--again`). */
  readonly resetsWhenIdle: boolean;
  /** Shared between threads: the first search to find a violation stops the others. */
  readonly stop?: Int32Array;
  /** All clocks advance together, so leases hold and the single-primary invariant (S1) is checked. */
  readonly hasSharedClock: boolean;
  readonly budget: Budget;
  readonly epochsMax: number;
  readonly statesMax: number;
  /** The maximum number of moves from the start. */
  readonly depthMax: number;
  readonly onProgress?: ((states: number, expanded: number) => void) | undefined;
};

/** This type and the next are also the `--json` output. */
export type Violation = { readonly invariant: string; readonly moves: readonly string[] };

export type SearchResult = {
  readonly states: number;
  /** A state is expanded once for each fault budget that no earlier visit has covered. */
  readonly expansions: number;
  readonly moves: number;
  /** The length of the longest path. */
  readonly depth: number;
  /** Moves that were not followed because they exceed `epochsMax`. */
  readonly movesOverEpochLimit: number;
  /** Every state within the bounds was expanded. */
  readonly isComplete: boolean;
  readonly violation: Violation | null;
  /** The pairs of role and event that occurred. */
  readonly roleEvents: readonly string[];
};

const FULL_BUDGET = 0;
/** Marks a reset of the budget in a counterexample. It is not a move. */
export const BUDGET_RESET = "the pair has recovered, and the fault budget is reset";

export class Search {
  readonly #options: SearchOptions;
  readonly #interners: Interners;
  readonly #table: RowTable;
  readonly #budgets: Budgets;
  readonly #queue: Queue;
  readonly #driver: Driver;
  readonly #recovery = new RecoveryGraph();
  readonly #row = new Int32Array(WIDTH);
  #moves = 0;
  #movesOverEpochLimit = 0;
  #depth = 0;
  #violation: Violation | null = null;

  constructor(options: SearchOptions) {
    this.#options = options;
    this.#interners = new Interners();
    this.#driver = new Driver(options);
    this.#budgets = new Budgets(options.budget);
    this.#table = new RowTable(this.#budgets);
    this.#queue = new Queue(this.#budgets);
  }

  run(): SearchResult {
    try {
      for (const id of this.#options.primaries)
        this.#add(initialWorld(id, this.#options), FULL_BUDGET, -1);
    } catch (thrown) {
      this.#violation = { invariant: `${violationText(thrown)} (at the first start)`, moves: [] };
    }
    let expansions = 0;
    let isCutShort = false;
    for (let entry = this.#queue.take(); entry !== -1; entry = this.#queue.take()) {
      if (this.#queue.depthOf(entry) >= this.#options.depthMax) {
        isCutShort = true;
        continue;
      }
      this.#depth = Math.max(this.#depth, this.#queue.depthOf(entry) + 1);
      this.#expand(entry);
      expansions += 1;
      if (expansions % 10_000 === 0) this.#options.onProgress?.(this.#table.size, expansions);
      isCutShort ||= this.#table.size > this.#options.statesMax || this.#isStopped();
      if (this.#violation !== null || this.#table.size > this.#options.statesMax) break;
      if (this.#isStopped()) break;
    }
    if (!isCutShort && this.#violation === null) this.#requireRecovery();
    if (this.#violation !== null) this.#options.stop?.fill(1);
    return {
      states: this.#table.size,
      expansions,
      moves: this.#moves,
      depth: this.#depth,
      movesOverEpochLimit: this.#movesOverEpochLimit,
      isComplete: !isCutShort && this.#violation === null,
      violation: this.#violation,
      roleEvents: [...this.#driver.roleEvents].sort(),
    };
  }

  #isStopped = (): boolean => (this.#options.stop?.[0] ?? 0) !== 0;

  #expand(entry: number): void {
    const [state, budgetIndex] = [this.#queue.stateOf(entry), this.#queue.budgetOf(entry)];
    const w = this.#worldOf(state);
    const isGoal = isServedInSync(w);
    if (isGoal) this.#recovery.addGoal(state);
    let isIdle = this.#options.resetsWhenIdle && isGoal && isNetworkHealthy(w);
    const budget = this.#budgets.all[budgetIndex];
    if (budget === undefined) throw new Error(`no budget ${budgetIndex}`);
    eachMove(this.#driver, w, budget, ({ text, faults, after }) => {
      if (this.#violation !== null) return;
      this.#moves += 1;
      if (after instanceof Error) {
        this.#violation = {
          invariant: violationText(after),
          moves: [...this.#pathTo(entry), text],
        };
        return;
      }
      if (epochOf(after) > this.#options.epochsMax) {
        this.#movesOverEpochLimit += 1;
        // The path to recovery may lie beyond the bound, so this state counts as recoverable.
        this.#recovery.addGoal(state);
        return;
      }
      const to = this.#add(after, this.#budgets.after(budgetIndex, faults), entry);
      if (faults.length > 0) return;
      this.#recovery.addEdge(state, to);
      isIdle &&= to === state;
    });
    if (isIdle && this.#table.markVisited(state, FULL_BUDGET))
      this.#queue.add(state, FULL_BUDGET, entry);
  }

  #worldOf(state: number): World {
    const row = new Int32Array(WIDTH);
    this.#table.read(state, row);
    return this.#interners.toWorld(row);
  }

  #requireRecovery(): void {
    const deadEnd = this.#recovery.firstDeadEnd(this.#table.size);
    if (deadEnd === null) return;
    const invariant = "L4: an unrecoverable state: only an operator can restore service";
    this.#violation = { invariant, moves: this.#pathTo(this.#queue.firstOf(deadEnd)) };
  }

  /** Returns the state's id. `budgetIndex` is the index of the remaining budget. */
  #add(w: World, budgetIndex: number, parent: number): number {
    this.#interners.toRow(w, this.#row);
    const state = this.#table.add(this.#row);
    if (this.#table.markVisited(state, budgetIndex)) this.#queue.add(state, budgetIndex, parent);
    return state;
  }

  /** Reconstructs the moves that led to an entry by replaying them. */
  #pathTo(entry: number): readonly string[] {
    const path: string[] = [];
    for (let at = entry; this.#queue.parentOf(at) >= 0; at = this.#queue.parentOf(at)) {
      path.unshift(this.#moveBetween(this.#queue.parentOf(at), at));
    }
    return path;
  }

  #moveBetween(from: number, to: number): string {
    if (this.#queue.stateOf(from) === this.#queue.stateOf(to)) return BUDGET_RESET;
    const budgetIndex = this.#queue.budgetOf(from);
    const budget = this.#budgets.all[budgetIndex];
    if (budget === undefined) throw new Error(`no budget ${budgetIndex}`);
    let text = "?";
    const match = (move: Move): void => {
      if (text !== "?" || move.after instanceof Error) return;
      if (this.#budgets.after(budgetIndex, move.faults) !== this.#queue.budgetOf(to)) return;
      this.#interners.toRow(move.after, this.#row);
      if (this.#table.add(this.#row) === this.#queue.stateOf(to)) text = move.text;
    };
    eachMove(this.#driver, this.#worldOf(this.#queue.stateOf(from)), budget, match);
    return text;
  }
}

function violationText(thrown: unknown): string {
  if (thrown instanceof InvariantViolation) return thrown.message;
  return thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : String(thrown);
}

function epochOf(w: World): number {
  const bound = (id: Id): number => {
    const durable = durableOf(w.nodes[id]);
    return durable === null
      ? 0
      : Math.max(durable.epoch, durable.asked, durable.pairVote?.terms.epoch ?? 0);
  };
  return Math.max(...IDS.map(bound), w.record?.epoch ?? 0);
}
