/** Cloud events are hints that trigger an earlier check. */

import { failure } from "#model/contract/errors.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { err, ok } from "#model/shared/result.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { actorOf, type Route, route } from "../http/route.ts";

export const cloudEventRoutes = (deps: ApiDeps): readonly Route[] => [
  route(cloudApi.reportEvent, {
    summary: "Accepts an Amazon EventBridge event and returns the affected nodes.",
    // Each affected cluster's event log records the hint instead.
    change: null,
    async handle({ body, caller }) {
      const nodes = await deps.hints.handle(body, actorOf(caller));
      if (nodes !== null) return ok({ nodes: [...nodes] });
      const refusal = failure("tooMany", "event rate limit exceeded", "retry in a minute");
      return err({ ...refusal, retryAfterMs: 60_000 });
    },
  }),
];
