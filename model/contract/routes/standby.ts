import { NodeRun, RehearsalRequest, StartedRun, SyncRequest } from "../protect/standby.ts";
import { declareRoute } from "./route.ts";

/** Both start work on a node. Poll `run` for its result. */
export const standbyApi = {
  rehearse: declareRoute("POST", "/v1/clusters/:c/modules/:m/rehearsal", {
    body: RehearsalRequest,
    response: StartedRun,
    status: 202,
    isResumable: true,
  }),
  sync: declareRoute("POST", "/v1/clusters/:c/modules/:m/sync", {
    body: SyncRequest,
    response: StartedRun,
    status: 202,
    isResumable: true,
  }),
  run: declareRoute("GET", "/v1/clusters/:c/nodes/:n/runs/:id", {
    response: NodeRun,
    isResumable: true,
  }),
};
