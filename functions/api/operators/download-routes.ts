import { failure } from "#model/contract/errors.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { err, ok } from "#model/shared/result.ts";
import { publicArchive } from "../../operations/configuration/redacted-module.ts";
import { pieceFrom } from "../../state/uploads/archive-pieces.ts";
import { historyOf } from "../../state/versions/version-history.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { mayCall, type Route, route } from "../http/route.ts";

export const downloadRoutes = (deps: ApiDeps): readonly Route[] => [
  downloadRoute(deps, moduleApi.download, "newest"),
  downloadRoute(deps, moduleApi.downloadActive, "active"),
];

const downloadRoute = (
  deps: ApiDeps,
  declaration: typeof moduleApi.download | typeof moduleApi.downloadActive,
  byDefault: "newest" | "active",
): Route =>
  route(declaration, {
    summary: `Downloads all or part of one version's .safe file; by default the ${byDefault} version's.`,
    responseHeaders: { "content-disposition": "attachment" },
    async handle({ params: { c, m }, query, caller }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const { cluster, module: active } = found.value;
      const { pending, earlier } = historyOf(cluster, active);
      const stored = [...(pending ? [pending] : []), active, ...earlier];
      const wanted = query.version ?? ((byDefault === "newest" && pending) || active).version;
      const requested = stored.find(({ version }) => version === wanted);
      if (requested === undefined) {
        const numbers = stored.map(({ version }) => version).join(", ");
        return err(failure("notFound", `${m} has no version ${wanted}`, `use ${numbers}`));
      }
      const bytes = await publicArchive(deps.cp, requested.sha256, mayCall(caller, "admin", c));
      if (bytes === null)
        return err(failure("internal", "the module archive is missing from the store"));
      return ok(pieceFrom(bytes, query.from));
    },
  });
