/**
 * The self-hosted control plane's SQLite database. WAL with `synchronous=FULL` syncs at each commit
 * (https://sqlite.org/pragma.html#pragma_synchronous), so acknowledged writes survive a power cut,
 * unlike with NORMAL. Syncs are expensive, so writes from one event loop turn share a commit.
 */

import { chmodSync, closeSync, existsSync, openSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { StoreFull } from "../../ports.ts";
import { checkSchema, migrate } from "./migrations.ts";

/** Statements queued for one commit; beyond this, callers are refused at once. */
const QUEUED_WRITES_MAX = 20_000;

/** Holds the reports of a few thousand nodes. The default is 2 MiB. */
const CACHE_KIB = 24_576;

const SQLITE_FULL = 13;

function errorOf(thrown: unknown): Error {
  if (!(thrown instanceof Error)) return new Error(String(thrown));
  return "errcode" in thrown && thrown.errcode === SQLITE_FULL ? new StoreFull(thrown) : thrown;
}

interface QueuedWrite {
  readonly run: () => void;
  readonly settle: (failure: Error | null) => void;
}

/** The connection, its identity, and the queue that groups commits. */
export class Database {
  readonly connection: DatabaseSync;
  readonly storeId: string;
  #queue: QueuedWrite[] = [];
  #isScheduled = false;

  /** Opens or creates the file with mode 0600. Throws if its schema is newer. */
  constructor(path: string, newStoreId: string) {
    if (path !== ":memory:") {
      closeSync(openSync(path, "a", 0o600));
      // Check read-only, because a writable connection would checkpoint a newer release's WAL. A
      // leftover rollback journal is the exception: only a writable connection can recover it.
      const readOnly = !existsSync(`${path}-journal`);
      using reader = new DatabaseSync(path, { readOnly, timeout: 5000 });
      checkSchema(reader);
      chmodSync(path, 0o600);
    }
    this.connection = new DatabaseSync(path, { timeout: 5000 });
    this.connection.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;");
    this.connection.exec(`PRAGMA cache_size=-${CACHE_KIB}`);
    migrate(this.connection);
    this.connection
      .prepare("INSERT OR IGNORE INTO meta (key, value) VALUES ('storeId', ?)")
      .run(newStoreId);
    const row = this.connection.prepare("SELECT value FROM meta WHERE key='storeId'").get();
    this.storeId = String(row?.["value"]);
  }

  /** Runs `work` inside the next commit; resolves with its value once that is on disk. */
  write<T>(work: () => T): Promise<T> {
    if (this.#queue.length >= QUEUED_WRITES_MAX) {
      return Promise.reject(new Error("too many writes are waiting for the disk"));
    }
    return new Promise<T>((resolve, reject) => {
      let outcome: { value: T } | null = null;
      this.#queue.push({
        run: () => {
          outcome = { value: work() };
        },
        settle: (failure) => {
          if (failure !== null || outcome === null) reject(failure ?? new Error("write was lost"));
          else resolve(outcome.value);
        },
      });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#commit();
    });
  }

  /** Commits all queued writes in one transaction. Savepoints isolate a failing write. */
  #commit(): void {
    const batch = this.#queue;
    this.#queue = [];
    if (batch.length === 0) return;
    const failures = new Map<QueuedWrite, Error>();
    let commitFailure: Error | null = null;
    try {
      this.connection.exec("BEGIN IMMEDIATE");
      for (const queued of batch) this.#runOne(queued, failures);
      this.connection.exec("COMMIT");
    } catch (thrown) {
      commitFailure = errorOf(thrown);
      if (this.connection.isTransaction) this.connection.exec("ROLLBACK");
    }
    for (const queued of batch) queued.settle(commitFailure ?? failures.get(queued) ?? null);
  }

  #runOne(queued: QueuedWrite, failures: Map<QueuedWrite, Error>): void {
    this.connection.exec("SAVEPOINT one");
    try {
      queued.run();
    } catch (thrown) {
      // A full disk may have rolled back the whole transaction.
      if (!this.connection.isTransaction) throw thrown;
      this.connection.exec("ROLLBACK TO one");
      failures.set(queued, errorOf(thrown));
    }
    this.connection.exec("RELEASE one");
  }

  /** Commits queued writes and checkpoints the WAL before closing. */
  close(): void {
    this.#commit();
    this.connection.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    this.connection.close();
  }
}
