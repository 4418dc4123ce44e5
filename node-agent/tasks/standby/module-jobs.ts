/** Keeps a module's cron jobs on the node that serves; see model/standby/cron-jobs.ts. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { rename, rm, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { isInside } from "#model/module/directory.ts";
import * as cron from "#model/standby/cron-jobs.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../platform/files/replace-file.ts";
import {
  applicationJobs,
  readCrontabs,
  readText,
  SCRIPT_FOLDERS,
  SYSTEM_CRONTABS,
} from "../inspection/crontabs.ts";
import { findOwners } from "../inspection/debian-packages.ts";
import { feed } from "./install-accounts.ts";
import type { PeerJobs } from "./peer-requests.ts";
import { StandbyRecords } from "./standby-record.ts";

const COPY = /\/mirrorfarm-(.*)-[0-9a-f]{8}$/u;
const NOTICE = /^# Mirrorfarm copies this from .*\n/mu;

export class ModuleJobs {
  readonly #moduleId: string;
  readonly #records: StandbyRecords;
  readonly #packaged = new Map<string, boolean>();

  constructor(moduleId: string, records: StandbyRecords) {
    this.#moduleId = moduleId;
    this.#records = records;
  }

  /** Puts the condition before the application's jobs in this node's own crontabs. */
  async claim(replicated: readonly string[], ignored: readonly string[]): Promise<void> {
    const {
      users = [],
      programs = [],
      paths = [],
    } = this.#records.read(this.#moduleId).jobTerms ?? {};
    const terms = { users, programs, paths: [...paths, ...replicated] };
    for (const crontab of await this.#ownCrontabs()) {
      const isIgnored = ignored.some((path) => isInside(crontab.path, path));
      const jobs = isIgnored
        ? []
        : await applicationJobs(crontab, terms, (path) => this.#isPackaged(path));
      if (jobs.length > 0) await this.#records.update(this.#moduleId, { claimsJobs: true });
      const text = isIgnored
        ? cron.withoutConditions(crontab.text, this.#moduleId)
        : cron.withConditions(crontab, jobs, this.#moduleId);
      await rewrite(crontab, text);
    }
  }

  async shared(): Promise<PeerJobs> {
    const jobs = (await this.#ownCrontabs()).flatMap(
      (crontab) => cron.sharedPart(crontab, this.#moduleId) ?? [],
    );
    return { machine: hash("sha256", readOrEmpty("/etc/machine-id")).slice(0, 16), jobs };
  }

  async copy(peerId: string, { machine, jobs }: PeerJobs): Promise<void> {
    const { peerMachine = machine } = this.#records.read(this.#moduleId);
    // Otherwise a replaced machine would take its jobs with it.
    if (peerMachine !== machine) await this.#adoptCopies();
    await this.#records.update(this.#moduleId, { peerMachine: machine, claimsJobs: true });
    const kept: string[] = [];
    for (const { path, text } of cron.missingJobs(jobs, (await this.shared()).jobs)) {
      const isScript = SCRIPT_FOLDERS.includes(dirname(path));
      const folder = isScript ? dirname(path) : SYSTEM_CRONTABS;
      const copy = `${folder}/mirrorfarm-${this.#moduleId}-${hash("sha256", path).slice(0, 8)}`;
      const notice = `# Mirrorfarm copies this from ${JSON.stringify(path)} on ${peerId}. Edit it there.\n`;
      const content = isScript ? text.replace("\n", () => `\n${notice}`) : notice + text;
      kept.push(copy);
      if (existsSync(folder) && content !== (await readText(copy)))
        replaceFile(copy, content, { mode: isScript ? 0o700 : 0o600, flush: true });
    }
    for (const { path } of await this.#copies()) if (!kept.includes(path)) await rm(path);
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

  async #isPackaged(path: string): Promise<boolean> {
    const isPackaged = this.#packaged.get(path) ?? (await findOwners([path])).size > 0;
    this.#packaged.set(path, isPackaged);
    return isPackaged;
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
