/** Counts what a rehearsal does to a PostgreSQL under pgbench, and times it and a failover during it. */
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "#model/shared/assert.ts";
import { protectDatabase } from "../site/backups.ts";
import { installedDatabases } from "../site/databases.ts";
import { Site } from "../site/site.ts";
import { DatabaseRig } from "./backup/database-rig.ts";

export const REHEARSAL_HELP = `npm run bench -- rehearsal [--sizes GIB,GIB] [--json]

  a rehearsal of PostgreSQL under pgbench, at 1 and 10 GiB: broken connections, resyncs, changed
  copies and packets out (must be 0), disk use, its time (goal 30 s), and a failover during one`;

const MIB = 2 ** 20;
const SCALE_PER_GIB = 68;
const WARM_UP_MS = 20_000;
const COUNT_PACKETS =
  "nft 'table inet count { chain input { type filter hook input priority 0; udp dport 9 counter; }; }'";
const DAMAGE =
  "runuser -u postgres -- psql -c 'TRUNCATE pgbench_tellers' -c CHECKPOINT; echo >/dev/udp/10.77.0.11/9";

const count = (text: string, pattern: RegExp): number => text.match(pattern)?.length ?? 0;

async function underLoad(rig: DatabaseRig) {
  const { site, database } = rig;
  const { name, mountPoint } = database;
  await site.on("node1", COUNT_PACKETS);
  await rig.asPostgres("setsid pgbench -n -c 4 -T 3600 >/tmp/pgbench 2>&1 </dev/null &");
  await sleep(WARM_UP_MS);
  const resyncsBefore = count(site.journal("node1"), /resyncing the secondary/g);
  const lsn = await rig.sql("SELECT pg_current_wal_lsn()");
  const used = `df -B1 --output=used /var/lib/mirrorfarm ${mountPoint} | awk 'NR > 1 { sum += $1 } END { printf "%.0f\\n", sum }'`;
  await site.on(
    "node2",
    `${used} >used; setsid bash >>used 2>&1 <<'E' &\nwhile sleep 0.2; do ${used}; done\nE`,
  );
  const startMs = performance.now();
  const result = await site.cli(`rehearse ${name}`);
  const seconds = (performance.now() - startMs) / 1000;
  const samples = (await site.on("node2", "cat used")).split("\n").map(Number);
  const outsideBytes = Number(await rig.sql(`SELECT pg_current_wal_lsn() - '${lsn}'`));
  const [, amount, unit] = /wrote ([\d.]+) (\w)/.exec(result) ?? [];
  const insideBytes = Number(amount) * 1024 ** "BKMG".indexOf(unit ?? "");
  await site.on("node2", `mirrorfarm rehearse ${name} -- bash -c "cd /; ${DAMAGE}"`);
  const output = await site.on("node1", "cat /tmp/pgbench; pkill -x pgbench || echo aborted");
  const counters = await site.on("node1", "nft list table inet count");
  return {
    seconds,
    brokenConnections: count(output, /aborted/g),
    resyncs: count(site.journal("node1"), /resyncing the secondary/g) - resyncsBefore,
    packetsOut: Number(/packets (\d+)/.exec(counters)?.[1]),
    differingCopies: (await site.tryCli(`replication verify ${name}`)).code,
    diskMiB: (Math.max(...samples) - (samples[0] ?? 0)) / MIB,
    // Only the log is counted of the pages that change outside.
    diskMiBMax: (2 * (outsideBytes + insideBytes)) / MIB + 64,
  };
}

/** From the power cut until the client has committed again. */
async function failoverSeconds(
  { site, database }: DatabaseRig,
  isRehearsing: boolean,
): Promise<number> {
  const { name, client } = database;
  await site.on("node1", "runuser -u postgres -- psql -c CHECKPOINT; sync -f /srv");
  const visit = isRehearsing && site.tryOn("node2", `mirrorfarm rehearse ${name} -- sleep 601`);
  if (isRehearsing) await site.on("node2", "until pgrep -fx 'sleep 601'; do sleep 0.2; done");
  const startMs = performance.now();
  await site.powerOff("node1");
  const commit = `timeout 1 ${client.map((word) => `'${word}'`).join(" ")} -c 'SELECT txid_current()'`;
  await site.on("client", `until ${commit}; do sleep 0.05; done`);
  const seconds = (performance.now() - startMs) / 1000;
  await visit;
  await site.boot("node1");
  await site.cli(`module wait ${name} --health Protected --timeout 30m`);
  await site.cli(`module switch ${name}`);
  await site.waitForHealth(name, "Protected");
  return seconds;
}

/** `isMet`: all counts are within their limits. */
export async function benchRehearsal(
  gibibytes: number,
): Promise<{ figures: object; isMet: boolean }> {
  const [database] = installedDatabases();
  assert(database !== undefined, "PostgreSQL is installed");
  const diskMiB = 2048 * gibibytes + 4096;
  const site = new Site({ disks: [database.mountPoint], diskMiB, commandMsMax: 3_600_000 });
  const rig = new DatabaseRig(site, database);
  try {
    await site.up();
    await protectDatabase(site, database);
    await rig.asPostgres(`pgbench -i -q -s ${SCALE_PER_GIB * gibibytes} 2>&1; psql -c CHECKPOINT`);
    const load = await underLoad(rig);
    const failover = await failoverSeconds(rig, false);
    const failoverDuringRehearsal = await failoverSeconds(rig, true);
    const faults = load.brokenConnections + load.resyncs + load.packetsOut + load.differingCopies;
    return {
      figures: { gibibytes, ...load, failover, failoverDuringRehearsal },
      isMet: faults === 0 && load.diskMiB <= load.diskMiBMax,
    };
  } finally {
    await site.down();
  }
}
