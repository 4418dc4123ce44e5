/**
 * Follows docs/guides/ready-modules.md on nodes that resemble Debian 12 after its upgrade to
 * 13: they run PostgreSQL 15, and apt offers 17. The tests build on each other.
 */
// @module-tag extra
import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { must } from "../../lab/command.ts";
import { psql } from "../../site/databases.ts";
import { Guide } from "../../site/guide.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { useSite } from "../../site/use-site.ts";
import { debianRoot } from "./debian-root.ts";

const PUBLISH_UPGRADE = new URL("../systemd/ready-modules/publish-upgrade.sh", import.meta.url);
/** From the root `$0` to the root `$1`, with the libraries that Debian 13 has replaced. */
const COPY_VERSION_15 = `cd "$0"
  tar -c usr/{lib,share}/postgresql/15 usr/lib/*/lib{icu*,ldap-*,lber-*,unistring}.so.* | tar -x -C "$1"`;
const CLIENT = psql("postgresql://postgres@10.77.0.50");

const root = { node1: "", node2: "" };
beforeAll(async () => {
  root.node1 = await debianRoot(13, "full");
  root.node2 = root.node1;
});
const site = useSite({ root, disks: ["/var/lib/postgresql"] });
const guide = new Guide(site, "ready-modules");
const serverVersion = () => site.on("client", `${CLIENT.join(" ")} -c 'SHOW server_version'`);
let sql: SqlClient;

beforeAll(async () => {
  const oldRoot = await debianRoot(12, "full");
  for (const node of site.nodes) {
    await must("bash", ["-ec", COPY_VERSION_15, oldRoot, node.path("/")]);
    site.write(node.name, "/srv/publish-upgrade", readFileSync(PUBLISH_UPGRADE));
  }
  await site.onNodes(`bash /srv/publish-upgrade postgresql-17
    dpkg --purge postgresql postgresql-17
    chown postgres: /var/lib/postgresql
    pg_createcluster 15 main
    echo 'host all all 10.77.0.20/32 trust' >>/etc/postgresql/15/main/pg_hba.conf
    systemctl enable --now postgresql`);
  sql = new SqlClient({ name: "db", client: CLIENT }, site.lab.network.namespacePath("client"));
});

test("version 15 keeps serving when 17 is installed", async () => {
  await guide.follow("Create the module");
  await sql.underLoad(async () => {
    await guide.follow("1. Install the new version");
    await guide.follow("Change a value");
  });
  expect(await serverVersion()).toMatch(/^15\./);
});

async function upgrade(): Promise<void> {
  await guide.follow("2. Stop the database");
  await guide.follow("3. Convert the data");
  await guide.follow("4. Start the new version");
  expect(await serverVersion()).toMatch(/^17\./);
}

test("version 17 has the settings of version 15", async () => {
  await site.on("node1", "echo work_mem=7MB >/etc/postgresql/15/main/conf.d/local.conf");
  await upgrade();
  expect(await site.on("client", `${CLIENT.join(" ")} -c 'SHOW work_mem'`)).toBe("7MB");
});

test("a rebooted secondary does not start version 15", async () => {
  await site.machine("node2").shutDown();
  await site.cli("module wait db --node node1 --state ALONE");
  await site.boot("node2");
  await site.waitForHealth("db", "Protected");
  expect(await site.on("node2", "ss -Hltn sport 5432")).toBe("");
});

test("going back from the other node restores the commits of version 15", async () => {
  await site.cli("module switch db");
  await guide.follow("Go back");
  expect(await serverVersion()).toMatch(/^15\./);
  expect(await sql.verify(), sql.lastError).toBe(true);
});

test("an upgrade under load keeps every commit", () => sql.underLoad(upgrade));

test("without the old version, a power cut keeps every commit", async () => {
  await sql.underLoad(async () => {
    await guide.follow("5. Remove the old version");
    await site.powerOff("node1");
  });
  expect(await serverVersion()).toMatch(/^17\./);
});
