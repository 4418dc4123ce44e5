/** Runs the distribution's restic, version 0.11 or later, at a low priority and within bounds. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import * as z from "zod/mini";
import type { Repository } from "#model/contract/jobs/backups.ts";
import { programOutput } from "../../platform/exec-file.ts";
import { IN_BACKGROUND } from "../../platform/helper-priority.ts";
import { readProgress } from "../../platform/proc/process-io.ts";
import { commandOf, tuneProcess } from "../../platform/proc/process-table.ts";
import { addSecrets } from "../../platform/redaction.ts";
import { repositoryPrefix } from "./local-repository.ts";
import { dependsOnRcloneVersion, resticAccess } from "./restic-access.ts";
import { hasSpareMemory, ResticCache, SHARED_MEMORY } from "./restic-cache.ts";
import { hasCause, ResticError } from "./restic-error.ts";

const OUTPUT_BYTES_MAX = 128 * 1024 * 1024;
const ERROR_LENGTH_MAX = 16_384;
/** For one request. restic itself would retry for up to 15 minutes. */
const RETRIES_MAX = 8;
const STALL_MS = 15 * 60_000;
/** An idle restic still refreshes its lock and prints its progress. */
const IDLE_BYTES_PER_SECOND = 300;
const IDLE_TICKS_PER_SECOND = 0.3;
/** The time that restic gets to remove its lock before it is killed. */
const STOP_MS = 3_000;
const VERSION_MS_MAX = 60_000;
const FREE_SPACE_POLL_MS = 250;
const LOCKS_READ_MAX = 100;
const Lock = z.object({ hostname: z.string(), pid: z.number() });
const INHERITED = /^(PATH|HOME|SSL_CERT_(FILE|DIR)|(https?|no)_proxy)$/i;

export type ResticOptions = {
  readonly cwd?: string;
  readonly isUncached?: boolean;
  /** Replaces the usual cache. */
  readonly cachePath?: string;
  readonly discardsOutput?: boolean;
  /** Receives each line of the error output. */
  readonly onWarning?: (line: string) => void;
  /** Receives each line of the output, which is then not returned. */
  readonly onLine?: (line: string) => void;
  /** For a command that a user waits for: how long it may make no progress. */
  readonly stallMs?: number;
  /** Waits for this process's commands that lock the repository exclusively, and they for it. */
  readonly isSerial?: boolean;
  /** Stops restic, whose run then rejects. */
  readonly signal?: AbortSignal;
  readonly wrapper?: readonly string[];
};

const EXCLUSIVE = /^(forget|prune|repair|rebuild-index)$/;
/** The last serial command for each repository. */
const serialRuns = new Map<string, Promise<unknown>>();

export class Restic {
  readonly url: string;
  readonly cache: ResticCache;
  readonly #repository: Repository;
  readonly #folder: string;

  /** `folder` holds the cache and temporary files. */
  constructor(repository: Repository, folder: string, cacheName = "@reads") {
    this.url = repository.url;
    this.cache = new ResticCache(folder, cacheName);
    this.#repository = repository;
    this.#folder = folder;
    const secrets = Object.entries(repository.credentials ?? {})
      .filter(([name]) => /(ACCESS_KEY|ACCOUNT_KEY|TOKEN|PASSWORD)$/.test(name))
      .flatMap(([, value]) => [value, encodeURIComponent(value)]);
    addSecrets("@backups", [repository.key, ...secrets]);
  }

  /** Rejects with a `ResticError`. Removes abandoned locks and a damaged cache if they are in the way. */
  run(args: readonly string[], options: ResticOptions = {}): Promise<Buffer> {
    if (!options.isSerial && !EXCLUSIVE.test(args[0] ?? "")) return this.#run(args, options);
    const run = (): Promise<Buffer> => this.#run(args, options);
    const result = (serialRuns.get(this.url) ?? Promise.resolve()).then(run);
    serialRuns.set(this.url, Promise.allSettled([result]));
    return result;
  }

