import { useState } from "react";
import { statusApi } from "#model/contract/routes/status.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { ApiProblem } from "../api/client.ts";
import { useCluster } from "./cluster-context.tsx";
import { useSession } from "./session.tsx";

const PAGE = 200;
/** Limits the table's size; the CLI can list more. */
const OLDER_MAX = 2_000;

/** Loads pages of events older than those in the feed. */
export function useOlderEvents() {
  const { api } = useSession();
  const { clusterId, state } = useCluster();
  const [events, setEvents] = useState<readonly EventRecord[]>([]);
  const [isLoading, setIsLoading] = useState(false);
  const [isExhausted, setIsExhausted] = useState(false);
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const firstSeq = events[0]?.seq ?? state?.events[0]?.seq ?? 1;
  const load = () => {
    setIsLoading(true);
    const after = Math.max(0, firstSeq - 1 - PAGE);
    void api
      .call(statusApi.events, { c: clusterId, query: { after, limit: PAGE } })
      .then((response) => {
        setIsLoading(false);
        setProblem(response.ok ? null : response.error);
        if (!response.ok) return;
        const before = response.value.events.filter(({ seq }) => seq < firstSeq);
        // The log has bounded retention, so it may begin after sequence number 1.
        if (before.length === 0) setIsExhausted(true);
        setEvents((previous) => [...before, ...previous].slice(0, OLDER_MAX));
      });
  };
  const isComplete = firstSeq <= 1 || isExhausted || events.length >= OLDER_MAX;
  // The feed's window moves; return only the events that precede it.
  const feedFirst = state?.events[0]?.seq ?? Number.POSITIVE_INFINITY;
  return {
    events: events.filter(({ seq }) => seq < feedFirst),
    isLoading,
    isComplete,
    problem,
    load,
  };
}
