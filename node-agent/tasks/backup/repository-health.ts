/** Checks and repairs a repository during one task, so that a new backup can be restored. */
import type { BackupSettings } from "#model/contract/jobs/backups.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { utcText } from "#model/shared/utc-text.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import type { BackupRecord, BackupState, NodeClock } from "./backup-record.ts";
import type { Catalogue, SavedFiles } from "./backup-repository.ts";
import {
  type CheckScope,
  type Damage,
  findDamage,
  findDamagedBackups,
  isReadable,
  repairIndex,
  storedBytes,
} from "./repository-check.ts";
import type { Restic } from "./restic.ts";
import { DAMAGED, hasCause } from "./restic-error.ts";

/** Repair rounds: a damaged index hides missing packs (data files), which hide corrupt ones. */
const REPAIRS_MAX = 3;
const REMEDY = "Repair it as the backup guide describes, or enable backups to a new repository";

type Options = {
  readonly restic: Restic;
  readonly settings: BackupSettings;
  readonly catalogue: Catalogue;
  readonly record: BackupRecord;
  readonly clock: NodeClock;
  onDamage(text: string): void;
};

/**
 * Compares the catalogue with this node's last backup. Backups may only disappear when a node with
 * a later backup expires them, or when the operator of an append-only target does.
 */
function missingBackups(
  { backups }: Catalogue,
  { written }: BackupState,
  isAppendOnly: boolean,
): string | null {
  const [newest] = backups;
  if (written === undefined) return null;
  if (newest?.id === written.id) {
    const count = written.count - backups.length;
    return count > 0 && !isAppendOnly ? `${count} of ${written.count} backups are missing` : null;
  }
  const isSuperseded =
    newest !== undefined && (newest.positionMs ?? Infinity) >= written.positionMs;
  return isSuperseded ? null : `backup ${written.id} is missing`;
}

export class RepositoryHealth {
  readonly #options: Options;
  /** The result of the latest check. */
  #damage: Damage | null = null;
  /** The first damage that this task found and that no earlier task has repaired. */
  #newDamage: string | null = null;
  #repairError = "";
  #lostBackupsText: string | null;
  /** The ids of the backups and archived logs that lack data. */
  damagedIds: readonly string[];

  constructor(options: Options) {
    const { catalogue, record, settings } = options;
    this.#options = options;
    this.#lostBackupsText =
      catalogue.warning ?? missingBackups(catalogue, record.read(settings), settings.isAppendOnly);
    this.damagedIds = [...catalogue.backups, ...catalogue.logs.all].flatMap(({ id, isDamaged }) =>
      isDamaged ? id : [],
    );
  }

  get allowsExpiry(): boolean {
    return (
      this.#options.restic.cache.isFresh && (this.#lostBackupsText ?? this.#newDamage) === null
    );
  }

