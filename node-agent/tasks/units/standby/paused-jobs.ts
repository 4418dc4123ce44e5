/**
 * Pauses the scheduled jobs that were written on a standby while that node is the primary. No text
 * shows what a job touches, so this applies to each one that no package owns and that the peer lacks.
 */
import { globSync, rmSync, writeFileSync } from "node:fs";
import { mkdir, rm, rmdir } from "node:fs/promises";
import { dirname } from "node:path";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { isInside } from "#model/module/directory.ts";
import { newProblem } from "#model/problems/problem.ts";
import { listText } from "#model/protect/findings.ts";
import { areEqual } from "#model/shared/equal.ts";
import {
  type CronJob,
  isUnclaimed,
  jobText,
  pauseOf,
  primaryMarkerOf,
  withPauses,
} from "#model/units/standby/cron-jobs.ts";
import { LOCAL_UNITS } from "#model/units/standby/inventory.ts";
import { jobTexts } from "#model/units/standby/job-copy.ts";
import { nextOrigins } from "#model/units/standby/job-origins.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import {
  findPackaged,
  type JobSource,
  jobKey,
  ownJobsOf,
  readJobSources,
  serviceOf,
} from "../inspection/scheduled-jobs.ts";
import { changeCrontabs, errorTexts } from "./crontab-files.ts";
import type { PeerJobs } from "./peer-requests.ts";
import type { StandbyRecords } from "./standby-record.ts";

type Job = { readonly source: JobSource; readonly job: CronJob; readonly key: string };

export class PausedJobs {
  readonly #moduleId: string;
  readonly #records: StandbyRecords;
  /** Null while the marker stays as an earlier agent has left it. */
  #isPaused: boolean | null = null;
  #ownJobs: readonly Job[] = [];
  #packaged: { readonly among: readonly string[]; readonly paths: readonly string[] } | null = null;
  /** An earlier agent may have ended between a drop-in and the reload. */
  #needsReload: boolean | null = null;

