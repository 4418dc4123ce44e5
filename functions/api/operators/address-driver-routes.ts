/** The address drivers' schemas, and the preflight of settings that are not stored yet. */

import * as z from "zod/mini";
import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { err, ok } from "#model/shared/result.ts";
import { refuseCloudChange } from "../../addresses/drivers/cloud-access.ts";
import { driverSchemas } from "../../addresses/drivers/cloud-drivers.ts";
import { pageOf } from "../../state/paging.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { mayCall, type Route, route } from "../http/route.ts";

/** Reuses each field's error message, which says what is expected, as its description. */
const describe = (schema: z.ZodMiniType): Record<string, unknown> => ({
  ...z.toJSONSchema(schema, {
    io: "input",
    unrepresentable: "any",
    override({ zodSchema, jsonSchema }) {
      const issue = { code: "custom", input: undefined } as const;
      const message = zodSchema._zod.def.error?.(issue as never);
      if (typeof message === "string" && message.startsWith("expected ")) {
        jsonSchema.description = message.slice("expected ".length);
      }
    },
  }),
});

export const addressDriverRoutes = (deps: ApiDeps): readonly Route[] => [
  route(cloudApi.addressDrivers, {
    summary: "Lists the address drivers, each with the JSON Schema of its settings.",
    async handle({ query }) {
      const { items, next } = pageOf(driverSchemas(), query, ({ name }) => name);
      const drivers = items.map(({ name, schema }) => ({
        name,
        schema: schema === null ? null : describe(schema),
      }));
      return ok({ drivers, next });
    },
  }),
  route(cloudApi.addressPreflight, {
    summary: "Checks address settings against the cloud with reads and dry runs. Stores nothing.",
    change: null,
    async handle({ params, body: { addressDriver, addressSettings }, caller }) {
      const cluster = await findCluster(deps, params.c);
      if (!cluster.ok) return cluster;
      const before = cluster.value.settings;
      const kept = addressDriver === before.addressDriver ? before.addressSettings : undefined;
      const settings: ClusterSettings = {
        ...before,
        addressDriver,
        addressSettings: addressSettings ?? kept,
      };
      // The preflight sends the control plane's credentials to the endpoint in these settings.
      const refusal = mayCall(caller, "admin", null) ? null : refuseCloudChange(before, settings);
      if (refusal !== null) return err(refusal);
      return ok(await deps.preflights.checkAddresses(settings));
    },
  }),
];
