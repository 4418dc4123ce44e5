import { JOURNAL_PERMISSION } from "#model/contract/access/permissions.ts";
import {
  ALL_SEVERITIES,
  JOURNAL_KIND,
  LOG_ENTRIES_DEFAULT,
  type LogEntry,
  NodeLogs,
} from "#model/contract/diagnostics/logs.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { QueryOf } from "#model/contract/routes/route.ts";
import { newestEntries } from "#model/diagnostics/newest-entries.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { askNodes, type NodeAnswer } from "../../operations/diagnostics/ask-nodes.ts";
import { type ApiDeps, findCluster, findModule } from "../http/api-deps.ts";
import { mayUse } from "../http/caller.ts";
import { type Route, route } from "../http/route.ts";

/** Well below Lambda's 6 MB per response. */
const CHARACTERS_MAX = 1_500_000;

type LogsQuery = QueryOf<typeof diagnosticApi.logs>;

export const logRoute = (deps: ApiDeps): Route =>
  route(diagnosticApi.logs, {
    summary:
      "Fetches the newest log entries, script output and journal entries from the nodes, oldest first.",
    isRedacted: true,
    async handle({ params: { c }, query, signal, caller }) {
      const wanted = query.unit === undefined ? query.journal : "only";
      const journal = mayUse(caller, JOURNAL_PERMISSION, c) ? wanted : undefined;
      if (wanted === "only" && journal === undefined)
        return err(
          failure("forbidden", "permission denied: a machine's journal requires the role operator"),
        );
      if (wanted === "only" && query.module === undefined)
        return err(invalidField("module", "the journal needs a machine's module"));
      const nodeIds = await nodesToQuery(deps, c, query);
      if (!nodeIds.ok) return nodeIds;
      const limit = Math.floor(query.limit ?? LOG_ENTRIES_DEFAULT);
      const positions = parseCursor(query.cursor ?? "");
      const oldestMs = deps.cp.clock.nowMs() - (query.withinMs ?? Infinity);
      const { answers, missing } = await askNodes(deps.cp, {
        clusterId: c,
        nodeIds: nodeIds.value,
        question: (nodeId, offsetMs) => ({
          kind: "logs",
          moduleId: query.module,
          sinceMs: positions.get(nodeId) ?? Math.max(0, Math.floor(oldestMs - offsetMs)),
          limit,
          severity: query.severity ?? ALL_SEVERITIES,
          journal,
          unit: query.unit,
        }),
        answer: NodeLogs,
        localCommand: "mirrorfarm logs --local",
        signal,
      });
      for (const { nodeId, value } of answers) positions.set(nodeId, value.nextSinceMs);
      const entries = answers
        .flatMap(correctEntries)
        .filter(({ kind }) => journal !== "only" || kind === JOURNAL_KIND);
      const newest = newestEntries(entries, limit, CHARACTERS_MAX);
      return ok({
        entries: newest.entries,
        isTruncated: newest.isTruncated || answers.some(({ value }) => value.isTruncated),
        missing,
        cursor: [...positions].map(([nodeId, sinceMs]) => `${nodeId}:${sinceMs}`).join(","),
      });
    },
  });

/** Each node's position, on its own clock. */
const parseCursor = (cursor: string): Map<string, number> =>
  new Map([...cursor.matchAll(/([^,:]+):(\d+)/g)].map(([, id = "", ms]) => [id, Number(ms)]));

/** Converts times to the control plane's clock, and overrides `nodeId` to prevent spoofing. */
function correctEntries({ nodeId, offsetMs, value }: NodeAnswer<NodeLogs>): LogEntry[] {
  const shift = (atMs: number): number => Math.max(0, atMs + offsetMs);
  return value.entries.map(({ run, ...entry }) => ({
    ...entry,
    nodeId,
    atMs: shift(entry.atMs),
    run: run && { ...run, endedAtMs: run.endedAtMs === null ? null : shift(run.endedAtMs) },
  }));
}

async function nodesToQuery(
  deps: ApiDeps,
  clusterId: string,
  { module, node }: LogsQuery,
): Promise<Result<readonly string[], ApiFailure>> {
  const cluster = await findCluster(deps, clusterId);
  if (!cluster.ok) return cluster;
  const found = module === undefined ? null : await findModule(deps, clusterId, module);
  if (found?.ok === false) return found;
  const all = found?.value.module.nodes ?? cluster.value.settings.nodes.map(({ id }) => id);
  if (node === undefined) return ok(all);
  if (all.includes(node)) return ok([node]);
  const owner = module === undefined ? `cluster ${clusterId}` : `module ${module}`;
  return err(failure("notFound", `node ${node} not found in ${owner}`, `use ${all.join(", ")}`));
}
