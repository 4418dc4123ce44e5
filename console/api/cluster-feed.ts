/**
 * Keeps one cluster's state current. It streams while the page is visible. It polls while the page
 * is hidden, since browsers allow only six connections per host, and if the control plane offers no
 * stream, as with cloud functions. After a failure it resumes from its last event, so no event is
 * missed or repeated.
 */

import { pathOf, type RouteInput } from "#model/contract/routes/request.ts";
import { statusApi } from "#model/contract/routes/status.ts";
import { EventRecord } from "#model/contract/status/events.ts";
import { Change, ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import type { ApiClient, ApiProblem } from "./client.ts";
import {
  type ClusterState,
  fromSnapshot,
  withChange,
  withEvent,
  withPoll,
} from "./cluster-state.ts";
import {
  type FeedLink,
  IDLE_AFTER_MS,
  IDLE_POLL_MS,
  QUICK_POLL_MS,
  SILENCE_MS_MAX,
} from "./liveness.ts";
import { FrameReader, type StreamFrame } from "./server-sent-events.ts";

/** The feed's dependencies, which tests replace. */
export interface FeedPorts {
  readonly api: ApiClient;
  readonly nowMs: () => number;
  readonly isHidden: () => boolean;
  /** Resolves after `ms`, or earlier if the page's visibility changes or the signal aborts. */
  readonly pause: (ms: number, signal: AbortSignal) => Promise<void>;
}
export interface FeedView {
  /** Null before the first response. */
  readonly state: ClusterState | null;
  readonly link: FeedLink;
}

const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 5_000;
/** A hidden page only needs to keep its title current. */
const HIDDEN_POLL_MS = 15_000;
/** How long to poll before retrying a refused stream. */
const STREAM_RETRY_MS = 60_000;

type Outcome =
  { readonly kind: "ended" } | { readonly kind: "failed"; readonly problem: ApiProblem };

export class ClusterFeed {
  readonly #clusterId: string;
  readonly #ports: FeedPorts;
  readonly #listeners = new Set<() => void>();
  /** The time of the last cluster activity, or of the last poll while hidden. */
  #lastActivityMs: number;
  #view: FeedView = {
    state: null,
    link: { kind: "connecting", receivedAtMs: null, problem: null },
  };

  constructor(clusterId: string, ports: FeedPorts) {
    this.#clusterId = clusterId;
    this.#ports = ports;
    this.#lastActivityMs = ports.nowMs();
  }

  /** Returns the same object until something changes. */
  readonly view = (): FeedView => this.#view;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    let failures = 0;
    while (!signal.aborted) {
      const outcome = this.#ports.isHidden() ? await this.#poll() : await this.#stream(signal);
      if (signal.aborted) return;
      if (outcome.kind === "failed" && isStreamRefused(outcome.problem)) {
        await this.#pollUntilRetry(signal);
        continue;
      }
      if (outcome.kind === "failed") this.#set({ kind: "broken", problem: outcome.problem });
      failures = outcome.kind === "failed" ? failures + 1 : 0;
      const retryMs = Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** Math.min(failures, 8));
      const intervalMs = this.#ports.isHidden() ? HIDDEN_POLL_MS : RETRY_MS_MIN;
      await this.#ports.pause(outcome.kind === "failed" ? retryMs : intervalMs, signal);
    }
  }

  async #pollUntilRetry(signal: AbortSignal): Promise<void> {
    const endsAtMs = this.#ports.nowMs() + STREAM_RETRY_MS;
    while (!signal.aborted && !this.#ports.isHidden() && this.#ports.nowMs() < endsAtMs) {
      const outcome = await this.#poll();
      await this.#ports.pause(this.#pollMs, signal);
      if (outcome.kind === "failed") return;
    }
  }

  get #pollMs(): number {
    const isIdle = this.#ports.nowMs() - this.#lastActivityMs >= IDLE_AFTER_MS;
    return isIdle ? IDLE_POLL_MS : QUICK_POLL_MS;
  }

  /** Without a known state, the control plane responds with a snapshot. */
  get #changesInput(): RouteInput<typeof statusApi.changes> {
    const { state } = this.#view;
    return { c: this.#clusterId, query: { after: state?.seq, revision: state?.revision } };
  }

  async #poll(): Promise<Outcome> {
    const { state } = this.#view;
    const response = await this.#ports.api.call(statusApi.changes, this.#changesInput);
    if (!response.ok) return { kind: "failed", problem: response.error };
    const next = withPoll(state, response.value, this.#ports.nowMs());
    // After a gap, discard the state so that the next poll fetches a snapshot.
    const known = next.ok ? next.value : null;
    const hasRunningOperation =
      known?.operations.some(({ finishedAtMs }) => finishedAtMs === null) ?? false;
    if (hasRunningOperation || known?.seq !== state?.seq || this.#ports.isHidden()) {
      this.#lastActivityMs = this.#ports.nowMs();
    }
    this.#set({ kind: "polling", problem: null, pollMs: this.#pollMs }, known);
    return { kind: "ended" };
  }

  async #stream(signal: AbortSignal): Promise<Outcome> {
    const path = pathOf(statusApi.stream, this.#changesInput);
    const connection = new AbortController();
    const disconnect = () => connection.abort();
    signal.addEventListener("abort", disconnect, { once: true });
    const watch = this.#watch(connection);
    try {
      const opened = await this.#ports.api.stream(path, connection.signal);
      if (!opened.ok) return { kind: "failed", problem: opened.error };
      return await this.#readStream(opened.value, connection.signal);
    } catch {
      return { kind: "failed", problem: { kind: "unreachable" } };
    } finally {
      connection.abort();
      signal.removeEventListener("abort", disconnect);
      await watch;
    }
  }

  /** Aborts the connection after a long silence, or when the page is hidden. */
  async #watch(connection: AbortController): Promise<void> {
    const openedAtMs = this.#ports.nowMs();
    while (!connection.signal.aborted) {
      await this.#ports.pause(1_000, connection.signal);
      const receivedAtMs = Math.max(openedAtMs, this.#view.link.receivedAtMs ?? 0);
      const isSilent = this.#ports.nowMs() - receivedAtMs > SILENCE_MS_MAX;
      if (isSilent || this.#ports.isHidden()) connection.abort();
    }
  }

  async #readStream(response: Response, connection: AbortSignal): Promise<Outcome> {
    const reader = response.body?.getReader();
    if (reader === undefined) return { kind: "failed", problem: { kind: "malformed" } };
    // If the body is not tied to the signal, a pending read would never end.
    const disconnect = () => void reader.cancel().catch(() => {});
    connection.addEventListener("abort", disconnect, { once: true });
    const decoder = new TextDecoder();
    const frames = new FrameReader();
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return { kind: "failed", problem: { kind: "unreachable" } };
      let state = this.#view.state;
      for (const frame of frames.read(decoder.decode(value, { stream: true }))) {
        const next = this.#withFrame(state, frame);
        if (next === "malformed") return { kind: "failed", problem: { kind: "malformed" } };
        // Reconnecting from the last known event fills the gap.
        if (next === "gap") return { kind: "failed", problem: { kind: "unreachable" } };
        state = next;
      }
      this.#set({ kind: "streaming", problem: null }, state);
    }
  }

  #withFrame(
    state: ClusterState | null,
    { event: kind, data }: StreamFrame,
  ): ClusterState | null | "gap" | "malformed" {
    const value = parseJson(data);
    if (kind === "snapshot") {
      const snapshot = ClusterSnapshot.safeParse(value);
      return snapshot.success ? fromSnapshot(snapshot.data, this.#ports.nowMs()) : "malformed";
    }
    if (kind === "event") {
      const event = EventRecord.safeParse(value);
      if (!event.success) return "malformed";
      const next = state === null ? null : withEvent(state, event.data);
      return next?.ok === true ? next.value : "gap";
    }
    if (kind === "change") {
      const change = Change.safeParse(value);
      if (!change.success) return "malformed";
      return state === null ? "gap" : withChange(state, change.data);
    }
    // Ignore unknown frames from a newer control plane.
    return state;
  }

  #set(link: Omit<FeedLink, "receivedAtMs">, state: ClusterState | null = this.#view.state): void {
    const isConnected = link.kind === "streaming" || link.kind === "polling";
    const receivedAtMs = isConnected ? this.#ports.nowMs() : this.#view.link.receivedAtMs;
    this.#view = { state, link: { ...link, receivedAtMs } };
    for (const listener of this.#listeners) listener();
  }
}

const isStreamRefused = (problem: ApiProblem): boolean =>
  problem.kind === "refused" && problem.code === "tooMany";
