import type { QueryOf } from "#model/contract/routes/route.ts";
import { statusApi } from "#model/contract/routes/status.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import { ok } from "#model/shared/result.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

const LIMIT = 200;
/** Events scanned per request, however few match the filter. */
const SCANNED_MAX = 5_000;

export const eventRoutes = (deps: ApiDeps): readonly Route[] => [
  route(statusApi.events, {
    summary: "Lists events, oldest first. Without `after`, returns the most recent events.",
    async handle({ params: { c }, query }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const limit = Math.floor(query.limit ?? LIMIT);
      const { lastSeq } = await deps.cp.events.range(c);
      const from = query.after ?? Math.max(0, lastSeq - SCANNED_MAX);
      const page = await deps.cp.events.after(c, from, SCANNED_MAX);
      const found = page.filter((event) => matches(event, query));
      if (query.after === undefined) {
        return ok({ events: found.slice(-limit), lastSeq: page.at(-1)?.seq ?? lastSeq });
      }
      const events = found.slice(0, limit);
      const last = events.length < found.length ? events.at(-1) : page.at(-1);
      return ok({ events, lastSeq: last?.seq ?? from });
    },
  }),
];

function matches(event: EventRecord, query: QueryOf<typeof statusApi.events>): boolean {
  const { module, node, kind, severity } = query;
  return (
    (module === undefined || event.moduleId === module) &&
    (node === undefined || event.nodeId === node) &&
    (kind === undefined || kind.split(",").includes(event.kind)) &&
    (severity === undefined || severity.includes(event.severity))
  );
}
