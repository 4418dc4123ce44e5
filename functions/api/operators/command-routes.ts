import type * as z from "zod/mini";
import { restoreOfReason } from "#model/backup/restore-reason.ts";
import { commandPermission } from "#model/contract/access/permissions.ts";
import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import { Id } from "#model/contract/common.ts";
import {
  type ApiFailure,
  failure,
  invalidField,
  malformedRequest,
} from "#model/contract/errors.ts";
import { operationApi } from "#model/contract/routes/operation.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { issueCommand } from "../../operations/commands/issue-command.ts";
import { visibleClusters } from "../../operations/fleet/cluster-list.ts";
import { startRefusal } from "../../operations/jobs/kinds/restore/failed-restore.ts";
import { inBatches } from "../../state/batches.ts";
import { operationId } from "../../state/commands/operations.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { moduleCommandLine } from "../http/command-lines.ts";
import { actorOf, type Caller, mayCall, type Route, route } from "../http/route.ts";

const SEARCH_WIDTH = 50;

export const commandRoutes = (deps: ApiDeps): readonly Route[] => [
  route(operationApi.start, {
    summary:
      "Starts an operation. Requires an Idempotency-Key; a retry returns the same operation.",
    change: {
      command: ({ params: { c, m }, body }) => moduleCommandLine(c, m, body),
      readState: async (_request, response) =>
        response === null ? null : { operation: response.id },
    },
    async handle({ params: { c, m }, body, caller, header }) {
      const key = Id.safeParse(header("idempotency-key"));
      if (!key.success) {
        return err(malformedRequest("the Idempotency-Key header is missing or malformed"));
      }
      return command(deps, { clusterId: c, moduleId: m, key: key.data, caller }, body);
    },
  }),
  route(operationApi.get, {
    summary: "Returns the status of an operation. Without `cluster`, all clusters are searched.",
    async handle({ params: { id }, query: { cluster }, caller }) {
      const candidates =
        cluster === undefined
          ? await visibleClusters(deps.cp, asUser(caller).grants)
          : [cluster].filter((name) => mayCall(caller, "viewer", name));
      const read = (clusterId: string) => deps.cp.operations.read(clusterId, id);
      for await (const batch of inBatches(candidates, SEARCH_WIDTH, read)) {
        const found = batch.find((record) => record !== null);
        if (found !== undefined) return ok(found.value.operation);
      }
      return err(failure("notFound", `operation ${id} not found`));
    },
  }),
];

interface CommandContext {
  readonly clusterId: string;
  readonly moduleId: string;
  readonly key: string;
  readonly caller: Caller;
}

async function command(
  deps: ApiDeps,
  { clusterId, moduleId, key, caller }: CommandContext,
  request: CommandRequest,
): Promise<Result<z.infer<typeof Operation>, ApiFailure>> {
  const { role } = commandPermission(request);
  if (!mayCall(caller, role, clusterId)) {
    const isDiscard = request.aside?.discard !== undefined;
    const name =
      request.version !== undefined ? "rollback" : isDiscard ? "--discard" : request.kind;
    return err(failure("forbidden", `permission denied: ${name} requires the role ${role}`));
  }
  if (restoreOfReason(request.reason) !== null)
    return err(invalidField("reason", "a reason of this form is reserved for restore jobs"));
  const found = await findModule(deps, clusterId, moduleId);
  if (!found.ok) return found;
  const refusal = await startRefusal(deps, clusterId, moduleId, request);
  if (refusal !== null) return err(refusal);
  const actor = actorOf(caller);
  return issueCommand(deps, found.value, operationId(clusterId, actor, key), actor, request);
}
