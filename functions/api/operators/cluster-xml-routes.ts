/**
 * Imports and exports the legacy `cluster.xml` format. Only networks and nodes are stored; the
 * file's membership timings have no equivalent.
 */

import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { ClusterSettings as ClusterSettingsSchema } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, malformedRequest } from "#model/contract/errors.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { parseClusterXml, writeClusterXml } from "#model/module/cluster-xml.ts";
import type { ClusterConfig } from "#model/module/config.ts";
import { formatProblem } from "#model/module/problem.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { putCluster } from "../../operations/configuration/configure.ts";
import { virtualIpConflict } from "../../operations/configuration/node-address-conflict.ts";
import { type ApiDeps, clusterVersion, findCluster } from "../http/api-deps.ts";
import { apiLine } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";
import { settingsOf } from "./cluster-routes.ts";

export const clusterXmlRoutes = (deps: ApiDeps): readonly Route[] => [
  route(clusterApi.exportXml, {
    summary: "Exports the cluster's networks and nodes as cluster.xml.",
    async handle({ params }) {
      const cluster = await findCluster(deps, params.c);
      return cluster.ok ? ok({ xml: writeClusterXml(toXmlForm(cluster.value.settings)) }) : cluster;
    },
  }),
  route(clusterApi.importXml, {
    summary: "Creates the cluster, or updates its networks and nodes, from cluster.xml.",
    change: {
      command: ({ params: { c }, body }) => apiLine("PUT", `/v1/clusters/${c}/cluster.xml`, body),
      readState: ({ params }) => settingsOf(deps, params.c),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c }, body, caller }) {
      const parsed = parseClusterXml(body.xml);
      if (!parsed.ok) {
        const details = parsed.error.map(formatProblem);
        return err({
          ...malformedRequest(details[0] ?? "unreadable"),
          details,
        });
      }
      const settings = fromXmlForm(c, parsed.value.config);
      if (!settings.ok) return settings;
      const { networks, nodes } = settings.value;
      const taken = await virtualIpConflict(deps, c, nodes);
      if (taken !== null) return err(taken);
      const changed = await putCluster(deps.cp, c, { networks, nodes }, actorOf(caller));
      if (!changed.ok) return changed;
      const { version } = changed.value;
      return ok({
        part: "cluster" as const,
        revision: 0,
        version,
        settings: changed.value.settings,
      });
    },
  }),
];

/** The membership timings are the format's defaults. */
function toXmlForm({ networks, nodes }: ClusterSettings): ClusterConfig {
  return {
    port: 4800,
    pulseMs: 100,
    masterLostCount: 20,
    slaveLostCount: 10,
    lans: networks.map((name, index) => ({
      name,
      isCommand: index === 0,
      nodes: nodes.flatMap(({ id, addresses }) => {
        const addr = addresses[name];
        return addr === undefined ? [] : [{ name: id, addr, localAddr: null }];
      }),
    })),
  };
}

function fromXmlForm(id: string, { lans }: ClusterConfig): Result<ClusterSettings, ApiFailure> {
  const command = lans.findIndex((lan) => lan.isCommand);
  // Prefer the command network, which is guaranteed to reach every node.
  const ordered = [...lans].sort(
    (a, b) => Number(b === lans[command]) - Number(a === lans[command]),
  );
  const names = [...new Set(lans.flatMap((lan) => lan.nodes.map((node) => node.name)))].sort();
  const nodes = names.map((name) => ({
    id: name,
    addresses: Object.fromEntries(
      ordered.flatMap((lan) => {
        const addr = lan.nodes.find((node) => node.name === name)?.addr;
        // cluster.xml puts IPv6 addresses in brackets.
        return addr === undefined ? [] : [[lan.name, addr.replace(/^\[(.*)\]$/, "$1")]];
      }),
    ),
  }));
  const networks = ordered.map((lan) => lan.name);
  const settings = { id, networks, nodes, timers: "default", addressDriver: "arp" };
  const checked = ClusterSettingsSchema.safeParse(settings);
  if (checked.success) return ok(checked.data);
  const issue = checked.error.issues[0];
  return err(malformedRequest(`${issue?.path.join(".")}: ${issue?.message}`));
}
