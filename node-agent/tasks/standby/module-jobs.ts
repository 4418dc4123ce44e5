/** Keeps a module's cron jobs on the node that serves; see model/standby/cron-jobs.ts. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { JobTerms, ManifestScope } from "#model/contract/protect/standby.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { isInside } from "#model/module/directory.ts";
import { newProblem } from "#model/problems/problem.ts";
import { listText } from "#model/protect/findings.ts";
import { describeError } from "#model/shared/describe-error.ts";
import * as cron from "#model/standby/cron-jobs.ts";
import { type JobOrigins, nextOrigins } from "#model/standby/job-origins.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../platform/files/replace-file.ts";
import {
  jobDigest,
  readCrontabs,
  readText,
  SCRIPT_FOLDERS,
  SYSTEM_CRONTABS,
} from "../inspection/crontabs.ts";
import { copiedCrontabs, isCopy, ownCrontabs, rewrite } from "./crontab-files.ts";
import { PausedJobs } from "./paused-jobs.ts";
import type { PeerJobs } from "./peer-requests.ts";
import { StandbyRecords } from "./standby-record.ts";

const FINDER = join(import.meta.dirname, "cron-main.ts");
const FINDER_LIMITS = { cwd: "/", maxBuffer: 32 * 2 ** 20 };
/** The scripts that unchanged jobs call are read again this often. */
const SCRIPTS_MS = 10 * 60_000;
const NOT_SHELL =
  "runs on its node at all times, because it is no shell script: call it from /etc/cron.d";
const NOTICE = /^# Mirrorfarm copies this from .*\n/mu;

export class ModuleJobs {
  readonly paused: PausedJobs;
  readonly #moduleId: string;
  readonly #records: StandbyRecords;
  #found: { readonly stamp: string; readonly jobs: readonly cron.FoundJobs[] } | null = null;

  constructor(moduleId: string, records: StandbyRecords) {
    this.#moduleId = moduleId;
    this.#records = records;
    this.paused = new PausedJobs(moduleId, records);
  }

