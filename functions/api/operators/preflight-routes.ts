import { failure } from "#model/contract/errors.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { err, ok } from "#model/shared/result.ts";
import { withScriptFinding } from "../../operations/preflight/script-finding.ts";
import { withUpgradeFindings } from "../../operations/preflight/upgrade-finding.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const preflightRoutes = (deps: ApiDeps): readonly Route[] => [
  route(moduleApi.preflight, {
    summary: "Checks failover readiness without changing anything. Cached for up to 10 s.",
    async handle({ params: { c, m } }) {
      const preflight = await deps.preflights.checkWithBackups(c, m);
      if (preflight === null)
        return err(failure("notFound", `module ${m} not found in cluster ${c}`));
      return ok(await withUpgradeFindings(deps, c, await withScriptFinding(deps.cp, c, preflight)));
    },
  }),
];