  async #run(args: readonly string[], options: ResticOptions): Promise<Buffer> {
    try {
      return await this.#runOnce(args, options);
    } catch (error) {
      // The caller may have begun to use a command that it can stop, so that is not repeated.
      if (options.signal !== undefined) throw error;
      const mayBeCacheError = !options.isUncached && !this.cache.isFresh;
      if (mayBeCacheError && (hasCause(error, "damaged") || hasCause(error, "other"))) {
        await this.cache.clear();
        return await this.#run(args, options);
      }
      if (!hasCause(error, "locked") || !(await this.unlock())) throw error;
      return await this.#runOnce(args, options);
    }
  }

  async restore(snapshotId: string, flags: readonly string[]): Promise<void> {
    const options = { discardsOutput: true };
    try {
      await this.run(["restore", snapshotId, ...flags], options);
    } catch (error) {
      // These versions skip damaged data, and then report only the file that they have not written.
      if (hasCause(error, "destination") && (await this.minorVersion()) < 14)
        await this.run(["dump", "--no-lock", snapshotId, "/"], options);
      throw error;
    }
  }

  async minorVersion(): Promise<number> {
    return Number(/^restic 0\.(\d+)/.exec(String(await this.run(["version"])))?.[1] ?? 99);
  }

  async repositoryId(): Promise<string> {
    const options = { stallMs: 15_000, isUncached: true };
    const output = await this.run(["cat", "--no-lock", "config"], options);
    return z.object({ id: z.string() }).parse(JSON.parse(String(output))).id;
  }

  /** A private folder for temporary files, which the agent's next start removes. */
  async scratch(name: string): Promise<string> {
    const path = join(this.#folder, "tmp", name);
    await mkdir(path, { recursive: true, mode: 0o700 });
    return path;
  }

  /**
   * restic tests a lock of this host by sending SIGHUP to its process id, which after a reboot may
   * be the application's. A PID namespace prevents that, but also hides any restic that still runs.
   */
  async unlock(): Promise<boolean> {
    const read = (...args: readonly string[]): Promise<string> =>
      this.#runOnce([...args, "--no-lock"], { stallMs: 30_000, isUncached: true }).then(String);
    const ids = (await read("list", "locks").catch(() => "")).match(/[0-9a-f]{64}/g);
    if (ids === null) return true;
    for (const id of ids.slice(0, LOCKS_READ_MAX)) {
      const lock = await read("cat", "lock", id)
        .then((text) => Lock.parse(JSON.parse(text)))
        .catch(() => null);
      if (lock?.hostname !== hostname()) continue;
      if (commandOf(lock.pid).startsWith("restic")) return false;
    }
    const wrapper = ["unshare", "--pid", "--kill-child"];
    return await this.#runOnce(["unlock"], { wrapper, stallMs: 30_000 }).then(
      () => true,
      () => false,
    );
  }

  async #runOnce(args: readonly string[], options: ResticOptions): Promise<Buffer> {
    await using temporary = await mkdtempDisposable(join(await this.scratch(""), "run-"));
    const rcloneMinor = dependsOnRcloneVersion(this.#repository)
      ? await rcloneMinorVersion()
      : undefined;
    const access = resticAccess(this.#repository, temporary.path, rcloneMinor);
    for (const [path, content] of access.files) await writeFile(path, content, { mode: 0o600 });
    const environment = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
      ...access.environment,
      RESTIC_CACHE_DIR: options.cachePath ?? this.cache.path,
      RESTIC_PROGRESS_FPS: "1",
      TMPDIR: args[0] === "backup" && (await hasSpareMemory()) ? SHARED_MEMORY : temporary.path,
      TZ: "UTC",
    };
    const program = [
      ...(options.wrapper ?? []),
      ...repositoryPrefix(this.#repository.url),
      "restic",
      ...access.options,
    ];
    const run = (flags: readonly string[], cancel?: AbortSignal): Promise<Buffer> =>
      execute(
        [...program, ...args.toSpliced(1, 0, ...flags)],
        environment,
        { cwd: temporary.path, ...options, logPath: access.logPath },
        cancel,
      );
    if (options.isUncached) return await run(["--no-cache"]);
    if (options.cachePath !== undefined) return await run([]);
    if (await this.cache.hasFreeSpace()) {
      const full = new AbortController();
      using _watch = setInterval(async () => {
        if (!(await this.cache.hasFreeSpace())) full.abort();
      }, FREE_SPACE_POLL_MS);
      try {
        return await run([], full.signal);
      } catch (error) {
        if (!full.signal.aborted) throw error;
      }
    }
    await this.cache.clear();
    return await run(["--no-cache"]);
  }
}

