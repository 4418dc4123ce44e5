import { join } from "node:path";
import * as z from "zod/mini";
import { shiftFacts, withoutFutureFacts } from "#model/backup/backup-status.ts";
import { CLOCK_TOLERANCE_MS, type ClockReading } from "#model/backup/timeline.ts";
import { BackupFacts, type BackupSettings } from "#model/contract/jobs/backups.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";

export type NodeClock = () => ClockReading & { readonly bootId: string; readonly uptimeMs: number };

const BackupState = z.extend(BackupFacts, {
  /** The wall-clock time of the boot changes only when that clock is set. */
  boot: z.optional(z.object({ id: z.string(), atMs: z.number() })),
  /** This node's last backup, and the number of backups that it left in the repository. */
  written: z.optional(z.object({ id: z.string(), positionMs: z.number(), count: z.number() })),
  /** Counts the partial content checks, to select the next part of the repository to read. */
  partsRead: z._default(z.number(), 0),
  /** Absent until the first check. Damage that was recorded before it has an unknown extent. */
  corruptPacks: z.optional(z.array(z.string())),
  /** Set from the discovery of damage until a read of all content finds no more. */
  needsFullRead: z.optional(z.boolean()),
});
export type BackupState = z.infer<typeof BackupState>;

export class BackupRecord {
  readonly #path: string;
  readonly #clock: NodeClock;
  readonly #onChanged: () => void;
  #state: BackupState | undefined;
  #saved: Promise<void> = Promise.resolve();

  constructor(folder: string, clock: NodeClock, onChanged: () => void) {
    this.#path = join(folder, "backup.json");
    this.#clock = clock;
    this.#onChanged = onChanged;
    const record = readRecord(this.#path);
    this.#state = BackupState.safeParse(record.kind === "read" ? record.value : null).data;
  }

  /** Shifts the stored times when the wall clock has been set, so that their ages stay correct. */
  read({ enabledAtMs }: BackupSettings): BackupState {
    const { atMs, bootId, uptimeMs } = this.#clock();
    const boot = { id: bootId, atMs: atMs - uptimeMs };
    const state = this.#state;
    if (state?.enabledAtMs !== enabledAtMs)
      return { enabledAtMs, last: null, attempt: null, verification: null, partsRead: 0, boot };
    const stepMs = state.boot?.id === bootId ? boot.atMs - state.boot.atMs : null;
    if (stepMs !== null && Math.abs(stepMs) <= CLOCK_TOLERANCE_MS) return state;
    const facts = stepMs === null ? withoutFutureFacts(state, atMs) : shiftFacts(state, stepMs);
    this.#state = { ...state, ...facts, boot };
    return this.#state;
  }

  async update(settings: BackupSettings, change: Partial<BackupState>): Promise<void> {
    this.#state = { ...this.read(settings), ...change };
    this.#onChanged();
    // Write errors are ignored here, because a failed state disk is reported elsewhere.
    this.#saved = this.#saved
      .then(() => writeRecordAsync(this.#path, this.#state))
      .catch(() => undefined);
    await this.#saved;
  }
}
