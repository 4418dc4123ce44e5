/** Clusters: the list, the snapshot, the settings and the tokens for their nodes. */

import type { ClusterRequest } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { exportApi } from "#model/contract/routes/export.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { PLACEHOLDER } from "#model/diagnostics/redact.ts";
import { err, ok } from "#model/shared/result.ts";
import { makeToken } from "../../access/nodes/enrolment.ts";
import { withJoinCommand, withRecoveryCommand } from "../../access/nodes/installer.ts";
import { refuseRecovery } from "../../access/nodes/recovery.ts";
import { putCluster, validateCluster } from "../../operations/configuration/configure.ts";
import { virtualIpConflict } from "../../operations/configuration/node-address-conflict.ts";
import { clusterSummaries, visibleClusters } from "../../operations/fleet/cluster-list.ts";
import { exportPage } from "../../operations/fleet/export-page.ts";
import { pageOf } from "../../state/paging.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { type ApiDeps, clusterVersion, findCluster } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { apiLine, line } from "../http/command-lines.ts";
import { redactedResponse } from "../http/redacted-response.ts";
import { actorOf, mayCall, type Route, route } from "../http/route.ts";

/** For the audit log; null while there is no such cluster. */
export const settingsOf = async ({ cp }: Pick<ApiDeps, "cp">, clusterId: string) =>
  redactedResponse((await cp.clusters.read(EVERYWHERE, clusterId))?.value.settings ?? null);

export const clusterRoutes = (deps: ApiDeps): readonly Route[] => [
  route(clusterApi.list, {
    summary: "Lists the clusters visible to the caller, each with a status summary.",
    async handle({ caller, query }) {
      const visible = await visibleClusters(deps.cp, asUser(caller).grants);
      const { items, next } = pageOf(visible, query, (id) => id);
      return ok({ clusters: await clusterSummaries(deps, items), next });
    },
  }),
  route(exportApi.page, {
    summary: "Returns one page of the caller's clusters, with their modules' files and channels.",
    handle: async ({ caller, query }) =>
      ok(await exportPage(deps.cp, asUser(caller).grants, query)),
  }),
  route(clusterApi.get, {
    summary: "Returns the cluster's settings, nodes, modules, operations and recent events.",
    async handle({ params }) {
      const snapshot = await deps.live.snapshot(params.c);
      if (snapshot !== null) return ok(snapshot);
      return err(failure("notFound", `cluster ${params.c} not found`));
    },
  }),
  route(clusterApi.configure, {
    summary: "Creates the cluster, or updates the given settings.",
    change: {
      command: ({ params, body }) =>
        apiLine("PUT", `/v1/clusters/${params.c}`, redactedResponse(body) ?? {}),
      readState: ({ params }) => settingsOf(deps, params.c),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params, body, caller }) {
      const refusal = await requestRefusal(deps, params.c, body);
      if (refusal !== null) return err(refusal);
      const changed = await putCluster(
        deps.cp,
        params.c,
        body,
        actorOf(caller),
        deps.validateModule,
        mayCall(caller, "admin", null),
      );
      if (!changed.ok) return changed;
      const { version, settings } = changed.value;
      await deps.addressChecks.sweep(params.c);
      return ok({ part: "cluster" as const, revision: 0, version, settings });
    },
  }),
  validationRoute(deps),
  tokenRoute(deps),
];

async function requestRefusal(
  deps: ApiDeps,
  clusterId: string,
  { addressSettings = {}, nodes = [] }: ClusterRequest,
): Promise<ApiFailure | null> {
  if (JSON.stringify(addressSettings).includes(PLACEHOLDER)) {
    const text = `addressSettings has ${PLACEHOLDER} instead of a secret`;
    return invalidField("addressSettings", text, "read the settings again as an admin");
  }
  return virtualIpConflict(deps, clusterId, nodes);
}

const validationRoute = (deps: ApiDeps): Route =>
  route(clusterApi.validate, {
    summary: "Validates a cluster's creation or update, and returns its settings. Stores nothing.",
    change: null,
    async handle({ params: { c }, body, caller }) {
      const refusal = await requestRefusal(deps, c, body);
      if (refusal !== null) return err(refusal);
      return validateCluster(deps.cp, c, body, deps.validateModule, mayCall(caller, "admin", null));
    },
  });

const tokenRoute = (deps: ApiDeps): Route =>
  route(nodeApi.createToken, {
    summary: "Creates a one-time join token for a node. The token is shown once.",
    change: {
      command: ({ params, body }) =>
        body.isRecovery
          ? line(null, "cluster", "recover", params.c, body.node)
          : line(params.c, "token", "create", body.node),
      readState: ({ params }) => settingsOf(deps, params.c),
    },
    async handle({ params, body, caller }) {
      const cluster = await findCluster(deps, params.c);
      if (!cluster.ok) return cluster;
      // Recovery imports the node's address driver, which only a global admin may configure.
      if (body.isRecovery && !mayCall(caller, "admin", null)) {
        return err(failure("forbidden", "only an admin of all clusters can recover a cluster"));
      }
      const refusal = body.isRecovery ? await refuseRecovery(deps.cp, params.c) : null;
      if (refusal !== null) return err(refusal);
      const { node, addresses } = body;
      const declared = addresses === undefined ? [] : [{ id: node, addresses }];
      const conflict = await virtualIpConflict(deps, params.c, declared);
      if (conflict !== null) return err(conflict);
      await deps.publicEndpoints?.authorize(deps.agentUrl());
      const token = await makeToken(deps.cp, deps.ca, params.c, body, {
        by: actorOf(caller),
        agentUrl: deps.agentUrl(),
      });
      if (!token.ok) return token;
      if (body.isRecovery) return ok(withRecoveryCommand(token.value));
      return ok(withJoinCommand(token.value, deps.packages ?? []));
    },
  });
