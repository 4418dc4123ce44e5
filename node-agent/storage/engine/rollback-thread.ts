/** Entry point of the thread that rolls an incomplete copy back to its state before the resync. */

import { workerData } from "node:worker_threads";
import type { UsableRollbackState } from "../change-log/rollback-state.ts";
import { rollBack } from "../rollback/roll-back.ts";
import { describeFailure } from "../tree/tree.ts";
import type { Copy } from "../undo/rollback-store.ts";

export type RollbackStart = {
  readonly copy: Copy;
  readonly state: UsableRollbackState;
  /** Shared with the main thread: a progress counter, and a flag that cancels the rollback. */
  readonly steps: Int32Array;
  readonly stop: Int32Array;
};

const { copy, state, steps, stop }: RollbackStart = workerData;
try {
  rollBack(copy, state, () => {
    if (Atomics.load(stop, 0) !== 0) throw new Error("replication was stopped");
    Atomics.add(steps, 0, 1);
  });
} catch (error) {
  throw new Error(describeFailure(error));
}
