import type { ProbeFacts } from "#model/contract/agent/report.ts";
import { outcomeOfFailure, type ProbeAddress } from "#model/health/probe-plan.ts";
import type { NodeId } from "#model/shared/ids.ts";

/** Firewalls allow the peer link's port between nodes, so it gets a reply even if it is closed. */
const LINK_PORT = 7401;

/** Unlike an error such as EMFILE, these can come from the target's firewall. */
const FILTER_ERRORS = ["ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH", "EACCES"];

/** Evidence about the target from sources other than this agent's probes. */
export interface ProbeContext {
  readonly isResponseExpected: boolean;
  /** The target's heartbeats arrive on the probed network, even if it blocks new connections. */
  readonly hasTargetHeartbeats: boolean;
}

export type ProbeState = Pick<NodeProbe, "facts" | "failure" | "isFailing">;

export type ProbePorts = {
  readonly nodeId: NodeId;
  nowMs(): number;
  probePort(address: string, port: number): Promise<string | null>;
};

/** Probes the service ports of one node, and keeps the history that the next result needs. */
export class NodeProbe {
  /** Null before the first result. */
  facts: ProbeFacts | null = null;
  /** The endpoint and error of the last failed connection. */
  failure = "";
  readonly #ports: ProbePorts;
  readonly #target: NodeId;
  readonly #respondingEndpoints = new Set<string>();
  #disconnectedAtMs = Number.NEGATIVE_INFINITY;
  #resets = 0;
  #failingSinceMs: number | null = null;

  constructor(ports: ProbePorts, target: NodeId) {
    this.#ports = ports;
    this.#target = target;
  }

  get failingForMs(): number {
    return this.#failingSinceMs === null ? 0 : this.#ports.nowMs() - this.#failingSinceMs;
  }

  /** The outcome is `failed`, or may be about to. */
  get isFailing(): boolean {
    return this.#failingSinceMs !== null && this.facts?.outcome !== "inconclusive";
  }

  /** The target is not expected to answer now. */
  reset(): void {
    this.#resets += 1;
    this.facts = null;
    this.#failingSinceMs = null;
  }

  /** `closed`: a port that clients use refuses connections, which needs no second attempt. */
  async run(
    { address, nodeAddress, isClientAddress }: ProbeAddress,
    ports: readonly number[],
    context?: ProbeContext,
  ): Promise<{ readonly state: "open" | "closed" | "unknown"; readonly text: string }> {
    const { nodeId, nowMs, probePort } = this.#ports;
    const target = this.#target;
    const startedAtMs = nowMs();
    const resets = this.#resets;
    const record = (facts: ProbeFacts): void => {
      // Discard the result if the target stopped during the probe.
      if (resets === this.#resets) this.facts = facts;
    };
    const errors = await Promise.all(ports.map((port) => probePort(address, port)));
    const failures = errors.flatMap((error, index) => {
      const endpoint = `${address} port ${ports[index]}`;
      if (error === null) this.#respondingEndpoints.add(endpoint);
      const hasAnswered =
        this.#respondingEndpoints.has(endpoint) || context?.isResponseExpected === true;
      return error === null ? [] : [{ endpoint, error, hasAnswered }];
    });
    const failure = failures.find(({ hasAnswered }) => hasAnswered) ?? failures[0];
    if (failure === undefined) {
      const text = `${nodeId} connects to ${address} port ${ports.join(", ")}`;
      this.#failingSinceMs = null;
      record({ target, outcome: "answered", text });
      return { state: "open", text };
    }
    this.#failingSinceMs ??= startedAtMs;
    const isFiltered =
      context?.hasTargetHeartbeats === true && FILTER_ERRORS.includes(failure.error);
    if (failure.error !== "ECONNREFUSED" && !isFiltered) {
      const error = await probePort(nodeAddress, LINK_PORT);
      if (error !== null && error !== "ECONNREFUSED") this.#disconnectedAtMs = nowMs();
    }
    this.failure = `${failure.endpoint} (${failure.error})`;
    const text = `${nodeId} cannot connect to ${this.failure}`;
    const outcome = outcomeOfFailure({
      ...failure,
      connectedForMs: nowMs() - this.#disconnectedAtMs,
      isClientAddress,
      failingForMs: this.failingForMs,
    });
    if (outcome !== null) record({ target, outcome, text });
    const isRefused = failure.error === "ECONNREFUSED" && (failure.hasAnswered || isClientAddress);
    return { state: isRefused || outcome === "failed" ? "closed" : "unknown", text };
  }
}
