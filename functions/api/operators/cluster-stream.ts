/** The stream of one reader (https://html.spec.whatwg.org/multipage/server-sent-events.html). */

import { Change, ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { revisionOf } from "../../operations/status/live-views.ts";
import type { LogRange } from "../../state/ports.ts";
import { clusterTopic } from "../../state/signals.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { redactedResponse } from "../http/redacted-response.ts";

/** Pings keep proxies from closing the connection and let the client detect a dead one. */
const PING_MS = 15_000;
const REAUTHORIZE_MS = 10_000;
/** Polling is needed because no signal fires when a node stops reporting. */
const POLL_MS = 1_000;
/** Changes within this interval are sent together. */
const BATCH_MS = 50;
const EVENTS_PER_TURN_MAX = 500;

export interface StreamOptions {
  readonly clusterId: string;
  /** The last event that the client received; undefined for a new client. */
  readonly after: number | undefined;
  readonly signal: AbortSignal;
  readonly isAdmin: boolean;
  readonly isStillAllowed: () => Promise<boolean>;
  readonly onEnd: () => void;
}

/** Whether the log still holds every event after `after`. */
export const isResumable = (after: number, { firstSeq, lastSeq }: LogRange): boolean =>
  after >= firstSeq - 1 && after <= lastSeq;

/** Generates frames on demand, so a slow client causes no buffering. */
export function clusterStream(deps: ApiDeps, options: StreamOptions): ReadableStream<Uint8Array> {
  const disconnect = new AbortController();
  const onAbort = () => disconnect.abort();
  options.signal.addEventListener("abort", onAbort, { once: true });
  const frames = makeFrames(deps, options, disconnect.signal);
  const encoder = new TextEncoder();
  let isEnded = false;
  const end = () => {
    if (isEnded) return;
    isEnded = true;
    options.signal.removeEventListener("abort", onAbort);
    disconnect.abort();
    options.onEnd();
  };
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        try {
          const { done, value } = await frames.next();
          if (!done && !disconnect.signal.aborted) return controller.enqueue(encoder.encode(value));
        } catch (thrown) {
          deps.cp.logger.log("E", `stream of ${options.clusterId}: ${String(thrown)}`);
        }
        end();
        controller.close();
      },
      cancel: end,
    },
    { highWaterMark: 0 },
  );
}

const frame = (event: string, value: unknown, id?: number): string =>
  `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: ${JSON.stringify(value)}\n\n`;

async function* makeFrames(
  { cp, live }: ApiDeps,
  { clusterId, after, isAdmin, isStillAllowed }: StreamOptions,
  disconnect: AbortSignal,
): AsyncGenerator<string, void, undefined> {
  const topic = clusterTopic(clusterId);
  const visible = (value: unknown): unknown => (isAdmin ? value : redactedResponse(value));
  let seq = after;
  let revision = 0;
  let sentAtMs = cp.clock.nowMs();
  let authorizedAtMs = sentAtMs;
  yield "retry: 2000\n\n";
  while (!disconnect.aborted && !cp.signals.isClosed) {
    const generation = cp.signals.generation(topic);
    if (cp.clock.nowMs() - authorizedAtMs >= REAUTHORIZE_MS) {
      // Recheck access by elapsed time, so that a busy stream also ends after a revocation.
      if (!(await isStillAllowed())) return;
      authorizedAtMs = cp.clock.nowMs();
    }
    let text = "";
    if (seq === undefined || !isResumable(seq, await cp.events.range(clusterId))) {
      const snapshot = await live.snapshot(clusterId);
      if (snapshot === null) return;
      ({ lastSeq: seq, revision } = snapshot);
      text += frame("snapshot", ClusterSnapshot.parse(visible(snapshot)), seq);
    }
    for (const event of await cp.events.after(clusterId, seq, EVENTS_PER_TURN_MAX)) {
      seq = event.seq;
      text += frame("event", visible(event), seq);
    }
    const changes = await live.changes(clusterId, revision);
    if (changes === null) return;
    for (const change of changes) text += frame("change", Change.parse(visible(change)));
    revision = revisionOf(changes, revision);
    const nowMs = cp.clock.nowMs();
    if (text === "" && nowMs - sentAtMs >= PING_MS) text = ": ping\n\n";
    if (text !== "") {
      sentAtMs = nowMs;
      yield text;
      await cp.signals.wait(`gather/${topic}`, 0, BATCH_MS, disconnect);
    }
    await cp.signals.wait(topic, generation, POLL_MS, disconnect);
  }
}
