/**
 * Interrupts a resync after each message in turn. The target must then be able to retry, and to
 * roll back to its old tree.
 */
import * as fs from "node:fs";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { readRollbackState } from "../../../../node-agent/storage/change-log/rollback-state.ts";
import { readJournal } from "../../../../node-agent/storage/resync-journal/journal-file.ts";
import { rollBack } from "../../../../node-agent/storage/rollback/roll-back.ts";
import { withDirectory } from "../../../../node-agent/storage/tree/with-directory.ts";
import { Application, type History } from "./application.ts";
import { attempt, recordOf } from "./attempt.ts";
import { describeTree, differences } from "./describe-tree.ts";
import { INTERRUPTIONS, type Rig, type SourceState, type TargetState } from "./rig.ts";
import { OPERATIONS, type Start } from "./workload.ts";

export type Counts = Record<"sequences" | "interruptions" | "rollbacks" | "retries", number>;
type Interrupted = {
  readonly when: string;
  readonly source: SourceState;
  readonly target: TargetState;
};

/** An operation that fails with one of these errors is not applicable to the current tree. */
const NOT_APPLICABLE = /^(ENOENT|ENOTDIR|ENOSPC):/;

export class Enumeration {
  readonly counts: Counts = { sequences: 0, interruptions: 0, rollbacks: 0, retries: 0 };
  readonly #rig: Rig;
  readonly #start: Start;
  readonly #initial: { source: SourceState; target: TargetState };
  readonly #oldTree: string[];
  readonly #outcomes = new Set<string>();

  constructor(rig: Rig, start: Start) {
    this.#rig = rig;
    this.#start = start;
    this.#initial = rig.prepare(start);
    this.#oldTree = describeTree(rig.folders.target);
  }

