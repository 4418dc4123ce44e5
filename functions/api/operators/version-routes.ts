import { moduleApi } from "#model/contract/routes/module.ts";
import { err, ok } from "#model/shared/result.ts";
import { storedConfig, storedVersionProblem } from "../../operations/configuration/configure.ts";
import {
  planVersionChange,
  rollbackTarget,
} from "../../operations/versions/plan-version-change.ts";
import { differencesOf, previewOf } from "../../operations/versions/preview.ts";
import { describeUndone, readVersionState } from "../../operations/versions/version-change.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const versionChangeRoute = (deps: ApiDeps): Route =>
  route(moduleApi.previewVersionChange, {
    summary: "Previews a restart or rollback: the version it applies and the nodes it restarts.",
    async handle({ params: { c, m }, query }) {
      const { cp, validateModule, arbiter } = deps;
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const primary = (await arbiter.record(c, m))?.primary ?? null;
      const versionState = await readVersionState(cp, found.value, primary);
      const isDefaultRollback = query.rollback === "true" && query.to === undefined;
      const version = isDefaultRollback ? rollbackTarget(versionState) : ok(query.to);
      if (!version.ok) return version;
      const change = planVersionChange(versionState, { kind: "restart", version: version.value });
      if (!change.ok) return change;
      if (change.value === null) return ok(previewOf(versionState, null, []));
      const { target } = change.value;
      const problem = await storedVersionProblem(cp, validateModule, found.value.cluster, target);
      if (problem !== null) return err(problem);
      const from = await storedConfig(cp, validateModule, versionState.active.sha256);
      const to = await storedConfig(cp, validateModule, target.sha256);
      const differences = from.ok && to.ok ? differencesOf(from.value, to.value) : [];
      const undone = await describeUndone(cp, versionState, target);
      return ok(previewOf(versionState, change.value, differences, undone));
    },
  });
