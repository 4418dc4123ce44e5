/** For control planes that nodes reach through a publicly trusted certificate. */

import { failure } from "#model/contract/errors.ts";
import { agentApi } from "#model/contract/routes/agent.ts";
import { err, ok } from "#model/shared/result.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const publicEndpointRoutes = ({ publicEndpoints, agentUrl }: ApiDeps): readonly Route[] => [
  route(agentApi.publicEndpoint, {
    summary: "Returns the control plane's public endpoint, signed by the cluster CA.",
    async handle() {
      const endpoint = (await publicEndpoints?.find(agentUrl())) ?? null;
      if (endpoint !== null) return ok(endpoint);
      return err(failure("notFound", "no admin has authorized this endpoint for nodes"));
    },
  }),
];
