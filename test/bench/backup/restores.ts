/** Restores of a continuous backup: in place, and to a directory with pgBackRest as the peer. */
import type { Job } from "#model/contract/jobs/jobs.ts";
import { assert } from "#model/shared/assert.ts";
import { COPY, type DatabaseRig } from "./database-rig.ts";
import { diskMiB, withPeaks } from "./node-counters.ts";

/** Holds both tools' repositories, so that the uploads do not count as a node's writes. */
export const TARGET_DISK = "/backups";
const MIB = 1024 * 1024;
/** Changes about 10 MiB of pages and WAL. */
const MISTAKE = "-t 50";
const SERVER_LOG = "/var/log/postgresql/postgresql-*-main.log";
const WAL_FILE_MIB = 16;
const PEER_FOLDER = `${TARGET_DISK}/peer`;
const PEER = `pgbackrest --config=${PEER_FOLDER}/config --stanza=db`;
const PEER_CONFIG = `[global]
repo1-path=${PEER_FOLDER}/repository
lock-path=${PEER_FOLDER}/lock
log-level-file=off
compress-type=zst
start-fast=y
`;

/** The WAL files that PostgreSQL has deleted between a line of its log and its next start. */
async function removedWalMiB({ site }: DatabaseRig, lineCount: number): Promise<number> {
  const log = await site.on("node1", `tail -n +${lineCount + 1} ${SERVER_LOG}`);
  const [untilStop = ""] = log.split("database system is shut down");
  const counts = Array.from(untilStop.matchAll(/added, (\d+) removed/g), ([, count]) =>
    Number(count),
  );
  return WAL_FILE_MIB * counts.reduce((sum, count) => sum + count, 0);
}

/** Counts until both nodes are in sync again, and so includes the database's stop and recovery. */
export async function undoInPlace(rig: DatabaseRig): Promise<object> {
  const { site, database } = rig;
  const contents = "SELECT count(*), sum(delta) FROM pgbench_history";
  await rig.sql("CHECKPOINT");
  const [original, lsn] = [await rig.sql(contents), await rig.sql("SELECT pg_current_wal_lsn()")];
  const at = new Date().toISOString();
  const lineCount = Number(await site.on("node1", `cat ${SERVER_LOG} | wc -l`));
  await rig.pgbench(MISTAKE);
  await rig.sql("CHECKPOINT");
  const walBytes = Number(await rig.sql(`SELECT pg_current_wal_lsn() - '${lsn}'`));
  const differingMiB = (walBytes + (await rig.changedPageBytes(lsn, "cat"))) / MIB;
  await rig.waitForArchive();
  const written = async (): Promise<number[]> => {
    await site.onNodes(`sync -f /srv ${database.mountPoint}`);
    return ["node1", "node2"].map((node) =>
      diskMiB(site.machine(node), "written", (path) => path !== TARGET_DISK),
    );
  };
  const before = await written();
  const options = `--at ${at} --node node1 --yes --confirm ${database.name} --json`;
  const restore = rig.backup("restore", options).then((json): Job => JSON.parse(json));
  const { tasks, peaks } = await withPeaks(site.machine("node1"), restore);
  const writtenMiB = (await written()).map((after, index) => after - (before[index] ?? 0));
  assert((await rig.sql(contents)) === original, "the restore has undone the change");
  const step = (kind: string) => tasks[0]?.steps.find((one) => one.kind === kind);
  const secondsFrom = (first: string, last: string): number =>
    ((step(last)?.finishedAtMs ?? Number.NaN) - (step(first)?.startedAtMs ?? Number.NaN)) / 1000;
  await rig.waitForArchive();
  const removedMiB = await removedWalMiB(rig, lineCount);
  return {
    differingMiB,
    removedMiB,
    writtenMiB,
    // A deleted file differs too, but needs to be written only once.
    allowedMiB: 3 * differingMiB + removedMiB + 64,
    comparisonSeconds: secondsFrom("fetch", "fetch"),
    outageSeconds: secondsFrom("halt", "promote"),
    resyncSeconds: secondsFrom("launch", "replicate"),
    peaks,
  };
}

async function setArchiveCommand(rig: DatabaseRig, command: string): Promise<void> {
  await rig.sql(`ALTER SYSTEM SET archive_command = '${command}'`);
  await rig.sql("SELECT pg_reload_conf()");
}

/** Both tools take a base, and restore the end of the same run. Ours also restores a tenth of it. */
export async function restoreToDirectory(rig: DatabaseRig, seconds: number): Promise<object> {
  const { site, database } = rig;
  const hasPeer = (await site.tryOn("node1", "command -v pgbackrest")).code === 0;
  const peer = `${PEER} --pg1-path=${database.dataDirectory}`;
  if (hasPeer) {
    await site.on(
      "node1",
      `install -d -o postgres ${PEER_FOLDER}; echo '${PEER_CONFIG}' >${PEER_FOLDER}/config`,
    );
    await setArchiveCommand(rig, `${peer} archive-push %p`);
    await rig.asPostgres(`${peer} stanza-create; ${peer} --type=full backup`);
  }
  await rig.backup("now");
  await rig.pgbench(`-T ${seconds}`);
  const endMs = Date.now() - 2_000;
  if (hasPeer) await rig.asPostgres(`${peer} check`);
  await setArchiveCommand(rig, "true");
  await rig.waitForArchive();
  const ours = (atMs: number) => {
    const options = `--at ${new Date(atMs).toISOString()} --to ${COPY} --node node1`;
    const copy = COPY + database.dataDirectory;
    return withPeaks(
      site.machine("node1"),
      rig.recovery(copy, () => rig.backup("restore", options)),
    );
  };
  const [tenth, whole] = [await ours(endMs - 900 * (seconds - 2)), await ours(endMs)];
  const time = new Date(endMs).toISOString().replace("T", " ").replace("Z", "+00");
  const restore = `${PEER} --pg1-path=${COPY} --type=time --target='${time}' --target-action=promote restore`;
  const pgBackRest = hasPeer ? await rig.recovery(COPY, () => rig.asPostgres(restore)) : null;
  await rig.emptyCopy();
  return { tenth, whole, pgBackRest };
}
