/** Routes that inspect a node's services and plan their protection. None changes a file or a service. */
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { ok } from "#model/shared/result.ts";
import { computePlan } from "../../operations/inspection/compute-plan.ts";
import { inviteSource, readSource } from "../../operations/machine/invite-source.ts";
import { listServices } from "../../operations/units/list-services.ts";
import { planPaths } from "../../operations/units/plan-paths.ts";
import { pageOf } from "../../state/paging.ts";
import { type ApiDeps, findCluster, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { type Route, route } from "../http/route.ts";

export function inspectionRoutes(deps: ApiDeps): readonly Route[] {
  const { cp, validateModule } = deps;
  return [
    route(inspectionApi.services, {
      summary: "Lists the systemd services that run on a node, with their ports.",
      async handle({ params: { c, n }, query, signal, resumeKey }) {
        const cluster = await findCluster(deps, c);
        if (!cluster.ok) return cluster;
        const found = await listServices(
          { cp, validateModule, cluster: cluster.value, signal, resumeKey },
          n,
        );
        if (!found.ok) return found;
        const { items, next } = pageOf(found.value.services, query, ({ unit }) => unit);
        return ok({ services: items, next });
      },
    }),
    route(inspectionApi.invite, {
      summary: "Returns the line that connects a server to the node into which it is to move.",
      change: {
        command: ({ params: { c }, body }) =>
          line(c, "protect", "--machine", "--from", body.address, "--dry-run"),
      },
      async handle({ params: { c }, body, signal }) {
        const cluster = await findCluster(deps, c);
        if (!cluster.ok) return cluster;
        return inviteSource({ cp, validateModule, cluster: cluster.value, signal }, body);
      },
    }),
    route(inspectionApi.source, {
      summary: "Reports whether a server that is to move into a machine has connected.",
      async handle({ params: { c }, query, signal }) {
        const cluster = await findCluster(deps, c);
        if (!cluster.ok) return cluster;
        return readSource({ cp, validateModule, cluster: cluster.value, signal }, query);
      },
    }),
    route(inspectionApi.plan, {
      summary:
        "Inspects running units and plans a mirror module for them. One request takes up to 28 s.",
      change: null,
      async handle({ params: { c }, body, signal, resumeKey }) {
        const cluster = await findCluster(deps, c);
        if (!cluster.ok) return cluster;
        return computePlan({ cp, validateModule, cluster: cluster.value, signal, resumeKey }, body);
      },
    }),
    route(inspectionApi.pathPlan, {
      summary: "Checks further paths of a mirror on its nodes, and lists the files to mount.",
      change: null,
      async handle({ params: { c, m }, body, signal, resumeKey }) {
        const found = await findModule(deps, c, m);
        if (!found.ok) return found;
        const { cluster, module } = found.value;
        return planPaths({ cp, validateModule, cluster, signal, resumeKey }, module, body.paths);
      },
    }),
  ];
}
