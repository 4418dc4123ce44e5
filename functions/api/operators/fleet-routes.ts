import { statusApi } from "#model/contract/routes/status.ts";
import { ok } from "#model/shared/result.ts";
import { fleetPage } from "../../operations/fleet/fleet-page.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { type Route, route } from "../http/route.ts";

export const fleetRoute = ({ cp }: ApiDeps): Route =>
  route(statusApi.fleet, {
    summary:
      "Lists one page of the caller's clusters, worst first, with totals by health and risk.",
    handle: async ({ query, caller }) => ok(await fleetPage(cp, asUser(caller).grants, query)),
  });
