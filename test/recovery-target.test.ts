/** Runs the hooks with which the database templates bound a crash recovery, on scratch configurations. */
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "./setup/temporary-folder.ts";

const MODULES = join(import.meta.dirname, "../modules");
const read = (path: string) => readFileSync(path, "utf8");

/** Each call starts with this target, and returns the setting in effect and the estimate in seconds. */
function starter(template: string, folder: string, stubs: string, setting: string) {
  const script = `${read(join(MODULES, "units.sh"))}
    ${read(join(MODULES, template, "bin/application.sh"))}
    ${stubs}
    limit_recovery > /dev/null 2>&1 || true
    echo "$(MYSQL_HOME=$recovery_folder setting ${setting} default) $(print_recovery_seconds)"`.replaceAll(
    "/run/",
    `${folder}/`,
  );
  const env = { PATH: "/usr/bin:/bin", SAFEMODULE: "db", SAFEUSERBIN: folder, SERVICES: "db" };
  const paths = { PROGRAMS: folder, DATA: folder, VERSION: "15", INSTANCE: "main" };
  return (target: string, prelude = "") =>
    execFileSync("sh", ["-c", prelude + script, "units.sh", "none"], {
      env: { ...env, ...paths, RECOVERY_TARGET: target },
      encoding: "utf8",
      stdio: "pipe",
    }).trim();
}

function postgresql(configured: string, segmentMiB = 16) {
  const folder = folderForTest("recovery-target-");
  const segment = join(folder, "pg_wal/000000010000000000000001");
  mkdirSync(join(folder, "pg_wal"));
  writeFileSync(segment, "");
  truncateSync(segment, segmentMiB * 1024 * 1024);
  writeFileSync(join(folder, "postgresql.conf"), `max_wal_size = ${configured}`);
  const stubs = `configuration=$DATA
    as_postgres() { "$@"; }
    setting() { (cd "$DATA" && sed -n "s/^$1 = \\([0-9]*\\)MB$/\\1/p" postgresql.conf $(sed -n "s/^include_if_exists = '\\(.*\\)'/\\1/p" postgresql.conf) | tail -n 1); }`;
  return { folder, start: starter("postgresql", folder, stubs, "max_wal_size") };
}

test("PostgreSQL's log is lowered to the target, and returns to the configured size without one", () => {
  const { folder, start } = postgresql("1024MB");
  expect(start("0")).toBe("1024 43");
  expect(read(join(folder, "postgresql.conf"))).toBe("max_wal_size = 1024MB");
  expect([start("10s"), start("20"), start("1m"), start("10s"), start("0")]).toEqual([
    "240 10",
    "480 20",
    "1024 43",
    "240 10",
    "1024 43",
  ]);
  expect(read(join(folder, "postgresql.conf")).match(/include/g)).toHaveLength(1);
});

test("PostgreSQL keeps a smaller log, and never gets less than two segments", () => {
  expect(postgresql("128MB").start("10s")).toBe("128 6");
  expect(postgresql("1024MB", 256).start("1500ms")).toBe("512 22");
});

test("a write that fails halfway leaves postgresql.conf whole", () => {
  const { folder, start } = postgresql(`1024MB\n#${"-".repeat(480)}`);
  const before = read(join(folder, "postgresql.conf"));
  expect(start("10s", "trap '' XFSZ; ulimit -f 1\n")).toBe("1024 43");
  expect(read(join(folder, "postgresql.conf"))).toBe(before);
  expect(globSync("postgresql.conf.*", { cwd: folder })).toEqual([]);
});

test.each([
  { line: "", expected: "default 10" },
  { line: "innodb_log_file_size = 50331648", expected: "50331648 5" },
  { line: "innodb_log_file_size = 2g", expected: "100M 10" },
  { line: "innodb_log_file_size = 2g", freeMiB: 150, expected: "300M 30" },
  { line: "innodb_log_file_size = 2g", unit: "MYSQL_HOME=/opt/db", expected: "2g 205" },
])("MariaDB with a target of 10 s: %j", ({ line, freeMiB = 1000, unit = "", expected }) => {
  const folder = folderForTest("recovery-target-");
  writeFileSync(join(folder, "my.cnf"), `${line}\n`);
  writeFileSync(join(folder, "ib_logfile0"), "");
  truncateSync(join(folder, "ib_logfile0"), 300 * 1024 * 1024);
  const stubs = `systemctl() { echo ${unit}; }
    as_application() { "$@"; }
    df() { echo Avail ${freeMiB}M; }
    my_print_defaults() { sed -n 's/^\\([a-z_]*\\) = /--\\1=/p' "$DATA/my.cnf" "\${MYSQL_HOME-}/my.cnf"; }`;
  const start = starter("mariadb", folder, stubs, "innodb_log_file_size");
  const unlimited = start("0");
  expect(start("10s")).toBe(expected);
  expect(start("0")).toBe(unlimited);
});
