import { useState } from "react";
import { MISSING_NODES_HEADER } from "#model/contract/diagnostics/support-archive.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import { pathOf } from "#model/contract/routes/request.ts";
import { type ApiProblem, transferProblem } from "../../../api/client.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { useSession } from "../../../shell/session.tsx";

const DOWNLOAD_MS_MAX = 60_000;

export interface SupportArchive {
  readonly isLoading: boolean;
  readonly problem: ApiProblem | null;
  /** The nodes that the last download lacks. */
  readonly missing: readonly string[];
  readonly download: () => Promise<void>;
}

export function useSupportArchive(): SupportArchive {
  const { api } = useSession();
  const { clusterId } = useCluster();
  const [isLoading, setIsLoading] = useState(false);
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const [missing, setMissing] = useState<readonly string[]>([]);
  const download = async (): Promise<void> => {
    setIsLoading(true);
    const path = pathOf(diagnosticApi.supportArchive, { c: clusterId });
    const response = await api.stream(path, AbortSignal.timeout(DOWNLOAD_MS_MAX));
    const archive = response.ok
      ? await response.value.blob().catch(transferProblem)
      : response.error;
    setIsLoading(false);
    if (!response.ok) return setProblem(response.error);
    if (!(archive instanceof Blob)) return setProblem(archive);
    setProblem(null);
    setMissing(response.value.headers.get(MISSING_NODES_HEADER)?.match(/[^,]+/g) ?? []);
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    const link = document.createElement("a");
    link.href = URL.createObjectURL(archive);
    link.download = `mirrorfarm-${clusterId}-${time}.zip`;
    link.click();
    window.setTimeout(() => URL.revokeObjectURL(link.href), DOWNLOAD_MS_MAX);
  };
  return { isLoading, problem, missing, download };
}
