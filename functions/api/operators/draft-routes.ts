/** Routes for templates, the files of a module's versions, and drafts (uninstalled edits). */

import type { ModuleDraft } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { parametersOf } from "#model/module-file/module-parameters.ts";
import { ok } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { markRemovedActors } from "../../access/users/removed-actors.ts";
import { redactedModule } from "../../operations/configuration/redacted-module.ts";
import {
  type DraftTarget,
  installDraft,
  storedSource,
  storedVersions,
  templates,
  validateDraft,
} from "../../operations/drafts/drafts.ts";
import { sourceView } from "../../operations/drafts/source-view.ts";
import { newestFirst, pageOf } from "../../state/paging.ts";
import { type ApiDeps, clusterVersion, findCluster, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, mayCall, type Route, route } from "../http/route.ts";

const targetOf = (
  { cp, validateModule }: ApiDeps,
  cluster: DraftTarget["cluster"],
  moduleId: string,
): DraftTarget => ({ cp, validateModule, cluster, moduleId });

export const draftRoutes = (deps: ApiDeps): readonly Route[] => [
  templatesRoute(),
  versionsRoute(deps),
  sourceRoute(deps),
  validationRoute(deps),
  installRoute(deps),
];

const templatesRoute = (): Route =>
  route(moduleApi.listTemplates, {
    summary: "Lists the ready modules and their parameters.",
    isRedacted: true,
    async handle({ query }) {
      const { items, next } = pageOf(templates.list(), query, ({ name }) => name);
      const described = items.map((template) => ({
        ...template,
        parameters: [...parametersOf(templates.files(template))],
      }));
      return ok({ templates: described, next });
    },
  });

const versionsRoute = (deps: ApiDeps): Route =>
  route(moduleApi.listVersions, {
    summary: "Lists the module's pending and active versions and up to 10 earlier ones.",
    async handle({ params: { c, m }, query }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const all = storedVersions(targetOf(deps, found.value.cluster, m));
      const { items, next } = pageOf(all, query, ({ version }) => newestFirst(version, m));
      const versions = await markRemovedActors(deps.users.accounts, items, (entry) => ({
        actor: entry.uploadedBy,
        atMs: entry.uploadedAtMs,
      }));
      return ok({ versions, next });
    },
  });

const sourceRoute = (deps: ApiDeps): Route =>
  route(moduleApi.source, {
    summary: "Returns the files and parameter values of a version; by default the newest.",
    isRedacted: true,
    async handle({ params: { c, m }, query, caller }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const files = await storedSource(targetOf(deps, found.value.cluster, m), query.version);
      if (!files.ok) return files;
      const isAdmin = mayCall(caller, "admin", c);
      return ok(sourceView(isAdmin ? files.value : await redactedModule(files.value)));
    },
  });

const validationRoute = (deps: ApiDeps): Route =>
  route(moduleApi.validateDraft, {
    summary: "Validates a draft and returns its problems with line and column. Stores nothing.",
    change: null,
    async handle({ params: { c, m }, body, resumeKey }) {
      const cluster = await findCluster(deps, c);
      return cluster.ok
        ? validateDraft({ ...targetOf(deps, cluster.value, m), resumeKey }, body)
        : cluster;
    },
  });

/** For the audit log. Values are left out, because a parameter may hold a secret. */
function commandOf(clusterId: string, moduleId: string, draft: ModuleDraft): string {
  const { base, files = {}, nodes } = draft;
  const nodeOption = nodes === undefined ? [] : ["--nodes", shellWord(nodes.join(","))];
  const subcommand =
    "template" in base && Object.keys(files).length === 0
      ? ["create", moduleId, "--template", shellWord(base.template)]
      : ["install", `${moduleId}.safe`, "--name", moduleId];
  return line(clusterId, "module", ...subcommand, ...nodeOption);
}

const installRoute = (deps: ApiDeps): Route =>
  route(moduleApi.installDraft, {
    summary: "Installs a draft as a new module or as the module's next version.",
    change: {
      command: ({ params: { c, m }, body }) => commandOf(c, m, body),
      recordVersion: clusterVersion(deps),
      async readState({ params: { c, m } }) {
        const found = await findCluster(deps, c);
        return (found.ok && storedVersions(targetOf(deps, found.value, m))[0]) || null;
      },
    },
    async handle({ params: { c, m }, body, resumeKey, caller }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const response = await installDraft(
        { ...targetOf(deps, cluster.value, m), resumeKey },
        body,
        actorOf(caller),
      );
      if (response.ok) await deps.addressChecks.request(c, m);
      return response;
    },
  });
