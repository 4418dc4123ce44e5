import { CommandRequest, Operation } from "../agent/commands.ts";
import { declareRoute } from "./route.ts";

export const operationApi = {
  start: declareRoute("POST", "/v1/clusters/:c/modules/:m/commands", {
    body: CommandRequest,
    response: Operation,
    status: 202,
    idempotencyKey: "required",
  }),
  get: declareRoute("GET", "/v1/operations/:id", { response: Operation }),
};
