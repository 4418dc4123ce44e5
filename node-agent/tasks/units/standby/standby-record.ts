/** What a node remembers of a module's manifest. It may precede the module's installation. */

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { JobTerms } from "#model/contract/protect/standby.ts";
import { areEqual } from "#model/shared/equal.ts";
import { loginState } from "#model/units/standby/compare-accounts.ts";
import { JobCopy } from "#model/units/standby/job-copy.ts";
import { JobOrigins } from "#model/units/standby/job-origins.ts";
import type { ManifestAccount } from "#model/units/standby/manifest.ts";
import { readRecord, writeRecordAsync } from "../../../platform/atomic-file.ts";

const StandbyRecord = z.object({
  /** The paths whose version here is one that the serving node has had. Only these become obsolete. */
  installed: z.optional(z.array(z.string())),
  /** Since 0.6.0, like all fields up to `pausesJobs`. */
  obsolete: z.optional(z.array(z.string())),
  hasServed: z.optional(z.boolean()),
  logins: z.optional(z.record(z.string(), z.string())),
  /** `isWritten`: all crontabs but the `failed` have the copy, so that a missing job was deleted by a user. */
  jobs: z.optional(
    z.extend(JobCopy, {
      isPrimary: z.boolean(),
      isWritten: z.boolean(),
      failed: z.optional(z.array(z.string())),
      /** The node and machine that had `base`. */
      basePeer: z.optional(z.string()),
    }),
  ),
  scheduledOrigins: z.optional(JobOrigins),
  /** The peer's last `primaryJobs`. */
  peerPrimaryJobs: z.optional(z.array(z.string())),
  /** Some jobs may have the module's pause. */
  pausesJobs: z.optional(z.boolean()),
  /** The last comparison found that the application differs. Since 0.7.0. */
  isOutdated: z.optional(z.boolean()),
  trees: z.optional(z.array(z.string())),
  jobTerms: z.optional(JobTerms),
  /** Some cron jobs may be commented out, or have the module's condition. */
  claimsJobs: z.optional(z.boolean()),
  /** Of 0.5.0: the cron jobs that both nodes have had in their own crontabs. */
  commonJobs: z.optional(z.array(z.string())),
  /** Of 0.5.0: the machine from which the copied cron jobs come. */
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

  /** Records that both nodes have these login users, and no others. The `open` ones keep their record. */
  agreeOnLogins(
    moduleId: string,
    accounts: readonly ManifestAccount[],
    open: readonly string[],
  ): Promise<void> {
    const users = accounts.filter(
      ({ kind, isLogin, name }) => kind === "uid" && isLogin && !open.includes(name),
    );
    const known = Object.entries(this.read(moduleId).logins ?? {}).filter(([name]) =>
      open.includes(name),
    );
    const logins = Object.fromEntries([
      ...known,
      ...users.map((one) => [one.name, loginState(one)]),
    ]);
    return this.update(moduleId, { logins });
  }

  #pathOf(moduleId: string): string {
    return join(this.folder, `${moduleId}.json`);
  }
}
