import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { type Loaded, useLoaded } from "../../shell/use-loaded.ts";

/** Key the calling component by version, or it shows the previous source while this one loads. */
export const useSource = (moduleId: string, version: number): Loaded<ModuleSource> =>
  useLoaded(moduleApi.source, { c: useCluster().clusterId, m: moduleId, query: { version } });
