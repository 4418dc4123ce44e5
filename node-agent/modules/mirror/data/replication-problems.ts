import { type ModuleAndNode, newProblem } from "#model/problems/problem.ts";
import type { BootMs, NodeId } from "#model/shared/ids.ts";
import { ERRNO } from "../../../platform/linux/errno.ts";
import type { ProblemList } from "../../../platform/reports/problem-list.ts";
import type { PeerAddress } from "../../../storage/engine-port.ts";
import type { DataPlaneEvent } from "./data-plane.ts";
import { RESYNC_STALLED, ResyncStall } from "./resync-stall.ts";

/**
 * Progress that always clears the problem: an attempt that resumes from a checkpoint counts from
 * zero, and may never get further than a failed one.
 */
const RECOVERY_PROGRESS_BYTES = 2 ** 30;

type Names = ModuleAndNode & { readonly peerId: NodeId };

/** Reports disk faults and resyncs that keep failing as problems of the module. */
export class ReplicationProblems {
  readonly #problems: ProblemList;
  readonly #names: Names;
  readonly stall = new ResyncStall();
  #endpoints = "port not announced";
  #failures = 0;
  /** Progress of the current attempt, and of the furthest failed one; -1 before any progress. */
  #checkedBytes = -1;
  #failedAtBytes = -1;

  constructor(problems: ProblemList, names: Names) {
    this.#problems = problems;
    this.#names = names;
  }

  setPeer(addresses: readonly PeerAddress[]): void {
    this.#endpoints = addresses.map(({ host, port }) => `${host} TCP port ${port}`).join(", ");
  }

  /** An attempt that gets further than the failed ones shows that their cause is gone. */
  onProgress(checkedBytes: number): void {
    this.#checkedBytes = checkedBytes;
    if (checkedBytes > Math.min(this.#failedAtBytes, RECOVERY_PROGRESS_BYTES))
      this.#problems.clear("resyncFailing");
  }

  checkStall(nowMs: BootMs, isPrimary: boolean): void {
    if (isPrimary && this.stall.isStalled(nowMs)) this.#problems.set(RESYNC_STALLED);
    else this.#problems.clear(RESYNC_STALLED.code);
  }

  onEvent(event: DataPlaneEvent, isServing: boolean): void {
    switch (event.kind) {
      case "faulted": {
        // A thrown error has only the name of its errno.
        const isFull = event.errno === ERRNO.ENOSPC || event.cause.includes("ENOSPC");
        const key = isFull ? "dataFault: disk full" : "dataFault";
        this.#problems.set(
          newProblem(isServing ? "dataFault: primary" : key, event.cause, this.#names),
        );
        break;
      }
      case "resyncFailed":
        if (isServing) this.#onResyncFailed(event.cause, event.isUnreachable === true);
        break;
      case "serving":
      case "attachedAsSecondary":
      case "closed":
        this.#problems.clear("dataFault");
        this.#reset();
        break;
      case "attachedAsPrimary":
      case "servingEnded":
        this.#reset();
        break;
    }
  }

  #onResyncFailed(cause: string, isUnreachable: boolean): void {
    this.#failures += 1;
    this.#failedAtBytes = Math.max(this.#failedAtBytes, this.#checkedBytes);
    this.#checkedBytes = -1;
    // The engine has already retried an unreachable peer for several seconds.
    if (this.#failures < 2 && !isUnreachable) return;
    const values = { ...this.#names, endpoints: this.#endpoints };
    const text = `resync to ${values.peerId} (${values.endpoints}) keeps failing: ${cause}`;
    const key = isUnreachable ? "resyncFailing: no connection" : "resyncFailing";
    this.#problems.set(newProblem(key, text, values));
  }

  #reset(): void {
    this.stall.reset();
    this.#failures = 0;
    this.#checkedBytes = -1;
    this.#failedAtBytes = -1;
    this.#problems.clear("resyncFailing");
  }
}
