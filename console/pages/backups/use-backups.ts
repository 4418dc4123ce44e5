import { useEffect, useState } from "react";
import type { BackupList } from "#model/contract/jobs/backup-lists.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { Result } from "#model/shared/result.ts";
import type { ApiProblem } from "../../api/client.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { useSession } from "../../shell/session.tsx";

/** Returns null until the nodes have read the repository. */
export function useBackups(
  { id, backup }: ModuleView,
  notesOf?: string,
): Result<BackupList, ApiProblem> | null {
  const { api } = useSession();
  const { clusterId } = useCluster();
  const [list, setList] = useState<Result<BackupList, ApiProblem> | null>(null);
  // biome-ignore lint/correctness/useExhaustiveDependencies: reads again after each backup and upload
  useEffect(() => {
    let isCancelled = false;
    const read = async (readId?: string): Promise<void> => {
      const response = await api.call(backupApi.list, {
        c: clusterId,
        m: id,
        query: { readId, notesOf },
      });
      if (isCancelled) return;
      if (response.ok && response.value.isPending) await read(response.value.readId);
      else setList(response);
    };
    void read();
    return () => {
      isCancelled = true;
    };
  }, [api, clusterId, id, notesOf, backup?.last?.id, backup?.archived?.atMs]);
  return list;
}
