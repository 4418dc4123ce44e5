/** What a node remembers of a module's manifest. It may precede the module's installation. */

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { JobTerms } from "#model/contract/protect/standby.ts";
import { areEqual } from "#model/shared/equal.ts";
import { JobOrigins } from "#model/standby/job-origins.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";

const StandbyRecord = z.object({
  /** The files and links that a sync has created. Only these may be removed. */
  installed: z.optional(z.array(z.string())),
  trees: z.optional(z.array(z.string())),
  jobTerms: z.optional(JobTerms),
  /** Some cron jobs may have the module's condition. */
  claimsJobs: z.optional(z.boolean()),
  /** Since 0.6.0, while the module is on this node. */
  jobOrigins: z.optional(JobOrigins),
  /** The same for all scheduled jobs, by their keys. */
  scheduledOrigins: z.optional(JobOrigins),
  /** The peer's last `primaryJobs`. */
  peerPrimaryJobs: z.optional(z.array(z.string())),
  /** Some jobs may have the module's pause. */
  pausesJobs: z.optional(z.boolean()),
  /** The new jobs that a standby of 0.5.0 has offered, which may be its own. */
  refusedJobs: z.optional(z.array(z.string())),
  /** The peer's last `bootJobs`. */
  peerBootJobs: z.optional(z.array(z.string())),
  /** The cron jobs that both nodes have had in their own crontabs. */
  commonJobs: z.optional(z.array(z.string())),
  /** Of the crontabs that were last copied from the peer. */
  copyDigests: z.optional(z.array(z.string())),
  /** The machine from which the copied cron jobs come. */
  peerMachine: z.optional(z.string()),
});
export type StandbyRecord = z.infer<typeof StandbyRecord>;

export class StandbyRecords {
  readonly folder: string;
  readonly #records = new Map<string, StandbyRecord>();
  #writing: Promise<unknown> = Promise.resolve();

  constructor(stateDirectory: string) {
    this.folder = join(stateDirectory, "standby");
  }

  async moduleIds(): Promise<string[]> {
    const names = await readdir(this.folder).catch(() => []);
    return names.flatMap((name) => /^(.*)\.json$/u.exec(name)?.[1] ?? []);
  }

  read(moduleId: string): StandbyRecord {
    const known = this.#records.get(moduleId);
    if (known !== undefined) return known;
    const stored = readRecord(this.#pathOf(moduleId));
    const record = StandbyRecord.safeParse(stored.kind === "read" ? stored.value : null).data ?? {};
    this.#records.set(moduleId, record);
    return record;
  }

  update(moduleId: string, change: StandbyRecord): Promise<void> {
    const written = this.#writing.then(async () => {
      const record = { ...this.read(moduleId), ...change };
      if (areEqual(record, this.read(moduleId))) return;
      await mkdir(this.folder, { recursive: true, mode: 0o700 });
      await writeRecordAsync(this.#pathOf(moduleId), record);
      this.#records.set(moduleId, record);
    });
    this.#writing = written.catch(() => undefined);
    return written;
  }

  #pathOf(moduleId: string): string {
    return join(this.folder, `${moduleId}.json`);
  }
}
