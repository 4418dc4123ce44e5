import { failure } from "#model/contract/errors.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { err, ok } from "#model/shared/result.ts";
import { publicArchive } from "../../operations/configuration/redacted-module.ts";
import { pieceFrom } from "../../state/uploads/archive-pieces.ts";
import { historyOf } from "../../state/versions/version-history.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { mayCall, type Route, route } from "../http/route.ts";

/**
 * A separate route, because an older control plane would ignore a version parameter of
 * `/configuration` and return the wrong version.
 */
export const versionDownloadRoute = (deps: ApiDeps): Route =>
  route(moduleApi.downloadVersion, {
    summary: "Downloads all or part of one version's .safe file; by default the active version's.",
    responseHeaders: { "content-disposition": "attachment" },
    async handle({ params: { c, m }, query, caller }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const { cluster, module: active } = found.value;
      const { pending, earlier } = historyOf(cluster, active);
      const stored = [...(pending ? [pending] : []), active, ...earlier];
      const requested = stored.find(({ version }) => version === (query.version ?? active.version));
      if (requested === undefined) {
        const numbers = stored.map(({ version }) => version).join(", ");
        return err(failure("notFound", `${m} has no version ${query.version}`, `use ${numbers}`));
      }
      const bytes = await publicArchive(deps.cp, requested.sha256, mayCall(caller, "admin", c));
      if (bytes === null)
        return err(failure("internal", "the module archive is missing from the store"));
      return ok(pieceFrom(bytes, query.from));
    },
  });