/** Undefined if rclone is missing, which restic then reports. */
async function rcloneMinorVersion(): Promise<number | undefined> {
  const args = ["version", "--config=/dev/null"];
  const output = await programOutput("rclone", args, { timeout: VERSION_MS_MAX }).catch(() => "");
  const [, minor] = /^rclone v1\.(\d+)/.exec(output) ?? [];
  return minor === undefined ? undefined : Number(minor);
}

async function execute(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  options: ResticOptions & { readonly logPath: string },
  cancel: AbortSignal | undefined,
): Promise<Buffer> {
  const { cwd = "/", onLine, onWarning, discardsOutput, stallMs = STALL_MS } = options;
  // `env` changes the directory, because `spawn` would block this thread on a hung mount.
  const child = spawn("env", ["-C", cwd, "nice", ...IN_BACKGROUND, ...command], { env });
  // The agent's own exemption from the OOM killer is inherited.
  tuneProcess(child.pid ?? 0, "oom_score_adj", 500);
  child.stdin.on("error", () => undefined).end();
  let errors = "";
  let isStopped = false;
  const abandon = new AbortController();
  const stop = (reason = ""): void => {
    if (isStopped) return;
    isStopped = true;
    errors += reason;
    child.kill("SIGINT");
    setTimeout(() => {
      child.kill("SIGKILL");
      abandon.abort();
    }, STOP_MS).unref();
  };
  for (const one of [cancel, options.signal]) one?.addEventListener("abort", () => stop());
  if (options.signal?.aborted) stop();
  createInterface(child.stderr).on("line", (line) => {
    if (isStopped) return;
    onWarning?.(line);
    errors = `${errors}${line}\n`.slice(-ERROR_LENGTH_MAX);
    if (shouldAbort(line, errors)) stop();
  });
  const output: Buffer[] = [];
  let bytes = 0;
  if (onLine !== undefined) createInterface(child.stdout).on("line", onLine);
  else if (discardsOutput) child.stdout.resume();
  else {
    child.stdout.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > OUTPUT_BYTES_MAX) stop("Fatal: too much output; prune the repository");
      else output.push(chunk);
    });
  }
  using _watch = watchProgress(child.pid, stallMs, () =>
    stop(`timeout: no progress for ${stallMs / 1000} s`),
  );
  const [code, signal] = await once(child, "close", { signal: abandon.signal }).catch((error) => [
    error,
  ]);
  if (code === 0 && !isStopped) return Buffer.concat(output);
  const log = await readFile(options.logPath, "utf8").catch(() => "");
  throw new ResticError(log.slice(-ERROR_LENGTH_MAX) + (errors || `ended with ${signal ?? code}`));
}

/** restic would skip a file that it cannot read or write, and retry errors that are permanent. */
function shouldAbort(line: string, errors: string): boolean {
  if (/^ignoring error|"message_type":"error"/.test(line)) return true;
  const [request] = /\w+\(.*\) returned error, retrying/.exec(line) ?? [];
  if (request === undefined) return false;
  const isPermanent = ["full", "denied", "damaged"].includes(new ResticError(line).kind);
  return errors.split(request).length > (isPermanent ? 3 : RETRIES_MAX);
}

/** A stalled process neither reads nor computes. */
function watchProgress(
  processId: number | undefined,
  everyMs: number,
  onStalled: () => void,
): Disposable {
  let before = { bytes: 0, ticks: 0 };
  return setInterval(async () => {
    const { bytes, ticks } = await readProgress(processId ?? 0);
    const seconds = everyMs / 1000;
    if (
      bytes - before.bytes < IDLE_BYTES_PER_SECOND * seconds &&
      ticks - before.ticks < IDLE_TICKS_PER_SECOND * seconds
    )
      onStalled();
    before = { bytes, ticks };
  }, everyMs);
}
