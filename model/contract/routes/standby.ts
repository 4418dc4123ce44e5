import { NodeRun, RehearsalRequest, StartedRun, SyncRequest } from "../protect/standby.ts";
import { declareRoute } from "./route.ts";

/** Both start work on a node. Poll `run` for its result. */
export const standbyApi = {
  rehearse: declareRoute("POST", "/v1/clusters/:c/modules/:m/rehearsal", {
    role: "operator",
    body: RehearsalRequest,
    response: StartedRun,
    status: 202,
    isResumable: true,
  }),
  sync: declareRoute("POST", "/v1/clusters/:c/modules/:m/sync", {
    role: "admin",
    body: SyncRequest,
    response: StartedRun,
    status: 202,
    isResumable: true,
  }),
  run: declareRoute("GET", "/v1/clusters/:c/nodes/:n/runs/:id", {
    role: "operator",
    response: NodeRun,
    isResumable: true,
  }),
};
