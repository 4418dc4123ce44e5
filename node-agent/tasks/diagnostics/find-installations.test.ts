import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { DiscoverableTemplate } from "#model/contract/protect/installations.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { parseUnitSettings } from "../../platform/systemd/unit-properties.ts";
import { findInstallations, type InspectedMachine } from "./find-installations.ts";

type Texts = Record<string, string>;

/** As `systemctl show` prints it. */
const unit = (id: string, command: string, environment = "", state = "active"): string =>
  [
    `ExecStart={ path=${command.split(" ")[0]} ; argv[]=${command} ; ignore_errors=no ; pid=0 }`,
    `Environment=${environment}`,
    `Id=${id}.service`,
    "LoadState=loaded",
    `ActiveState=${state}\n`,
  ].join("\n");

/** `outputs` maps the end of a command line to its output. Other commands fail. */
function machine(units: Texts, files: Texts = {}, outputs: Texts = {}): InspectedMachine {
  const root = folderForTest("mirrorfarm-layout-");
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const show = (name: string): string =>
    units[name.replace(".service", "")] ?? `Id=${name}\nLoadState=not-found\n`;
  const run: InspectedMachine["run"] = async (command, args) => {
    const output = Object.entries(outputs).find(([end]) => args.join(" ").endsWith(end));
    if (output === undefined) throw new Error(`${command} failed`);
    return `${output[1]}\n`;
  };
  return { root, run, show: async (names) => names.map((name) => parseUnitSettings(show(name))) };
}

test.each(DiscoverableTemplate.options)("%s is not found on an empty machine", async (template) => {
  expect(await findInstallations(template, machine({}))).toEqual([]);
});

test("Debian and Ubuntu: a stopped cluster is found, but not that of a removed version", async () => {
  const debian = machine(
    {
      postgresql: unit("postgresql", "/bin/true"),
      "postgresql@15-main": unit("postgresql@15-main", "/usr/bin/pg_ctlcluster", "", "failed"),
      "postgresql@17-shop": unit("postgresql@17-shop", "/usr/bin/pg_ctlcluster", "", "inactive"),
    },
    {
      "etc/postgresql/15/main/postgresql.conf": "",
      "etc/postgresql/17/shop/postgresql.conf": "",
    },
    {
      "/17/bin/postgres --version": "postgres (PostgreSQL) 17.6 (Debian 17.6-0+deb13u1)",
      "/etc/postgresql/17/shop -C data_directory": "/srv/shop",
      "/etc/postgresql/17/shop -C port": "5433",
    },
  );
  const values = {
    service: "postgresql@17-shop",
    version: "17",
    instance: "shop",
    programs: "/usr/lib/postgresql/17/bin",
    data: "/srv/shop",
    port: "5433",
  };
  expect(await findInstallations("postgresql", debian)).toEqual([{ isRunning: false, values }]);
});

test.each([
  ["RHEL", "postgresql", "13", "/usr/bin/postmaster", "/var/lib/pgsql/data"],
  ["Amazon Linux", "postgresql", "16", "/usr/bin/postgres", "/var/lib/pgsql/data"],
  ["PGDG", "postgresql-17", "17", "/usr/pgsql-17/bin/postgres", "/var/lib/pgsql/17/data"],
])("%s: PostgreSQL is found, even before initdb", async (_, service, version, program, data) => {
  const programs = dirname(program);
  const rpm = machine(
    { [service]: unit(service, `${program} -D $PGDATA`, `PG_OOM_ADJUST_VALUE=0 PGDATA=${data}/`) },
    { [program]: "" },
    { [`${programs}/postgres --version`]: `postgres (PostgreSQL) ${version}.4` },
  );
  const values = { service, version, debian_layout: "off", programs, data, port: "5432" };
  expect(await findInstallations("postgresql", rpm)).toEqual([{ isRunning: true, values }]);
});

test.each([
  ["Debian", "redis-server", "redis", "/etc/redis/redis.conf"],
  ["Debian", "valkey-server", "valkey", "/etc/valkey/valkey.conf"],
  ["RHEL 8", "redis", "redis", "/etc/redis.conf"],
  ["Amazon Linux", "redis6", "redis6", "/etc/redis6/redis6.conf"],
  ["Amazon Linux", "valkey", "valkey", "/etc/valkey/valkey.conf"],
])("%s: %s is found once, despite an alias and a sentinel", async (_, service, name, config) => {
  const server = unit(service, `/usr/bin/${name}-server ${config} --supervised systemd`);
  const units = {
    [service]: server,
    redis: server,
    "redis*": unit("redis-sentinel", `/usr/bin/redis-sentinel ${config}`),
  };
  const text = `port 6379\r\n  PORT\t6380 \r\n# port 1\ntls-port 2\ndir "/var/lib/${name}/"`;
  const values = { service, config, data: `/var/lib/${name}`, port: "6380", client: `${name}-cli` };
  expect(await findInstallations("redis", machine(units, { [config]: text }))).toEqual([
    { isRunning: true, values },
  ]);
});

test.each(["apache2", "httpd"])("Apache is found as %s", async (service) => {
  const units = { [service]: unit(service, `/usr/sbin/${service}`) };
  expect(await findInstallations("apache", machine(units))).toMatchObject([
    { values: { service } },
  ]);
});

test("MariaDB's last --datadir option is used", async () => {
  const units = { mariadb: unit("mariadb", "/usr/libexec/mariadbd") };
  const outputs = {
    "-g -- mysql": "27",
    "--mysqld": "--datadir=/var/lib/mysql\n--datadir=/srv/db/\n--port=1",
  };
  const [found] = await findInstallations("mariadb", machine(units, {}, outputs));
  expect(found?.values).toEqual({ service: "mariadb", data: "/srv/db", port: "1" });
});

test.each([
  ["", "mysql"],
  ["shop", "shop"],
])("with User=%s, MariaDB's option files are read as %s", async (user, account) => {
  const units = { mariadb: `User=${user}\n${unit("mariadb", "/usr/sbin/mariadbd")}` };
  const outputs = {
    [`-g -- ${account}`]: "27",
    [`--reuid=${account} --regid=27 --init-groups my_print_defaults --mysqld`]: "--port=1",
  };
  const [found] = await findInstallations("mariadb", machine(units, {}, outputs));
  expect(found?.values).toMatchObject({ port: "1" });
});

test("a PGDATA with spaces and quotes is found", async () => {
  const environment = String.raw`"NOTE=was PGDATA=/old" "PGDATA=/srv/my \"new\" data" PGPORT=5433`;
  const units = { postgresql: unit("postgresql", "/usr/bin/postgres", environment) };
  const [found] = await findInstallations("postgresql", machine(units, {}, { "--version": "16" }));
  expect(found?.values).toMatchObject({ data: '/srv/my "new" data', port: "5433" });
});
