import * as z from "zod/mini";
import { allowing } from "../../shared/validation.ts";
import { JournalChoice, JournalUnit } from "../agent/node-queries.ts";
import { ModuleName, NodeName } from "../common.ts";
import { CheckerHistory } from "../diagnostics/checker-history.ts";
import { LOG_ENTRIES_MAX, Logs } from "../diagnostics/logs.ts";
import { HISTORY_RANGE_MS_MAX, ReplicationHistory } from "../diagnostics/replication-history.ts";
import { UsageHistory } from "../diagnostics/usage-history.ts";
import { NEXT_PAGE, PageQuery, paged } from "../paging.ts";
import { Availability } from "../status/availability.ts";
import { FailoverPicture, FailoverSummary } from "../status/failover.ts";
import { declareRoute } from "./route.ts";

const HistoryQuery = z.object({
  rangeMs: z.optional(z.coerce.number().check(z.minimum(1_000), z.maximum(HISTORY_RANGE_MS_MAX))),
});

const LogsQuery = z.object({
  module: z.optional(ModuleName),
  node: z.optional(NodeName),
  severity: z.optional(z.string().check(z.regex(/^[CEUSID]{1,6}$/, allowing("letters of CEUSID")))),
  /** With a machine's `module`, for operators: also return its journal, or only that. */
  journal: z.optional(JournalChoice),
  /** Only this unit's entries in that journal. */
  unit: z.optional(JournalUnit),
  /** Maximum age of the entries. */
  withinMs: z.optional(z.coerce.number().check(z.minimum(0))),
  limit: z.optional(z.coerce.number().check(z.minimum(1), z.maximum(LOG_ENTRIES_MAX))),
  cursor: z.optional(
    z
      .string()
      .check(
        z.maxLength(4_000),
        z.regex(/^(?:[a-z0-9.-]+:\d{1,15},?)*$/, allowing("the cursor of an earlier response")),
      ),
  ),
});

export const diagnosticApi = {
  logs: declareRoute("GET", "/v1/clusters/:c/logs", {
    role: "viewer",
    query: LogsQuery,
    response: Logs,
  }),
  supportArchive: declareRoute("GET", "/v1/clusters/:c/support-archive", {
    role: "operator",
    response: "application/zip",
  }),
  checkerHistory: declareRoute("GET", "/v1/clusters/:c/modules/:m/checkers", {
    role: "viewer",
    query: PageQuery,
    response: paged(CheckerHistory),
  }),
  replicationHistory: declareRoute("GET", "/v1/clusters/:c/modules/:m/replication-history", {
    role: "viewer",
    query: HistoryQuery,
    response: ReplicationHistory,
  }),
  usageHistory: declareRoute("GET", "/v1/clusters/:c/modules/:m/usage-history", {
    role: "viewer",
    query: HistoryQuery,
    response: UsageHistory,
  }),
  availability: declareRoute("GET", "/v1/clusters/:c/modules/:m/availability", {
    role: "viewer",
    response: Availability,
  }),
  listFailovers: declareRoute("GET", "/v1/clusters/:c/modules/:m/failovers", {
    role: "viewer",
    query: PageQuery,
    response: z.object({ failovers: z.array(FailoverSummary), ...NEXT_PAGE }),
  }),
  getFailover: declareRoute("GET", "/v1/clusters/:c/modules/:m/failovers/:id", {
    role: "viewer",
    response: FailoverPicture,
  }),
};
