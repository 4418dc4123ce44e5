import { describeRules } from "#model/checking/describe-rules.ts";
import type { CheckerChange } from "#model/contract/diagnostics/checker-history.ts";
import { failure } from "#model/contract/errors.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import { loadModule } from "#model/module-file/load-module.ts";
import { err, ok } from "#model/shared/result.ts";
import { newestFirst, pageOf } from "../../state/paging.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

/** How many of the cluster's newest events are searched. */
const SCANNED_MAX = 5_000;
const KINDS: ReadonlyMap<string, CheckerChange["kind"]> = new Map([
  ["resourceChanged", "result"],
  ["actionTaken", "action"],
  ["actionHeldBack", "skippedAction"],
]);

/** Reads only the event log and the stored module, so it covers unreachable nodes and older agents. */
export const checkerRoute = (deps: ApiDeps): Route =>
  route(diagnosticApi.checkerHistory, {
    summary: "Returns the module's rules, and its recent checker results and automatic actions.",
    async handle({ params: { c, m }, query }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const archive = await deps.cp.blobs.get(found.value.module.sha256);
      const loaded = archive === null ? null : await loadModule(archive, { allowLoopback: true });
      if (!loaded?.ok) return err(failure("internal", `cannot read the stored archive of ${m}`));
      const events = await deps.cp.events.newest(c, SCANNED_MAX);
      const changes = events.filter(({ moduleId }) => moduleId === m).flatMap(changeOf);
      changes.reverse().sort((a, b) => b.atMs - a.atMs);
      const { items, next } = pageOf(changes, query, ({ atMs, seq }) =>
        newestFirst(atMs, `${seq}`),
      );
      return ok({ rules: describeRules(loaded.value.config), changes: items, next });
    },
  });

function changeOf(event: EventRecord): CheckerChange[] {
  const { seq, atMs, nodeId = null, data = {}, text } = event;
  const kind = KINDS.get(event.kind);
  if (kind === undefined) return [];
  const isResult = kind === "result";
  return [
    {
      seq,
      atMs,
      nodeId,
      kind,
      resource: isResult ? String(data["resource"] ?? "") : null,
      value: String(data[isResult ? "to" : "action"] || "unknown").slice(0, 128),
      text: String(data["why"] ?? text),
    },
  ];
}
