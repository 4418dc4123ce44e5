/** Runs this node's backup schedules, which need no control plane, and the orders of backup jobs. */

import { rmSync } from "node:fs";
import { uptime } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { isDirectoryUrl } from "#model/backup/repository-url.ts";
import type { NodeOrder, Question } from "#model/contract/agent/node-queries.ts";
import type { BackupRun, ModuleReport, NodeReport } from "#model/contract/agent/report.ts";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import {
  BACKUP_RUNS_MAX,
  type BackupOrder,
  type BackupSettings,
  type Repository,
} from "#model/contract/jobs/backups.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { ConfigurationScripts } from "../../modules/lifecycle/configuration-scripts.ts";
import type { HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import type { Timer } from "../../platform/clock.ts";
import { storeOf } from "../../platform/file-stores.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { reportedProblems } from "../../platform/reports/problem-list.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import { every } from "../../platform/timers.ts";
import { AsideStore } from "../../storage/aside/aside-store.ts";
import { runInChild } from "../../storage/restore/delta-process.ts";
import type { Handlers, NodeTask } from "../node-task.ts";
import type { NodeClock } from "./backup-record.ts";
import { type BackupNode, BackupRepository, type RepositoryGuard } from "./backup-repository.ts";
import { type BackupSource, backupSource } from "./backup-source.ts";
import { requireOutside } from "./fetch-files.ts";
import { cleanUpKilledRestore } from "./machine-files.ts";
import { ModuleArchive } from "./module-archive.ts";
import { ModuleBackups } from "./module-backups.ts";
import { ModuleRestores } from "./module-restores.ts";
import { LOG_REQUEST, LogRequest, PeerLogs } from "./peer-logs.ts";
import { RepositoryReads } from "./repository-reads.ts";
import { Restic } from "./restic.ts";
import { hasCause } from "./restic-error.ts";
import type { RestoreOrder } from "./restore-orders.ts";
import { fetchOrder, swapOrder, targetOf, withKnownPaths } from "./restore-orders.ts";
import { UnfinishedRestore } from "./unfinished-restore.ts";

const TICK_MS = 1_000;
const FINISHED_RUN_RETENTION_MS = 10 * 60_000;

type BackupHost = {
  readonly modules: ReadonlyMap<string, HostedModule>;
  readonly scripts: ConfigurationScripts;
  readonly isStopping: boolean;
  log(moduleId: string, event: ModuleEvent): void;
  reportSoon(): void;
};

type LocalNode = BackupNode & {
  /** The control plane's clock minus this node's, once it is measured. */
  serverOffsetMs(): number | undefined;
};

function readClocks({ bootId, serverOffsetMs }: LocalNode): ReturnType<NodeClock> {
  const [atMs, offsetMs] = [Date.now(), serverOffsetMs()];
  const serverAtMs = offsetMs === undefined ? undefined : Math.round(atMs + offsetMs);
  return { atMs, serverAtMs, bootId, uptimeMs: Math.round(uptime() * 1000) };
}

/** For a system without mirrors. */
export const NO_BACKUPS: NodeTask = {
  questions: { backups: () => ({ error: "backups need Linux" }) },
};

export class NodeBackups implements NodeTask {
  readonly capabilities = ["backups", "restoreChecks"] as const;
  readonly questions: Handlers<Question> = {
    backups: (request) => {
      const { moduleId, from } = request;
      const settings = this.#settingsOf(moduleId);
      const facts =
        settings?.repository.url === from.url ? this.#module(moduleId).facts(settings) : undefined;
      return this.#reads.answer(
        request,
        this.#openToRead(moduleId, from),
        facts?.verification?.error,
        this.#pathsOf(moduleId),
      );
    },
  };
  readonly orders: Handlers<NodeOrder> = { backup: (order) => this.#accept(order) };
  readonly #stateDirectory: string;
  readonly #node: LocalNode;
  readonly #host: () => BackupHost;
  readonly #modules = new Map<string, ModuleBackups>();
  readonly #archives = new Map<string, ModuleArchive>();
  readonly #restores = new Map<string, ModuleRestores>();
  readonly #reads = new RepositoryReads();
  readonly #runs = new Map<string, BackupRun>();
  /** The last task of each busy queue. A restore has its own, so that it never waits for a backup. */
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #unfinished = new Map<string, UnfinishedRestore>();
  #settings: readonly BackupSettings[] | null = null;
  #timer: Timer | undefined;

  constructor(stateDirectory: string, node: LocalNode, host: () => BackupHost) {
    this.#stateDirectory = stateDirectory;
    this.#node = { ...node, stores: storeOf(join(stateDirectory, "modules", "any"), "") };
    this.#host = host;
    AsideStore.restoreSets = (folder) => this.#restoresOf(basename(folder));
    try {
      // Removes temporary files, and the cache, which a power cut may have damaged.
      rmSync(join(stateDirectory, "restic"), { recursive: true, force: true });
    } catch {
      // A failed state disk is reported elsewhere.
    }
  }

  configure({ backups: settings = [] }: NodeConfiguration): void {
    if (this.#settings === null) void this.#resume(settings);
    this.#settings = settings;
    // Also without settings, because a data process may still archive for an earlier agent.
    this.#timer ??= every(TICK_MS, () => this.#tick());
  }

  moduleReport({ moduleId, state, problems = [] }: ModuleReport): Partial<ModuleReport> {
    const settings = this.#settingsOf(moduleId);
    const backup = settings && {
      ...this.#module(moduleId).facts(settings),
      gap: this.#archive(moduleId).gap(settings, isServing(state)),
    };
    // A start reports this by itself.
    const unfinished = state === "STOP" ? this.#restores.get(moduleId)?.problem : undefined;
    return unfinished
      ? { backup, problems: reportedProblems([unfinished, ...problems]) }
      : { backup };
  }

  nodeReport(): Partial<NodeReport> {
    return { backupRuns: [...this.#runs.values()] };
  }

  isUsingSnapshot(moduleId: string): boolean {
    const isQueued = [QUEUES.backup, QUEUES.fetch].some((name) =>
      this.#queues.has(`${moduleId}/${name}`),
    );
    return isQueued || this.#restores.get(moduleId)?.isWatching === true;
  }

  /** Null unless the module's repository is a directory. */
  directoryOf(moduleId: string): string | null {
    const url = this.#settingsOf(moduleId)?.repository.url ?? "";
    return isDirectoryUrl(url) ? resolve(url) : null;
  }

  /** The module's own repository. Null if backups are not enabled. */
  repositoryOf(moduleId: string): BackupRepository | null {
    const settings = this.#settingsOf(moduleId);
    return settings === undefined ? null : this.#openToRead(moduleId, settings.repository);
  }

  /** An order is ignored while the list of runs is full, and the job sends it again. */
  #accept(order: BackupOrder): void {
    const { runId, moduleId, action } = order;
    if (this.#runs.has(runId)) return;
    const ended = [...this.#runs.values()].find(({ state }) => state !== "running");
    if (this.#runs.size >= BACKUP_RUNS_MAX && !this.#runs.delete(ended?.runId ?? "")) return;
    const update = (
      state: BackupRun["state"],
      text: string,
      facts: Partial<BackupRun> = {},
    ): void => {
      this.#runs.set(runId, { ...facts, runId, state, text: text && sentence(text) });
    };
    const queue = `${moduleId}/${QUEUES[action]}`;
    update("running", this.#queues.has(queue) ? "Waiting for an earlier task" : "");
    void this.#enqueue(queue, async () => {
      try {
        update("running", "");
        const result = await this.#execute(order, (text) => update("running", text));
        const { text, ...facts } = typeof result === "string" ? { text: result } : result;
        const isAtRisk = action === "swap" && (await this.#restoresOf(moduleId).isSetAtRisk(order));
        const reliesOnArchive =
          action === "fetch" && this.#restoresOf(moduleId).reliesOnArchive(order);
        update("done", text, {
          ...facts,
          isSetAtRisk: isAtRisk || undefined,
          reliesOnArchive: reliesOnArchive || undefined,
        });
      } catch (error) {
        const facts = hasCause(error, "key") ? { repository: { isKeyWrong: true } } : {};
        update("failed", describeError(error), facts);
      }
      this.#host().reportSoon();
      setTimeout(() => this.#runs.delete(runId), FINISHED_RUN_RETENTION_MS).unref();
    });
  }

  async #execute(
    order: BackupOrder,
    onProgress: (text: string) => void,
  ): Promise<string | Pick<BackupRun, "text" | "repository">> {
    const { moduleId, action, from = order.settings?.repository } = order;
    const mirror = this.#mirror(moduleId);
    await mirror.started;
    if (mirror.trees.length === 0) throw new Error(`${moduleId} has no replicated directories`);
    if (action === "fetch" || action === "swap") {
      const repository =
        from === undefined ? null : this.#openToRead(moduleId, from, `${moduleId}@restore`);
      const restores = this.#restoresOf(moduleId);
      const call = {
        order,
        mirror,
        repository,
        onProgress,
        restores,
        archive: this.#archiveOf(order),
      };
      const step = () =>
        action === "swap" ? swapOrder(call, this.#host().scripts) : fetchOrder(call);
      const cache = repository?.restic.cache;
      await cache?.clear();
      try {
        return await withKnownPaths(() => targetOf(call), step);
      } finally {
        await restores.findUnfinished();
        await cache?.clear();
      }
    }
    // The order of a move has no settings.
    const settings = order.settings ?? this.#settingsOf(moduleId);
    if (settings === undefined) throw new Error("the order has no backup settings");
    if (action === "backup") await this.#archive(moduleId).poll(this.#settingsOf(moduleId));
    if (action === "backup") return await this.#module(moduleId).backUp(settings, onProgress);
    if (action === "verify") return await this.#module(moduleId).verify(settings);
    const { url } = settings.repository;
    if (isDirectoryUrl(url))
      requireOutside(
        url,
        mirror.trees.map(({ path }) => path),
      );
    const isScheduled = this.#settingsOf(moduleId)?.enabledAtMs === settings.enabledAtMs;
    const isNew = await this.#module(moduleId).connect(settings, isScheduled);
    const isMoved = (this.#settingsOf(moduleId)?.repository.url ?? url) !== url;
    const warning = isMoved ? await this.#restoresOf(moduleId).repositoryWarning() : undefined;
    const text = isNew ? "Created a new repository" : "The key opens the repository";
    return {
      text: warning ? `${text}. Warning: ${warning}` : text,
      repository: { isNew, warning: warning && sentence(warning) },
    };
  }

  #archiveOf({ moduleId, settings }: BackupOrder): RestoreOrder["archive"] {
    if (settings?.archiveEveryMs === undefined) return undefined;
    return {
      repository: this.#openToRead(moduleId, settings.repository, `${moduleId}@restore`),
      uploaded: () => this.#archive(moduleId).uploaded(),
    };
  }

  #tick(): void {
    const { modules, isStopping } = this.#host();
    for (const [moduleId, mirror] of isStopping ? [] : modules) {
      if (mirror instanceof HostedMirror)
        this.#startIfIdle(`${moduleId}/poll`, () => this.#poll(moduleId, mirror));
    }
  }

  async #poll(moduleId: string, mirror: HostedMirror): Promise<void> {
    const settings = this.#settingsOf(moduleId);
    const [backups, archive] = [this.#module(moduleId), this.#archive(moduleId)];
    if (!this.#unfinished.has(moduleId)) {
      const folder = dirname(mirror.installed.folder);
      void this.#enqueue(`${moduleId}/${QUEUES.fetch}`, () => cleanUpKilledRestore(folder));
    }
    const unfinished =
      this.#unfinished.get(moduleId) ?? new UnfinishedRestore(this.#restoresOf(moduleId));
    this.#unfinished.set(moduleId, unfinished);
    const emit = (event: ModuleEvent): void => this.#host().log(moduleId, event);
    if (unfinished.isDue)
      this.#startIfIdle(`${moduleId}/${QUEUES.swap}`, () => unfinished.poll(mirror, emit));
    await archive.poll(settings);
    if (settings === undefined) return;
    if (archive.hasGapChanged(settings, isServing(mirror.module.service.view.state)))
      this.#host().reportSoon();
    const isContinuous = settings.archiveEveryMs !== undefined;
    if (isContinuous) {
      const { calls, peerId } = mirror.watched.peering;
      calls.answers.set(LOG_REQUEST, (body) => this.#answerPeer(peerId, LogRequest.parse(body)));
      this.#startIfIdle(`${moduleId}/role`, () => this.#pollOnRoleChanges(moduleId, mirror));
      this.#startIfIdle(`${moduleId}/upload`, async () => {
        await archive.upload(settings);
        await archive.copyFromPeer(settings);
      });
    }
    const queue = `${moduleId}/${QUEUES.backup}`;
    // A backup's snapshot would end the watch of a restore, and so lengthen its outage.
    if (this.#restores.get(moduleId)?.isWatching) return;
    if (this.#queues.has(queue) || !mirror.module.data.isOpen) return;
    const due = (isContinuous ? [backups, archive] : [backups]).find((one) => one.isDue(settings));
    if (due !== undefined) void this.#enqueue(queue, () => due.runSchedule(settings));
  }

  /** A node can rejoin and be promoted within one tick, and its engine must have a spool by then. */
  async #pollOnRoleChanges(moduleId: string, mirror: HostedMirror): Promise<void> {
    const role = (): string => `${mirror.module.target.state} ${mirror.module.target.isReady}`;
    for (let known = role(); ;) {
      const hasChanged = await mirror.until(() => role() !== known, TICK_MS);
      const [host, settings] = [this.#host(), this.#settingsOf(moduleId)];
      const isHosted = !host.isStopping && host.modules.get(moduleId) === mirror;
      if (!isHosted || settings?.archiveEveryMs === undefined) return;
      known = role();
      if (hasChanged) await this.#archive(moduleId).poll(settings);
    }
  }

  async #answerPeer(peerId: string, request: LogRequest): Promise<unknown> {
    const { moduleId } = request;
    const settings = this.#settingsOf(moduleId);
    const isPeer = this.#mirror(moduleId).watched.peering.peerId === peerId;
    if (!isPeer || settings?.archiveEveryMs === undefined) return null;
    return await this.#archive(moduleId).answerPeer(settings, request);
  }

  #startIfIdle(queue: string, task: () => Promise<unknown>): void {
    if (!this.#queues.has(queue)) void this.#enqueue(queue, task);
  }

  /**
   * Removes locks that this node left in a crash, which would block its peer for 30 minutes. A node
   * that is new or upgraded also learns the repository's id here.
   */
  async #resume(all: readonly BackupSettings[]): Promise<void> {
    for (const settings of all) {
      const { moduleId } = settings;
      await this.#enqueue(`${moduleId}/${QUEUES.backup}`, async () => {
        const { pin } = this.#module(moduleId).guard(settings);
        const repository = this.#open(moduleId, settings.repository, { pin }, moduleId);
        await repository.identify();
        await repository.restic.unlock();
      });
    }
  }

  /** A task reports its own failure. */
  async #enqueue(queue: string, task: () => Promise<unknown>): Promise<void> {
    const last = (this.#queues.get(queue) ?? Promise.resolve()).then(task).catch(() => undefined);
    this.#queues.set(queue, last);
    await last;
    if (this.#queues.get(queue) === last) this.#queues.delete(queue);
  }

  #mirror(moduleId: string): HostedMirror {
    const mirror = this.#host().modules.get(moduleId);
    if (mirror instanceof HostedMirror) return mirror;
    throw new Error(`${moduleId} is not loaded on this node: see mirrorfarm status`);
  }

  #pathsOf(moduleId: string): string[] | undefined {
    const config = this.#host().modules.get(moduleId)?.installed.config;
    return config?.mode === "mirror" ? config.rfs?.replicated.map(({ dir }) => dir) : undefined;
  }

  #settingsOf(moduleId: string): BackupSettings | undefined {
    return this.#settings?.find((one) => one.moduleId === moduleId);
  }

  #openToRead(moduleId: string, from: Repository, cacheName?: string): BackupRepository {
    const settings = this.#settingsOf(moduleId);
    const isOwn = settings?.repository.url === from.url && settings.repository.key === from.key;
    const guard = isOwn ? this.#module(moduleId).guard(settings) : undefined;
    return this.#open(moduleId, from, guard, cacheName);
  }

  #open(
    moduleId: string,
    repository: Repository,
    guard: RepositoryGuard | undefined,
    cacheName: string | undefined,
  ): BackupRepository {
    const restic = new Restic(repository, join(this.#stateDirectory, "restic"), cacheName);
    return new BackupRepository(restic, moduleId, this.#node, guard);
  }

  #source(moduleId: string): BackupSource {
    const isContinuous = this.#settingsOf(moduleId)?.archiveEveryMs !== undefined;
    return backupSource(this.#mirror(moduleId), isContinuous);
  }

  #archive(moduleId: string): ModuleArchive {
    const backups = this.#module(moduleId);
    const archive =
      this.#archives.get(moduleId) ??
      new ModuleArchive({
        nodeId: this.#node.nodeId,
        folder: join(this.#stateDirectory, "modules", moduleId),
        backups,
        source: () => {
          const { module, watched } = this.#mirror(moduleId);
          const peer = new PeerLogs(watched.peering.calls, moduleId);
          const takesBases = this.#source(moduleId).isResponsible;
          return { engine: module.data.engine, takesBases, hearsPeer: module.hearsPeer, peer };
        },
        clock: () => readClocks(this.#node),
        open: (settings) => {
          const { pin } = backups.guard(settings);
          return this.#open(moduleId, settings.repository, { pin }, `${moduleId}@archive`);
        },
        emit: (event) => this.#host().log(moduleId, event),
      });
    this.#archives.set(moduleId, archive);
    return archive;
  }

  #restoresOf(moduleId: string): ModuleRestores {
    const restores =
      this.#restores.get(moduleId) ??
      new ModuleRestores({
        moduleId,
        nodeId: this.#node.nodeId,
        folder: join(this.#stateDirectory, "modules", moduleId),
        run: runInChild,
        repository: () => this.repositoryOf(moduleId),
        enqueue: (task) => void this.#enqueue(`${moduleId}/${QUEUES.fetch}`, task),
      });
    this.#restores.set(moduleId, restores);
    return restores;
  }

  #module(moduleId: string): ModuleBackups {
    const backups =
      this.#modules.get(moduleId) ??
      new ModuleBackups({
        nodeId: this.#node.nodeId,
        folder: join(this.#stateDirectory, "modules", moduleId),
        source: () => this.#source(moduleId),
        archivePath: () => `${this.#mirror(moduleId).installed.folder}.safe`,
        clock: () => readClocks(this.#node),
        open: ({ repository }, guard) => this.#open(moduleId, repository, guard, moduleId),
        emit: (event) => this.#host().log(moduleId, event),
        onChanged: () => this.#host().reportSoon(),
      });
    this.#modules.set(moduleId, backups);
    return backups;
  }
}

const QUEUES: Readonly<Record<BackupOrder["action"], string>> = {
  connect: "connect",
  backup: "backup",
  verify: "backup",
  fetch: "restore",
  swap: "restore",
};
