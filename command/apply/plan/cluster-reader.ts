/** Reads the clusters that a plan compares: many with one request, or else each by itself. */
import type { ExportPage } from "#model/contract/cluster/fleet-export.ts";
import { alertApi } from "#model/contract/routes/alert.ts";
import { exportApi } from "#model/contract/routes/export.ts";
import type { ChannelList } from "#model/contract/status/alerts.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import type { Api } from "../../shared/api.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { moduleOf } from "../export/read-clusters.ts";
import { type LiveCluster, readLiveCluster } from "../live-cluster.ts";
import { type InstalledModule, readInstalled } from "./module-source.ts";

/** Their names must fit in a URL of 8 kB. */
export const CLUSTERS_PER_READ = 100;

export interface ClusterReader {
  live(): Promise<LiveCluster | null>;
  alerts(): Promise<ChannelList>;
  module(view: ModuleView): Promise<InstalledModule>;
}

/** Null if the caller is an admin nowhere, which each cluster's own request then reports. */
async function readPage(api: Api, ids: readonly string[]): Promise<ExportPage | null> {
  const query = { clusters: ids.join(), limit: ids.length };
  return api.call(exportApi.page, { query }).catch((error) => {
    if (error instanceof CliError && error.status === EXIT.notAllowed) return null;
    throw error;
  });
}

/** The returned function takes one of `ids` and its client. */
export async function readTogether(
  fleetApi: Api,
  ids: readonly string[],
): Promise<(id: string, api: Api) => ClusterReader> {
  const page = await readPage(fleetApi, ids);
  const unpacked = new Map<string, ModuleFiles>();
  return (id, api) => {
    const exported = page?.clusters.find(({ clusterId }) => clusterId === id);
    return {
      live: async () => exported ?? readLiveCluster(api),
      alerts: async () => exported?.alerts ?? api.call(alertApi.listChannels),
      async module(view) {
        const content = exported?.contents.find(({ moduleId }) => moduleId === view.id);
        if (page === null || exported === undefined || content === undefined)
          return readInstalled({ api }, view);
        const { isEditedAfterValues } = content;
        const source = { api, sources: page.sources, unpacked };
        return { ...(await moduleOf(source, exported, view)), isEditedAfterValues };
      },
    };
  };
}
