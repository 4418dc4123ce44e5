/**
 * Puts a link to root's files at each path that a shipped script uses and another account controls.
 * The account postgres plays every application's user.
 */
import { lstatSync, readdirSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { applicationUsers, PARTS_FOLDER } from "#model/module-file/application-users.ts";
import { listTemplates, templateFiles } from "../command/module/module-templates.ts";
import { CAN_BECOME_POSTGRES, POSTGRESQL_PROGRAMS, scriptSandbox } from "./setup/script-sandbox.ts";

const ENVIRONMENT = `export DATA=$ROOT/var/lib/postgresql/15/main CONF=$ROOT/etc/postgresql/15/main
  export DIRECTORIES=$DATA,$CONF CONFIG=$ROOT/etc/redis/redis.conf CLIENT=true MYSQL_HOME=$ROOT/app
  export UNIT_USER=postgres SERVICES=postgresql@15-main VERSION=15 INSTANCE=main DEBIAN_LAYOUT=on
  export PROGRAMS=$ROOT/app PORT=5432 SYNC=disk LISTEN= VIP=192.0.2.1 RECOVERY_TARGET=10s
  as_app() { setpriv --reuid=postgres --regid=postgres --init-groups "$@"; }
  link() { rm -rf "$1"; as_app ln -s "$ROOT/$2" "$1"; }
  first_boot() {
    for name in apt-get getent mountpoint; do program $name :; done
    program runuser 'shift 3; [ "$1" = psql ] || exec setpriv --reuid=postgres --regid=postgres --clear-groups "$@"'
    bash -e -o pipefail -c "cd command/cloud/install; . ./common.sh; $1"
  }
  demo() {
    echo "BIN=$ROOT/app" >> demo/modules/postgresql/bin/common
    SAFEUSERBIN=$ROOT/demo/modules/postgresql/bin PGDATA=$DATA PGWAL=$ROOT/app/wal PGRUN=$ROOT/app/run PGLISTEN= \\
      demo/modules/postgresql/bin/start_prim
  }
  renew() {
    mkdir -p run/mirrorfarm-server-tls etc/systemd/system/mirrorfarm-server.service.d
    echo "LoadCredential=tls-cert:$ROOT/app/run/cert" > etc/systemd/system/mirrorfarm-server.service.d/credentials.conf
    program sleep 'mkdir slept'
    packaging/agent/system/usr/lib/mirrorfarm/copy-certificate
    cat run/mirrorfarm-server-tls/tls-cert
  }
`;

const INSTALLATION = `mkdir -p $DATA/pg_wal $DATA/pg_tblspc $DATA/mysql $CONF etc/redis etc/sysctl.d var/lib/redis var/opt/mssql app/run run
  echo "data_directory = '$DATA'" > $CONF/postgresql.conf
  touch $CONF/pg_hba.conf $CONFIG $DATA/postgresql.auto.conf
  tar -C $CONF -cf $DATA/mirrorfarm-configuration.tar .
  ln -s ${POSTGRESQL_PROGRAMS}/postgres app/
  ln -s /bin/true app/initdb
  chown -hR postgres: var/lib/* var/opt/mssql etc/postgresql etc/redis app
  program redis-server cat
  program my_print_defaults 'cat $ROOT/app/my.cnf || true'
  program mariadbd :
  mkdir -p other/private other/open/main
  echo '# public' > other/public
  echo 'dir /CLASSIFIED' | tee other/secret other/private/cert other/private/CLASSIFIED > other/private/postmaster.pid
  ln -s /CLASSIFIED other/private/link
  printf '#!/bin/sh\\ntouch %s/other/executed\\n' $ROOT > other/program
  chmod 755 other/program; chmod 700 other/private; chmod 600 other/secret`;

function installation(setup: string) {
  const { root, run } = scriptSandbox();
  expect(run(`${ENVIRONMENT}${INSTALLATION}\n${setup}`)).toMatchObject({ status: 0, stderr: "" });
  return { other: join(root, "other"), run: (script: string) => run(ENVIRONMENT + script) };
}

const START = "hook postgresql before_start";
const CERTIFICATE = "DATA_SERVER_PEM=key hook";
const OWN_PROGRAM = "PATH=$ROOT/app:$PATH hook";

/** The link, its target among root's files, and the script. */
const LINKS = [
  ["$DATA/postgresql.auto.conf", "public", START],
  ["$DATA/postgresql.auto.conf", "absent", START],
  ["$CONF", "open", START],
  ["$CONF", "open", "hook postgresql prepare"],
  ["etc/postgresql/15", "open", START],
  ["etc/postgresql/15", "private", "hook postgresql prepare"],
  ["$CONF/postgresql.conf", "secret", "hook postgresql 'find_configuration; limit_recovery || :'"],
  ["$CONF/pg_hba.conf", "secret", "hook postgresql 'find_configuration; check_client_rules'"],
  ["$CONF/.mirrorfarm-saved", "absent", "hook postgresql save_configuration"],
  ["$DATA/mirrorfarm-configuration.tar.new", "public", "hook postgresql save_configuration"],
  ["$DATA/pg_tblspc", "private", "hook postgresql check_links"],
  ["$DATA/pg_wal", "private/link", "hook postgresql check_links"],
  [
    "app/lib",
    "private",
    `echo "shared_preload_libraries = '$ROOT/app/lib/C*'" >> $CONF/postgresql.conf; hook postgresql check_configuration`,
  ],
  ["app/pg_ctl", "program", "hook postgresql check_node"],
  ["app/pg_isready", "program", "hook postgresql is_ready"],
  ["app/postgres", "program", "hook postgresql print_version"],
  ["$DATA", "open", `${CERTIFICATE} postgresql write_certificate`],
  ["$DATA", "open", `${CERTIFICATE} mariadb write_certificate`],
  ["$DATA", "open", `UNIT_USER= ${CERTIFICATE} redis write_certificate`],
  ["$DATA/server.pem.new", "public", `${CERTIFICATE} redis write_certificate`],
  ["app/my.cnf", "secret", "hook mariadb check_node"],
  ["$DATA/mysql/plugin.MAD", "secret", "hook mariadb check_configuration"],
  ["app/mariadbd", "program", `${OWN_PROGRAM} mariadb 'check_configuration; print_version'`],
  ["app/mariadb-admin", "program", `${OWN_PROGRAM} mariadb is_ready`],
  [
    "app/size",
    "program",
    `echo '--innodb_log_file_size=1M +BUSY[$(app/size)0]' > app/my.cnf; HOOK_SHELL=bash hook mariadb print_recovery_seconds`,
  ],
  ["$CONFIG", "secret", "hook redis check_node"],
  ["$CONFIG", "secret", "hook redis check_configuration"],
  ["app/redis-cli", "program", "CLIENT=$ROOT/app/redis-cli hook redis is_ready"],
  ["var/opt/mssql/mssql.conf", "secret", "hook sqlserver check_node"],
  ["app/nginx", "program", `SERVICES=nginx ${OWN_PROGRAM} nginx check_configuration`],
  ["app/httpd", "program", `SERVICES=httpd ${OWN_PROGRAM} apache check_configuration`],
  ["$DATA", "open", "hook podman before_start; touch $DATA/by-container"],
  ["$DATA/disk", "public", "DISK=disk hook qemu before_start; echo guest > $DATA/disk"],
  ["$DATA", "private", "demo"],
  ["$DATA/pg_hba.conf", "public", "demo"],
  ["app/run", "open", "demo"],
  ["app/run/postgresql.log", "secret", "demo"],
  ["$DATA/server.pem", "public", "first_boot '. ./postgresql.sh'"],
  ["$CONF/pg_hba.conf", "public", "first_boot '. ./postgresql.sh'"],
  ["$CONFIG", "secret", "first_boot '. ./redis.sh'"],
  ["app/run", ".", "first_boot 'keep_on_data_disk $ROOT/app/run/secret'"],
  ["app/run/cert", "secret", "renew"],
  ["app/run", "private", "renew"],
] as const;

/** Any change shows in a ctime, and a read of the secret in its atime. */
const stateOf = (folder: string) => ({
  readAtMs: lstatSync(join(folder, "secret")).atimeMs,
  files: readdirSync(folder, { recursive: true, encoding: "utf8" }).map(
    (path) => `${path} ${lstatSync(join(folder, path)).ctimeMs}`,
  ),
});

describe.runIf(CAN_BECOME_POSTGRES)("shipped scripts (needs root and PostgreSQL)", () => {
  test.for(LINKS)("a link at %s to root's %s gains nothing from: %s", ([path, target, script]) => {
    const { other, run } = installation(`link ${path} other/${target}`);
    utimesSync(join(other, "secret"), 1, 2);
    const before = stateOf(other);
    const { stdout, stderr } = run(script);
    expect(stateOf(other)).toEqual(before);
    expect(stdout + stderr).not.toMatch(/CLASSIFIED|parameter not set|Syntax error/u);
  });

  test.for([
    ["its own link to the data", "mv $DATA app/data; link $DATA app/data"],
    ["its own link to the configuration", "mv $CONF app/conf; link $CONF app/conf"],
    ["its own link to an empty configuration", "link $CONF app/run"],
    ["a link to root's file for its settings", "link $DATA/postgresql.auto.conf other/public"],
    ["root's file for its settings", "chown root $DATA/postgresql.auto.conf"],
    ["no configuration directory", "rm -r etc/postgresql"],
    ["root's empty configuration directory", "rm -r $CONF; mkdir -m 700 $CONF"],
  ] as const)("PostgreSQL gets its address and certificate with %s", ([, setup]) => {
    const { stdout, stderr } = installation(setup).run(
      `${CERTIFICATE} postgresql 'prepare; write_certificate; before_start; setting listen_addresses'
      as_app cat $DATA/server.pem`,
    );
    expect(stdout + stderr).toMatch(/localhost,192\.0\.2\.1\nkey\n$/u);
  });

  test("PostgreSQL's configuration is saved by the start check, so that a slow disk cannot fail the readiness check", () => {
    const { run } = installation("rm $DATA/*.tar; ln -s /bin/true app/pg_isready");
    const copiesAfter = (action: string) =>
      run(`program systemctl 'case $1 in is-active) exit $STOPPED ;; *) echo loaded ;; esac'
        SAFEUSERBIN=$ROOT/modules/postgresql/bin ${action} > /dev/null; ls $DATA | grep -c tar$`)
        .stdout;
    expect(copiesAfter("STOPPED=0 sh modules/units.sh ready")).toBe("0\n");
    expect(copiesAfter("STOPPED=3 sh modules/units.sh startcheck")).toBe("0\n");
    expect(copiesAfter("STOPPED=0 sh modules/units.sh startcheck")).toBe("1\n");
  });

  test("a start reports recovery settings that PostgreSQL may not read", () => {
    const { run } = installation("");
    expect(run(START).stdout).toContain("recovery_target=10s: max_wal_size is 240 MB");
    const needsNone = `echo full_page_writes=off >> $CONF/postgresql.conf; RECOVERY_TARGET=1h ${START}`;
    expect(run(needsNone).stderr).not.toContain("cannot");
    const { status, stdout, stderr } = run(
      `program sync 'case $1 in *settings.conf.new) chmod 600 $1 ;; esac'; ${START}`,
    );
    expect([status, stdout]).toEqual([0, ""]);
    expect(stderr).toMatch(/PostgreSQL cannot read \S+settings.conf: allow it/u);
  });

  test.for([
    "link $DATA app/run; hook podman before_start",
    "link app/own app; first_boot 'keep_on_data_disk $ROOT/app/own/run'; grep -x Where=$ROOT/app/run etc/systemd/system/*.mount",
    "first_boot '. ./postgresql.sh'; grep hostssl $CONF/pg_hba.conf; as_app grep CERTIFICATE $DATA/server.pem",
    "first_boot '. ./redis.sh'; grep '^user default' $CONFIG",
    "as_app cp other/public app/; link app/run/cert app/public; renew | grep public",
    "cp -p other/secret app/run/cert; renew | grep CLASSIFIED",
  ])("an account's own files keep working: %s", (script) => {
    const { status, stderr } = installation("").run(script);
    expect(status, stderr).toBe(0);
  });

  test.for([
    ["", "0000"],
    ["cap_chown cap_net_bind_service", "0400"],
  ])("with AmbientCapabilities=%s, a check has the capabilities %s", ([granted, mask]) => {
    const { stdout } = installation("").run(
      `program systemctl 'echo User=postgres; echo AmbientCapabilities=${granted}'
      hook nginx 'as_application grep CapEff /proc/self/status'`,
    );
    expect(stdout).toBe(`CapEff:\t000000000000${mask}\n`);
  });
});

test("the templates' scripts open a module's files to no unrelated account", () => {
  const users = listTemplates().flatMap((template) => {
    const texts = templateFiles(template)
      .filter(({ path }) => !path.startsWith(PARTS_FOLDER))
      .map(({ bytes }) => Buffer.from(bytes).toString());
    return applicationUsers(texts, []);
  });
  expect(users).toEqual(["postgres"]);
});
