/**
 * Cluster changes, by polling or streaming. Nothing is queued per client: a slow client reads the
 * latest state and the missed events from the log, or gets a new snapshot.
 */

import { failure } from "#model/contract/errors.ts";
import { statusApi } from "#model/contract/routes/status.ts";
import { err, ok } from "#model/shared/result.ts";
import { revisionOf } from "../../operations/status/live-views.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { asUser, type Caller, mayCall } from "../http/caller.ts";
import { type Route, route } from "../http/route.ts";
import { clusterStream, isResumable } from "./cluster-stream.ts";

const EVENTS_PER_POLL_MAX = 500;
/** Per cluster. */
export const STREAMS_MAX = 100;

export function changeRoutes(deps: ApiDeps): readonly Route[] {
  const openStreams = new Map<string, number>();
  return [changesRoute(deps), streamRoute(deps, openStreams)];
}

const changesRoute = (deps: ApiDeps): Route =>
  route(statusApi.changes, {
    summary: "Returns changes since an event number and revision, or a snapshot if too old.",
    async handle({ params: { c }, query }) {
      const { live, cp } = deps;
      const head = { storeId: cp.storeId, serverTimeMs: cp.clock.nowMs() };
      const range = await cp.events.range(c);
      if (query.after === undefined || !isResumable(query.after, range)) {
        const snapshot = await live.snapshot(c);
        if (snapshot === null) return err(failure("notFound", `cluster ${c} not found`));
        const { lastSeq, revision } = snapshot;
        return ok({ ...head, lastSeq, revision, snapshot, events: [], changes: [] });
      }
      const events = await cp.events.after(c, query.after, EVENTS_PER_POLL_MAX);
      const since = live.sinceOf(query.revision ?? 0);
      const changes = await live.changes(c, since);
      if (changes === null) return err(failure("notFound", `cluster ${c} not found`));
      return ok({
        ...head,
        lastSeq: events.at(-1)?.seq ?? query.after,
        revision: revisionOf(changes, since),
        snapshot: null,
        events: [...events],
        changes: [...changes],
      });
    },
  });

const streamRoute = (deps: ApiDeps, openStreams: Map<string, number>): Route =>
  route(statusApi.stream, {
    summary: "Server-sent events: snapshot, then event and change; resumes after Last-Event-ID.",
    responseHeaders: { "cache-control": "no-store", "x-accel-buffering": "no" },
    async handle({ params: { c }, query, header, signal, caller }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      if (deps.cp.signals.isClosed) {
        return err(
          failure(
            "tooMany",
            "event streaming is unavailable on this control plane",
            "poll /changes instead",
          ),
        );
      }
      const open = openStreams.get(c) ?? 0;
      if (open >= STREAMS_MAX) {
        return err(
          failure(
            "tooMany",
            `too many event streams for this cluster (limit ${STREAMS_MAX})`,
            "close some console tabs",
          ),
        );
      }
      openStreams.set(c, open + 1);
      const lastEventId = Number.parseInt(header("last-event-id") ?? "", 10);
      return ok(
        clusterStream(deps, {
          clusterId: c,
          after: Number.isSafeInteger(lastEventId) ? lastEventId : query.after,
          signal,
          isAdmin: mayCall(caller, "admin", c),
          isStillAllowed: () => isStillAllowed(deps, caller, c),
          onEnd: () => openStreams.set(c, (openStreams.get(c) ?? 1) - 1),
        }),
      );
    },
  });

/** A user's access may be revoked while the stream is open. */
async function isStillAllowed(deps: ApiDeps, caller: Caller, c: string): Promise<boolean> {
  const user = await deps.users.revalidate(asUser(caller).credential);
  // A demoted admin reconnects, and then gets the redacted stream.
  const role = mayCall(caller, "admin", c) ? "admin" : "viewer";
  return user !== null && mayCall({ kind: "person", ...user }, role, c);
}
