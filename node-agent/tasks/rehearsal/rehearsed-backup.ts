/** Restores the backup on which a rehearsal starts the application. */
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { RehearsalRequest } from "#model/contract/protect/standby.ts";
import { removeTree } from "../../storage/restore/restore-disk.ts";
import type { BackupRepository } from "../backup/backup-repository.ts";
import { restoreToDirectory } from "../backup/fetch-files.ts";
import { nameOf, sourceAt } from "../backup/restore-source.ts";
import type { OnProgress } from "../node-runs.ts";

export type RestoredBackup = {
  readonly name: string;
  /** The place of each of the backup's directories and single files. */
  readonly places: ReadonlyMap<string, string>;
};

export class RehearsedBackup {
  readonly #folder: string;
  readonly #nodeId: string;

  constructor(stateDirectory: string, nodeId: string) {
    this.#folder = join(stateDirectory, "rehearsal-backup");
    this.#nodeId = nodeId;
  }

  async restore(
    repository: BackupRepository | null,
    at: NonNullable<RehearsalRequest["at"]>,
    onProgress: OnProgress,
  ): Promise<RestoredBackup> {
    if (repository === null)
      throw new Error("the module has no backups: see mirrorfarm backup enable --help");
    const source = await sourceAt(repository, at);
    await this.remove();
    await mkdir(this.#folder, { mode: 0o700 });
    onProgress(`Restoring: ${nameOf(source)}.`);
    await restoreToDirectory(repository, source, this.#folder, this.#nodeId);
    const places = new Map(source.backup.paths.map(({ path }) => [path, join(this.#folder, path)]));
    return { name: nameOf(source), places };
  }

  /** Never rejects. */
  async remove(): Promise<void> {
    await removeTree(this.#folder).catch(() => undefined);
  }
}
