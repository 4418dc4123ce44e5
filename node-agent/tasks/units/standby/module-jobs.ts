/** Keeps a module's cron jobs on the node that serves; see model/units/standby/job-copy.ts. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { isInside } from "#model/module/directory.ts";
import { newProblem } from "#model/problems/problem.ts";
import { listText } from "#model/protect/findings.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { areEqual } from "#model/shared/equal.ts";
import { retiredPath } from "#model/states/retirement.ts";
import * as cron from "#model/units/standby/cron-jobs.ts";
import * as copy from "#model/units/standby/job-copy.ts";
import { permitPath } from "../../../modules/processes/unit-list.ts";
import { runProgram } from "../../../platform/exec-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { hourStamp } from "../../system/stamps.ts";
import { jobDigest, readCrontabs, readUnchangeableCrontabs } from "../inspection/crontabs.ts";
import { jobKey, ownJobsOf } from "../inspection/scheduled-jobs.ts";
import {
  type CrontabError,
  changeCrontabs,
  crontabStamp,
  errorTexts,
  timerStamp,
} from "./crontab-files.ts";
import { CRON_PROGRAM, installJobGuard, removeJobGuard } from "./job-guard.ts";
import { PausedJobs } from "./paused-jobs.ts";
import type { PeerJobs } from "./peer-requests.ts";
import { ReplacedFiles } from "./replaced-files.ts";
import { type StandbyRecord, StandbyRecords } from "./standby-record.ts";

const FINDER_LIMITS = { cwd: "/", maxBuffer: 32 * 2 ** 20 };
const RETRY_MS = 60_000;
const NOTICE = /^# Mirrorfarm copies this from (".*") on .*\n/mu;

type Jobs = NonNullable<StandbyRecord["jobs"]>;

/** Its methods that change something must not overlap. */
export class ModuleJobs {
  readonly paused: PausedJobs;
  readonly #moduleId: string;
  readonly #records: StandbyRecords;
  readonly #machine = hash("sha256", readOrEmpty("/etc/machine-id")).slice(0, 16);
  #last = { stamp: "", errors: [] as string[], heldPaths: [] as string[] };
  /** The files and digests of the cron jobs that are not the application's. */
  #nodeJobs: [string, string][] | undefined;

  constructor(moduleId: string, records: StandbyRecords) {
    this.#moduleId = moduleId;
    this.#records = records;
    this.paused = new PausedJobs(moduleId, records);
  }

