/** `module path add` and `module path ignore` for clients that cannot unpack a module. */

import { posix } from "node:path";
import type { ModuleDraft } from "#model/contract/cluster/drafts.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import type { PathChange } from "#model/contract/protect/added-paths.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { whyNotLiteralPath } from "#model/module/directory.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "#model/module-file/module-files.ts";
import { textOf } from "#model/module-file/module-parameters.ts";
import { type ChangedSource, withPathPlan, withPaths } from "#model/module-file/module-paths.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { whyNotListable } from "#model/units/paths/listable-path.ts";
import { moduleActionRefusal } from "../../operations/configuration/support-refusal.ts";
import { type DraftTarget, installDraft, storedSource } from "../../operations/drafts/drafts.ts";
import { readView } from "../../operations/jobs/engine/job-deps.ts";
import { planPaths } from "../../operations/units/plan-paths.ts";
import { newestOf } from "../../state/versions/version-history.ts";
import { type ApiDeps, clusterVersion, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

async function refusalOf(
  deps: ApiDeps,
  c: string,
  m: string,
  { action, paths }: PathChange,
): Promise<ApiFailure | null> {
  for (const path of paths) {
    const reason = whyNotListable(path) ?? whyNotLiteralPath(path);
    if (reason !== null)
      return invalidField("paths", `invalid path ${JSON.stringify(path.slice(0, 100))}: ${reason}`);
  }
  return await moduleActionRefusal(deps.cp, c, action, await readView(deps, c, m));
}

async function draftOf(
  target: DraftTarget,
  version: number,
  edit: (source: ModuleFiles) => Result<ChangedSource, string>,
): Promise<Result<ModuleDraft, ApiFailure>> {
  const source = await storedSource(target, version);
  if (!source.ok) return source;
  const changed = edit(source.value);
  if (!changed.ok) return err(failure("refused", changed.error));
  const { files, values } = changed.value;
  const edits = { [CONFIGURATION_PATH]: textOf(files, CONFIGURATION_PATH) };
  return ok({
    base: { version },
    files: files === source.value ? {} : edits,
    values: Object.fromEntries(values),
  });
}

export const pathRoute = (deps: ApiDeps): Route =>
  route(moduleApi.changePaths, {
    summary: "Stores a mirror's next version, which replicates or ignores further paths.",
    change: {
      command: ({ params: { c, m }, body: { action, paths } }) =>
        line(c, "module", "path", action, m, ...paths.map(shellWord)),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c, m }, body, caller, signal, resumeKey }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const refusal = await refusalOf(deps, c, m, body);
      if (refusal !== null) return err(refusal);
      const { cluster, module } = found.value;
      const { cp, validateModule } = deps;
      const target = { cp, validateModule, cluster, moduleId: m, signal, resumeKey };
      const paths = body.paths.map((path) => posix.resolve(path));
      const plan = body.action === "add" ? await planPaths(target, module, paths) : ok(null);
      if (!plan.ok) return plan;
      const { version } = newestOf(cluster, module);
      const draft = await draftOf(target, version, (source) =>
        plan.value === null
          ? withPaths(source, m, "ignore", paths)
          : withPathPlan(source, m, plan.value),
      );
      if (!draft.ok) return draft;
      const seenVersion = body.seenVersion ?? version;
      return installDraft(target, { ...draft.value, seenVersion }, actorOf(caller));
    },
  });
