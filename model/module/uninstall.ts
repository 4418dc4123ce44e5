/** What the CLI and the console do and report before they uninstall a module. */
import type { ModuleView } from "../contract/status/snapshot.ts";

/** The uninstall proceeds after this time, because a module must stay removable. */
export const SECONDARY_STOP_MS_MAX = 30_000;

/** It must stop first, because it would take over if the primary received the removal before it. */
export const runningSecondary = ({ nodes }: ModuleView): string | undefined =>
  nodes.find(({ silent, report }) => !silent && report?.state === "SECOND")?.nodeId;

/** An application can trip over that folder once no mount hides it: MariaDB takes it for a database. */
export function asideWarnings(
  { id, nodes }: Pick<ModuleView, "id" | "nodes">,
  isConfirmed: boolean,
): string[] {
  const remedy = isConfirmed
    ? "Delete them on that node when you no longer need them"
    : `To remove them first, run: mirrorfarm replication aside purge ${id}`;
  return nodes
    .filter(({ report }) => (report?.aside?.count ?? 0) > 0)
    .map(
      ({ nodeId, report }) =>
        `${nodeId} keeps its set-aside files in ${report?.aside?.newest[0]?.folder.replace(/\/[^/]+$/, "") ?? "its state directory"}, and possibly in .mirrorfarm-aside inside the application's directory. ${remedy}`,
    );
}
