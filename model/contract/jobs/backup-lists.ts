/** Results of reading a repository. Kept apart so that the vote function does not load them. */
import * as z from "zod/mini";
import { Id, NodeName, Sentence } from "../common.ts";
import { BACKUPS_LISTED_MAX, Backup } from "./backups.ts";

export const ReadAnswer = z.object({
  isPending: z.optional(z.boolean()),
  error: z.optional(Sentence),
  /** The repository is missing, empty or was replaced. */
  isLost: z.optional(z.boolean()),
  warning: z.optional(Sentence),
  backups: z.optional(z.array(Backup).check(z.maxLength(BACKUPS_LISTED_MAX))),
  archive: z.optional(z.string()),
  notes: z.optional(z.array(Sentence)),
});
export type ReadAnswer = z.infer<typeof ReadAnswer>;

export const BackupList = z.object({
  readId: Id,
  /** The nodes are still reading the repository: repeat the request with `readId`. */
  isPending: z.boolean(),
  /** Newest first. `nodes` can read the backup: only one, if the directory is not shared. */
  backups: z.array(z.extend(Backup, { nodes: z.array(NodeName) })),
  /** Base64. */
  archive: z.optional(z.string()),
  /** For `notesOf`: sentences about paths that only the backup or only the module has. */
  notes: z.optional(z.array(z.string())),
  warnings: z.array(z.string()),
  /** The nodes that have not answered, and so may have further backups. */
  unanswered: z.optional(z.array(NodeName)),
  /** A node that has lost its repository, which may have held newer backups than these. */
  lostOn: z.optional(NodeName),
});
export type BackupList = z.infer<typeof BackupList>;
export type ListedBackup = BackupList["backups"][number];