  /** Resolves with a snapshot that can be restored. It calls `save` again after a repair. */
  async saveRestorable(
    save: (readsAllFiles: boolean) => Promise<SavedFiles>,
    nextCheckScope: () => Promise<CheckScope>,
  ): Promise<SavedFiles> {
    // restic 0.14 gives no reason when it cannot read the previous snapshot.
    let saved = await save(false).catch((error: unknown) => {
      if (hasCause(error, "damaged") || hasCause(error, "other")) return error;
      throw error;
    });
    await this.checkAndRepair(await nextCheckScope());
    if (saved instanceof Error) {
      const finding = this.#newDamage ?? this.#damage?.text;
      if (finding === undefined) throw saved;
      await this.#report(finding);
    }
    if (saved instanceof Error || (this.#newDamage !== null && !this.#damage?.affectsNewBackups)) {
      saved = await save(true);
      this.damagedIds = [];
      await this.#check("none");
    }
    if (this.#damage !== null) {
      const { restic } = this.#options;
      const isIntact = this.#damage.affectsNewBackups
        ? await isReadable(restic, saved.id)
        : (await storedBytes(restic, [saved.id])) !== null;
      if (!isIntact) throw new Error(this.#unrepairedText(this.#damage));
    }
    await this.findLostBackups();
    return saved;
  }

  async checkAndRepair(scope: CheckScope): Promise<void> {
    const { record, settings } = this.#options;
    const { verification, corruptPacks, partsRead } = record.read(settings);
    const readsAll = scope === "1/1" || (verification?.error != null && corruptPacks === undefined);
    let damage = await this.#check(readsAll ? "all" : scope);
    if (scope !== "none") await record.update(settings, { partsRead: partsRead + 1 });
    if (damage?.affectsNewBackups) await this.#report(damage.text);
    for (let round = 0; round < REPAIRS_MAX; round += 1) {
      const previousDamage = damage;
      const isFullReadDue =
        record.read(settings).needsFullRead && !previousDamage?.affectsNewBackups;
      const isRepaired = previousDamage?.needsNewIndex === true && (await this.#repair());
      if (!isRepaired && !isFullReadDue) return;
      // A target that has damaged one file may have damaged others.
      damage = await this.#check("all");
      if (damage?.affectsNewBackups) await this.#report(damage.text);
      else if (damage === null && previousDamage !== null) await this.#report(previousDamage.text);
      if (isRepaired && damage?.text === previousDamage?.text) return;
    }
  }

  async #repair(): Promise<boolean> {
    const { restic, record, settings } = this.#options;
    if (settings.isAppendOnly) return false;
    await record.update(settings, { needsFullRead: true });
    try {
      await repairIndex(restic, record.read(settings).corruptPacks ?? []);
      return true;
    } catch (error) {
      this.#repairError = `. The repair failed: ${describeError(error)}`;
      return false;
    }
  }

  async findLostBackups(): Promise<void> {
    const { restic, catalogue, record, settings } = this.#options;
    if (this.#damage === null) {
      this.damagedIds = [];
      return;
    }
    const others = catalogue.backups.filter(({ id }) => !this.damagedIds.includes(id));
    // After a repair, skip the snapshots of the module archive: the new backup uploads it again.
    const ids = await findDamagedBackups(restic, others, ({ filesId, completionId }) =>
      this.#newDamage === null ? [filesId, completionId] : [filesId],
    );
    const logs = catalogue.logs.all.filter(({ id }) => !this.damagedIds.includes(id));
    ids.push(...(await findDamagedBackups(restic, logs, ({ snapshotId }) => [snapshotId])));
    const names = ids.map((id) => {
      const log = logs.find((one) => one.id === id);
      return log === undefined ? id : `the archive from ${utcText(log.fromMs)}`;
    });
    const loss = `these backups have lost data: ${names.join(", ")}`;
    // A node that takes no backups cannot mark them, and must not report them forever.
    const isReported =
      record.read(settings).verification?.error === sentence(`${DAMAGED} (${loss})`);
    if (ids.length > 0 && !isReported) this.#lostBackupsText ??= loss;
    this.damagedIds = [...this.damagedIds, ...ids];
  }

  /** Reads all content, and changes nothing in the repository. */
  async verify(): Promise<void> {
    const { record, settings, clock } = this.#options;
    const finding = (await this.#check("all"))?.text ?? this.#lostBackupsText;
    const error = finding === null ? null : sentence(`${DAMAGED} (${finding})`);
    const { atMs } = clock();
    const damagedBackups = error === null ? 0 : this.damagedIds.length;
    await record.update(settings, {
      verification: { atMs, error },
      check: { atMs, damagedBackups },
    });
    if (error !== null) throw new Error(error);
  }

  /** The results to record at the end of the task. */
  conclude(): Pick<BackupState, "verification" | "check"> {
    const { record, settings, clock, onDamage } = this.#options;
    const { verification } = record.read(settings);
    const check = { atMs: clock().atMs, damagedBackups: this.damagedIds.length };
    const error = this.#damage?.affectsNewBackups
      ? this.#unrepairedText(this.#damage)
      : this.#lostBackupsText && sentence(`${DAMAGED} (${this.#lostBackupsText})`);
    if (error !== null) {
      if (error !== verification?.error) onDamage(error);
      return { check, verification: { atMs: check.atMs, error } };
    }
    const warning =
      this.#newDamage === null
        ? undefined
        : sentence(`damage to the repository was repaired (${this.#newDamage})`);
    return {
      check: { ...check, warning },
      verification: verification?.error === null ? verification : null,
    };
  }

  #unrepairedText({ text }: Damage): string {
    return sentence(`${DAMAGED} (${text}). ${REMEDY}${this.#repairError}`);
  }

  async #check(scope: CheckScope): Promise<Damage | null> {
    const { restic, record, settings } = this.#options;
    const state = record.read(settings);
    const { damage, corruptPacks } = await findDamage(restic, scope, state.corruptPacks ?? []);
    const needsFullRead = damage?.affectsNewBackups || (scope !== "all" && state.needsFullRead);
    this.#damage = damage;
    await record.update(settings, { corruptPacks, needsFullRead });
    return damage;
  }

  /** Reports damage before the repair, which can take hours. */
  async #report(finding: string): Promise<void> {
    const { record, settings, clock, onDamage } = this.#options;
    this.#newDamage ??= finding;
    if (record.read(settings).verification?.error != null) return;
    const error = sentence(`${DAMAGED} (${finding})`);
    onDamage(error);
    await record.update(settings, { verification: { atMs: clock().atMs, error } });
  }
}
