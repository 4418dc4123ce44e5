/** Debian's own layout, where only PostgreSQL's data is on the data disk. */
// @module-tag extra
import { test } from "vitest";
import { postgresVersion, psql } from "../../site/databases.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const site = useSite({ disks: ["/var/lib/postgresql"] });

test("PostgreSQL returns with its latest configuration after both root disks are lost", async () => {
  const version = postgresVersion();
  await site.onNodes(`chown postgres: /var/lib/postgresql; pg_createcluster ${version} main`);
  await site.cli("module create db --template postgresql --set vip=10.77.0.50 --data-from node1");
  await site.waitForHealth("db", "Protected");
  const rule = "host all all 10.77.0.20/32 trust";
  await site.on(
    "node1",
    `echo ${rule} >> /etc/postgresql/${version}/main/pg_hba.conf; pg_ctlcluster ${version} main reload`,
  );
  const client = psql("host=10.77.0.50 user=postgres");
  const sql = new SqlClient({ name: "db", client }, site.lab.network.namespacePath("client"));
  await sql.underLoad(() =>
    eventually(() => site.on("node1", `grep -c '${rule}' /var/lib/postgresql/*/main/*.tar`)).toBe(
      "1",
    ),
  );

  await site.powerOff("node1", "node2");
  await Promise.all(
    site.nodes.map(async ({ name }) => {
      await site.replaceMachine(name, { keepsDataDisks: true });
      // The default configuration of a newly installed package, which admits no client.
      await site.on(name, `pg_createcluster -d /tmp/unused ${version} main`);
      await site.installPackage(name);
      await site.join(await site.cli(`node replace ${name} --yes --confirm ${name} 2>&1`));
    }),
  );
  await site.cli("module wait db --node node1 --state PRIM");
  await eventually(() => sql.verify()).toBe(true);
});
