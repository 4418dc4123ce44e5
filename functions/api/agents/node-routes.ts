/** Agent routes. The signature alone identifies the node; no path or body can override it. */

import { failure } from "#model/contract/errors.ts";
import { TargetQuestion } from "#model/contract/jobs/moves.ts";
import { agentApi } from "#model/contract/routes/agent.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { err, ok } from "#model/shared/result.ts";
import { enrol, renew } from "../../access/nodes/enrolment.ts";
import {
  configurationOf,
  startedModules,
} from "../../operations/configuration/node-configuration.ts";
import { type NodeKey, pendingQueries } from "../../operations/diagnostics/query-mailbox.ts";
import { nodeTopic } from "../../state/signals.ts";
import { pieceFrom } from "../../state/uploads/archive-pieces.ts";
import { type ApiDeps, findCluster, findModule } from "../http/api-deps.ts";
import { asNode, type Route, route } from "../http/route.ts";

const POLL_MS = 25_000;

export const nodeRoutes = (deps: ApiDeps): readonly Route[] => [
  ...identityRoutes(deps),
  ...configurationRoutes(deps),
];

const identityRoutes = (deps: ApiDeps): readonly Route[] => [
  route(enrolmentApi.enrol, {
    change: null,
    summary: "Issues a node certificate for a one-time join token and a signing request.",
    handle: ({ body }) => enrol(deps.cp, deps.ca, deps.incumbents, body),
  }),
  route(agentApi.renewCertificate, {
    summary: "Renews the node's certificate for the same key.",
    handle: ({ body, caller }) => renew(deps.cp, deps.ca, asNode(caller), body.csr),
  }),
  route(agentApi.takeover, {
    summary: "Transfers this node's identity to the calling machine.",
    async handle({ body, caller }) {
      const { clusterId, nodeId } = asNode(caller);
      return await deps.incumbents.takeOver(clusterId, nodeId, body.run, body.stoppedInstanceId);
    },
  }),
];

/** A node may download a module while it is being asked to check that module for a move. */
async function isMoveTarget({ cp }: ApiDeps, node: NodeKey, moduleId: string): Promise<boolean> {
  return (await pendingQueries(cp, node)).some(
    ({ question }) => TargetQuestion.safeParse(question).data?.module.id === moduleId,
  );
}

const configurationRoutes = (deps: ApiDeps): readonly Route[] => [
  route(agentApi.configuration, {
    summary: "Returns the node's configuration. Long-polls while `known` is the current version.",
    async handle({ query, caller, signal }) {
      const { clusterId, nodeId } = asNode(caller);
      const topic = nodeTopic(clusterId, nodeId);
      const waitMs = deps.cp.load?.pace.skipsConfigurationPolls ? 0 : (query.waitMs ?? POLL_MS);
      const endsAtMs = deps.cp.clock.nowMs() + waitMs;
      for (;;) {
        const generation = deps.cp.signals.generation(topic);
        const cluster = await findCluster(deps, clusterId);
        if (!cluster.ok) return cluster;
        const leftMs = endsAtMs - deps.cp.clock.nowMs();
        const isPollEnded = leftMs <= 0 || signal.aborted || !deps.cp.signals.canHoldPoll;
        if (cluster.value.version !== query.known || isPollEnded) {
          const configuration = configurationOf(cluster.value, nodeId, [deps.ca.certificatePem]);
          if (configuration.version === query.known) return ok(configuration);
          const started = await startedModules(deps.cp, clusterId);
          const ids = configuration.modules.map(({ id }) => id);
          return ok({ ...configuration, started: ids.filter((id) => started.has(id)) });
        }
        await deps.cp.signals.wait(topic, generation, leftMs, signal);
      }
    },
  }),
  route(agentApi.moduleArchive, {
    summary: "Downloads all or part of the .safe file of a module assigned to this node.",
    async handle({ params, query, caller }) {
      const { clusterId, nodeId } = asNode(caller);
      const found = await findModule(deps, clusterId, params.m);
      if (!found.ok) return found;
      const { module } = found.value;
      if (
        !module.nodes.includes(nodeId) &&
        !(await isMoveTarget(deps, asNode(caller), module.id))
      ) {
        return err(failure("notFound", `module ${params.m} is not assigned to ${nodeId}`));
      }
      const bytes = await deps.cp.blobs.get(module.sha256);
      if (bytes === null)
        return err(failure("internal", "the module archive is missing from the store"));
      return ok(pieceFrom(bytes, query.from));
    },
  }),
];
