import type { NodeProblem } from "#model/contract/status/problems.ts";
import { newProblem } from "#model/problems/problem.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import type { CallFailure } from "./signed-caller.ts";

/** The control plane is reported as unreachable after this long without a response. */
const UNREACHABLE_AFTER_MS = 10_000;

/**
 * Reports once per outage that the control plane is unreachable or rejects this node. The event
 * matters most in the node's own log, because the control plane cannot receive it.
 */
export class ReachabilityWatch {
  readonly #emit: (event: ModuleEvent) => void;
  readonly #nowMs: () => number;
  #lastSuccessAtMs: number;
  #reported: "nothing" | "outage" | "rejection" = "nothing";
  #isRevoked = false;
  #cause: string | null = null;

  constructor(emit: (event: ModuleEvent) => void, nowMs = () => performance.now()) {
    this.#emit = emit;
    this.#nowMs = nowMs;
    this.#lastSuccessAtMs = nowMs();
  }

  /** The control plane has reported this node's key as revoked, and has not accepted it since. */
  get isRevoked(): boolean {
    return this.#isRevoked;
  }

  /** For the node's local status. */
  get problems(): readonly NodeProblem[] {
    if (this.#reported !== "outage" || this.#cause === null) return [];
    const text = `the control plane is unreachable: ${this.#cause.replace(/^unreachable: /, "")}`;
    return [newProblem("controlPlaneUnreachable", text)];
  }

  noteSuccess(): void {
    this.#isRevoked = false;
    this.#lastSuccessAtMs = this.#nowMs();
    if (this.#reported === "nothing") return;
    this.#reported = "nothing";
    this.#emit({ kind: "decided", severity: "S", text: "the control plane is reachable again" });
  }

  noteFailure(failure: CallFailure): void {
    this.#cause = failure.kind === "unknown" ? failure.detail : null;
    const isRejected = failure.kind === "notAllowed";
    this.#isRevoked ||= isRejected && failure.isRevoked === true;
    const isUnreachable = this.#nowMs() - this.#lastSuccessAtMs >= UNREACHABLE_AFTER_MS;
    const isReported =
      this.#reported === "rejection" || (this.#reported === "outage" && !isRejected);
    if (isReported || !(isRejected || isUnreachable)) return;
    this.#reported = isRejected ? "rejection" : "outage";
    const condition =
      failure.kind === "refused"
        ? `rejects this node's requests (${failure.error.message})`
        : "is unreachable";
    const text = isRejected
      ? `the control plane rejects this node (${failure.detail}): join it again with a new token`
      : `the control plane ${condition}: service continues, but an in-sync pair now needs both nodes`;
    this.#emit({ kind: "decided", severity: isRejected ? "C" : "E", text });
  }
}
