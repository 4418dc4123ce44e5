import { useEffect, useState } from "react";
import { inEachCluster, type Permission, permits } from "#model/contract/access/permissions.ts";
import { ROLLOUT_CLUSTERS_MAX } from "#model/contract/jobs/jobs.ts";
import { statusApi } from "#model/contract/routes/status.ts";
import { FLEET_PAGE_MAX, type FleetRow } from "#model/contract/status/fleet.ts";
import { ok, type Result } from "#model/shared/result.ts";
import type { ApiClient, ApiProblem } from "../../api/client.ts";
import { useSession } from "../../shell/session.tsx";

const RETRY_MS = 5_000;

async function readPages(
  api: ApiClient,
  module: string | undefined,
): Promise<Result<FleetRow[], ApiProblem>> {
  const rows = new Map<string, FleetRow>();
  let cursor: string | undefined;
  do {
    const page = await api.call(statusApi.fleet, {
      query: { module, cursor, limit: FLEET_PAGE_MAX },
    });
    if (!page.ok) return page;
    for (const row of page.value.clusters) rows.set(row.id, row);
    cursor = page.value.next ?? undefined;
  } while (cursor !== undefined);
  return ok([...rows.values()].sort((a, b) => a.id.localeCompare(b.id)));
}

interface WholeFleet {
  /** Null while loading, and unless `isNeeded`. */
  readonly rows: readonly FleetRow[] | null;
  readonly problem: ApiProblem | null;
}

/** The clusters in which the user may start `route`'s job, or those of them with `module`, by name. */
export function useWholeFleet(route: Permission, isNeeded: boolean, module?: string): WholeFleet {
  const { api, me } = useSession();
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const [loaded, setLoaded] = useState<{ module: string | undefined; rows: FleetRow[] } | null>(
    null,
  );
  useEffect(() => {
    let isCancelled = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async (): Promise<void> => {
      const rows = await readPages(api, module);
      if (isCancelled) return;
      setProblem(rows.ok ? null : rows.error);
      if (rows.ok) setLoaded({ module, rows: rows.value });
      else timer = setTimeout(() => void load(), RETRY_MS);
    };
    if (isNeeded) void load();
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [api, isNeeded, module]);
  if (!isNeeded) return { rows: null, problem: null };
  const rows = loaded !== null && loaded.module === module ? loaded.rows : null;
  return {
    rows: rows?.filter(({ id }) => permits(me.grants, inEachCluster(route), id)) ?? null,
    problem,
  };
}

/** The error of a form in which more clusters are selected than one job takes. */
export const whyTooMany = (count: number): string | null =>
  count <= ROLLOUT_CLUSTERS_MAX
    ? null
    : `Select at most ${ROLLOUT_CLUSTERS_MAX} clusters, or use the CLI with --all.`;
