/** The commands of docs/guides/backups.md, with PostgreSQL and an S3 server outside the cluster. */
import { assert, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { addAlertChannel, receivedAlerts } from "../../lab/alert-receiver.ts";
import { protectDatabase, serveOnClient } from "../../site/backups.ts";
import { installedDatabases } from "../../site/databases.ts";
import { Guide } from "../../site/guide.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { LACKING, outsideTools } from "../outside/tools.ts";

const S3 = "s3:http://10.77.0.20:9000/";

describe.skipIf(LACKING !== "")(`the backup guide${LACKING}`, () => {
  const site = useSite({ disks: ["/var/lib/postgresql"], alertAllow: "127.0.0.1/32" });
  const [database] = installedDatabases();
  assert(database);
  let sql: SqlClient;

  const follow = (heading: string, at = ""): Promise<string> =>
    new Guide(site, "backups", {
      "s3://": S3,
      "s3:s3.amazonaws.com/": S3,
      "2026-12-27 22:45": at,
    }).follow(heading);
  const expectRestored = async (commits: readonly string[]): Promise<void> => {
    sql.rewind(commits);
    expect(await sql.verify(), sql.lastError).toBe(true);
    expect((await site.module("db").view()).health).toBe("Protected");
  };
  let saved: readonly string[] = [];

  test("undoes a DROP TABLE", async () => {
    const moto = [(await outsideTools()).motoServer, "-H", "10.77.0.20", "-p", "9000"];
    await Promise.all([serveOnClient(site, 9000, moto), protectDatabase(site, database, "db")]);
    sql = new SqlClient(database, site.lab.network.namespacePath("client"));
    await addAlertChannel(site, "prod");
    await follow("Enable backups");
    await sql.underLoad(async () => {
      saved = sql.acknowledged;
      expect(await follow("Take and list backups")).toContain("node2");
    });
    expect(await site.cli("status")).toMatch(/db: Current, last backup .* ago, last check .* ago/);
    const before = new Date().toISOString();
    await site.lab.machine("client").mustExec([...database.client, "-c", "DROP TABLE commits"]);
    await site.cli("backup now db");
    expect(await sql.verify()).toBe(false);
    const joinedAt = () =>
      site.on("node2", "stat -c %z /var/lib/mirrorfarm/modules/db/copy-joined");
    const joined = await joinedAt();
    await follow("Undo a mistake", before);
    await expectRestored(saved);
    // The full resync into another history would have replaced this marker.
    expect(await joinedAt()).toBe(joined);
    expect(await site.cli("replication aside ls db")).toContain(`${database.dataDirectory}/`);
    await eventually(() => receivedAlerts(site.lab)).toContainEqual(
      expect.stringMatching(/^db was restored from backup [0-9a-f]{8}$/),
    );
    await eventually(() => receivedAlerts(site.lab)).toContain("db is Protected after its restore");
  }, 600_000);

  describe("after that restore", EXTRA, () => {
    test("undoes the restore, and then that undo", async () => {
      saved = sql.acknowledged;
      await follow("Undo a restore");
      expect(await sql.verify()).toBe(false);
      await follow("Undo a restore");
      await expectRestored(saved);
    });

    test("restores to a directory, adopts it, verifies, and works with plain restic", async () => {
      saved = sql.acknowledged;
      await site.cli("backup now db");
      await follow("Restore to a directory");
      await follow("Adopt your own base backup");
      await expectRestored(saved);
      await follow("Verify the repository");
      await follow("Restore with plain restic");
      await site.on(
        "control",
        `cd; mirrorfarm module validate db.safe; test -s restored${database.dataDirectory}/global/pg_control`,
      );
    });

    test("rebuilds the service after all three machines are destroyed", async () => {
      const kept = await site.on("control", "cd; tar -c db.key backup.env | base64 -w0");
      const machines = ["control", "node1", "node2"];
      await site.powerOff(...machines);
      await Promise.all(machines.map((name) => site.replaceMachine(name)));
      // A new installation runs an empty database, possibly under another user id.
      await site.onNodes(`old=$(id -u postgres); sed -i "s/^postgres:x:$old:/postgres:x:777:/" /etc/passwd
      chown -R --from=$old postgres /etc/postgresql /run/postgresql /var/log/postgresql
      ${database.install}\nsystemctl start ${database.unit}`);
      await site.installCluster();
      await site.on(
        "control",
        `cd; base64 -d <<<${kept} | tar -x; mv db.key right.key; echo wrong-key >db.key`,
      );
      await expect(follow("Rebuild a lost site")).rejects.toThrow("wrong recovery key");
      await site.on("control", "cd; mv right.key db.key");
      await follow("Rebuild a lost site");
      await expectRestored(saved);
      await site.powerOff("node1");
      await eventually(() => sql.verify()).toBe(true);
    });
  });
});
