import type { ModuleChange } from "#model/contract/cluster/module-changes.ts";
import { type ApiFailure, inFields } from "#model/contract/errors.ts";
import { moduleChangeApi } from "#model/contract/routes/module-change.ts";
import { err, ok } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { changeModule } from "../../operations/changes/change-module.ts";
import { fieldErrorsOf, parseProblems } from "../../operations/drafts/draft-problems.ts";
import { runningFleetJobs } from "../../operations/jobs/engine/job-store.ts";
import { joinPieces } from "../../state/uploads/archive-pieces.ts";
import { newestOf } from "../../state/versions/version-history.ts";
import { type ApiDeps, clusterVersion, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

/** For the audit log. */
export async function entryOf(deps: ApiDeps, clusterId: string, moduleId: string) {
  const found = await findModule(deps, clusterId, moduleId);
  return found.ok ? newestOf(found.value.cluster, found.value.module) : null;
}

/** For the audit log. Any value may be a secret. */
function commandOf(c: string, m: string, change: ModuleChange): string {
  const { archive, values = {}, nodes, dropPaths = [] } = change;
  const subcommand =
    archive === undefined
      ? ["set", m, ...Object.keys(values).map((name) => shellWord(`${name}=(hidden)`))]
      : ["install", `${m}.safe`, "--name", m];
  const nodeOption = nodes === undefined ? [] : ["--nodes", shellWord(nodes.join(","))];
  const drops = dropPaths.flatMap((path) => ["--drop-path", shellWord(path)]);
  return line(c, "module", ...subcommand, ...nodeOption, ...drops);
}

async function rolloutWarnings({ cp }: ApiDeps, c: string, m: string): Promise<string[]> {
  return (await runningFleetJobs(cp))
    .filter(({ kind, subject }) => kind === "rollout" && subject === m)
    .filter(({ tasks }) => tasks.some((task) => task.clusterId === c && task.state === "waiting"))
    .map(
      ({ id }) =>
        `warning: ${id} is waiting to change ${m}; it skips ${c} if it would undo this change`,
    );
}

/** Attributes the first mistake in a module to its file or value. */
function withFields(refusal: ApiFailure): ApiFailure {
  if (refusal.code !== "badModule") return refusal;
  const [first] = parseProblems([refusal.details?.[0] ?? refusal.message], "error");
  return first === undefined ? refusal : inFields(fieldErrorsOf(first), refusal);
}

export const moduleChangeRoute = (deps: ApiDeps): Route =>
  route(moduleChangeApi.submit, {
    summary: "Changes a module's files or values, unless that undoes a change after its base.",
    change: {
      command: ({ params: { c, m }, body }) => (body.dryRun ? null : commandOf(c, m, body)),
      readState: ({ params: { c, m } }) => entryOf(deps, c, m),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c, m }, body, caller }) {
      const { archive, pieces = [], values = {}, dropPaths = [], dryRun = false, ...rest } = body;
      const last = Buffer.from(archive ?? "", "base64");
      const hasFiles = archive !== undefined || pieces.length > 0;
      const bytes = hasFiles ? await joinPieces(deps.cp, c, pieces, last) : ok(null);
      if (!bytes.ok) return bytes;
      const changed = await changeModule(deps, {
        ...rest,
        clusterId: c,
        moduleId: m,
        archive: bytes.value,
        values: new Map(Object.entries(values)),
        dropPaths,
        dryRun,
        actor: actorOf(caller),
      });
      if (!changed.ok) return err(withFields(changed.error));
      if (dryRun) return changed;
      await deps.addressChecks.request(c, m);
      const waiting = changed.value.isUnchanged ? [] : await rolloutWarnings(deps, c, m);
      return ok({
        ...changed.value,
        warnings: [...waiting, ...changed.value.warnings].slice(0, 100),
      });
    },
  });
