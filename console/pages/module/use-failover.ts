import { useCallback, useEffect, useState } from "react";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { FailoverPicture, FailoverSummary } from "#model/contract/status/failover.ts";
import type { ApiProblem } from "../../api/client.ts";
import { useSession } from "../../shell/session.tsx";

/** Loads a failover's timeline, and reloads it when its downtime changes. */
export function useFailover(clusterId: string, summary: FailoverSummary) {
  const { api } = useSession();
  const [picture, setPicture] = useState<FailoverPicture | null>(null);
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const [attempt, setAttempt] = useState(0);
  const { id, module, serviceDownMs } = summary;
  // biome-ignore lint/correctness/useExhaustiveDependencies: reloads on a retry or a new downtime
  useEffect(() => {
    let isCancelled = false;
    void api.call(diagnosticApi.getFailover, { c: clusterId, m: module, id }).then((response) => {
      if (isCancelled) return;
      if (response.ok) setPicture(response.value);
      setProblem(response.ok ? null : response.error);
    });
    return () => {
      isCancelled = true;
    };
  }, [api, clusterId, module, id, serviceDownMs, attempt]);
  const retry = useCallback(() => setAttempt((count) => count + 1), []);
  return { picture, problem, retry };
}
