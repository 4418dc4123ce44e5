/**
 * The cluster state and the reducers that streaming and polling share. Events are numbered
 * consecutively: a duplicate is ignored, and a gap is an error that makes the feed refetch. All
 * other parts are replaced by their newest version.
 */
import type { Operation } from "#model/contract/agent/commands.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type {
  Change,
  Changes,
  ClusterSnapshot,
  ClusterView,
  ModuleView,
  NodeView,
} from "#model/contract/status/snapshot.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

/** Older events are fetched on demand. */
export const EVENTS_KEPT_MAX = 1_000;

export interface ClusterState {
  readonly clusterId: string;
  /** The sequence number of the last event applied. */
  readonly seq: number;
  readonly revision: number;
  /** What to add to the browser's clock to get the control plane's. */
  readonly clockOffsetMs: number;
  readonly cluster: ClusterView;
  readonly nodes: readonly NodeView[];
  readonly modules: readonly ModuleView[];
  readonly operations: readonly Operation[];
  /** Oldest first, without a gap. */
  readonly events: readonly EventRecord[];
}

export function fromSnapshot(snapshot: ClusterSnapshot, browserNowMs: number): ClusterState {
  return {
    clusterId: snapshot.clusterId,
    seq: snapshot.lastSeq,
    revision: snapshot.revision,
    clockOffsetMs: snapshot.serverTimeMs - browserNowMs,
    cluster: snapshot.cluster,
    nodes: snapshot.nodes,
    modules: snapshot.modules,
    operations: snapshot.operations.map((view) => view.operation),
    events: snapshot.events,
  };
}

/** Appends an event; fails if earlier events are missing. */
export function withEvent(state: ClusterState, event: EventRecord): Result<ClusterState, "gap"> {
  if (event.seq <= state.seq) return ok(state);
  if (event.seq !== state.seq + 1) return err("gap");
  const events = [...state.events, event].slice(-EVENTS_KEPT_MAX);
  // After a restart, the control plane reports a module's removal only in the event log.
  const isRemoved = event.kind === "configurationRemoved" && event.moduleId !== undefined;
  const modules = isRemoved
    ? state.modules.filter((module) => module.id !== event.moduleId)
    : state.modules;
  return ok({ ...state, seq: event.seq, events, modules });
}

/** Applies a change to the settings, a node, a module or an operation. */
export function withChange(state: ClusterState, change: Change): ClusterState {
  const next = { ...state, revision: change.revision };
  switch (change.part) {
    case "cluster": {
      const known = new Set(change.settings.nodes.map((node) => node.id));
      return { ...next, cluster: change, nodes: state.nodes.filter((node) => known.has(node.id)) };
    }
    case "node":
      return { ...next, nodes: upsert(state.nodes, change) };
    case "module":
      return { ...next, modules: upsert(state.modules, change) };
    case "removed":
      return { ...next, modules: state.modules.filter((module) => module.id !== change.id) };
    case "operation": {
      const { operation } = change;
      const isKnown = state.operations.some((existing) => existing.id === operation.id);
      // Newest first, as the snapshot has them.
      const operations = isKnown
        ? upsert(state.operations, operation)
        : [operation, ...state.operations];
      return { ...next, operations };
    }
  }
}

/** Applies a poll response; fails if it does not continue the current state. */
export function withPoll(
  state: ClusterState | null,
  response: Changes,
  browserNowMs: number,
): Result<ClusterState, "gap"> {
  if (response.snapshot !== null) return ok(fromSnapshot(response.snapshot, browserNowMs));
  if (state === null) return err("gap");
  let next = state;
  for (const event of response.events) {
    const extended = withEvent(next, event);
    if (!extended.ok) return extended;
    next = extended.value;
  }
  for (const change of response.changes) next = withChange(next, change);
  const clockOffsetMs = response.serverTimeMs - browserNowMs;
  return ok({ ...next, revision: response.revision, clockOffsetMs });
}

function upsert<T extends { readonly id: string }>(list: readonly T[], item: T): readonly T[] {
  const isKnown = list.some((existing) => existing.id === item.id);
  return isKnown
    ? list.map((existing) => (existing.id === item.id ? item : existing))
    : [...list, item];
}