  get isLive(): boolean {
    return existsSync(permitPath(this.#moduleId));
  }

  /** Updates the copy, the holds and the pauses if anything has changed. Returns what it could not do. */
  async claim(scope: ManifestScope, isPrimary: boolean): Promise<string[]> {
    const { jobs, jobTerms, peerPrimaryJobs } = this.#records.read(this.#moduleId);
    const retry = this.#last.errors.length > 0 && Math.floor(performance.now() / RETRY_MS);
    const inputs = [
      scope,
      isPrimary,
      this.isLive,
      jobs,
      jobTerms,
      peerPrimaryJobs,
      hourStamp(),
      retry,
    ];
    const stamp = JSON.stringify([inputs, crontabStamp(), await timerStamp()]);
    if (stamp === this.#last.stamp) return this.#last.errors;
    const errors: string[] = [];
    const attempt = async (work: Promise<string[]>): Promise<void> => {
      errors.push(...(await work.catch((error: unknown) => [describeError(error)])));
    };
    if (jobs === undefined) await this.#begin(isPrimary);
    // Neither a promotion nor a stop must wait for the search.
    await attempt(this.paused.update(scope, isPrimary));
    await attempt(
      this.switchLines(isPrimary && this.isLive && this.#jobs.isWritten).then(errorTexts),
    );
    await attempt(this.#claimNamed(scope, isPrimary));
    await attempt(this.paused.update(scope, isPrimary));
    const crontabs = [...(await readCrontabs()), ...(await readUnchangeableCrontabs())];
    const shared = copy.jobTexts(this.#jobs.parts);
    this.#nodeJobs = crontabs.flatMap((crontab) =>
      ownJobsOf({ ...crontab, guard: "none" })
        .filter(
          (job) =>
            cron.isUnclaimed(job) &&
            !job.command.includes("mirrorfarm-") &&
            !shared.has(cron.jobText(job)),
        )
        .map((job): [string, string] => [crontab.path, jobDigest(job)]),
    );
    const held = crontabs.filter(({ text }) => text.includes(cron.holdOf(this.#moduleId)));
    this.#last = { stamp, errors: [...new Set(errors)], heldPaths: held.map(({ path }) => path) };
    return this.#last.errors;
  }

  /** Comments the application's lines out or in, and changes nothing else. */
  switchLines(isLive: boolean): Promise<CrontabError[]> {
    const known = copy.jobTexts(this.#records.read(this.#moduleId).jobs?.parts ?? []);
    return changeCrontabs((crontab) => {
      const divided = copy.divide(
        crontab,
        this.#moduleId,
        (job) => cron.isUnclaimed(job) && known.has(cron.jobText(job)),
      );
      return divided.isShared.size === 0
        ? crontab.text
        : copy.withParts(divided, copy.partOf(divided), this.#moduleId, isLive);
    });
  }

  /** Undefined until this node has set its own jobs apart. */
  offer(): (PeerJobs & { jobs: [] }) | undefined {
    if (this.#nodeJobs === undefined) return undefined;
    const { parts, base } = this.#jobs;
    return {
      ...{ machine: this.#machine, copy: { parts, base }, nodeJobs: this.#nodeJobs },
      // A node of 0.6.0 requires this list, and ignores it.
      jobs: [],
      primaryJobs: this.#records.read(this.#moduleId).scheduledOrigins?.ofPrimary,
    };
  }

  /** The files of the peer's own cron jobs that this node lacks. */
  lacking({ nodeJobs }: PeerJobs): string[] {
    const own = new Set(this.#nodeJobs?.map(([, digest]) => digest));
    return [...new Set(nodeJobs.filter(([, digest]) => !own.has(digest)).map(([path]) => path))];
  }

  /** The next `claim` writes the new copy. Returns the differences that the operator must resolve. */
  async receive(peerId: string, offered: PeerJobs): Promise<string[]> {
    const jobs = this.#jobs;
    // A new machine may serve before it has received the copy, and has then deleted no job.
    const peer = `${peerId} ${offered.machine}`;
    const isNewPeer = !jobs.isPrimary && (jobs.basePeer ?? peer) !== peer;
    const { unsent, parts, base } = copy.nextCopy(
      isNewPeer ? { parts: jobs.parts } : jobs,
      offered.copy,
      jobs.isPrimary,
    );
    const lost = copy.jobTexts(unsent);
    const errors =
      lost.size === 0
        ? []
        : await changeCrontabs((crontab) => {
            const divided = copy.divide(crontab, this.#moduleId, () => false);
            const held = cron
              .jobsOf(divided.crontab)
              .filter((job) => divided.isShared.has(job.line) && lost.has(cron.jobText(job)));
            if (held.length === 0) return crontab.text;
            const rest = copy.withParts(divided, [], this.#moduleId, false);
            const text = unsent
              .flatMap((part) => (part.path === crontab.path ? part.text : []))
              .join("");
            return (
              rest +
              cron.withHolds(
                { ...crontab, text },
                cron.jobsOf({ ...crontab, text }),
                this.#moduleId,
              )
            );
          });
    // Only the comment marks identify the old lines afterwards.
    if (!areEqual(parts, jobs.parts)) errors.push(...(await this.switchLines(false)));
    // A crontab that cannot be changed keeps its old copy, which identifies its lines.
    const failed = errors.map(({ path }) => path);
    const merged = (
      next: readonly copy.SharedJobs[] = [],
      old: readonly copy.SharedJobs[] = [],
    ) => [
      ...next.filter(({ path }) => !failed.includes(path)),
      ...old.filter(({ path }) => failed.includes(path)),
    ];
    if (errors.length === 0 || !jobs.isPrimary)
      await this.#update({
        parts: merged(parts, jobs.parts),
        base: base && merged(base, jobs.base),
        isWritten: jobs.isWritten && areEqual(merged(parts, jobs.parts), jobs.parts),
        ...(areEqual(base, offered.copy.parts) && { basePeer: peer }),
      });
    return errorTexts(errors);
  }

  /** The held jobs, and the copies of unknown origin that the operator has not reviewed. */
  problems(peerId: string): NodeProblem[] {
    const [moduleId, list, { heldPaths }] = [this.#moduleId, this.#reviewPath, this.#last];
    const copied = existsSync(list)
      ? readOrEmpty(list).match(/(?<=this from ").*(?=" on)/gu)
      : null;
    return [
      ...this.paused.problems(peerId),
      heldPaths.length > 0 &&
        newProblem(
          "cronJobHeld",
          `the held cron jobs in ${listText(heldPaths)} do not run, because they use the application and the primary lacks them`,
          { moduleId },
        ),
      copied !== null &&
        newProblem(
          "cronJobCopied",
          `release 0.5.0 copied cron jobs from ${listText(copied)} on ${peerId}, and they run on the live data even if they were the standby's own`,
          { list },
        ),
    ].filter((problem) => problem !== false);
  }

  /** After the module's removal, the jobs run like the application: on the node that is not retired. */
  async release(): Promise<void> {
    const moduleId = this.#moduleId;
    const isRetired = existsSync(retiredPath(moduleId));
    const { jobs, peerMachine } = this.#records.read(moduleId);
    if (peerMachine !== undefined) await this.#begin(!isRetired);
    await removeJobGuard(moduleId);
    const errors = await this.paused.release();
    const { isWritten = true, failed = [] } = this.#records.read(moduleId).jobs ?? {};
    if (!isWritten || failed.length > 0)
      errors.push(...(await this.#write(false, () => false)).errors);
    errors.push(...errorTexts(await this.switchLines(!isRetired)));
    // On the node that keeps the live data, the holds stay.
    if (jobs !== undefined && (isRetired || !jobs.isPrimary))
      errors.push(
        ...errorTexts(
          await changeCrontabs(({ text }) => cron.withoutPrefix(text, cron.holdOf(moduleId))),
        ),
      );
    if (errors.length > 0) throw new Error(listText(errors));
    this.#nodeJobs = undefined;
    await this.#records.update(moduleId, { jobs: undefined, claimsJobs: isRetired });
  }

  get #jobs(): Jobs {
    const { jobs } = this.#records.read(this.#moduleId);
    if (jobs === undefined) throw new Error("this node's cron jobs could not be recorded");
    return jobs;
  }

  get #reviewPath(): string {
    return join(this.#records.folder, `${this.#moduleId}.copied-jobs`);
  }

  #update(change: Partial<Jobs>): Promise<void> {
    return this.#records.update(this.#moduleId, { jobs: { ...this.#jobs, ...change } });
  }

  /** Puts the copy into the crontabs, in place of the same jobs and of all that are commented out. */
  async #write(
    isLive: boolean,
    isIgnored: (path: string) => boolean,
  ): Promise<Record<"errors" | "inherited", string[]>> {
    const parts = this.#jobs.parts.filter(
      ({ path }) => !isIgnored(path) && cron.isCrontabPath(path),
    );
    const [paths, known] = [parts.map(({ path }) => path), copy.jobTexts(parts)];
    const replaced = new ReplacedFiles(dirname(this.#records.folder), this.#moduleId);
    const { isWritten, isPrimary, failed = [] } = this.#jobs;
    const inherited: string[] = [];
    const hasCopy = (path: string): boolean => isWritten && !failed.includes(path);
    const errors = await changeCrontabs(async (crontab) => {
      if (isPrimary && hasCopy(crontab.path)) return crontab.text;
      const divided = copy.divide(crontab, this.#moduleId, (job) => known.has(cron.jobText(job)));
      const isTouched = divided.isShared.size > 0 || paths.includes(crontab.path);
      if (!isTouched || (isIgnored(crontab.path) && isPrimary)) return crontab.text;
      // Only this node has an edit of the copy, its own comments, or its own script of the same name.
      const wanted = new Set(["", ...parts.flatMap(({ text }) => text.split("\n"))]);
      const isLost = (line: string, index: number): boolean =>
        !wanted.has(line) &&
        (divided.isShared.has(index) ? hasCopy(crontab.path) : crontab.isScript);
      if (divided.crontab.text.split("\n").some(isLost)) await replaced.keep(crontab.path);
      const names = listText(copy.inheritedVariables(divided, parts));
      if (names !== "")
        inherited.push(
          `${crontab.path} sets ${names} only on this node, and the application's jobs would inherit that after a failover`,
        );
      return copy.withParts(divided, parts, this.#moduleId, isLive);
    }, paths);
    await this.#update({ isWritten: true, failed: errors.map(({ path }) => path) });
    return { errors: errorTexts(errors), inherited };
  }

  /** A job that names the application joins the copy if it was written on the primary, and is held if not. */
  async #claimNamed({ replicated, ignored }: ManifestScope, isPrimary: boolean): Promise<string[]> {
    const moduleId = this.#moduleId;
    const [condition, hold] = [cron.conditionOf(moduleId), cron.holdOf(moduleId)];
    const isIgnored = (path: string): boolean => ignored.some((outer) => isInside(path, outer));
    const isLive = isPrimary && this.isLive;
    const { isPrimary: wasPrimary, parts: before } = this.#jobs;
    const known = copy.jobTexts(before);
    const isKnown = (job: cron.CronJob): boolean => known.has(cron.jobText(job));
    if (before.length > 0) await installJobGuard(moduleId, dirname(this.#records.folder));
    const { errors, inherited } = await this.#write(isLive, isIgnored);
    const { failed = [] } = this.#jobs;
    const { jobTerms, scheduledOrigins, peerPrimaryJobs } = this.#records.read(moduleId);
    const { users = [], programs = [], paths = [] } = jobTerms ?? {};
    const terms = JSON.stringify({ users, programs, paths: [...paths, ...replicated] });
    const { error, stdout } = await runProgram(
      process.execPath,
      [CRON_PROGRAM, terms],
      FINDER_LIMITS,
    );
    if (error !== null) throw new Error("the node's crontabs could not be read");
    const found: cron.FoundJobs[] = JSON.parse(stdout);
    const parts = before.filter(({ path }) => failed.includes(path));
    const changes = new Map<string, [string, string]>();
    for (const { crontab, jobs } of found) {
      const named = new Set(jobs.filter(cron.isUnclaimed).map(cron.jobText));
      const isOwn = (job: cron.CronJob): boolean =>
        !wasPrimary || scheduledOrigins?.ofStandby.includes(jobKey({}, job)) === true;
      const isAssigned = (job: cron.CronJob): boolean => job.command.includes(condition);
      // No module serves yet when a node boots.
      const isHeld = (job: cron.CronJob): boolean =>
        isAssigned(job)
          ? !wasPrimary
          : named.has(cron.jobText(job)) &&
            !isKnown(job) &&
            isOwn(job) &&
            (cron.isPeriodic(job) || !(peerPrimaryJobs?.includes(jobKey({}, job)) ?? !isPrimary));
      const held = cron.jobsOf(crontab).filter(isHeld);
      const marked = { ...crontab, text: cron.withHolds(crontab, held, moduleId) };
      const divided = copy.divide(
        marked,
        moduleId,
        (job) =>
          !cron.isHeld(job) &&
          (isAssigned(job) ||
            isKnown(job) ||
            (named.has(cron.jobText(job)) && cron.isPeriodic(job) && !isOwn(job))),
      );
      const own = copy.partOf(divided).map((part) => copy.fromConditional(part, moduleId));
      const isSkipped = isIgnored(crontab.path);
      if (!isSkipped && !failed.includes(crontab.path)) parts.push(...own);
      const text =
        own.length === 0
          ? marked.text
          : copy.withParts(divided, own, moduleId, isLive || isSkipped);
      changes.set(crontab.path, [crontab.text, isSkipped ? cron.withoutPrefix(text, hold) : text]);
    }
    // The guard must know a job before the job loses its condition.
    if (parts.length > 0) await installJobGuard(moduleId, dirname(this.#records.folder));
    await this.#update({ isPrimary, ...(wasPrimary && { parts }) });
    const unchanged = await changeCrontabs(({ path, text }) => {
      const [read, changed = text] = changes.get(path) ?? [];
      return read === text ? changed : text;
    });
    return errors.concat(errorTexts(unchanged), inherited);
  }

  /** Release 0.5.0 has put a condition before each job, and has copied the peer's to files of its own. */
  async #begin(isPrimary: boolean): Promise<void> {
    const moduleId = this.#moduleId;
    const { peerMachine, commonJobs = [] } = this.#records.read(moduleId);
    const isUpgraded = peerMachine !== undefined;
    const crontabs = isUpgraded ? await readCrontabs() : [];
    const { copies = [], own = [] } = Object.groupBy(crontabs, ({ path }) =>
      /\/mirrorfarm-(.*)-[0-9a-f]{8}$/u.exec(path)?.[1] === moduleId ? "copies" : "own",
    );
    const plain = (part: copy.SharedJobs): copy.SharedJobs => copy.fromConditional(part, moduleId);
    const theirs = copies.map(({ path, text }) =>
      plain({
        path: JSON.parse(NOTICE.exec(text)?.[1] ?? JSON.stringify(path)),
        text: text.replace(NOTICE, ""),
      }),
    );
    const ours = own.flatMap((crontab) =>
      copy.partOf(
        copy.divide(crontab, moduleId, ({ command }) =>
          command.includes(cron.conditionOf(moduleId)),
        ),
      ),
    );
    const parts = [...ours.map(plain), ...theirs];
    const common = new Set(
      commonJobs.map((item) => cron.withoutPrefix(item, cron.conditionOf(moduleId))),
    );
    const base = [
      ...theirs,
      ...copy.withoutJobs(
        ours.map(plain),
        new Set([...copy.jobTexts(parts)].filter((text) => !common.has(text))),
      ),
    ];
    if (copies.length > 0)
      replaceFile(this.#reviewPath, copies.map(({ text }) => text).join("\n"), {
        mode: 0o600,
        flush: true,
      });
    await this.#records.update(moduleId, {
      jobs: { parts, isPrimary, isWritten: !isUpgraded, ...(isUpgraded && { base }) },
      // That release did not record where a job was written, so those that it left keep running.
      scheduledOrigins: this.#records.read(moduleId).scheduledOrigins ?? {
        isPrimary: isPrimary || isUpgraded,
        ofPrimary: [],
        ofStandby: [],
      },
      ...{ claimsJobs: true, peerMachine: undefined, commonJobs: undefined },
    });
    for (const { path } of copies) await rm(path);
  }
}

/** For the removal of the package, once its copies are retired. */
export async function releaseAllJobs(stateDirectory: string): Promise<void> {
  const records = new StandbyRecords(stateDirectory);
  for (const moduleId of await records.moduleIds())
    if (records.read(moduleId).claimsJobs) await new ModuleJobs(moduleId, records).release();
}
