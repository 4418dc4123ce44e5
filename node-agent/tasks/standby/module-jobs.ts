/** Keeps a module's cron jobs on the node that serves; see model/standby/cron-jobs.ts. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import { isInside } from "#model/module/directory.ts";
import { describeError } from "#model/shared/describe-error.ts";
import * as cron from "#model/standby/cron-jobs.ts";
import type { JobTerms } from "#model/standby/manifest.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../platform/files/replace-file.ts";
import { readCrontabs, readText, SCRIPT_FOLDERS, SYSTEM_CRONTABS } from "../inspection/crontabs.ts";
import { feed } from "./install-accounts.ts";
import type { PeerJobs } from "./peer-requests.ts";
import { StandbyRecords } from "./standby-record.ts";

const FINDER = join(import.meta.dirname, "cron-main.ts");
const FINDER_LIMITS = { cwd: "/", timeout: 60_000, maxBuffer: 32 * 2 ** 20 };
/** The scripts that unchanged jobs call are read again this often. */
const SCRIPTS_MS = 10 * 60_000;
const NOT_SHELL =
  "runs on its node at all times, because it is no shell script: call it from /etc/cron.d";
const COPY = /\/mirrorfarm-(.*)-[0-9a-f]{8}$/u;
const NOTICE = /^# Mirrorfarm copies this from .*\n/mu;

export class ModuleJobs {
  readonly #moduleId: string;
  readonly #records: StandbyRecords;
  #found: { readonly stamp: string; readonly jobs: readonly cron.FoundJobs[] } | null = null;

  constructor(moduleId: string, records: StandbyRecords) {
    this.#moduleId = moduleId;
    this.#records = records;
  }

  /** Puts the condition before the application's jobs in this node's own crontabs. Returns what it could not do. */
  async claim({ replicated, ignored }: ManifestScope): Promise<string[]> {
    const {
      users = [],
      programs = [],
      paths = [],
    } = this.#records.read(this.#moduleId).jobTerms ?? {};
    const found = await this.#find({ users, programs, paths: [...paths, ...replicated] });
    const errors: string[] = [];
    for (const { crontab, jobs } of found.filter((one) => !COPY.test(one.crontab.path))) {
      const isIgnored = ignored.some((path) => isInside(crontab.path, path));
      if (jobs.length > 0 && !isIgnored) {
        await this.#records.update(this.#moduleId, { claimsJobs: true });
        if (!cron.takesCondition(crontab)) errors.push(`${crontab.path} ${NOT_SHELL}`);
      }
      const text = isIgnored
        ? cron.withoutConditions(crontab.text, this.#moduleId)
        : cron.withConditions(crontab, jobs, this.#moduleId);
      await rewrite(crontab, text).catch((error: unknown) =>
        errors.push(`${crontab.path} cannot be changed: ${describeError(error)}`),
      );
    }
    return errors;
  }

  async shared(): Promise<PeerJobs> {
    const jobs = (await this.#ownCrontabs()).flatMap(
      (crontab) => cron.sharedPart(crontab, this.#moduleId) ?? [],
    );
    return { machine: hash("sha256", readOrEmpty("/etc/machine-id")).slice(0, 16), jobs };
  }

  /** Returns the differences that the operator must resolve. `keep` saves a copy that was edited on this node. */
  async copy(
    peerId: string,
    { machine, jobs }: PeerJobs,
    keep: (edited: cron.Crontab) => Promise<void>,
  ): Promise<string[]> {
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
      (await this.shared()).jobs,
      before,
    );
    await this.#records.update(this.#moduleId, {
      peerMachine: machine,
      commonJobs: common,
      claimsJobs: true,
    });
    for (const copy of await this.#copies())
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
    for (const { path } of await this.#copies()) if (!kept.includes(path)) await rm(path);
    await this.#records.update(this.#moduleId, { copyDigests: digests });
    return stalePaths.map(
      (path) => `${path} has a job that was changed or removed on ${peerId}: remove it here too`,
    );
  }

  /** After the module's removal, the jobs run like the application: on the node that is not retired. */
  async release(): Promise<void> {
    if (existsSync(retiredPath(this.#moduleId))) return;
    await this.#adoptCopies();
    for (const crontab of await this.#ownCrontabs())
      await rewrite(crontab, cron.withoutConditions(crontab.text, this.#moduleId));
    await this.#records.update(this.#moduleId, { claimsJobs: false });
  }

  async #adoptCopies(): Promise<void> {
    for (const copy of await this.#copies()) {
      await rewrite(copy, copy.text.replace(NOTICE, ""));
      const name = `${basename(copy.path).replace(/^mirrorfarm-/u, "")}-${Date.now().toString(36)}`;
      await rename(copy.path, `${dirname(copy.path)}/${name}`);
    }
  }

  async #ownCrontabs(): Promise<cron.Crontab[]> {
    return (await readCrontabs()).filter(({ path }) => !COPY.test(path));
  }

  async #copies(): Promise<cron.Crontab[]> {
    return (await readCrontabs()).filter(
      ({ path, user }) => user === null && COPY.exec(path)?.[1] === this.#moduleId,
    );
  }

  async #find(terms: JobTerms): Promise<readonly cron.FoundJobs[]> {
    const period = Math.floor(performance.now() / SCRIPTS_MS);
    const stamp = hash("sha256", JSON.stringify([terms, await readCrontabs(), period]));
    if (stamp === this.#found?.stamp) return this.#found.jobs;
    const args = [FINDER, JSON.stringify(terms)];
    const { error, stdout } = await runProgram(process.execPath, args, FINDER_LIMITS);
    if (error !== null) throw new Error("the node's crontabs could not be read within a minute");
    this.#found = { stamp, jobs: JSON.parse(stdout) };
    return this.#found.jobs;
  }
}

/** Leaves a crontab alone that has been edited since it was read. */
async function rewrite({ path, user, text }: cron.Crontab, changed: string): Promise<void> {
  if (changed === text || (await readText(path)) !== text) return;
  // crontab(1) would repeat its header.
  if (user !== null)
    return await feed(
      ["crontab", "-u", user, "-"],
      [changed.replace(/^# DO NOT EDIT.*\n(?:# \(.*\n){2}/u, "")],
    );
  replaceFile(path, changed, {
    mode: (await stat(path)).mode & 0o777,
    ignoresUmask: true,
    flush: true,
  });
}

/** For the removal of the package, once its copies are retired. */
export async function releaseAllJobs(stateDirectory: string): Promise<void> {
  const records = new StandbyRecords(stateDirectory);
  for (const moduleId of await records.moduleIds())
    if (records.read(moduleId).claimsJobs) await new ModuleJobs(moduleId, records).release();
}
