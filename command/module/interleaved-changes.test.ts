/**
 * Two operators and waiting rollouts change one module in a seeded order. The checker reads the
 * store itself, and compares each change with what its command printed and was allowed to overwrite.
 */
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { sourceOf, textOf, valuesOf } from "#model/module-file/module-parameters.ts";
import { templateMark } from "#model/module-file/templates.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { EXTRA, shortOrLong } from "#model/testing/length.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { EmulatedTables } from "../../demo/cloud-emulator/testing/aws/dynamodb/emulated-tables.ts";
import {
  pendingQueries,
  storeAnswer,
} from "../../functions/operations/diagnostics/query-mailbox.ts";
import { templates } from "../../functions/operations/drafts/drafts.ts";
import { storedFiles } from "../../functions/operations/versions/stored-files.ts";
import { EVERYWHERE } from "../../functions/state/records.ts";
import {
  dynamodbBlobStore,
  openDynamodbRecords,
} from "../../functions/state/stores/dynamodb/dynamodb-store.ts";
import { newestOf } from "../../functions/state/versions/version-history.ts";
import { Prng } from "../../test/simulation/sim/prng.ts";
import { FleetRig, type Outcome } from "../apply/testing/fleet-rig.ts";

const SCRIPTS = ["bin/a", "bin/b"];
const VALUES = ["check_command", "hostname"];
const WINDOW = "cluster window Mon 02:00-03:00 UTC";

/** By script, parameter or replicated path. */
type Items = ReadonlyMap<string, string>;
type State = { readonly version: number; readonly items: Items };
type Copy = { readonly path: string; readonly base: State };

/** What a command may do. With `base`, it must leave alone every item that has changed since. */
type Allowance = { base?: State; drops?: string; isRollback?: boolean };

class Scenario {
  readonly seen = new Set<string>();
  readonly #trace: string[] = [];
  readonly #rig: FleetRig;
  readonly #random: Prng;
  readonly #seed: number;
  readonly #keys: string[] = [];
  readonly #copies: Copy[] = [];
  readonly #exports: Copy[] = [];
  #state: State = { version: 0, items: new Map() };
  #rollout: Allowance | null = null;
  #round: string[] = [];
  /** Every other fleet file predates the added paths. */
  #isFileCurrent = true;
  #count = 0;

  constructor(rig: FleetRig, seed: number) {
    this.#rig = rig;
    this.#random = new Prng(seed);
    this.#seed = seed;
  }

