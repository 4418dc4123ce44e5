/** The audit log is read-only: no route alters or removes an entry. */
import { accessApi } from "#model/contract/routes/access.ts";
import { ok } from "#model/shared/result.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

const DEFAULT_LIMIT = 50;

export const auditRoutes = ({ audit, cp }: ApiDeps): readonly Route[] => [
  route(accessApi.audit, {
    summary: "Lists audit entries, newest first. Pass the response's `before` for the next page.",
    handle: async ({ query: { before, limit = DEFAULT_LIMIT } }) =>
      ok(await audit.page(before, Math.floor(limit))),
  }),
  route(accessApi.clusterAudit, {
    summary: "Lists the audit entries of one cluster, newest first.",
    async handle({ params: { c }, query: { before, limit = DEFAULT_LIMIT } }) {
      const found = await findCluster({ cp }, c);
      if (!found.ok) return found;
      const cluster = { id: c, createdAtMs: found.value.createdAtMs };
      return ok(await audit.clusterPage(cluster, before, Math.floor(limit)));
    },
  }),
];
