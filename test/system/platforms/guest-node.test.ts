/** A PostgreSQL mirror whose primary is a 1 GB VM with Linux 6.1, checked by an outside client. */
// @module-tag part
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { LONG } from "#model/testing/length.ts";
import { waitFor } from "../../lab/command.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { ANSWER_MS_MAX } from "../../site/client-record.ts";
import { psql } from "../../site/databases.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { SqlSession } from "../../site/sql-session.ts";
import { EMULATED_MS_MAX, GUEST, GUEST_ADDRESS } from "./guest.ts";
import { createCluster, useGuest, waitUntilProtected } from "./use-guest.ts";

const COMMITS_MIN = 20;
/** AppArmor denies the mapping of huge pages, with or without Mirrorfarm. */
const CREATE_DATABASE = `pg_createcluster 15 main -o huge_pages=off -o 'listen_addresses=*' -- --no-sync
  echo 'host all all 10.77.0.0/24 trust' >> /etc/postgresql/15/main/pg_hba.conf`;
/** Names the replicated directories by their usual paths, as a distribution's profile would. */
const PROFILE = `#include <tunables/global>
profile postgres /usr/lib/postgresql/15/bin/postgres {
  #include <abstractions/base>
  #include <abstractions/nameservice>
  /usr/** rm,
  /etc/{ssl,postgresql}/** r,
  /var/{lib,log}/postgresql/** rwlk,
  /{run/postgresql,dev/shm}/** rw,
  /proc/*/oom_score_adj rw,
}`;
const MAIN_PROCESSES = "pgrep -f 'node-agent/(main|storage/process)|bin/postgres -[D]'";

const machines = useGuest(12, (guest) =>
  guest.create(`${CREATE_DATABASE}\necho '${PROFILE}' > /etc/apparmor.d/postgres`),
);
const { site } = machines;
let client: SqlClient;

const psqlAt = (host: string): readonly string[] => psql(`postgresql://postgres@${host}/postgres`);
const until = (what: string, isDone: () => boolean | Promise<boolean>): Promise<boolean> =>
  waitFor(what, isDone, EMULATED_MS_MAX, 1000);

function connect(host: string): SqlSession {
  const session = new SqlSession(site.lab.network.namespacePath("client"), psqlAt(host));
  onTestFinished(() => session.close());
  return session;
}

const servingNode = (): Promise<string> =>
  site.on(
    "client",
    `timeout 15 ${psqlAt(LAB_VIP).join(" ")} -c "SELECT pg_read_file('/etc/ssl/node')"`,
  );

async function waitForCommits(node: string): Promise<void> {
  await until(`${node} to serve`, async () => (await servingNode()) === node);
  const count = client.commits + COMMITS_MIN;
  await until(`${count} commits`, () => client.commits >= count);
}

/** Fails if a commit that was acknowledged before or during `action` is missing. */
async function underLoad(action: () => Promise<void>): Promise<void> {
  const stop = new AbortController();
  const work = waitForCommits(GUEST).then(action);
  await Promise.all([client.run(stop.signal), work.finally(() => stop.abort())]);
  expect(await client.verify(), client.lastError).toBe(true);
}

async function switchToGuest(): Promise<void> {
  if (!machines.guest.isOn) await machines.guest.boot();
  await waitUntilProtected(site, "db");
  if ((await waitFor("an answer", servingNode, EMULATED_MS_MAX, 1000)) === GUEST) return;
  await site.cli("module switch db --no-wait");
  await until(`${GUEST} to serve`, async () => (await servingNode()) === GUEST);
  await waitUntilProtected(site, "db");
}