  /** Gives each job its condition, hold or pause. Returns what it could not do. */
  async claim(scope: ManifestScope, isPrimary: boolean): Promise<string[]> {
    const wasStandby = this.#records.read(this.#moduleId).jobOrigins?.isPrimary === false;
    // At a promotion, a new job must not wait for the search.
    if (isPrimary && wasStandby) await this.paused.update(scope, isPrimary).catch(() => undefined);
    const errors = await this.#claimNamed(scope, isPrimary).catch((error: unknown) => [
      describeError(error),
    ]);
    return [...errors, ...(await this.paused.update(scope, isPrimary))];
  }

  async #claimNamed({ replicated, ignored }: ManifestScope, isPrimary: boolean): Promise<string[]> {
    const { ofPrimary, ofStandby } = await this.#recordOrigins(isPrimary);
    const isRecorded = (job: cron.CronJob): boolean =>
      [ofPrimary, ofStandby].some((digests) => digests.includes(jobDigest(job)));
    const {
      users = [],
      programs = [],
      paths = [],
    } = this.#records.read(this.#moduleId).jobTerms ?? {};
    const found = await this.#find({ users, programs, paths: [...paths, ...replicated] });
    const errors: string[] = [];
    for (const { crontab, jobs } of found.filter((one) => !isCopy(one.crontab))) {
      const isIgnored = ignored.some((path) => isInside(crontab.path, path));
      if (jobs.length > 0 && !isIgnored && !cron.takesCondition(crontab))
        errors.push(`${crontab.path} ${NOT_SHELL}`);
      const text = isIgnored
        ? cron.withoutHolds(cron.withoutConditions(crontab.text, this.#moduleId), this.#moduleId)
        : cron.withConditions(crontab, jobs.filter(isRecorded), this.#moduleId, (job) =>
            ofStandby.includes(jobDigest(job)),
          );
      await rewrite(crontab, text).catch((error: unknown) =>
        errors.push(`${crontab.path} cannot be changed: ${describeError(error)}`),
      );
    }
    return errors;
  }

  /** Undefined until this node has set its own jobs apart. */
  async offer(): Promise<PeerJobs | undefined> {
    return this.#records.read(this.#moduleId).jobOrigins && (await this.#shared());
  }

  /** The held jobs, and the copies of unknown origin that the operator has not reviewed. */
  async problems(peerId: string): Promise<NodeProblem[]> {
    const [moduleId, list] = [this.#moduleId, this.#reviewPath];
    const held = (await ownCrontabs()).filter(({ text }) => text.includes(cron.holdOf(moduleId)));
    const listed = await readText(list);
    const copied = (await copiedCrontabs(moduleId))
      .filter((copy) => cron.jobsOf(copy).some(({ command }) => listed.includes(command)))
      .map(({ path, text }) => /this from "(.*)" on/u.exec(text)?.[1] ?? path);
    return [
      ...this.paused.problems(peerId),
      held.length > 0 &&
        newProblem(
          "cronJobHeld",
          `the held cron jobs in ${listText(held.map(({ path }) => path))} do not run, because they use the application and were written on the standby`,
          { moduleId },
        ),
      copied.length > 0 &&
        newProblem(
          "cronJobCopied",
          `release 0.5.0 copied cron jobs from ${listText(copied)} on ${peerId}, and they run on the live data even if they were the standby's own`,
          { peerId, list },
        ),
    ].filter((problem) => problem !== false);
  }

  async #shared(): Promise<PeerJobs> {
    const own = await ownCrontabs();
    const { jobOrigins, scheduledOrigins } = this.#records.read(this.#moduleId);
    const { ofPrimary = [] } = jobOrigins ?? {};
    return {
      machine: hash("sha256", readOrEmpty("/etc/machine-id")).slice(0, 16),
      jobs: own.flatMap((crontab) => cron.sharedPart(crontab, this.#moduleId) ?? []),
      holdsOwnJobs: true,
      primaryJobs: scheduledOrigins?.ofPrimary,
      bootJobs: own
        .flatMap(cron.jobsOf)
        .filter((job) => !cron.isPeriodic(job))
        .map(jobDigest)
        .filter((digest) => ofPrimary.includes(digest)),
    };
  }

  /** Returns the differences that the operator must resolve. `keep` saves a copy that was edited on this node. */
  async copy(
    peerId: string,
    offered: PeerJobs,
    keep: (edited: cron.Crontab) => Promise<void>,
  ): Promise<string[]> {
    const { machine, bootJobs = [] } = offered;
    const { jobs, refusedPaths } = await this.#accept(offered);
    await this.#records.update(this.#moduleId, { peerBootJobs: bootJobs });
    const isBootJob = (job: cron.CronJob): boolean => bootJobs.includes(jobDigest(job));
    for (const crontab of await ownCrontabs())
      await rewrite(crontab, cron.withCommonJobs(crontab, jobs, this.#moduleId, isBootJob));
    const {
      peerMachine = machine,
      commonJobs = [],
      copyDigests,
    } = this.#records.read(this.#moduleId);
    // Otherwise a replaced machine would take its jobs with it.
    if (peerMachine !== machine) await this.#adoptCopies();
    const before = peerMachine === machine ? commonJobs : [];
    const { missing, stalePaths, common } = cron.compareJobs(
      jobs,
      (await this.#shared()).jobs,
      before,
    );
    await this.#records.update(this.#moduleId, {
      peerMachine: machine,
      commonJobs: common,
      claimsJobs: true,
    });
    for (const copy of await copiedCrontabs(this.#moduleId))
      if (copyDigests?.includes(hash("sha256", copy.text)) === false) await keep(copy);
    const [kept, digests]: [string[], string[]] = [[], []];
    for (const { path, text } of missing) {
      const isScript = SCRIPT_FOLDERS.includes(dirname(path));
      const folder = isScript ? dirname(path) : SYSTEM_CRONTABS;
      const copy = `${folder}/mirrorfarm-${this.#moduleId}-${hash("sha256", path).slice(0, 8)}`;
      const notice = `# Mirrorfarm copies this from ${JSON.stringify(path)} on ${peerId}. Edit it there.\n`;
      const content = isScript ? text.replace("\n", () => `\n${notice}`) : notice + text;
      kept.push(copy);
      digests.push(hash("sha256", content));
      if (existsSync(folder) && content !== (await readText(copy)))
        replaceFile(copy, content, { mode: isScript ? 0o700 : 0o600, flush: true });
    }
    for (const { path } of await copiedCrontabs(this.#moduleId))
      if (!kept.includes(path)) await rm(path);
    await this.#records.update(this.#moduleId, { copyDigests: digests });
    return [
      ...refusedPaths.map(
        (path) =>
          `${path} on ${peerId} has a job that was written on that standby, and that runs on the live data when ${peerId} serves: remove it, or add it here too`,
      ),
      ...stalePaths.map(
        (path) => `${path} has a job that was changed or removed on ${peerId}: remove it here too`,
      ),
    ];
  }

  /** After the module's removal, the jobs run like the application: on the node that is not retired. */
  async release(): Promise<void> {
    const isRetired = existsSync(retiredPath(this.#moduleId));
    const { jobOrigins } = this.#records.read(this.#moduleId);
    await this.paused.release();
    // On the node that keeps the live data, the holds stay.
    if (jobOrigins !== undefined && (isRetired || !jobOrigins.isPrimary))
      for (const crontab of await ownCrontabs())
        await rewrite(crontab, cron.withoutHolds(crontab.text, this.#moduleId));
    await this.#records.update(this.#moduleId, {
      jobOrigins: undefined,
      peerMachine: undefined,
      commonJobs: undefined,
      peerBootJobs: undefined,
    });
    if (isRetired) return;
    await this.#adoptCopies();
    for (const crontab of await ownCrontabs())
      await rewrite(crontab, cron.withoutConditions(crontab.text, this.#moduleId));
    await this.#records.update(this.#moduleId, { claimsJobs: false });
  }

  get #reviewPath(): string {
    return join(this.#records.folder, `${this.#moduleId}.copied-jobs`);
  }

  async #recordOrigins(isPrimary: boolean): Promise<JobOrigins> {
    const before = this.#records.read(this.#moduleId).jobOrigins ?? (await this.#begin(isPrimary));
    const { peerBootJobs = [] } = this.#records.read(this.#moduleId);
    const jobs = (await ownCrontabs()).flatMap(cron.jobsOf).map((job) => ({
      digest: jobDigest(job),
      isShared:
        job.command.includes(cron.conditionOf(this.#moduleId)) ||
        peerBootJobs.includes(jobDigest(job)),
    }));
    const jobOrigins = nextOrigins(before, jobs, isPrimary);
    await this.#records.update(this.#moduleId, { jobOrigins, claimsJobs: true });
    return jobOrigins;
  }

  async #begin(isPrimary: boolean): Promise<JobOrigins> {
    const moduleId = this.#moduleId;
    const [own, copies] = [await ownCrontabs(), await copiedCrontabs(moduleId)];
    // Release 0.5.0 has united the jobs of both nodes, and did not record where they were written.
    const isUpgraded = this.#records.read(moduleId).peerMachine !== undefined;
    if (isUpgraded && copies.length > 0)
      replaceFile(this.#reviewPath, copies.map(({ text }) => text).join("\n"), {
        mode: 0o600,
        flush: true,
      });
    // A machine that has had the module before still has the jobs of that time.
    for (const crontab of isUpgraded || isPrimary ? [] : own)
      await rewrite(
        crontab,
        crontab.text.replaceAll(cron.conditionOf(moduleId), cron.holdOf(moduleId)),
      );
    const unchanged = isUpgraded
      ? own.flatMap(cron.jobsOf).filter((job) => !cron.isPeriodic(job))
      : [];
    return { isPrimary, ofPrimary: unchanged.map(jobDigest), ofStandby: [] };
  }

  /** A standby of 0.5.0 also offers its own jobs, so a primary takes no new one from it. */
  async #accept({
    jobs,
    holdsOwnJobs,
  }: PeerJobs): Promise<{ jobs: cron.SharedJobs[]; refusedPaths: string[] }> {
    const { jobOrigins, refusedJobs = [], commonJobs = [] } = this.#records.read(this.#moduleId);
    if (jobOrigins === undefined) throw new Error("this node's cron jobs could not be recorded");
    const copies = (await copiedCrontabs(this.#moduleId)).map(({ path, text }) => ({
      path,
      text: text.replace(NOTICE, ""),
    }));
    const known = [...copies, ...(await this.#shared()).jobs]
      .flatMap(cron.itemsOf)
      .concat(commonJobs);
    const refusesNew = jobOrigins.isPrimary && holdsOwnJobs !== true;
    const refused = new Set(
      jobs
        .flatMap(cron.itemsOf)
        .filter((item) => !known.includes(item) && (refusesNew || refusedJobs.includes(item))),
    );
    await this.#records.update(this.#moduleId, { refusedJobs: [...refused] });
    return {
      jobs: jobs.flatMap((one) => cron.without(one, refused)),
      refusedPaths: jobs
        .filter((one) => cron.itemsOf(one).some((item) => refused.has(item)))
        .map(({ path }) => path),
    };
  }

  async #adoptCopies(): Promise<void> {
    for (const copy of await copiedCrontabs(this.#moduleId)) {
      await rewrite(copy, copy.text.replace(NOTICE, ""));
      const name = `${basename(copy.path).replace(/^mirrorfarm-/u, "")}-${Date.now().toString(36)}`;
      await rename(copy.path, `${dirname(copy.path)}/${name}`);
    }
  }

  async #find(terms: JobTerms): Promise<readonly cron.FoundJobs[]> {
    const period = Math.floor(performance.now() / SCRIPTS_MS);
    const stamp = hash("sha256", JSON.stringify([terms, await readCrontabs(), period]));
    if (stamp === this.#found?.stamp) return this.#found.jobs;
    const args = [FINDER, JSON.stringify(terms)];
    const { error, stdout } = await runProgram(process.execPath, args, FINDER_LIMITS);
    if (error !== null) throw new Error("the node's crontabs could not be read");
    this.#found = { stamp, jobs: JSON.parse(stdout) };
    return this.#found.jobs;
  }
}

/** For the removal of the package, once its copies are retired. */
export async function releaseAllJobs(stateDirectory: string): Promise<void> {
  const records = new StandbyRecords(stateDirectory);
  for (const moduleId of await records.moduleIds())
    if (records.read(moduleId).claimsJobs) await new ModuleJobs(moduleId, records).release();
}
