/** `replication mode`: installs a version with another `<rfs sync>`, and applies it. */
import { earlierTemplateOf } from "#model/module-file/earlier-templates.ts";
import { withSyncMode } from "#model/module-file/module-paths.ts";
import type { SyncMode } from "#model/replication/sync-modes.ts";
import { applyChange, type ChangeOptions } from "../module/apply-change.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";

export async function changeMode(
  session: Session,
  moduleId: string,
  mode: SyncMode,
  options: ChangeOptions,
): Promise<void> {
  const view = await session.api().module(moduleId);
  if (view.configuration.mode !== "mirror")
    throw new CliError(EXIT.usage, `${moduleId} is not a mirror, so it replicates nothing`);
  await applyChange(session, view, {
    ...options,
    effect: `uses the mode ${mode}`,
    edit(source) {
      const changed = withSyncMode(source, mode);
      const template = earlierTemplateOf(source, moduleId)?.name;
      // An edited template would get no more updates, and its scripts check no database's settings.
      if (changed.ok && changed.value.files !== source && template != null) {
        throw new CliError(
          EXIT.conflict,
          `${moduleId} was created from an earlier template, which has only the mode write`,
          `update it: mirrorfarm module create ${moduleId} --template ${template} --set sync=${mode} && mirrorfarm module restart ${moduleId}`,
        );
      }
      return changed;
    },
  });
}
