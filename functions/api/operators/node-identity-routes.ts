/** Changes a node's addresses, revokes its key or accepts or replaces its machine. */

import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import type { ParamsOf } from "#model/contract/routes/route.ts";
import { err, ok } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { withJoinCommand } from "../../access/nodes/installer.ts";
import { setNodeAddresses } from "../../access/nodes/node-addresses.ts";
import { replaceNode } from "../../access/nodes/replacement.ts";
import { revokeNode } from "../../access/nodes/revocation.ts";
import { virtualIpConflict } from "../../operations/configuration/node-address-conflict.ts";
import { divergenceRefusal, readProblems } from "../../operations/status/reported-problems.ts";
import { type ApiDeps, clusterVersion, findCluster } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

/** For the audit log; null if the node is not enrolled. */
const identityOf = async ({ cp }: Pick<ApiDeps, "cp">, { c, n }: ParamsOf<typeof nodeApi.revoke>) =>
  (await cp.nodes.read(c, n))?.value ?? null;

export const nodeIdentityRoutes = (deps: ApiDeps): readonly Route[] => [
  addressesRoute(deps),
  acceptRoute(deps),
  route(nodeApi.revoke, {
    summary: "Revokes the node's key. The control plane and the other nodes reject it.",
    change: {
      command: ({ params: { c, n } }) => line(c, "node", "revoke", n, "--yes", "--confirm", n),
      readState: ({ params }) => identityOf(deps, params),
    },
    async handle({ params: { c, n }, body, caller }) {
      const refusal = await checkConfirmation(deps, c, n, body.confirm);
      if (refusal !== null) return err(refusal);
      const options = { actor: actorOf(caller), isReplaced: false };
      const revoked = await revokeNode(deps.cp, deps.incumbents, c, n, options);
      return revoked.ok ? ok({}) : revoked;
    },
  }),
  route(nodeApi.replace, {
    summary: "Revokes the node's key and creates a join token for an empty replacement machine.",
    change: {
      command: ({ params: { c, n }, body: { addresses = {} } }) => {
        const pairs = Object.entries(addresses).map((pair) => shellWord(pair.join("=")));
        const moved = pairs.flatMap((pair) => ["--address", pair]);
        return line(c, "node", "replace", n, "--yes", "--confirm", n, ...moved);
      },
      readState: ({ params }) => identityOf(deps, params),
    },
    async handle({ params: { c, n }, body, caller }) {
      const { confirm, ...request } = body;
      const moved = [{ id: n, addresses: request.addresses ?? {} }];
      const refusal =
        (await divergedCopyRefusal(deps, c, n)) ??
        (await checkConfirmation(deps, c, n, confirm)) ??
        (await virtualIpConflict(deps, c, moved));
      if (refusal !== null) return err(refusal);
      await deps.publicEndpoints?.authorize(deps.agentUrl());
      const issuer = { by: actorOf(caller), agentUrl: deps.agentUrl() };
      const { cp, ca, incumbents } = deps;
      const token = await replaceNode(cp, ca, incumbents, c, { ...request, node: n }, issuer);
      return token.ok ? ok(withJoinCommand(token.value, deps.packages ?? [])) : token;
    },
  }),
];

const acceptRoute = (deps: ApiDeps): Route =>
  route(nodeApi.accept, {
    summary: "Lets a machine with a new id continue as the node, with the node's key and data.",
    change: {
      command: ({ params: { c, n }, body }) => line(c, "node", "accept", `${n}=${body.machine}`),
    },
    async handle({ params: { c, n }, body }) {
      const accepted = await deps.incumbents.accept(c, n, body.machine);
      return accepted.ok ? ok({}) : accepted;
    },
  });

const addressesRoute = (deps: ApiDeps): Route =>
  route(nodeApi.setAddresses, {
    summary: "Changes the node's address on the given networks; it keeps its key and data.",
    change: {
      command: ({ params: { c, n }, body }) => {
        const pairs = Object.entries(body.addresses).map((pair) => shellWord(pair.join("=")));
        return line(c, "node", "set-address", n, ...pairs);
      },
      recordVersion: clusterVersion(deps),
      async readState({ params: { c, n } }) {
        const cluster = await findCluster(deps, c);
        return cluster.ok ? cluster.value.settings.nodes.find(({ id }) => id === n) : null;
      },
    },
    async handle({ params: { c, n }, body, caller }) {
      const taken = await virtualIpConflict(deps, c, [{ id: n, addresses: body.addresses }]);
      if (taken !== null) return err(taken);
      const changed = await setNodeAddresses(deps.cp, c, n, body.addresses, actorOf(caller));
      if (!changed.ok) return changed;
      // A load balancer or proxy may still send to the previous address.
      await deps.addressChecks.sweep(c);
      return ok({ addresses: changed.value });
    },
  });

/** A lost machine can still be replaced, and a compromised one revoked. */
async function divergedCopyRefusal(
  { cp }: ApiDeps,
  clusterId: string,
  nodeId: string,
): Promise<ApiFailure | null> {
  const modules = (await cp.reports.read(clusterId, nodeId))?.value.report.modules ?? [];
  for (const { moduleId: id } of modules) {
    const problems = await readProblems(cp, clusterId, { id, nodes: [nodeId] });
    const refusal = divergenceRefusal(`replace ${nodeId}, which has a copy of ${id}`, problems);
    if (refusal !== null) return refusal;
  }
  return null;
}

async function checkConfirmation(
  deps: ApiDeps,
  clusterId: string,
  nodeId: string,
  confirm: string | undefined,
): Promise<ApiFailure | null> {
  const cluster = await findCluster(deps, clusterId);
  if (!cluster.ok) return cluster.error;
  if (!cluster.value.settings.nodes.some(({ id }) => id === nodeId)) {
    return failure("notFound", `node ${nodeId} not found in cluster ${clusterId}`);
  }
  if (confirm === nodeId) return null;
  const text = `this revokes ${nodeId} immediately; data that exists only there is lost to the cluster`;
  return failure("refused", text, `confirm it with the node's name: "confirm": "${nodeId}"`);
}
