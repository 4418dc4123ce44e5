/** For tests: the real routes over SQLite, with fake agents and a record of every write. It sends no alerts. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request, type Server } from "node:http";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import type { Listener } from "../../../functions/hosts/server/listeners.ts";
import { openControlPlane } from "../../../functions/state/control-plane.ts";
import type { BlobStore, RecordStore } from "../../../functions/state/ports.ts";
import { Database } from "../../../functions/state/stores/sqlite/database.ts";
import {
  sqliteBlobStore,
  sqliteEventLog,
  sqliteRecordStore,
} from "../../../functions/state/stores/sqlite/sqlite-store.ts";
import { systemRandom, systemTimers } from "../../../functions/state/system-ports.ts";
import { SECRET, serveAgents } from "../../../functions/testing/serve-agents.ts";
import { TestAgents } from "../../../functions/testing/test-agents.ts";
import { runCli } from "../../testing/run-cli.ts";

const WRITES = ["write", "remove", "append", "put"];

type Stores = { readonly records: RecordStore; readonly blobs: BlobStore };

export type Outcome = Awaited<ReturnType<typeof runCli>> & { readonly writes: readonly string[] };

export class FleetRig implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "fleet-"));
  readonly agents: TestAgents;
  readonly environment: Record<string, string> = { MIRRORFARM_SECRET: SECRET };
  readonly #database = new Database(join(this.folder, "store.sqlite"), basename(this.folder));
  readonly #writes: string[] = [];
  #listener: Listener | null = null;
  #proxy: Server | null = null;

  nowMs = 1_800_000_000_000;
  /** Runs once, when the next archive is about to be stored. */
  interruption: (() => Promise<void>) | null = null;

  private constructor(stores?: Stores) {
    const blobs = stores?.blobs ?? sqliteBlobStore(this.#database);
    const put = async (name: string, bytes: Uint8Array): Promise<void> => {
      const { interruption } = this;
      this.interruption = null;
      await interruption?.();
      await blobs.put(name, bytes);
    };
    const cp = openControlPlane({
      clock: { nowMs: () => this.nowMs },
      timers: systemTimers,
      random: systemRandom,
      records: this.#recorded(stores?.records ?? sqliteRecordStore(this.#database)),
      log: this.#recorded(sqliteEventLog(this.#database, 1000)),
      blobs: this.#recorded<BlobStore>({ ...blobs, put }),
      logger: { log: () => {} },
    });
    this.agents = new TestAgents(cp);
  }

  static async start(stores?: Stores): Promise<FleetRig> {
    const rig = new FleetRig(stores);
    rig.#listener = await serveAgents(rig.agents, rig.folder, "https://farm.example:7401");
    const { port } = rig.#listener;
    rig.environment["MIRRORFARM_URL"] = `http://127.0.0.1:${port}`;
    rig.environment["SLACK_URL"] = `http://localhost:${port}/slack-token`;
    return rig;
  }

  #recorded<Store extends object>(store: Store): Store {
    return new Proxy(store, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== "function") return member;
        return (...args: unknown[]): unknown => {
          if (WRITES.includes(String(name)))
            this.#writes.push(`${String(name)} ${JSON.stringify(args[0])}`);
          return member.apply(target, args);
        };
      },
    });
  }

  /** Records the paths of later requests, and forwards each to the path that `redirect` returns. */
  async watchRequests(): Promise<{ paths: string[]; redirect: (path: string) => string }> {
    const state = { paths: [] as string[], redirect: (path: string) => path };
    const port = this.#listener?.port;
    this.#proxy = createServer((incoming, response) => {
      const { url = "", method } = incoming;
      state.paths.push(url);
      const path = state.redirect(url);
      const headers = { ...incoming.headers, host: `127.0.0.1:${port}` };
      const forwarded = request({ host: "127.0.0.1", port, method, path, headers, agent: false });
      forwarded.on("response", (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      );
      incoming.pipe(forwarded.on("error", () => response.destroy()));
    });
    this.environment["MIRRORFARM_URL"] = `http://127.0.0.1:${await listenOnLoopback(this.#proxy)}`;
    return state;
  }

  /** Returns the file's path. */
  save(name: string, content: string | Uint8Array): string {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    return path;
  }

  async cli(
    line: string,
    terminal: Parameters<typeof runCli>[2] = {},
    secret?: string,
  ): Promise<Outcome> {
    const start = this.#writes.length;
    const environment = { ...this.environment, ...(secret && { MIRRORFARM_SECRET: secret }) };
    const outcome = await runCli(line.split(" "), environment, terminal);
    const relative = (text: string): string => text.replaceAll(`${this.folder}/`, "");
    return { ...outcome, err: relative(outcome.err), writes: this.#writes.slice(start) };
  }

  apply(yaml: string, options = "--yes"): Promise<Outcome> {
    return this.cli(`apply ${this.save("fleet.yaml", yaml)} ${options}`.trim());
  }

  /** Lets the fake agents carry out jobs until the command has ended. */
  async withAgents(command: Promise<Outcome>): Promise<Outcome> {
    while ((await Promise.race([command, setTimeout(50, null)])) === null) await this.agents.tick();
    return command;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#proxy?.close();
    await this.#listener?.close();
    this.#database.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
