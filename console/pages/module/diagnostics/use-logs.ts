import { useEffect, useState } from "react";
import type { MissingNode } from "#model/contract/agent/node-queries.ts";
import { LOG_ENTRIES_MAX, type LogEntry } from "#model/contract/diagnostics/logs.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { ApiProblem } from "../../../api/client.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { useSession } from "../../../shell/session.tsx";
import { mergeEntries } from "../../../view/log-view.ts";
import { poll } from "./poll.ts";

const FOLLOW_MS = 2_000;

export interface LogsState {
  /** Null before the first response. */
  readonly entries: readonly LogEntry[] | null;
  readonly missing: readonly MissingNode[];
  readonly problem: ApiProblem | null;
}

/** Follows a module's logs, and keeps the entries of a node that becomes unreachable.
 * With `unit`, it follows the machine's journal instead; an empty name selects all units. */
export function useLogs(moduleId: string, isPaused: boolean, unit?: string): LogsState {
  const { api } = useSession();
  const { clusterId } = useCluster();
  const [state, setState] = useState<LogsState>({ entries: null, missing: [], problem: null });
  useEffect(() => {
    if (isPaused) return undefined;
    let cursor: string | undefined;
    return poll(async (signal) => {
      const journal =
        unit === undefined ? {} : { journal: "only" as const, unit: unit || undefined };
      const query = { module: moduleId, limit: LOG_ENTRIES_MAX, cursor, ...journal };
      const response = await api.call(diagnosticApi.logs, { c: clusterId, query });
      if (signal.aborted) return;
      if (!response.ok) return setState((previous) => ({ ...previous, problem: response.error }));
      const { entries, missing } = response.value;
      cursor = response.value.cursor;
      setState((previous) => ({
        entries: mergeEntries(previous.entries ?? [], entries),
        missing,
        problem: null,
      }));
    }, FOLLOW_MS);
  }, [api, clusterId, moduleId, isPaused, unit]);
  return state;
}