beforeAll(async () => {
  // This file lets the client see which node serves it. The AppArmor profile allows its path.
  const nameNode = "cp /etc/hostname /etc/ssl/node; sync -f /etc";
  await site.on("node1", `${CREATE_DATABASE}\n${nameNode}`);
  await machines.guest.run(nameNode);
  await createCluster(machines);
  const options = `--set vip=${LAB_VIP} --data-from ${GUEST} --timeout 9m`;
  await site.cli(`module create db --template postgresql ${options}`).catch((error) => {
    console.log(machines.guest.log());
    throw error;
  });
  await waitUntilProtected(site, "db");
  const database = { name: "db", client: psqlAt(LAB_VIP) };
  client = new SqlClient(database, site.lab.network.namespacePath("client"));
  await until("the table", () => client.createTable());
});
beforeEach(switchToGuest);

// The emulated guest needs two cores.
describe("a small VM (runs alone)", () => {
  test("a database that AppArmor confines runs on replicated directories", () =>
    underLoad(async () => {
      const { guest } = machines;
      expect(await guest.run("cat /proc/$(pgrep -ox postgres)/attr/current")).toBe(
        "postgres (enforce)",
      );
      await connect(LAB_VIP).query("CHECKPOINT", EMULATED_MS_MAX);
      expect(await guest.run("journalctl -b _TRANSPORT=audit _TRANSPORT=kernel")).not.toMatch(
        /DENIED.*(postgresql\/15|disconnected)/,
      );
    }));

  test("when memory runs out, only the process that exhausted it is killed", () =>
    underLoad(async () => {
      const { guest } = machines;
      const before = await guest.run(MAIN_PROCESSES);
      client.record.take();
      // The kernel stalls every program until it kills one, with or without Mirrorfarm.
      // That time depends on the host's speed, so the client's limit counts from the kill.
      client.commitMsMax = EMULATED_MS_MAX;
      await guest.tryRun("perl -e 'push @all, q(x) x 1e6 while 1'");
      client.commitMsMax = ANSWER_MS_MAX;
      const { commits } = client;
      await waitFor("a commit after the kill", () => client.commits > commits, ANSWER_MS_MAX);
      await waitForCommits(GUEST);
      expect(await guest.run("dmesg | grep -oP 'Killed process \\d+ \\K\\S+'")).toBe("(perl)");
      expect(await guest.run(MAIN_PROCESSES)).toBe(before);
      expect(client.record.take().interruptions).toEqual([]);
    }));

  // The fault matrix and the test site have these four faults too, on the kernel of the host.
  test("a primary that was paused through a failover acknowledges no commit", LONG, () =>
    underLoad(async () => {
      const { guest } = machines;
      const stale = connect(GUEST_ADDRESS);
      await stale.query("INSERT INTO commits VALUES (-1)", EMULATED_MS_MAX);
      await guest.monitor("stop");
      await waitForCommits("node1");
      await Promise.all([
        expect(stale.query("INSERT INTO commits VALUES (-2)", EMULATED_MS_MAX)).rejects.toThrow(),
        guest.monitor("cont"),
      ]);
      await switchToGuest();
    }),
  );

  test("a killed primary fails over, and serves every commit after its next boot", LONG, () =>
    underLoad(async () => {
      await machines.guest.kill();
      await waitForCommits("node1");
      await switchToGuest();
    }),
  );

  test("a reboot hands over, and the node rejoins by itself", LONG, () =>
    underLoad(async () => {
      const bootId = () => machines.guest.run("cat /proc/sys/kernel/random/boot_id", 30_000);
      const before = await bootId();
      await shutDown("reboot");
      await until("the next boot", async () => (await bootId()) !== before);
      await switchToGuest();
    }),
  );

  test("a poweroff hands over and completes", LONG, () =>
    underLoad(async () => {
      await shutDown("poweroff");
      await machines.guest.waitUntilOff();
    }),
  );
});

/** The next primary must find a database that was shut down cleanly. */
async function shutDown(verb: "reboot" | "poweroff"): Promise<void> {
  const log = "/var/log/postgresql/postgresql-15-main.log";
  await site.on("node1", `truncate --no-create --size=0 ${log}`);
  await machines.guest.tryRun(`systemctl ${verb}`, 60_000);
  await waitForCommits("node1");
  expect(await site.on("node1", `cat ${log}`)).toContain("database system was shut down at");
}
