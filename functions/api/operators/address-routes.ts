import { cloudApi } from "#model/contract/routes/cloud.ts";
import { ok } from "#model/shared/result.ts";
import { permissionsOf } from "../../addresses/drivers/cloud-drivers.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const addressRoutes = (deps: ApiDeps): readonly Route[] => [
  route(cloudApi.addressPermissions, {
    summary: "Returns the minimum cloud permissions needed to move the cluster's virtual IPs.",
    async handle({ params }) {
      const cluster = await findCluster(deps, params.c);
      if (!cluster.ok) return cluster;
      const { settings } = cluster.value;
      return ok({ addressDriver: settings.addressDriver, permissions: permissionsOf(settings) });
    },
  }),
];