  constructor(moduleId: string, records: StandbyRecords) {
    this.#moduleId = moduleId;
    this.#records = records;
  }

  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    try {
      this.#mark(isPaused);
    } catch {
      // The next `update` repeats it, and reports the error.
    }
  }

  async recordPeer({ primaryJobs }: PeerJobs): Promise<void> {
    if (primaryJobs) await this.#records.update(this.#moduleId, { peerPrimaryJobs: primaryJobs });
  }

  /** Returns what it could not do. */
  async update(scope: ManifestScope, isPrimary: boolean): Promise<string[]> {
    const sources = await readJobSources(scope.units);
    const jobs = await this.#findOwnJobs(sources, scope, isPrimary);
    this.#ownJobs = jobs;
    if (jobs.some(({ source }) => source.guard !== "none"))
      await this.#records.update(this.#moduleId, { pausesJobs: true });
    if (this.#records.read(this.#moduleId).pausesJobs !== true) return [];
    // The role may have changed again since this call was queued.
    if (this.#isPaused !== null || isPrimary) this.#mark(this.#isPaused ?? true);
    return await this.#pause(jobs);
  }

  problems(peerId: string): NodeProblem[] {
    const [paused, unguarded] = [true, false].map((isGuarded) => {
      const jobs = this.#ownJobs.filter(({ source }) => (source.guard !== "none") === isGuarded);
      return listText([...new Set(jobs.map(({ source }) => source.path))]);
    });
    const names = { moduleId: this.#moduleId, peerId };
    return [
      paused !== "" &&
        newProblem(
          "standbyJobPaused",
          `the jobs in ${paused} were written on the standby, so they pause while this node is the primary`,
          names,
        ),
      unguarded !== "" &&
        newProblem(
          "standbyJobUnguarded",
          `the jobs in ${unguarded} were written on the standby and cannot be paused, so they can reach the live data while this node is the primary`,
          names,
        ),
    ].filter((problem) => problem !== false);
  }

  /** Returns what it could not do. */
  async release(): Promise<string[]> {
    if (this.#records.read(this.#moduleId).pausesJobs === true) {
      this.#mark(false);
      const errors = await this.#pause([]);
      if (errors.length > 0) return errors;
    }
    await this.#records.update(this.#moduleId, {
      scheduledOrigins: undefined,
      peerPrimaryJobs: undefined,
      pausesJobs: undefined,
    });
    return [];
  }

  /** Exactly these jobs have the pause afterwards. */
  async #pause(jobs: readonly Job[]): Promise<string[]> {
    const errors = await changeCrontabs((crontab) => {
      const keys = jobs.filter(({ source }) => source.path === crontab.path).map(({ key }) => key);
      return withPauses(
        crontab,
        this.#moduleId,
        (job) => isUnclaimed(job) && keys.includes(jobKey({}, job)),
      );
    });
    await this.#pauseServices(
      jobs.flatMap(({ source: { guard, unit } }) =>
        guard === "dropIn" && unit !== undefined ? serviceOf(unit) : [],
      ),
    );
    return errorTexts(errors);
  }

  #mark(isPaused: boolean): void {
    if (this.#records.read(this.#moduleId).pausesJobs !== true) return;
    const marker = primaryMarkerOf(this.#moduleId);
    if (isPaused) writeFileSync(marker, "", { flag: "a" });
    else rmSync(marker, { force: true });
  }

  async #findOwnJobs(
    sources: readonly JobSource[],
    { ignored }: ManifestScope,
    isPrimary: boolean,
  ): Promise<Job[]> {
    const record = this.#records.read(this.#moduleId);
    const { peerPrimaryJobs, installed = [] } = record;
    const jobs = sources.flatMap((source) =>
      ownJobsOf(source).map((job) => ({ source, job, key: jobKey(source, job) })),
    );
    const before = record.scheduledOrigins ?? { isPrimary, ofPrimary: [], ofStandby: [] };
    const shared = jobTexts(record.jobs?.parts ?? []);
    // A crontab may have been missing at the last check, such as while an editor saved it.
    const paused = jobs.filter(({ job }) => job.command.includes(pauseOf(this.#moduleId)));
    const ofStandby = [...before.ofStandby, ...paused.map(({ key }) => key)];
    const scheduledOrigins = nextOrigins(
      { ...before, ofStandby },
      jobs.map(({ source, job, key }) => ({
        digest: key,
        isShared:
          peerPrimaryJobs?.includes(key) === true ||
          shared.has(jobText(job)) ||
          installed.includes(source.path),
      })),
      isPrimary,
    );
    await this.#records.update(this.#moduleId, { scheduledOrigins });
    // A standby first asks its peer, so that it does not rewrite the jobs that both nodes have.
    if (peerPrimaryJobs === undefined && !isPrimary && record.pausesJobs !== true) return [];
    const own = jobs.filter(
      ({ source, job, key }) =>
        scheduledOrigins.ofStandby.includes(key) &&
        isUnclaimed(job) &&
        !ignored.some((path) => isInside(source.path, path)) &&
        !this.#isOfOtherModule(source),
    );
    const among = [...new Set(own.map(({ source }) => source.path))];
    if (this.#packaged === null || !areEqual(among, this.#packaged.among))
      this.#packaged = { among, paths: await findPackaged(among) };
    const { paths } = this.#packaged;
    return own.filter(({ source }) => !paths.includes(source.path));
  }

  #isOfOtherModule({ unit }: JobSource): boolean {
    const claims = unit ? globSync("mirrorfarm-*.conf", { cwd: `${LOCAL_UNITS}/${unit}.d` }) : [];
    return claims.some((name) => name !== `mirrorfarm-${this.#moduleId}.conf`);
  }

  async #pauseServices(services: readonly string[]): Promise<void> {
    const name = `mirrorfarm-${this.#moduleId}.paused.conf`;
    const wanted = [...new Set(services)].map((unit) => `${LOCAL_UNITS}/${unit}.d/${name}`).sort();
    const present = globSync(`${LOCAL_UNITS}/*.d/${name}`).sort();
    if (areEqual(wanted, present) && !(this.#needsReload ?? wanted.length > 0)) return;
    this.#needsReload = true;
    for (const path of present.filter((one) => !wanted.includes(one))) {
      await rm(path);
      // It may have other drop-ins.
      await rmdir(dirname(path)).catch(() => undefined);
    }
    for (const path of wanted.filter((one) => !present.includes(one))) {
      await mkdir(dirname(path), { recursive: true, mode: 0o755 });
      const text = `[Unit]\nConditionPathExists=!${primaryMarkerOf(this.#moduleId)}\n`;
      replaceFile(path, text, { mode: 0o644, ignoresUmask: true, flush: true });
    }
    await systemctl.output(["daemon-reload"]);
    this.#needsReload = false;
  }
}
