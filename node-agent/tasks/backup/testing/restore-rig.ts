/** Restores in place into one directory, with the tasks in this process so that a test can interrupt them. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { AsideStore } from "../../../storage/aside/aside-store.ts";
import { checkDirectories } from "../../../storage/directories/check.ts";
import type { ReplicatedTree } from "../../../storage/engine-port.ts";
import type { RunTask } from "../../../storage/restore/delta-process.ts";
import { type DeltaTask, runDeltaTask } from "../../../storage/restore/delta-tasks.ts";
import { directoryOrigin } from "../../../storage/restore/directory-origin.ts";
import type { FurtherChanges, Origin } from "../../../storage/restore/origin.ts";
import type { SwapTarget } from "../../../storage/restore/swap-files.ts";
import type { BackupRepository } from "../backup-repository.ts";
import { ModuleRestores, type RestoreJob } from "../module-restores.ts";
import { backupOrigin, type HoldBackup } from "../restore-origins.ts";

export class RestoreRig {
  readonly folder: string;
  trees: readonly ReplicatedTree[];
  readonly progress: string[] = [];
  repository: BackupRepository | null = null;
  engine: SwapTarget["engine"] = null;
  isStopped = true;
  /** Called between any two changes. It may change files, or throw. */
  onStep: (kind: DeltaTask["kind"]) => void = () => undefined;
  /** The tasks that ran, and whether they had a backup mounted. */
  readonly tasks: string[] = [];
  restores: ModuleRestores;
  #background: Promise<unknown> = Promise.resolve();
  #jobCount = 0;

  run: RunTask = async (task, onBytes) => {
    const isMounted =
      "bases" in task && Object.keys(task.bases).some((base) => base.startsWith("backup:"));
    this.tasks.push(task.kind + (isMounted ? " with backup" : ""));
    return runDeltaTask(task, (...bytes) => {
      this.onStep(task.kind);
      onBytes(...bytes);
    });
  };

  constructor(folder: string, path: string, notReplicated: readonly string[] = []) {
    this.folder = folder;
    this.trees = [{ path, notReplicated }];
    mkdirSync(folder, { recursive: true });
    this.restores = this.restart();
  }

  get paths(): string[] {
    return this.trees.map(({ path }) => path);
  }

  get target(): SwapTarget {
    const { folder, trees, engine, run } = this;
    return {
      folder,
      trees,
      engine,
      run,
      isStopped: () => this.isStopped,
      onProgress: (text) => this.progress.push(text),
    };
  }

  /** Forgets what is staged, as a new agent does. */
  restart(): ModuleRestores {
    this.restores = new ModuleRestores({
      moduleId: "app",
      nodeId: "node1",
      folder: this.folder,
      run: (task, onBytes) => this.run(task, onBytes),
      repository: () => this.repository,
      enqueue: (task) => {
        this.#background = this.#background.then(task).catch(() => undefined);
      },
    });
    return this.restores;
  }

  job(origin: () => Promise<Origin>, undo?: string): RestoreJob {
    this.#jobCount += 1;
    return { jobId: `job${this.#jobCount}`, origin, undo, repository: this.repository };
  }

  /** `isDirect`: as if the disk had no room for a copy. */
  fromDirectory(source: string, isDirect = false): RestoreJob {
    return this.job(async () => ({
      ...(await directoryOrigin(source, this.folder, this.paths)),
      prefersCopy: !isDirect,
    }));
  }

  fromBackup(
    id: string,
    options: { isForeign?: boolean; changes?: FurtherChanges } = {},
  ): RestoreJob {
    const { repository, folder } = this;
    if (repository === null) throw new Error("set the repository first");
    const hold: HoldBackup = (...held) => this.restores.hold(repository, ...held);
    return this.job(async () =>
      backupOrigin(
        { repository, folder, hold, ...options },
        { backup: await repository.find(id), ...options },
      ),
    );
  }

  undo({ jobId }: RestoreJob): RestoreJob {
    return this.job(() => Promise.reject(new Error("an undo needs no origin")), jobId);
  }

  async stage(job: RestoreJob): Promise<string> {
    await this.#background;
    return await this.restores.stage(this.target, job);
  }

  async swap(job: RestoreJob): Promise<string> {
    await this.#background;
    try {
      return await this.restores.swap(this.target, job);
    } finally {
      await this.#background;
    }
  }

  /** Returns the start of the set's id. */
  async restore(job: RestoreJob): Promise<string> {
    await this.stage(job);
    return /set aside as (\w+)/.exec(await this.swap(job))?.[1] ?? "";
  }

  /** Lets the nth step of that task fail, and then the rollback, as a crash does. */
  async crashIn(job: RestoreJob, task: DeltaTask["kind"], nth: number): Promise<void> {
    let count = 0;
    this.onStep = (kind) => {
      if (kind === task) count += 1;
      if (count >= nth) throw new Error("crashed");
    };
    const { run } = this;
    this.run = (one, onBytes) =>
      count >= nth ? Promise.reject(new Error("crashed")) : run(one, onBytes);
    await expect(this.swap(job)).rejects.toThrow("crashed");
    [this.run, this.onStep] = [run, () => undefined];
    this.restart();
  }

  /** Rejects while the module must not start. */
  check(): Promise<unknown> {
    return checkDirectories({ moduleId: "app", stateDirectory: this.folder, trees: this.trees });
  }

  #store(): AsideStore {
    AsideStore.restoreSets = () => this.restores;
    return new AsideStore(this.folder, () => undefined);
  }

  /** Runs `replication aside restore --to`, and returns that directory. */
  async copySet(set: string, name = `set-${set}`): Promise<string> {
    const to = join(this.folder, name);
    const result = await this.#store().restore({ set, to }, false);
    if (result.outcome !== "done") throw new Error(JSON.stringify(result));
    return to;
  }

  async purge(set: string): Promise<void> {
    await this.#store().purge({ set });
    await this.#background;
  }
}
