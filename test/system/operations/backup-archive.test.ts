/**
 * Continuous backups in a cluster. MIRRORFARM_RESTORES sets the number
 * of random restores, and SEAWEEDFS names a `weed` program that replaces the S3 emulator.
 */
// @module-tag part
import { setTimeout as sleep } from "node:timers/promises";
import { assert, describe, expect, test } from "vitest";
import type { Period } from "#model/backup/restore-point.ts";
import { LONG } from "#model/testing/length.ts";
import { randomOf } from "../../../node-agent/storage/resync/testing/random-writer.ts";
import {
  protectDatabase,
  restoreAside,
  restoredRows,
  servedRows,
  serveOnClient,
} from "../../site/backups.ts";
import { installedDatabases } from "../../site/databases.ts";
import { Guide } from "../../site/guide.ts";
import { Ledger } from "../../site/ledger.ts";
import type { Site } from "../../site/site.ts";
import { SqlClient } from "../../site/sql-client.ts";
import {
  commitRows,
  misplacedWrites,
  type TimedWrite,
  timedAcks,
} from "../../site/timed-writes.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { LACKING, outsideTools } from "../outside/tools.ts";

const RESTORES = Number(process.env["MIRRORFARM_RESTORES"] || 100);
/** The share of the restores that are in place. They come last, because each leaves a gap. */
const IN_PLACE = 0.15;
const WEED = process.env["SEAWEEDFS"];
const S3 = "s3:http://10.77.0.20:9000/";
const TEST_MS_MAX = 3_600_000;

const databases = installedDatabases();
const periodsOf = async (site: Site, name: string): Promise<Period[]> =>
  JSON.parse(await site.cli(`backup ls ${name} --json`)).periods;
const gapsOf = async (site: Site, name: string): Promise<Period[]> =>
  (await periodsOf(site, name)).filter(({ isGap }) => isGap);

function archivedUpTo(site: Site, name: string, atMs = Date.now()): Promise<unknown> {
  return site.waitForView(
    name,
    ({ backup }) => backup?.state === "current" && (backup.archived?.atMs ?? 0) > atMs,
  );
}

async function s3Server(): Promise<string[]> {
  if (WEED === undefined)
    return [(await outsideTools()).motoServer, "-H", "10.77.0.20", "-p", "9000"];
  const options =
    "-dir=/srv -ip=10.77.0.20 -s3 -s3.port=9000 -volume.max=50 -master.volumeSizeLimitMB=64";
  const keys = "AWS_ACCESS_KEY_ID=AKIAEXAMPLE AWS_SECRET_ACCESS_KEY=example-secret";
  return ["env", ...keys.split(" "), WEED, "server", ...options.split(" ")];
}

describe.skipIf(LACKING !== "" && WEED === undefined)(`the guide${LACKING}`, () => {
  const site = useSite({ disks: ["/var/lib/postgresql"] });
  const [database] = databases;
  assert(database);
  const follow = (heading: string, at = ""): Promise<string> =>
    new Guide(site, "backups", { "s3://": S3, "2026-12-27 22:45:10": at }).follow(heading);
  const query = (sql: string) =>
    site.lab.machine("client").mustExec([...database.client, "-c", sql]);

  test("undoes a DROP TABLE after a switchover, and keeps the commit of two seconds earlier", {
    timeout: TEST_MS_MAX,
  }, async () => {
    await Promise.all([
      serveOnClient(site, 9000, await s3Server()),
      protectDatabase(site, database, "db"),
    ]);
    await follow("Enable backups");
    await follow("Enable continuous backups");
    await archivedUpTo(site, "db", 0);
    const sql = new SqlClient(database, site.lab.network.namespacePath("client"));
    await sql.underLoad(async () => {
      await site.cli("module switch db");
      await site.waitForHealth("db", "Protected");
    });
    await sleep(2_000);
    const second = new Date().toISOString().replace(/\.\d+/, "");
    await query("DROP TABLE commits");
    expect(await sql.verify()).toBe(false);
    expect(await follow("Restore to any second", second)).toContain("restorable");
    expect(await sql.verify(), sql.lastError).toBe(true);
    await archivedUpTo(site, "db");
    expect(await site.cli("status")).toMatch(/db: Current, restorable up to .* ago/);
    const [gap, ...others] = await gapsOf(site, "db");
    assert(gap);
    expect(others).toEqual([]);
    expect(gap.fromMs).toBeGreaterThan(Date.parse(second));
    const refused = await site.tryCli(
      `backup restore db --at ${new Date(gap.toMs - 5).toISOString()} --dry-run`,
    );
    expect(refused.stderr).toContain("the archive does not cover that time");

    // Without the module, the cluster knows the repository as little as a new one.
    await site.cli("module uninstall db --yes --confirm db");
    await site.onNodes(`rm -rf ${database.dataDirectory}/base`);
    await follow("Rebuild a lost site");
    expect(await sql.verify(), sql.lastError).toBe(true);
  });
});

