/** A node's backups against the restic on PATH, with clocks that a test sets. */
import { execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { onTestFinished, vi } from "vitest";
import { backupStatus } from "#model/backup/backup-status.ts";
import type { BackupSettings, BackupStatus } from "#model/contract/jobs/backups.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { freePort } from "#model/testing/free-port.ts";
import { BackupRepository, type RepositoryGuard } from "../backup-repository.ts";
import type { BackupSource } from "../backup-source.ts";
import { restoreToDirectory } from "../fetch-files.ts";
import { ModuleBackups } from "../module-backups.ts";
import { Restic } from "../restic.ts";
import { installQuickKey } from "./quick-key.ts";

const KEY = "recovery-key";
const NODE = { nodeId: "node1", bootId: "boot" };
/** A tar archive of an empty repository. */
let emptyRepository: Buffer | undefined;

/** A plain directory stands in for the mounted snapshot. */
export function plainSource(
  root: string,
  paths: string | readonly string[],
  closed: Result<void, string> = ok(undefined),
): BackupSource {
  const directories = [paths].flat().map((path) => ({ path, mountedAt: root + path }));
  const mounted = {
    id: "view",
    root,
    directories,
    role: "secondary",
    epoch: 1,
    sequence: 1,
  } as const;
  return {
    engine: {
      openSnapshot: async () => ok({ ...mounted, frozenAtMs: Date.now() }),
      closeSnapshot: async () => closed,
    },
    writeBack: async () => undefined,
    isResponsible: true,
    confirmCurrent: async () => true,
  };
}

export class BackupRig {
  /** In memory, because a restore flushes its whole file system. */
  readonly base: string = mkdtempSync("/dev/shm/backup-");
  readonly path: string = `${this.base}/äpp [1]*`;
  /** The files that a backup reads, which scripts know as `$DATA`. */
  readonly data: string = `${this.base}/view${this.path}`;
  readonly events: string[] = [];
  readonly settings: BackupSettings;
  source: BackupSource = plainSource(`${this.base}/view`, this.path);
  environment: ReadonlyMap<string, string> = new Map();
  clockErrorMs = 0;
  passedMs = 0;
  backups: ModuleBackups = this.restart();

  private constructor(changes: Partial<BackupSettings>) {
    const repository = { url: `${this.base}/repo`, key: KEY };
    const schedule = { everyMs: 3_600_000, keep: "all", isAppendOnly: false };
    this.settings = {
      moduleId: "app",
      repository,
      enabledAtMs: Date.now(),
      ...schedule,
      ...changes,
    };
    onTestFinished(() => rmSync(this.base, { recursive: true }));
    this.shell(
      'mkdir -p state "$DATA"; head -c 300K /dev/urandom >"$DATA/quota"; echo module >archive',
    );
  }

  /** `hasOwnId`: the repository is no copy of those of other rigs. */
  static async create(changes: Partial<BackupSettings> = {}, hasOwnId = false): Promise<BackupRig> {
    const rig = new BackupRig(changes);
    if (emptyRepository === undefined || hasOwnId) {
      const { restic } = rig.open();
      await restic.run(["init"]);
      await installQuickKey(restic, restic.url, KEY);
      emptyRepository ??= execSync("tar -c repo", { cwd: rig.base });
    } else execSync("tar -x", { cwd: rig.base, input: emptyRepository });
    return rig;
  }

  /** Connects to a repository on a server, as `backup enable` does. */
  static async connect(changes: Partial<BackupSettings>): Promise<BackupRig> {
    const rig = new BackupRig(changes);
    await rig.backups.connect(rig.settings, false);
    return rig;
  }

  shell(script: string): string {
    const restic = {
      RESTIC_PASSWORD: KEY,
      RESTIC_REPOSITORY: `${this.base}/repo`,
      RESTIC_CACHE_DIR: `${this.base}/cache`,
    };
    const env = { ...process.env, ...restic, DATA: this.data };
    return String(execSync(`set -e; ${script}`, { cwd: this.base, env, shell: "bash" })).trim();
  }

  /** Makes the repository a remote one. */
  async serve(): Promise<void> {
    const address = `127.0.0.1:${await freePort("tcp")}`;
    const options = `serve restic --config= --append-only=${this.settings.isAppendOnly} --cache-objects=false --addr=${address}`;
    const server = spawn("rclone", [...options.split(" "), this.base]);
    onTestFinished(() => void server.kill("SIGKILL"));
    await once(server.stderr, "data");
    this.settings.repository.url = `rest:http://${address}/repo`;
  }

  /** Runs `script` once, before the first restic whose arguments match the shell pattern. */
  beforeRestic(pattern: string, script: string): void {
    const folder = mkdtempSync("/var/tmp/restic-");
    const path = process.env["PATH"];
    const program = `#!/bin/bash
      PATH='${path}'
      if [[ "$*" == ${pattern} ]]; then rm "$0"; ${script}; fi
      exec restic "$@"`;
    writeFileSync(`${folder}/restic`, program, { mode: 0o700 });
    vi.stubEnv("PATH", `${folder}:${path}`);
    onTestFinished(() => {
      vi.unstubAllEnvs();
      rmSync(folder, { recursive: true });
    });
  }

  open(guard?: RepositoryGuard, cacheName?: string): BackupRepository {
    const restic = new Restic(this.settings.repository, `${this.base}/state`, cacheName);
    return new BackupRepository(
      restic,
      "app",
      { ...NODE, stores: `${this.base}/state/files`, environment: this.environment },
      guard,
    );
  }

  /** Opens the repository as a listing or a restore does. */
  read(): BackupRepository {
    return this.open(this.backups.guard(this.settings));
  }

  restart(): ModuleBackups {
    this.backups = new ModuleBackups({
      nodeId: NODE.nodeId,
      folder: `${this.base}/state`,
      clock: () => {
        const nowMs = Date.now() + this.passedMs;
        return {
          bootId: NODE.bootId,
          atMs: nowMs + this.clockErrorMs,
          serverAtMs: nowMs,
          uptimeMs: nowMs,
        };
      },
      source: () => this.source,
      archivePath: () => `${this.base}/archive`,
      open: (_, guard) => this.open(guard, "app"),
      emit: ({ text }) => this.events.push(text),
      onChanged: () => undefined,
    });
    return this.backups;
  }

  /** Returns the backup's id. */
  async backUp(): Promise<string> {
    // The shortest age that `keep` can name.
    this.passedMs += 1_001;
    return (await this.backups.backUp(this.settings, () => undefined)).split(" ")[1] ?? "";
  }

  async ids(): Promise<string[]> {
    return (await this.read().list()).backups.map(({ id }) => id);
  }

  get status(): BackupStatus {
    const nowMs = Date.now() + this.passedMs + this.clockErrorMs;
    return backupStatus(this.settings, [this.backups.facts(this.settings)], false, nowMs);
  }

  /** What rsync would change to make `copy` equal to the data. */
  differences(copy: string, options = ""): string {
    return this.shell(`rsync -aHAXnci --modify-window=-1 --delete ${options} "$DATA/" '${copy}/'`);
  }

  /** Restores without a cache, and returns the differences from the data. */
  async restore(id: string, to: string = mkdtempSync(`${this.base}/to-`)): Promise<string> {
    const repository = this.read();
    await repository.restic.cache.clear();
    const text = await restoreToDirectory(
      repository,
      { backup: await repository.find(id) },
      to,
      NODE.nodeId,
    );
    return /Warning.*/.exec(text)?.[0] ?? this.differences(to + this.path);
  }
}
