/** Reads the clusters of an export in pages. */
import type { ExportedCluster, ExportPage } from "#model/contract/cluster/fleet-export.ts";
import { exportApi } from "#model/contract/routes/export.ts";
import type { ChannelList } from "#model/contract/status/alerts.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { textOf, valuesOf } from "#model/module-file/module-parameters.ts";
import { withoutValues } from "#model/module-file/shared-files.ts";
import { TEMPLATE_PATH } from "#model/module-file/templates.ts";
import { unpack } from "../../module/module-authoring.ts";
import { orFail } from "../../module/module-values.ts";
import type { Api } from "../../shared/api.ts";
import type { Session } from "../../shared/session.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { type InstalledModule, readInstalled } from "../plan/module-source.ts";

export type ReadModule = Pick<InstalledModule, "view" | "files" | "values" | "template">;

interface ReadCluster {
  readonly live: LiveCluster;
  readonly modules: readonly ReadModule[];
  readonly alerts: ChannelList;
}

interface Described<T> {
  /** By cluster, in order of name. */
  readonly clusters: readonly (readonly [string, T])[];
  /** The clusters in which the user is not an admin. */
  readonly withheld: number;
}
type Describe<T> = (cluster: ReadCluster) => Promise<T>;

/** `describe` gets each cluster as it arrives, so that the modules' files need not stay in memory. */
export async function readClusters<T>(
  session: Session,
  describe: Describe<T>,
): Promise<Described<T>> {
  const api = session.api();
  const selection = { clusters: session.cluster ?? undefined };
  let page: ExportPage = await api.call(exportApi.page, { query: selection });
  const clusters: (readonly [string, T])[] = [];
  const unpacked = new Map<string, ModuleFiles>();
  for (;;) {
    for (const live of page.clusters) {
      const source = { api: session.api(live.clusterId), sources: page.sources, unpacked };
      const modules: ReadModule[] = [];
      for (const view of live.modules) modules.push(await moduleOf(source, live, view));
      clusters.push([live.clusterId, await describe({ live, modules, alerts: live.alerts })]);
    }
    if (page.next === null) return { clusters, withheld: page.withheld };
    page = await api.call(exportApi.page, { query: { ...selection, cursor: page.next } });
  }
}

const UNPACKED_MAX = 16;

interface ModuleSource extends Pick<ExportPage, "sources"> {
  readonly api: Api;
  /** The shared files that were unpacked or downloaded, by digest. */
  readonly unpacked: Map<string, ModuleFiles>;
}

export async function moduleOf(
  { api, sources, unpacked }: ModuleSource,
  { contents }: ExportedCluster,
  view: ModuleView,
): Promise<ReadModule> {
  const content = contents.find(({ moduleId }) => moduleId === view.id);
  if (content === undefined) return readInstalled({ api }, view);
  const archive = sources[content.source];
  const shared =
    unpacked.get(content.source) ??
    (archive
      ? await unpack(Buffer.from(archive, "base64"))
      : withoutValues((await readInstalled({ api }, view)).files));
  if (unpacked.size === UNPACKED_MAX) unpacked.clear();
  unpacked.set(content.source, shared);
  const own = content.own.map(({ base64, ...file }) => ({
    ...file,
    bytes: Buffer.from(base64, "base64"),
  }));
  const files = [...shared, ...own];
  const template = textOf(files, TEMPLATE_PATH) || undefined;
  return { view, files, values: orFail(valuesOf(files)), template };
}
