import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import { CliError, EXIT } from "../shared/exit.ts";

/**
 * Refuses a rebuild on nodes that lack the backup in their own directories. After the installation,
 * only the module's nodes are asked, and a repetition would take an older backup.
 */
export function requireHolder(
  { id, nodes: holders }: Pick<ListedBackup, "id" | "nodes">,
  targets: readonly string[] = holders,
  warnings: readonly string[] = [],
): void {
  // A node that has not answered may have it.
  const mayHave = (node: string): boolean =>
    holders.includes(node) || warnings.some((text) => text.startsWith(`${node} `));
  if (targets.some(mayHave)) return;
  throw new CliError(
    EXIT.failed,
    `backup ${id} is on ${holders.join(" and ")}, but not on ${targets.join(" or ")}`,
    `copy that repository to a new directory on ${targets[0]} and name it with --from, or choose an older backup with --id`,
  );
}
