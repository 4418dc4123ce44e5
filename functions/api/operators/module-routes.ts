import { NodeNames } from "#model/contract/common.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { changeModule } from "../../operations/changes/change-module.ts";
import { removeModule } from "../../operations/configuration/remove-module.ts";
import { newestFirst, pageOf } from "../../state/paging.ts";
import { joinPieces, uploadPiece } from "../../state/uploads/archive-pieces.ts";
import { readAvailability } from "../../witness/outages/outage-records.ts";
import { type ApiDeps, clusterVersion, findCluster, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";
import { downloadRoutes } from "./download-routes.ts";
import { entryOf, moduleChangeRoute } from "./module-change-route.ts";
import { versionChangeRoute } from "./version-routes.ts";

export const moduleRoutes = (deps: ApiDeps): readonly Route[] => [
  viewRoute(deps),
  ...downloadRoutes(deps),
  pieceRoute(deps),
  uploadRoute(deps),
  moduleChangeRoute(deps),
  removeRoute(deps),
  versionChangeRoute(deps),
  ...failoverRoutes(deps),
];

const viewRoute = (deps: ApiDeps): Route =>
  route(moduleApi.get, {
    summary: "Returns the module's status.",
    handle: ({ params: { c, m } }) => findModuleView(deps, c, m),
  });

async function findModuleView(
  { live }: ApiDeps,
  clusterId: string,
  moduleId: string,
): Promise<Result<ModuleView, ApiFailure>> {
  const changes = (await live.changes(clusterId, 0)) ?? [];
  const view = changes.find((change) => change.part === "module" && change.id === moduleId);
  if (view?.part === "module") return ok(view);
  return err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
}

const pieceRoute = (deps: ApiDeps): Route =>
  route(moduleApi.uploadPiece, {
    summary: "Uploads a leading part of a .safe file that is too large for one request.",
    // The upload that references the piece is audited instead.
    change: null,
    async handle({ params: { c }, body }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      return uploadPiece(deps.cp, c, body);
    },
  });

const uploadRoute = (deps: ApiDeps): Route =>
  route(moduleApi.upload, {
    summary: "Installs a .safe file as the module's next version. With dryRun, only validates it.",
    change: {
      command: ({ params: { c, m }, query }) => {
        if (query.dryRun === "true") return null;
        const nodes = query.nodes === undefined ? [] : ["--nodes", shellWord(query.nodes)];
        return line(c, "module", "install", `${m}.safe`, "--name", m, ...nodes);
      },
      readState: ({ params: { c, m } }) => entryOf(deps, c, m),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c, m }, query, body, caller }) {
      const nodes = query.nodes === undefined ? null : NodeNames.safeParse(query.nodes.split(","));
      if (nodes !== null && !nodes.success) {
        return err(
          invalidField("nodes", "query: nodes must be a comma-separated list of node names"),
        );
      }
      const pieces = query.pieces?.split(",") ?? [];
      const bytes = await joinPieces(deps.cp, c, pieces, body);
      if (!bytes.ok) return bytes;
      const changed = await changeModule(deps, {
        clusterId: c,
        moduleId: m,
        archive: bytes.value,
        nodes: nodes?.data,
        seenVersion: query.seenVersion,
        dropPaths: "any",
        dryRun: query.dryRun === "true",
        actor: actorOf(caller),
      });
      if (!changed.ok) {
        // This route takes no values.
        const lacksValue = changed.error.code === "badModule" && changed.error.remedy === "";
        const remedy = "set values with mirrorfarm module install or module package";
        return lacksValue ? err({ ...changed.error, remedy }) : changed;
      }
      const { review, ...answer } = changed.value;
      if (answer.stored) await deps.addressChecks.request(c, m);
      return ok(answer);
    },
  });

const removeRoute = (deps: ApiDeps): Route =>
  route(moduleApi.remove, {
    summary: "Removes the module. Its epoch record is kept by default.",
    change: {
      command: ({ params: { c, m } }) => line(c, "module", "uninstall", m, "--yes", "--confirm", m),
      readState: ({ params: { c, m } }) => entryOf(deps, c, m),
    },
    async handle({ params: { c, m }, query, caller }) {
      const leavesUnit = query.leaveUnit !== "false";
      const removed = await removeModule(deps.cp, c, m, actorOf(caller), { leavesUnit });
      if (!removed.ok) return removed;
      if (query.forgetRecord === "true") await deps.arbiter.remove(c, m);
      return ok({});
    },
  });

const failoverRoutes = (deps: ApiDeps): readonly Route[] => [
  route(diagnosticApi.availability, {
    summary: "Returns the module's availability by month, and its latest outages.",
    async handle({ params: { c, m } }) {
      const view = await findModuleView(deps, c, m);
      return view.ok ? ok(await readAvailability(deps.cp, c, view.value)) : view;
    },
  }),
  route(diagnosticApi.listFailovers, {
    summary: "Lists failovers and switchovers, newest first. Without paging, the latest 100.",
    async handle({ params: { c, m }, query }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const all = await deps.failovers.summaries(c, m);
      const { items, next } = pageOf(all, query, (entry) =>
        newestFirst(entry.startedAtMs, entry.id),
      );
      return ok({ failovers: next === undefined ? items.slice(0, 100) : items, next });
    },
  }),
  route(diagnosticApi.getFailover, {
    summary: "Returns the timeline of a failover.",
    async handle({ params: { c, m, id } }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const timelines = await deps.failovers.timelines(c, m);
      const timeline = timelines.find((entry) => entry.id === id);
      if (timeline !== undefined) return ok(timeline);
      return err(failure("notFound", `failover ${id} not found`));
    },
  }),
];
