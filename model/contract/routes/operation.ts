import * as z from "zod/mini";
import { CommandRequest, Operation } from "../agent/commands.ts";
import { ClusterName } from "../common.ts";
import { declareRoute } from "./route.ts";

export const operationApi = {
  start: declareRoute("POST", "/v1/clusters/:c/modules/:m/commands", {
    role: "operator",
    body: CommandRequest,
    response: Operation,
    status: 202,
    idempotencyKey: "required",
  }),
  get: declareRoute("GET", "/v1/operations/:id", {
    role: "viewer",
    scope: "anywhere",
    query: z.object({ cluster: z.optional(ClusterName) }),
    response: Operation,
  }),
};
