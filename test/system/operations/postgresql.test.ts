/**
 * PostgreSQL's clients commit through the virtual IP while a machine or the application dies,
 * and no acknowledged commit is lost. test/system/faults covers partitions.
 */

// @module-tag extra
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { other } from "../../lab/cluster.ts";
import { run, waitFor } from "../../lab/command.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { MODULES_FOLDER, packModule } from "../../setup/module-archive.ts";
import type { ClusterApi } from "../../site/cluster-api.ts";
import { postgresVersion, psql } from "../../site/databases.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const ROOT = join(import.meta.dirname, "../../..");
const TREES = ["/srv/data/postgresql", "/srv/data/postgresql-wal"];
/** Debian keeps PostgreSQL's maintenance programs out of the PATH. */
const BIN = `/usr/lib/postgresql/${postgresVersion()}/bin`;
const SETTLED_MS = 90_000;
/** A large file in the database's replicated directory. */
const FILLER = "/srv/data/postgresql/filler";
const FILLER_BYTES = 100_000_000;
/** Makes the filler's resync last at least four seconds, long enough to observe its progress. */
const RESYNC_KB_PER_SECOND = 25_000;

type NodeName = "node1" | "node2";

const site = useSite();
let db: ClusterApi;
let sql: SqlClient;

beforeAll(async () => {
  db = await site.protect(
    "db",
    await packModule(withSlowResync(join(MODULES_FOLDER, "postgresql"))),
  );
  const client = psql(`host=${LAB_VIP} user=postgres`);
  sql = new SqlClient({ name: "db", client }, site.lab.network.namespacePath("client"));
});

/** Copies the module and adds a resync bandwidth limit. */
function withSlowResync(module: string): string {
  const folder = join(site.lab.folder, "module");
  cpSync(module, folder, { recursive: true });
  const file = join(folder, "conf", "userconfig.xml");
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace("<rfs>", `<rfs reiallowedbw="${RESYNC_KB_PER_SECOND}">`));
  return folder;
}

/** Waits for Protected, and returns the primary. */
async function waitUntilProtected(): Promise<NodeName> {
  const { witness } = await site.waitForHealth("db", "Protected");
  return witness?.primary === "node1" ? "node1" : "node2";
}

/** The postmaster's PID and the current epoch. */
async function running(primary: NodeName): Promise<{ epoch: number; postmaster: string }> {
  const script = `head -n 1 ${TREES[0]}/main/postmaster.pid || true`;
  const postmaster = await site.on(primary, script);
  return { epoch: (await db.view()).witness?.epoch ?? 0, postmaster };
}

/** Waits for the resync to end, and expects its reported progress to rise steadily. */
async function expectResyncProgress(primary: NodeName): Promise<void> {
  const samples: { readonly done: number; readonly total: number; readonly isInSync: boolean }[] =
    [];
  let cliResync: Promise<unknown> | null = null;
  await waitFor(
    "the resync to be seen, and to end",
    async () => {
      const { nodes, witness } = await db.view();
      const report = nodes.find(({ nodeId }) => nodeId === primary)?.report;
      const replication = report?.replication;
      const resync = replication?.resync ?? null;
      if (resync !== null && resync.totalBytes > 0) {
        // From the same report, because the witness's record can be newer than the progress.
        const isInSync = report?.quorum?.inSync.length === 2;
        samples.push({ done: resync.doneBytes, total: resync.totalBytes, isInSync });
        cliResync ??= resyncInCliStatus(primary);
      }
      return witness?.inSync.length === 2 && replication?.attached === true;
    },
    SETTLED_MS,
  );
  const done = samples.map((sample) => sample.done);
  const total = samples.at(-1)?.total ?? 0;
  console.log(`the resync was seen at ${[...new Set(done)].join(", ")} of ${total} bytes`);
  expect(samples.filter((sample) => sample.isInSync)).toEqual([]);
  expect(total).toBeGreaterThan(FILLER_BYTES);
  expect(done).toEqual(done.toSorted((a, b) => a - b));
  expect(new Set(done).size).toBeGreaterThan(3);
  expect(samples.every((sample) => sample.done <= sample.total)).toBe(true);
  expect(await cliResync).toMatchObject({
    kind: "delta",
    doneBytes: expect.any(Number),
    totalBytes: expect.any(Number),
  });
}

/** The resync as `mirrorfarm status --json` shows it. */
async function resyncInCliStatus(node: NodeName): Promise<unknown> {
  const { modules }: ClusterSnapshot = JSON.parse(await site.cli("status --json"));
  const entry = modules.flatMap(({ nodes }) => nodes).find(({ nodeId }) => nodeId === node);
  return entry?.report?.replication?.resync ?? null;
}

/** A test that begins and ends Protected, under load. */
const testUnderLoad = (title: string, fault: (primary: NodeName) => Promise<void>): void =>
  test(title, () =>
    sql.underLoad(async () => {
      await fault(await waitUntilProtected());
      await sql.waitForCommits();
      await waitUntilProtected();
    }),
  );

testUnderLoad(
  "a primary that loses power is replaced, resyncs, and becomes primary again by a switchover",
  async (primary) => {
    await site.powerOff(primary);
    await db.waitForStates({ [other(primary)]: "ALONE" });
    await sql.waitForCommits();
    await site.on(other(primary), `head -c ${FILLER_BYTES} /dev/urandom > ${FILLER}`);
    await site.boot(primary);
    await expectResyncProgress(other(primary));
    await db.waitForStates({ [other(primary)]: "PRIM", [primary]: "SECOND" });
    await site.on(other(primary), `rm ${FILLER}`);
    await site.cli("module switch db");
    expect(await waitUntilProtected()).toBe(primary);
    await site.on(
      primary,
      `${BIN}/pg_amcheck -h ${LAB_VIP} -U postgres --install-missing postgres`,
    );
  },
);

testUnderLoad("a killed application is restarted on the same node", async (primary) => {
  const { epoch } = await running(primary);
  await site.on(primary, "pkill -KILL postgres");
  await sql.waitForCommits();
  expect((await db.view()).witness).toMatchObject({ epoch, primary });
});

testUnderLoad("a killed agent restarts and adopts the running PostgreSQL", async (primary) => {
  const before = await running(primary);
  await site.killAgent(primary);
  await eventually(() => site.on(primary, "mirrorfarm --local status")).toMatch(/PRIM|SECOND/);
  await waitUntilProtected();
  const after = await running(primary);
  // On a slow host the lease can expire, and a failover is then correct.
  if (after.epoch === before.epoch) expect(after).toEqual(before);
});

test("both copies are equal in the end, and PostgreSQL's checksums are valid", async () => {
  const primary = await waitUntilProtected();
  // Pause PostgreSQL, so that the trees do not change during the comparison.
  await site.on(primary, `psql -h ${LAB_VIP} -U postgres -c CHECKPOINT; pkill -STOP postgres`);
  const digest = join(ROOT, "node-agent/storage/resync/testing/tree-digest-cli.ts");
  for (const tree of TREES) {
    const paths = site.nodes.map((node) => node.path(tree));
    await eventually(() => run(process.execPath, [digest, ...paths])).toMatchObject({ code: 0 });
  }
  await site.on(primary, "pkill -CONT postgres");
  await site.cli("module stop db");
  await site.on(primary, `runuser -u postgres -- ${BIN}/pg_checksums --check -D ${TREES[0]}/main`);
});
