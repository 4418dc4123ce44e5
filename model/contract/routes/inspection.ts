import { PageQuery, paged } from "../paging.ts";
import { PathPlan, PathPlanRequest } from "../protect/added-paths.ts";
import { SourceInvitation, SourceRequest, SourceState } from "../protect/machine.ts";
import { PlanRequest, ProtectionPlan, ServiceList } from "../protect/protect.ts";
import { declareRoute } from "./route.ts";

/** The longest that one request for a plan takes. API Gateway ends a request after 29 s. */
export const PLAN_MS_MAX = 28_000;

export const inspectionApi = {
  services: declareRoute("GET", "/v1/clusters/:c/nodes/:n/services", {
    role: "viewer",
    query: PageQuery,
    response: paged(ServiceList),
    isResumable: true,
  }),
  /** A plan with `machine.from` needs this first. A repetition returns the same line. */
  invite: declareRoute("POST", "/v1/clusters/:c/source", {
    role: "admin",
    body: SourceRequest,
    response: SourceInvitation,
  }),
  source: declareRoute("GET", "/v1/clusters/:c/source", {
    role: "admin",
    query: SourceRequest,
    response: SourceState,
  }),
  /** Changes nothing. Fails if a node does not answer, or if no node has the units. */
  plan: declareRoute("POST", "/v1/clusters/:c/protection-plan", {
    role: "admin",
    body: PlanRequest,
    response: ProtectionPlan,
    isResumable: true,
  }),
  /** Changes nothing. Fails if a node would refuse the paths. */
  pathPlan: declareRoute("POST", "/v1/clusters/:c/modules/:m/path-plan", {
    role: "admin",
    body: PathPlanRequest,
    response: PathPlan,
    isResumable: true,
  }),
};
