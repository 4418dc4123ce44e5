/** Adds the nodes of a grown project to its farms, and retires those of a shrunk one. */
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { Api } from "../shared/api.ts";
import type { Session } from "../shared/session.ts";
import { waitWhile } from "./wait-while.ts";

/** Longer than a farm's drain and stop take by default. */
const UNINSTALL_MS_MAX = 10 * 60_000;

async function setNodes(api: Api, { id, configuration }: ModuleView, nodes: readonly string[]) {
  const query = { nodes: nodes.join(","), seenVersion: configuration.version };
  await api.upload(id, await api.download(id), query);
}

/** Adds the nodes without any module to each farm that runs on all other nodes. Returns those farms. */
export async function extendFarms(api: Api, nodeIds: readonly string[]): Promise<string[]> {
  const { modules } = await api.snapshot();
  const used = nodeIds.filter((id) =>
    modules.some((view) => view.configuration.nodes.includes(id)),
  );
  if (used.length === nodeIds.length) return [];
  const farms = modules.filter(
    ({ configuration: { mode, nodes } }) =>
      mode === "farm" && used.every((id) => nodes.includes(id)),
  );
  for (const farm of farms)
    await setNodes(api, farm, [...new Set([...farm.configuration.nodes, ...nodeIds])]);
  return farms.filter(({ health }) => health !== "Stopped").map(({ id }) => id);
}

/** Returns when the nodes have drained and left the cluster. */
export async function retireNodes(session: Session, removed: readonly string[]): Promise<void> {
  if (removed.length === 0) return;
  const api = session.api();
  const stays = (id: string): boolean => !removed.includes(id);
  for (const view of (await api.snapshot()).modules) {
    const { nodes } = view.configuration;
    if (!nodes.every(stays)) await setNodes(api, view, nodes.filter(stays));
  }
  await waitWhile(session, UNINSTALL_MS_MAX, async () => {
    const busy = (await api.snapshot()).nodes.find(
      ({ id, silent, modules = [] }) => !stays(id) && !silent && modules.length > 0,
    );
    return busy === undefined ? null : `waiting for ${busy.id} to drain`;
  });
  for (const { id } of (await api.snapshot()).nodes.filter((n) => !stays(n.id) && n.enrolled))
    await api.call(nodeApi.revoke, { n: id, body: { confirm: id } });
  const { settings, version } = (await api.snapshot()).cluster;
  const nodes = settings.nodes.filter(({ id }) => stays(id));
  await api.call(clusterApi.configure, { body: { nodes, seenVersion: version } });
}
