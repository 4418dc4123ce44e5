/** The audit log is read-only: no route alters or removes an entry. */
import type { AuditPage } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { ok } from "#model/shared/result.ts";
import { markRemovedActors } from "../../access/users/removed-actors.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

const DEFAULT_LIMIT = 50;

const marked = async ({ accounts }: ApiDeps["users"], page: AuditPage): Promise<AuditPage> => ({
  ...page,
  entries: await markRemovedActors(accounts, page.entries, (entry) => entry),
});

export const auditRoutes = ({ audit, cp, users }: ApiDeps): readonly Route[] => [
  route(accessApi.audit, {
    summary: "Lists audit entries, newest first. Pass the response's `before` for the next page.",
    handle: async ({ query: { before, limit = DEFAULT_LIMIT } }) =>
      ok(await marked(users, await audit.page(before, Math.floor(limit)))),
  }),
  route(accessApi.clusterAudit, {
    summary: "Lists the audit entries of one cluster, newest first.",
    async handle({ params: { c }, query: { before, limit = DEFAULT_LIMIT } }) {
      const found = await findCluster({ cp }, c);
      if (!found.ok) return found;
      const cluster = { id: c, createdAtMs: found.value.createdAtMs };
      return ok(await marked(users, await audit.clusterPage(cluster, before, Math.floor(limit))));
    },
  }),
];
