/** Answers queries about a repository. If a read outlasts its query, a repeated query gets the result. */

import { setTimeout as sleep } from "node:timers/promises";
import { pathNotes } from "#model/backup/match-paths.ts";
import type { ReadAnswer } from "#model/contract/jobs/backup-lists.ts";
import {
  ARCHIVE_PIECE_BYTES,
  BACKUPS_LISTED_MAX,
  Backup,
  type ReadQuestion,
} from "#model/contract/jobs/backups.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import type { BackupRepository } from "./backup-repository.ts";
import { RepositoryLost } from "./restic-error.ts";
import { backupsUntil } from "./restore-source.ts";

/** How long a query waits for its read. It is short, because queries run one at a time. */
const WAIT_MS = 2_500;
const CACHE_MS = 120_000;
const CACHED_READS_MAX = 16;
const RUNNING_MAX = 3;

export class RepositoryReads {
  readonly #reads = new Map<string, Promise<ReadAnswer | Buffer>>();
  #running = 0;

  /**
   * `damage`: what this node has found. The repository marks it only with the next backup.
   * `present`: the paths that the module replicates.
   */
  async answer(
    request: ReadQuestion,
    repository: BackupRepository,
    damage?: string | null,
    present?: readonly string[],
  ): Promise<ReadAnswer> {
    const { readId, moduleId, from, archive, untilMs, notesOf } = request;
    const key = JSON.stringify([readId, moduleId, from, archive?.backupId, untilMs, notesOf]);
    if (!this.#reads.has(key) && this.#running < RUNNING_MAX) {
      const [oldest = ""] = this.#reads.keys();
      if (this.#reads.size >= CACHED_READS_MAX) this.#reads.delete(oldest);
      this.#reads.set(key, this.#read(key, request, repository, present));
    }
    const pending = sleep(WAIT_MS, { isPending: true }, { ref: false });
    const result = await Promise.race([this.#reads.get(key) ?? pending, pending]);
    if (!Buffer.isBuffer(result)) {
      if (damage == null || !("backups" in result)) return result;
      return {
        ...result,
        warning: sentence(`some of what is listed may not be restorable: ${damage}`),
      };
    }
    const offset = archive?.offset ?? 0;
    return { archive: result.toString("base64", offset, offset + ARCHIVE_PIECE_BYTES) };
  }

  async #read(
    key: string,
    { moduleId, archive, untilMs, notesOf, isServerClockConfirmed = false }: ReadQuestion,
    repository: BackupRepository,
    present: readonly string[] | undefined,
  ): Promise<ReadAnswer | Buffer> {
    this.#running += 1;
    try {
      if (archive !== undefined)
        return await repository.archive(await repository.find(archive.backupId));
      const catalogue = await repository.list();
      const { backups: all, otherModules, warning } = catalogue;
      if (all.length === 0 && otherModules.length > 0)
        throw new Error(
          `the repository has backups of ${otherModules.join(", ")}, but none of ${moduleId}`,
        );
      const backups = backupsUntil(catalogue, untilMs, isServerClockConfirmed);
      const saved = all.find(({ id }) => id === notesOf)?.paths.map(({ path }) => path);
      return {
        notes: saved && present && pathNotes(saved, present).map(sentence),
        warning: warning === null ? undefined : `the list may be incomplete (${warning})`,
        backups: backups
          .slice(0, BACKUPS_LISTED_MAX)
          .flatMap((one) => Backup.safeParse(one).data ?? []),
      };
    } catch (error) {
      return { error: sentence(describeError(error)), isLost: error instanceof RepositoryLost };
    } finally {
      await repository.restic.cache.trim();
      this.#running -= 1;
      setTimeout(() => this.#reads.delete(key), CACHE_MS).unref();
    }
  }
}