  async setUp(): Promise<void> {
    const rig = this.#rig;
    await rig.agents.addSite("acme", "vip=10.0.0.50");
    const template = unwrap(templates.find("mirror"));
    const small = templates.files(template).filter(({ path }) => !path.endsWith(".sh"));
    const files = [...small, templateMark(template)];
    const archive = rig.save("shop.safe", await writeModuleArchive(files));
    const install = `module install ${archive} --set services=app --set directories=/srv/app`;
    for (const line of [install, "module restart shop", WINDOW])
      expect(await this.#cli(line), line).toMatchObject({ status: 0 });
    for (const name of ["ann", "bob"])
      this.#keys.push((await rig.cli(`key create ${name} --role admin`)).out);
    this.#state = await this.#read();
    await this.#copyModule();
    await this.#exportFleet();
  }

  async step(): Promise<void> {
    const pick = <T>(items: readonly T[]): T => this.#random.pick(items);
    const token = (): string => `t${++this.#count}`;
    const value = (): string => `${pick(VALUES)}=${token()}`;
    const edited = (): Copy => {
      const copy = pick(this.#copies.slice(-2));
      writeFileSync(join(copy.path, pick(SCRIPTS)), `#!/bin/sh\n: ${token()}\n`);
      return copy;
    };
    const byHand = (): string => {
      const current = [...this.#state.items.keys()].filter((item) => item.startsWith("/"));
      this.#isFileCurrent = !this.#isFileCurrent;
      const directories = this.#isFileCurrent ? current : ["/srv/app"];
      const shop = { file: edited().path, values: { directories } };
      return this.#rig.save(
        "fleet.yaml",
        JSON.stringify({ clusters: { acme: { modules: { shop } } } }),
      );
    };
    const changes: Record<string, () => Promise<unknown>> = {
      set: () => this.#run("set", `module set shop ${value()}`),
      create: () => this.#run("create", `module create shop --template mirror --set ${value()}`),
      install: () => this.#run("install", `module install ${edited().path} --name shop`),
      installOnBase: () => {
        const { path, base } = edited();
        return this.#run(
          "installOnBase",
          `module install ${path} --name shop --base ${base.version}`,
          { base },
        );
      },
    };
    const others: Record<string, () => Promise<unknown>> = {
      addPath: async () => {
        await this.#run("restart", "module restart shop");
        await this.#run("addPath", `module path add shop /srv/${token()}`);
      },
      removePath: async () => {
        const drops = [...this.#state.items.keys()].find((item) => item.startsWith("/srv/t"));
        await this.#run("restart", "module restart shop");
        if (drops)
          await this.#run("removePath", `module path remove shop ${drops} --yes`, { drops });
      },
      apply: () => this.#run("apply", `apply ${byHand()} --yes`),
      applyExport: () => {
        const { path, base } = pick(this.#exports.slice(-2));
        const line = `        values:\n          ${value().replace("=", ": ")}\n`;
        const [name] = /\w+(?=: t)/.exec(line) ?? [];
        const text = readFileSync(path, "utf8").replace(new RegExp(` +${name}: .*\n`), "");
        writeFileSync(path, text.replace("        values:\n", line));
        return this.#run("applyExport", `apply ${path} --yes`, { base });
      },
      rollout: async () => {
        await this.#run("restart", "module restart shop");
        if (this.#rollout !== null) return this.#openWindow();
        const content = pick([0, 1, 2]) === 0 ? `--set ${value()}` : edited().path;
        const line = `rollout start ${content} --name shop --clusters acme --watch 0s --no-wait`;
        expect((await this.#run("startRollout", line)).status).toBe(0);
        this.#rollout = { base: this.#state };
      },
      rollback: async () => {
        // Version 1 is the rig's own module, which has none of the scenario's items.
        if (this.#state.version > 2)
          await this.#run("rollback", "module rollback shop", { isRollback: true });
      },
      copy: () => this.#copyModule(),
      export: () => this.#exportFleet(),
    };
    const all = { ...changes, ...others };
    // Each round has every step, in its own order.
    if (this.#round.length === 0) this.#round = [...Object.keys(all), "rollout", "addPath"];
    const [name = ""] = this.#round.splice(this.#random.int(0, this.#round.length - 1), 1);
    // The other operator's change arrives between this one's checks and its write.
    if (name !== "rollout" && pick([0, 1, 2]) === 0) {
      this.#rig.interruption = async () => {
        this.seen.add("interrupted");
        await pick(Object.values(changes))();
      };
    }
    await all[name]?.();
    this.#rig.interruption = null;
  }

  async #copyModule(): Promise<void> {
    const path = join(this.#rig.folder, `copy${this.#copies.length}`);
    await this.#run("copy", `module export shop --output ${path}`);
    // The template's large scripts would only slow the test down.
    for (const script of globSync(`${path}/**/*.sh`)) rmSync(script);
    // Keeps `module create` possible after this copy is installed.
    writeFileSync(join(path, "conf/template"), "mirror");
    this.#copies.push({ path, base: this.#state });
  }

  async #exportFleet(): Promise<void> {
    const path = join(this.#rig.folder, `export${this.#exports.length}.yaml`);
    await this.#run("export", `export --output ${path}`);
    this.#exports.push({ path, base: this.#state });
  }

  async #openWindow(): Promise<void> {
    const rig = this.#rig;
    await rig.cli("cluster window none");
    rig.nowMs += 61_000;
    await rig.agents.act();
    for (let tick = 0; await rig.agents.tick(); tick += 1) expect(tick).toBeLessThan(50);
    const [{ id }] = JSON.parse((await rig.cli("--json rollout ls")).out).jobs;
    const outcome = await rig.cli(`job ${id} --wait`);
    await this.#check("rollout", outcome, this.#rollout ?? {});
    this.#rollout = null;
    await rig.cli(WINDOW);
  }

  async #cli(line: string, key?: string): Promise<Outcome> {
    const { agents } = this.#rig;
    const command = this.#rig.cli(line, {}, key);
    if (!/^module (restart|rollback|path)/.test(line)) return command;
    while ((await Promise.race([command, setTimeout(50, null)])) === null) {
      await agents.act();
      for (const nodeId of ["node1", "node2"]) {
        const node = { clusterId: "acme", nodeId };
        for (const { id } of await pendingQueries(agents.cp, node))
          await storeAnswer(agents.cp, node, { id, outcome: "unsupported" });
      }
    }
    return command;
  }

  async #run(name: string, line: string, allowance: Allowance = {}): Promise<Outcome> {
    this.#trace.push(`$ ${line}`);
    const start = this.#state;
    const outcome = await this.#cli(line, this.#random.pick(this.#keys));
    // A command without a base starts from the version that it finds.
    await this.#check(name, outcome, { base: start, ...allowance }, start);
    return outcome;
  }

  async #check(name: string, outcome: Outcome, allowance: Allowance, start?: State): Promise<void> {
    const [before, after] = [this.#state, await this.#read()];
    this.#state = after;
    this.#trace.push(`${outcome.all}\nexit ${outcome.status}, version ${after.version}`);
    const context = [`seed ${this.#seed}`, ...this.#trace.slice(-14)].join("\n");
    const changed = [...new Set([...before.items.keys(), ...after.items.keys()])].filter(
      (item) => before.items.get(item) !== after.items.get(item),
    );
    // `apply` exits with 1 for any change that fails after its plan.
    const hasLostRace = outcome.err.includes("module shop: failed: shop has changed since");
    const statuses = name === "rollout" ? [0, 1] : hasLostRace ? [1] : [0, 3, 4, 8];
    expect(statuses, context).toContain(outcome.status);
    if (outcome.status !== 0 || changed.length > 0)
      this.seen.add(`${name} ${outcome.status === 0 ? "accepted" : "refused"}`);
    if (outcome.status !== 0) return expect(changed, context).toEqual([]);
    if (allowance.isRollback)
      return expect(outcome.all, context).toMatch(`version ${before.version} `);
    for (const item of changed) {
      expect(outcome.all, `${item} is not named:\n${context}`).toContain(item);
      for (const base of [allowance.base, start ?? allowance.base])
        expect(before.items.get(item), `${item} is undone:\n${context}`).toBe(
          base?.items.get(item),
        );
      if (item.startsWith("/") && !after.items.has(item))
        expect(item, context).toBe(allowance.drops);
    }
  }

  async #read(): Promise<State> {
    const { cp } = this.#rig.agents;
    const cluster = (await cp.clusters.read(EVERYWHERE, "acme"))?.value;
    const [active] = cluster?.modules ?? [];
    if (cluster === undefined || active === undefined) throw new Error("the module is missing");
    const { version, sha256 } = newestOf(cluster, active);
    const files = sourceOf((await storedFiles(cp, sha256)) ?? []);
    const values = unwrap(valuesOf(files));
    const items = new Map([
      ...SCRIPTS.map((path) => [path, textOf(files, path)] as const),
      ...VALUES.map((name) => [name, values.get(name) ?? ""] as const),
      ...(values.get("directories")?.split(",") ?? []).map((path) => [path, "replicated"] as const),
    ]);
    return { version, items };
  }
}

async function play(rig: FleetRig, seed: number, steps: number): Promise<string[]> {
  const scenario = new Scenario(rig, seed);
  await scenario.setUp();
  for (let step = 0; step < steps; step += 1) await scenario.step();
  return [...scenario.seen];
}

const WAYS = [
  "set",
  "create",
  "install",
  "installOnBase",
  "addPath",
  "removePath",
  "apply",
  "applyExport",
  "rollout",
  "rollback",
];
const REFUSED = ["installOnBase", "apply", "applyExport", "rollout"];

/** This seed reaches every outcome below within 30 steps. */
const COVERING_SEED = 102;
const [FIRST = 1, LAST = shortOrLong(0, 30)] =
  process.env["MIRRORFARM_SEEDS"]?.split("-").map(Number) ?? [];

test("on SQLite, no change is undone unless a message names it", {
  timeout: (LAST - FIRST + 2) * 600_000,
}, async () => {
  const playOnSqlite = async (seed: number, steps: number): Promise<string[]> => {
    await using rig = await FleetRig.start();
    return await play(rig, seed, steps);
  };
  const seen = await playOnSqlite(COVERING_SEED, 30);
  const expected = [
    ...WAYS.map((way) => `${way} accepted`),
    ...REFUSED.map((way) => `${way} refused`),
  ];
  expect([...expected, "interrupted"].filter((one) => !seen.includes(one))).toEqual([]);
  for (let seed = FIRST; seed <= LAST; seed += 1) await playOnSqlite(seed, 56);
});

test("on DynamoDB, no change is undone unless a message names it", {
  ...EXTRA,
  timeout: 600_000,
}, async () => {
  const tables = await EmulatedTables.start();
  try {
    const table = await tables.make();
    const records = await openDynamodbRecords(table, "table-id", "store-1");
    await using rig = await FleetRig.start({ records, blobs: dynamodbBlobStore(table) });
    expect(await play(rig, 1, shortOrLong(14, 200))).toContain("interrupted");
  } finally {
    await tables.stop();
  }
});