// The `agent` stage restores to random times in a release run.
describe("restores to random times", LONG, () => {
  const site = useSite({ disks: databases.map(({ mountPoint }) => mountPoint) });
  const names = [...databases.map(({ name }) => name), "files"];
  const forAll = (work: (name: string) => Promise<unknown>) => Promise.all(names.map(work));
  const settle = async (): Promise<void> => {
    await forAll((name) => site.waitForHealth(name, "Protected"));
    await forAll((name) => archivedUpTo(site, name));
  };
  const nodeIn = async (role: "PRIM" | "SECOND"): Promise<string> =>
    (await site.module("files").view()).nodes.find(({ report }) => report?.state === role)
      ?.nodeId ?? "";
  const powerCycle = async (node: string): Promise<void> => {
    await site.powerOff(node);
    await forAll((name) =>
      site.waitForView(name, ({ nodes }) => nodes.some(({ report }) => report?.state === "ALONE")),
    );
    await site.boot(node);
    await settle();
  };
  const switchOver = async (): Promise<void> => {
    for (const name of names) await site.cli(`module switch ${name}`);
    await settle();
  };
  const interruptTarget = async (): Promise<void> => {
    await site.on("client", "mv /srv/repositories /srv/away");
    await forAll((name) => site.waitForView(name, ({ backup }) => backup?.state === "failed"));
    await site.on("client", "rm -rf /srv/repositories; mv /srv/away /srv/repositories");
    await settle();
  };

  test(`${RESTORES} hold exactly the writes up to their time`, {
    timeout: TEST_MS_MAX,
  }, async () => {
    const server =
      "rclone serve restic --config= --cache-objects=false --addr=:8000 /srv/repositories";
    const target = await serveOnClient(site, 8000, server.split(" "));
    const network = site.lab.network.namespacePath("client");
    const ledger = new Ledger(site, "files", "10.77.0.52");
    // Without a default primary, all three modules stay on one node.
    await ledger.start("node1", "node2", { service: "" });
    for (const database of databases) {
      await protectDatabase(site, database);
      await eventually(() => new SqlClient(database, network).createTable()).toBe(true);
    }
    for (const name of names)
      await site.cli(
        `backup enable ${name} --to rest:${target}/${name} --continuous --archive-every 10s`,
      );
    const stop = new AbortController();
    const writes = databases.map((): TimedWrite[] => []);
    const load = databases.map((one, at) =>
      commitRows(one, network, writes[at] ?? [], stop.signal),
    );
    try {
      await settle();
      await switchOver();
      await interruptTarget();
      await powerCycle(await nodeIn("SECOND"));
      await site.onNodes("systemctl reload mirrorfarm");
      await forAll((name) => site.cli(`backup now ${name}`));
      await switchOver();
      for (const name of names) expect(await gapsOf(site, name), name).toEqual([]);
      await powerCycle(await nodeIn("PRIM"));
      await switchOver();
      for (const name of names) expect(await gapsOf(site, name), name).toHaveLength(1);
    } finally {
      stop.abort();
      await Promise.all(load);
    }
    const random = randomOf(Date.now());
    const periods = await Promise.all(names.map((name) => periodsOf(site, name)));
    for (let round = 0; round < RESTORES; round += 1) {
      const index = round % names.length;
      const windows = periods[index]?.filter(({ isGap }) => !isGap) ?? [];
      const [firstMs = 0, lastMs = 0] = [windows.at(-1)?.fromMs, windows[0]?.toMs];
      let atMs = 0;
      while (!windows.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs))
        atMs = firstMs + Math.floor(random() * (lastMs - firstMs));
      const [choice, database] = [`--at ${new Date(atMs).toISOString()}`, databases[index]];
      const [name = "", isInPlace] = [names[index], round >= RESTORES * (1 - IN_PLACE)];
      // The ledger's client goes on writing.
      const written = writes[index] ?? timedAcks(ledger.acks);
      if (isInPlace)
        await site.cli(`backup restore ${name} ${choice} --node node1 --yes --confirm ${name}`);
      const entries = async (root: string): Promise<string[]> =>
        (await site.on("node1", `cat ${root}/srv/files/entries`)).split("\n");
      const restored = database
        ? await (isInPlace ? servedRows(site, database) : restoredRows(site, database, choice))
        : await entries(isInPlace ? "" : await restoreAside(site, name, choice));
      expect(misplacedWrites(written, restored, atMs), `${names[index]} ${choice}`).toEqual({
        missing: [],
        early: [],
      });
      console.log(
        `${name} ${choice}${isInPlace ? " in place" : ""}: ${restored.length} of ${written.length} writes`,
      );
    }
  });
});
