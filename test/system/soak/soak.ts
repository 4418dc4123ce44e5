/** One soak run: builds the site, runs the operator, and keeps the logs if anything fails. */

import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Prng } from "../../simulation/sim/prng.ts";
import { type Database, installedDatabases } from "../../site/databases.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { Violation } from "../../site/violation.ts";
import { scheduleActions } from "./deck.ts";
import { FARM, FarmClients } from "./farm.ts";
import { checkStore } from "./file-store/check.ts";
import { StoreClient } from "./file-store/client.ts";
import { STORE } from "./file-store/setup.ts";
import { ImpactChecker } from "./impact-checker.ts";
import { awaitProtected, monitor } from "./invariants.ts";
import { provision } from "./provision.ts";
import { type Service, SoakSite } from "./soak-site.ts";
import { type Action, checkFailover, type FailoverMethod } from "./step.ts";
import { upgradeUnderLoad } from "./upgrade.ts";

/** Generous, because the disk images are sparse. */
const DISK_MIB = 8192;

export type SoakOptions = {
  readonly seed: number;
  /** No step begins later than this after the setup. */
  readonly minutes: number;
  readonly steps?: number;
  readonly actions: readonly Action[];
  readonly failover: FailoverMethod;
  /** Installs the last release, and upgrades it before the first step. */
  readonly upgrade?: boolean;
  /** The package under test. @default that of this checkout */
  readonly deb?: string | undefined;
  /** The nodes' root file system. @default the site's */
  readonly root?: string;
};

export type SoakResult = {
  /** The action of each completed step. */
  readonly steps: readonly string[];
  readonly commits: Readonly<Record<string, number>>;
  readonly rotations: number;
};

export class Soak {
  readonly #options: SoakOptions;
  readonly #folder = mkdtempSync(join(tmpdir(), "mirrorfarm-soak-"));
  readonly #end = new AbortController();
  #phase = "setup";

  constructor(options: SoakOptions) {
    this.#options = options;
  }

  interrupt(): void {
    this.#end.abort(new Error("interrupted"));
  }

  /** Rejects with the failure report. */
  async run(): Promise<SoakResult> {
    console.log(`seed ${this.#options.seed}: logs in ${this.#folder}`);
    const { deb, root } = this.#options;
    const databases = installedDatabases(root);
    const disks = [...databases, STORE].map(({ mountPoint }) => mountPoint);
    const log = (line: string): void => this.#log("operator", line);
    const site = new SoakSite({ deb, root, disks, diskMiB: DISK_MIB }, this.#end.signal, log);
    await site.bootMachines();
    try {
      site.services.push(...databases.map((database) => this.#createService(site, database)));
      const listing = await provision(site, this.#options.upgrade === true);
      const result = await this.#operateUnderLoad(site, listing);
      rmSync(this.#folder, { recursive: true });
      return result;
    } catch (error) {
      throw new Error(await this.#report(error, site));
    } finally {
      await site.down();
    }
  }

  #createService({ lab }: SoakSite, database: Database): Service {
    const log = (line: string): void => this.#log(`${database.name}-commits`, line);
    return {
      ...database,
      sql: new SqlClient(database, lab.network.namespacePath("client"), log),
      files: new Map(),
      revision: 0,
      installedRevisions: 0,
      isSecondInstanceExpected: false,
    };
  }

  async #operateUnderLoad(site: SoakSite, listing: readonly string[]): Promise<SoakResult> {
    const network = site.lab.network.namespacePath("client");
    const store = new StoreClient(network, listing, (line) => this.#log("files-requests", line));
    const farm = new FarmClients();
    const impact = new ImpactChecker(site, [
      ...site.services.map(({ name, unit, sql }) => ({ name, unit, clients: [sql.record] })),
      { ...STORE, clients: [store.record] },
      { ...FARM, clients: farm.records },
    ]);
    const operator = this.#operate(site, impact, store);
    const observers = [
      ...site.services.flatMap((service) => [service.sql.run(site.signal), monitor(site, service)]),
      farm.run(network, (line) => this.#log("web-requests", line), site.signal),
      store.run(site.signal),
      impact.observe(),
    ];
    const tasks = [operator, ...observers];
    try {
      await Promise.race(tasks);
      site.signal.throwIfAborted();
    } finally {
      site.log("=== end of the run");
      this.#end.abort();
      await Promise.allSettled(tasks);
    }
    await Promise.all(observers);
    return {
      steps: await operator,
      rotations: store.rotations,
      commits: Object.fromEntries(site.services.map(({ name, sql }) => [name, sql.commits])),
    };
  }

  async #operate(
    site: SoakSite,
    impact: ImpactChecker,
    store: StoreClient,
  ): Promise<readonly string[]> {
    const { seed, minutes, steps, actions, failover } = this.#options;
    await awaitProtected(site);
    await impact.begin();
    if (this.#options.upgrade === true) {
      this.#enter("the upgrade");
      await upgradeUnderLoad(site, impact);
      await checkStore(site, store);
      console.log("upgrade: passed");
    }
    const endMs = performance.now() + minutes * 60_000;
    const random = new Prng(seed);
    const done: string[] = [];
    for (const [action, service] of scheduleActions(actions, site.services, random.fork("deck"))) {
      if (done.length === steps || performance.now() > endMs) break;
      const title = `step ${done.length + 1} (${action.name}, ${service.name})`;
      const startMs = performance.now();
      this.#enter(title);
      const step = { site, impact, service, random: random.fork(title), ...site.roles(service) };
      await action.run(step);
      await awaitProtected(site);
      await checkStore(site, store);
      await impact.check();
      this.#enter(`the failover check after ${title}`);
      await checkFailover(step, failover);
      await checkStore(site, store);
      done.push(action.name);
      console.log(`${title}: passed in ${Math.round((performance.now() - startMs) / 1000)} s`);
    }
    return done;
  }

  #enter(phase: string): void {
    this.#end.signal.throwIfAborted();
    this.#phase = phase;
    this.#log("operator", `=== ${phase}`);
  }

  #log(name: string, line: string): void {
    appendFileSync(join(this.#folder, `${name}.log`), `${new Date().toISOString()} ${line}\n`);
  }

  async #report(error: unknown, site: SoakSite): Promise<string> {
    const save = (name: string, text: string): void =>
      writeFileSync(join(this.#folder, name), text);
    const cause = error instanceof Violation ? error.message : `run aborted: ${String(error)}`;
    this.#log("operator", `FAILED: ${cause}`);
    save("status.json", JSON.stringify((await site.api?.snapshot()) ?? null, null, 2));
    const status = await site.tryCli("status");
    await site.tryCli("doctor");
    for (const machine of site.lab.machines) {
      const text = ["console", "journal"].map((log) => machine.log(log)).join("");
      if (text !== "") save(`${machine.name}.log`, text);
    }
    for (const node of site.nodes.filter(({ initPid }) => initPid !== null)) {
      const { stdout } = await node.exec([
        "sh",
        "-c",
        "cat /proc/mounts; ps -ef; tail -n 300 /var/log/postgresql/*.log",
      ]);
      save(`${node.name}-state.log`, stdout);
    }
    const report = `FAILED: seed ${this.#options.seed}, in ${this.#phase}\n${cause}\n\n${status.stdout}\nLogs: ${this.#folder} (start with operator.log)`;
    save("report.txt", `${report}\n`);
    return report;
  }
}
