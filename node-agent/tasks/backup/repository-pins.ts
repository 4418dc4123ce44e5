/** The id of the repository that this node first found at a schedule's URL. */
import { join } from "node:path";
import * as z from "zod/mini";
import type { BackupSettings } from "#model/contract/jobs/backups.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";

/** Bounds the list, which also grows with each failed `backup enable`. */
const PINS_MAX = 64;
const Pins = z.array(z.tuple([z.string(), z.string()]));

const keyOf = ({ enabledAtMs, repository }: BackupSettings): string =>
  `${enabledAtMs} ${repository.url}`;

export class RepositoryPins {
  readonly #path: string;
  readonly #ids: Map<string, string>;
  #saved: Promise<void> = Promise.resolve();

  constructor(folder: string) {
    this.#path = join(folder, "backup-repositories.json");
    const record = readRecord(this.#path);
    this.#ids = new Map(Pins.safeParse(record.kind === "read" ? record.value : null).data);
  }

  get(settings: BackupSettings): string | undefined {
    return this.#ids.get(keyOf(settings));
  }

  /** Returns the pinned id, which is `id` at the first call. */
  async pin(settings: BackupSettings, id: string): Promise<string> {
    const pinned = this.#ids.get(keyOf(settings));
    if (pinned !== undefined) return pinned;
    this.#ids.set(keyOf(settings), id);
    // Write errors are ignored here, because a failed state disk is reported elsewhere.
    this.#saved = this.#saved
      .then(() => writeRecordAsync(this.#path, [...this.#ids].slice(-PINS_MAX)))
      .catch(() => undefined);
    await this.#saved;
    return id;
  }
}
