import { clusterApi } from "#model/contract/routes/cluster.ts";
import { deleteCluster } from "../../operations/configuration/delete-cluster.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";
import { settingsOf } from "./cluster-routes.ts";

export const clusterDeleteRoute = (deps: ApiDeps): Route =>
  route(clusterApi.remove, {
    summary: "Deletes a cluster that has no modules, and revokes its nodes, join tokens and roles.",
    change: {
      command: ({ params: { c } }) => line(null, "cluster", "delete", c, "--yes", "--confirm", c),
      readState: ({ params }) => settingsOf(deps, params.c),
    },
    handle: ({ params, caller }) =>
      deleteCluster(deps.cp, deps.incumbents, params.c, actorOf(caller)),
  });
