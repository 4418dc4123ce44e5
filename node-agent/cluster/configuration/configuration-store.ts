import { rmSync } from "node:fs";
import { join } from "node:path";
import { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";

/** The last applied configuration, with which a node starts if the control plane is unreachable. */
export class ConfigurationStore {
  readonly #path: string;
  /** A separate file, because it holds secrets and support archives include the other one. */
  readonly #backupsPath: string;

  constructor(stateDirectory: string) {
    this.#path = join(stateDirectory, "configuration.json");
    this.#backupsPath = join(stateDirectory, "backups.json");
  }

  /** Null if the file is missing or damaged. The node then waits for the control plane. */
  read(): NodeConfiguration | null {
    const found = readRecord(this.#path);
    if (found.kind !== "read") return null;
    const parsed = NodeConfiguration.safeParse(found.value);
    if (!parsed.success) return null;
    const secrets = readRecord(this.#backupsPath);
    const backups = NodeConfiguration.shape.backups.safeParse(
      secrets.kind === "read" ? secrets.value : undefined,
    ).data;
    return backups === undefined ? parsed.data : { ...parsed.data, backups };
  }

  write({ backups, ...configuration }: NodeConfiguration): void {
    if (backups === undefined) rmSync(this.#backupsPath, { force: true });
    else writeRecord(this.#backupsPath, backups);
    writeRecord(this.#path, configuration);
  }

  forget(): void {
    rmSync(this.#path, { force: true });
    rmSync(this.#backupsPath, { force: true });
  }
}
