import { newProblem } from "#model/problems/problem.ts";
import type { BootMs } from "#model/shared/ids.ts";
import type { EngineEvent } from "../../../storage/engine-port.ts";

const STALLED_MINUTES = 5;
const STALLED_MS = STALLED_MINUTES * 60_000;

export const RESYNC_STALLED = newProblem(
  "resyncStalled",
  `the resync has made no progress for ${STALLED_MINUTES} minutes`,
);

/** Detects a resync that is stuck, or whose attempts keep failing without net progress. */
export class ResyncStall {
  /** Null while no resync is under way. */
  #lastProgressAtMs: BootMs | null = null;
  #failedAtMs: BootMs | null = null;
  #position = "";
  /** The bytes that the current attempt has left to check; null between attempts. */
  #remainingBytes: number | null = null;
  #minRemainingBytes = Number.POSITIVE_INFINITY;

  onEvent(event: EngineEvent, nowMs: BootMs): void {
    if (event.kind === "attached") this.reset();
    if (event.kind === "resyncFailed") this.#onFailed(nowMs);
    if (event.kind !== "resyncProgress") return;
    const { bytesChecked, bytesTotal, bytesSent, filesChecked, filesTotal } = event.progress;
    const position = [bytesChecked, bytesSent, filesChecked, filesTotal].join();
    // A retry may only be repeating work, until it has lasted for a while.
    const isSteady = this.#failedAtMs === null || nowMs - this.#failedAtMs >= STALLED_MS / 2;
    if (position !== this.#position && isSteady) this.#lastProgressAtMs = nowMs;
    this.#lastProgressAtMs ??= nowMs;
    this.#position = position;
    this.#remainingBytes = bytesTotal - bytesChecked;
  }

  isStalled(nowMs: BootMs): boolean {
    // Without further attempts the secondary is gone, which has its own alert.
    const isAbandoned =
      this.#remainingBytes === null && nowMs - (this.#failedAtMs ?? 0) >= STALLED_MS / 2;
    if (isAbandoned) this.reset();
    return this.#lastProgressAtMs !== null && nowMs - this.#lastProgressAtMs >= STALLED_MS;
  }

  reset(): void {
    this.#lastProgressAtMs = null;
    this.#failedAtMs = null;
    this.#remainingBytes = null;
    this.#minRemainingBytes = Number.POSITIVE_INFINITY;
  }

  #onFailed(nowMs: BootMs): void {
    if (this.#remainingBytes !== null && this.#remainingBytes < this.#minRemainingBytes) {
      this.#minRemainingBytes = this.#remainingBytes;
      this.#lastProgressAtMs = nowMs;
    }
    this.#lastProgressAtMs ??= nowMs;
    this.#failedAtMs = nowMs;
    this.#remainingBytes = null;
  }
}
