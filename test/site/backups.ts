/** What the tests of backups share: a target outside the cluster, and the databases' own checks. */
import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import { waitFor } from "../lab/command.ts";
import type { Database } from "./databases.ts";
import type { Site } from "./site.ts";

const START_MS_MAX = 120_000;
const RESTORED = "/srv/checked";

/** Starts an HTTP server on the machine `client`, and returns its URL. */
export async function serveOnClient(
  site: Site,
  port: number,
  command: readonly string[],
): Promise<string> {
  const url = `http://${site.lab.network.address("client")}:${port}`;
  const isListening = async () => (await site.tryOn("client", `curl -s ${url}`)).code === 0;
  if (!(await isListening())) site.lab.machine("client").start(`server-${port}`, command);
  await waitFor(url, isListening, START_MS_MAX, 500);
  return url;
}

/** A REST server that refuses to delete or overwrite a backup. */
export async function appendOnlyTarget(site: Site): Promise<string> {
  const server = "rclone serve restic --config= --append-only --addr=:8000 /srv/repositories";
  return `rest:${await serveOnClient(site, 8000, server.split(" "))}`;
}

export const listBackups = async (site: Site, name: string): Promise<ListedBackup[]> =>
  JSON.parse(await site.cli(`backup ls ${name} --json`)).backups;

const checkPostgresql = ({ dataDirectory, parameters }: Database): string => `
  cd ${RESTORED}${dataDirectory}
  echo 'local all all trust' >pg_hba.conf; touch postgresql.conf pg_ident.conf
  as() { runuser -u postgres -- /usr/lib/postgresql/${parameters["version"]}/bin/"$@"; }
  as pg_ctl start -s -D . -l log -o '-p 5499 -c listen_addresses= -c fsync=off' || { cat log; exit 1; }
  trap 'as pg_ctl stop -s -D . -m immediate' EXIT
  as pg_amcheck -p 5499 --install-missing --heapallindexed soak >&2
  as psql -p 5499 -XAtc 'SELECT id FROM commits' soak`;

const checkMariadb = ({ dataDirectory }: Database): string => `
  cd ${RESTORED}${dataDirectory}
  options="--no-defaults --socket=$PWD/socket"
  mariadbd $options --user=mysql --datadir=$PWD --skip-networking --pid-file=pid >log 2>&1 &
  trap 'kill -KILL $!' EXIT
  until mariadb-admin $options ping &>/dev/null; do kill -0 $! || { cat log; exit 1; }; sleep 0.3; done
  mariadb-check $options --extended soak | grep -E '^soak.commits +OK$' >&2
  mariadb $options -BNe 'SELECT id FROM commits' soak`;

/** Starts a second server on a restored backup, runs its consistency check, and returns the rows. */
export const rowsInBackup = (site: Site, database: Database, id: string): Promise<string[]> =>
  restoredRows(site, database, `--id ${id}`);

/** Returns the directory on node1. `choice`: the options that select a backup or a time. */
export async function restoreAside(site: Site, name: string, choice: string): Promise<string> {
  await site.on("node1", `rm -rf ${RESTORED}`);
  await site.cli(`backup restore ${name} ${choice} --to ${RESTORED} --node node1`);
  return RESTORED;
}

export async function restoredRows(
  site: Site,
  database: Database,
  choice: string,
): Promise<string[]> {
  await restoreAside(site, database.name, choice);
  const check = database.unit === "mariadb" ? checkMariadb : checkPostgresql;
  return (await site.on("node1", check(database))).split("\n");
}

/** Runs the consistency check of the server that runs on node1, and returns its rows. */
export async function servedRows(site: Site, { unit, parameters }: Database): Promise<string[]> {
  const postgres = `runuser -u postgres -- /usr/lib/postgresql/${parameters["version"]}/bin`;
  const check =
    unit === "mariadb"
      ? `mariadb-check --extended soak | grep -E '^soak.commits +OK$' >&2
        mariadb -BNe 'SELECT id FROM commits' soak`
      : `cd /; ${postgres}/pg_amcheck --install-missing --heapallindexed soak >&2
        ${postgres}/psql -XAtc 'SELECT id FROM commits' soak`;
  return (await site.on("node1", check)).split("\n");
}

/** Installs the database on both nodes, and mirrors node1's with the ready module. */
export async function protectDatabase(
  site: Site,
  database: Database,
  name = database.name,
): Promise<void> {
  await site.onNodes(database.install);
  await site.on("node1", `systemctl start ${database.unit}\n${database.createAccount}`);
  await site.onNodes("sync -f /srv");
  await site.cli(
    `module create ${name} --template ${database.name} --set vip=${database.address} --data-from node1 --discard node2`,
  );
  await site.waitForHealth(name, "Protected");
}
