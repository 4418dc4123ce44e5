import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import { CliError, EXIT } from "../shared/exit.ts";

/**
 * Refuses a rebuild on nodes that lack the backup in their own directories. After the installation,
 * only the module's nodes are asked, and a repetition would take an older backup.
 */
export function requireHolder(
  { id, nodes: holders }: Pick<ListedBackup, "id" | "nodes">,
  targets: readonly string[] = holders,
  unanswered: readonly string[] = [],
): void {
  if (targets.some((node) => holders.includes(node) || unanswered.includes(node))) return;
  throw new CliError(
    EXIT.failed,
    `backup ${id} is on ${holders.join(" and ")}, but not on ${targets.join(" or ")}`,
    `copy that repository to a new directory on ${targets[0]} and name it with --from, or choose an older backup with --id`,
  );
}
