import { ClusterRequest, ClusterSettings, ClusterXml } from "../cluster/configuration.ts";
import { PageQuery, paged } from "../paging.ts";
import { ClusterSnapshot, Clusters, ClusterView } from "../status/snapshot.ts";
import { declareRoute, Nothing } from "./route.ts";

export const clusterApi = {
  list: declareRoute("GET", "/v1/clusters", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(Clusters),
  }),
  get: declareRoute("GET", "/v1/clusters/:c", { role: "viewer", response: ClusterSnapshot }),
  configure: declareRoute("PUT", "/v1/clusters/:c", {
    role: "admin",
    body: ClusterRequest,
    response: ClusterView,
  }),
  validate: declareRoute("POST", "/v1/clusters/:c/validation", {
    role: "admin",
    body: ClusterRequest,
    response: ClusterSettings,
  }),
  remove: declareRoute("DELETE", "/v1/clusters/:c", { role: "admin", response: Nothing }),
  exportXml: declareRoute("GET", "/v1/clusters/:c/cluster.xml", {
    role: "viewer",
    response: ClusterXml,
  }),
  importXml: declareRoute("PUT", "/v1/clusters/:c/cluster.xml", {
    role: "admin",
    body: ClusterXml,
    response: ClusterView,
  }),
};
