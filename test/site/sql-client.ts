/** The client outside both nodes: commits numbered rows and logs each acknowledgement. */

import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../lab/command.ts";
import { ANSWER_MS_MAX, ClientRecord } from "./client-record.ts";
import type { Database } from "./databases.ts";
import { SqlSession } from "./sql-session.ts";
import { checkCommits, Violation } from "./violation.ts";

const COMMIT_INTERVAL_MS = 100;
const RECONNECT_MS = 500;
const LOAD_CONNECTIONS = 4;
const LOAD_INTERVAL_MS = 10;
const WAIT_MS_MAX = 90_000;

export class SqlClient {
  readonly #database: Pick<Database, "name" | "client">;
  readonly #network: string;
  readonly #log: (line: string) => void;
  #acknowledged: string[] = [];
  #restored: readonly string[] | null = null;
  #nextId = 1;
  #commits = 0;
  /** The pauses and broken connections that `run` has seen. */
  readonly record = new ClientRecord();
  lastError = "none";
  /** The client closes a connection whose commit takes longer. */
  commitMsMax = ANSWER_MS_MAX;

  constructor(
    database: Pick<Database, "name" | "client">,
    networkNamespace: string,
    log: (line: string) => void = () => undefined,
  ) {
    this.#database = database;
    this.#network = networkNamespace;
    this.#log = log;
  }

  get commits(): number {
    return this.#commits;
  }

  get acknowledged(): readonly string[] {
    return [...this.#acknowledged];
  }

  /** Announces a restore: the next connection must find these rows, and may lack the later ones. */
  rewind(saved: readonly string[]): void {
    this.#restored = saved;
  }

  createTable(): Promise<boolean> {
    return this.#connected((session) =>
      session.query("CREATE TABLE IF NOT EXISTS commits (id integer PRIMARY KEY)", ANSWER_MS_MAX),
    );
  }

  /** Reads all rows and commits one more, on a new connection and without retrying. */
  verify(): Promise<boolean> {
    return this.#connected(async (session) => {
      await this.#checkRows(session);
      await this.#commit(session);
    });
  }

  /** Checks the rows at each reconnection, so a stale copy that serves briefly is noticed too. */
  async run(signal: AbortSignal, intervalMs = COMMIT_INTERVAL_MS): Promise<void> {
    while (!signal.aborted) {
      const hasEnded = await this.#connected(async (session) => {
        await this.#checkRows(session);
        while (!signal.aborted) {
          await this.#commit(session);
          this.record.answered(performance.now());
          await sleep(intervalMs);
        }
      });
      if (!hasEnded) this.record.failed({ error: this.lastError, node: null });
      await sleep(RECONNECT_MS);
    }
  }

  /** Commits before, during and after `work`; rejects if an acknowledged row is ever missing. */
  async underLoad(work: () => Promise<unknown>): Promise<void> {
    await waitFor("the table", () => this.createTable(), WAIT_MS_MAX, RECONNECT_MS);
    const stop = new AbortController();
    const load = Array.from({ length: LOAD_CONNECTIONS }, () =>
      this.run(stop.signal, LOAD_INTERVAL_MS),
    );
    const operate = async (): Promise<void> => {
      await this.waitForCommits();
      await work();
      await this.waitForCommits();
    };
    await Promise.all([...load, operate()].map((task) => task.finally(() => stop.abort())));
    if (!(await this.verify())) throw new Violation("no recovery", this.lastError);
  }

  /** The default exceeds the number of commits that can already be in flight. */
  async waitForCommits(more = 50): Promise<void> {
    const count = this.commits + more;
    await waitFor(`${more} more commits`, () => this.commits >= count, WAIT_MS_MAX);
  }

  async #checkRows(session: SqlSession): Promise<void> {
    this.#acknowledged = [...(this.#restored ?? this.#acknowledged)];
    this.#restored = null;
    const expected = [...this.#acknowledged];
    checkCommits(
      this.#database.name,
      expected,
      await session.query("SELECT id FROM commits", ANSWER_MS_MAX),
    );
  }

  async #commit(session: SqlSession): Promise<void> {
    const id = String(this.#nextId++);
    await session.query(`INSERT INTO commits VALUES (${id})`, this.commitMsMax);
    this.#acknowledged.push(id);
    this.#commits += 1;
    this.#log(`ack ${id}`);
  }

  /** False, with `lastError` set, if the service did not answer. */
  async #connected(work: (session: SqlSession) => Promise<unknown>): Promise<boolean> {
    const session = new SqlSession(this.#network, this.#database.client);
    try {
      await work(session);
      return true;
    } catch (error) {
      if (error instanceof Violation) throw error;
      this.lastError = String(error);
      this.#log(this.lastError);
      return false;
    } finally {
      session.close();
    }
  }
}