  /** Each of `continuations` is tried between the interruption and the retry. Throws at a violation. */
  check(sequence: readonly string[], continuations: readonly (readonly string[])[]): void {
    const { source } = this.#initial;
    this.#rig.source.restore(source.image);
    const history = [...source.history];
    if (!this.#applyOperations(sequence, history) || !this.#isNewOutcome(history)) return;
    this.counts.sequences += 1;
    this.#rig.source.flush();
    const changed = { image: this.#rig.source.image(), history };
    const newTree = describeTree(this.#rig.folders.source);
    const distinct = new Map<string, Interrupted>();
    for (const kind of Object.keys(INTERRUPTIONS)) {
      for (const interrupted of this.#interrupt(kind, sequence, changed)) {
        this.#rig.restoreTarget(interrupted.target);
        const key = `${interrupted.source.history.length} ${this.#describeTarget()}`;
        if (!distinct.has(key)) distinct.set(key, interrupted);
        const isFinished =
          this.#isComplete() && differences(newTree, this.#targetTree()).length === 0;
        if (!isFinished)
          withErrorContext(interrupted.when, () => this.#checkRollback(this.#oldTree));
      }
    }
    const bySource = Map.groupBy(distinct.values(), (interrupted) => interrupted.source.image);
    for (const [image, states] of bySource) {
      for (const continuation of continuations) this.#retry(image, states, continuation);
    }
  }

  /** Detects duplicates: independent operations give the same files and change record in either order. */
  #isNewOutcome(history: History): boolean {
    const {
      entries,
      moves,
      sought: searchedInodes,
    } = recordOf([
      (record) => record.begin("away"),
      ...history.slice(this.#initial.source.history.length),
    ]).all();
    const paths = entries.map((entry) => JSON.stringify({ ...entry, inodes: null })).sort();
    const files = describeTree(this.#rig.folders.source)
      .join()
      .replaceAll(/mtime \d+/g, "");
    const outcome = JSON.stringify([files, paths, moves, searchedInodes.length]);
    const isNew = !this.#outcomes.has(outcome);
    this.#outcomes.add(outcome);
    return isNew;
  }

  #applyOperations(names: readonly string[], history: History, phase = 2): boolean {
    try {
      for (const name of names) {
        const number = 100 * phase + Object.keys(OPERATIONS).indexOf(name);
        OPERATIONS[name]?.(new Application(this.#rig.folders.source, history, number));
      }
      return true;
    } catch (error) {
      if (error instanceof Error && NOT_APPLICABLE.test(error.message)) return false;
      throw error;
    }
  }

  /** Runs one resync, and returns the disk states that an interruption after each message would leave. */
  #interrupt(kind: string, sequence: readonly string[], changed: SourceState): Interrupted[] {
    const rig = this.#rig;
    const { hasCheckpoints, isBusy } = this.#start;
    const source = isBusy ? this.#initial.source : changed;
    const history = [...source.history];
    let { image } = source;
    rig.source.restore(image);
    rig.restoreTarget(this.#initial.target);
    const states: Interrupted[] = [];
    let number = 0;
    const afterMessage = (message: string): void => {
      number += 1;
      INTERRUPTIONS[kind]?.(rig);
      // Until the operations run, the states are those of the empty sequence.
      if (isBusy && sequence.length > 0 && image === source.image) return;
      this.counts.interruptions += 1;
      const target = rig.saveTarget();
      const last = states.at(-1)?.target;
      if (last?.data === target.data && last.state === target.state) return;
      const when = `${kind} after message ${number} (${message})`;
      states.push({ when, source: { image, history: [...history] }, target });
    };
    const afterFirstPass = (): void => {
      this.#applyOperations(sequence, history);
      rig.source.flush();
      image = rig.source.image();
    };
    attempt(rig.folders, {
      history,
      hasCheckpoints,
      afterMessage,
      ...(isBusy && { afterFirstPass }),
    });
    return states;
  }

  /** A key for deduplication: all target state that a retry reads, without random ids. */
  #describeTarget(): string {
    const { target, state } = this.#rig.folders;
    const journal = withDirectory(target, (rootFd) => readJournal(state, [rootFd]));
    const inputs = [describeTree(target), fs.readdirSync(state), journal];
    return JSON.stringify(inputs, (key, value) => (key === "id" ? undefined : value));
  }

  #targetTree(): string[] {
    return describeTree(this.#rig.folders.target);
  }

  #isComplete(): boolean {
    return readRollbackState(this.#rig.folders.state) === null;
  }

  #checkRollback(oldTree: readonly string[]): void {
    const { target, state } = this.#rig.folders;
    const rollbackState = readRollbackState(state);
    if (rollbackState?.kind === "none") {
      if (this.#start.resync === "new" || this.#start.isNearlyFull) return;
      throw new Error(`there is no fallback: ${rollbackState.why}`);
    }
    if (rollbackState !== null) {
      this.counts.rollbacks += 1;
      withDirectory(target, (rootFd) =>
        rollBack({ stateDirectory: state, rootFds: [rootFd] }, rollbackState, () => undefined),
      );
    }
    this.#expectTarget("the fallback differs from the old tree", oldTree);
  }

  #retry(image: Buffer, states: readonly Interrupted[], continuation: readonly string[]): void {
    const { folders, source } = this.#rig;
    source.restore(image);
    const laterHistory: History = [];
    if (!this.#applyOperations(continuation, laterHistory, 3)) return;
    if (continuation.length > 0 && laterHistory.length === 0) return;
    const expected = describeTree(folders.source);
    for (const interrupted of states) {
      this.counts.retries += 1;
      this.#rig.restoreTarget(interrupted.target);
      withErrorContext(`${interrupted.when}, then ${continuation.join() || "nothing"}`, () => {
        const oldTree = this.#isComplete() ? this.#targetTree() : this.#oldTree;
        const history = [...interrupted.source.history, ...laterHistory];
        const stopsBeforeFinish = continuation.length > 0;
        const comparison = attempt(folders, { history, stopsBeforeFinish });
        this.#expectTarget("the copies differ", expected);
        if (stopsBeforeFinish) this.#checkRollback(oldTree);
        if (this.#start.resync !== "delta") return;
        if (comparison?.kind !== "delta") throw new Error(`the retry was full: ${comparison?.why}`);
        if (fs.existsSync(join(folders.state, "aside"))) throw new Error("files were set aside");
      });
    }
  }

  #expectTarget(violation: string, expected: readonly string[]): void {
    const found = differences(expected, this.#targetTree());
    if (found.length > 0) throw new Error([violation, ...found].join("\n  "));
  }
}

function withErrorContext(context: string, check: () => void): void {
  try {
    check();
  } catch (cause) {
    throw new Error(`${context}: ${describeError(cause)}`, { cause });
  }
}
