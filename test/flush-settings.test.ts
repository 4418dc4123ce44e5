/** The templates refuse a mode that relies on flushes for a database that does not flush its commits. */
import { describe, expect, test } from "vitest";
import { CAN_BECOME_POSTGRES, scriptSandbox } from "./setup/script-sandbox.ts";

const SETUP = `export UNIT_USER=root DATA=$ROOT DIRECTORIES=$ROOT PORT= VIP=
  mkdir modules/mirror/bin/parts
  for name in mariadb redis; do cp modules/$name/bin/application.sh modules/mirror/bin/parts/$name.sh; done
  mv bin/systemctl bin/systemctl-stub
  program systemctl 'case $* in *=ExecStart\\ --value*) echo "{ argv[]=redis-server $ROOT/redis.conf ; }" ;; *) systemctl-stub "$@" ;; esac'
  printf '%s\\n' $SETTINGS | tr = ' ' > redis.conf
  program my_print_defaults 'printf -- "--%s\\n" datadir=$ROOT $SETTINGS'
  program redis-cli :; program mariadbd :
`;

function verdict(template: string, unit: string, settings: string, hook: string, sync: string) {
  const { status, stderr } = scriptSandbox().run(`${SETUP} hook ${template} ${hook}`, {
    SERVICES: unit,
    SETTINGS: settings,
    SYNC: sync,
    // Without `known_parts`, only the check before an installation knows the units.
    KNOWN_PARTS: hook === "check_node" ? "" : "on",
  });
  return status === 0 ? "accepted" : stderr;
}

describe.runIf(CAN_BECOME_POSTGRES).each(["check_node", "check_configuration"])("%s", (hook) => {
  test.each([
    ["mariadb", "mariadb", "innodb_flush_log_at_trx_commit=2"],
    ["mariadb", "mariadb", "loose-innodb-flush-log-at-trx-commit=2"],
    ["mirror", "mariadb", "innodb_flush_log_at_trx_commit=2"],
    ["mirror", "mariadb", "innodb_flush_method=nosync"],
    ["mirror", "redis-server", "appendonly=yes"],
  ])("%s with the unit %s and %s needs the mode write", (template, unit, settings) => {
    expect(verdict(template, unit, settings, hook, "disk")).toContain("would lose commits");
    expect(verdict(template, unit, settings, hook, "write")).toBe("accepted");
  });

  test.each([
    ["mariadb", "port=3306"],
    ["redis-server", "appendonly=no"],
    ["redis-server", "appendonly=yes appendfsync=always"],
  ])("the unit %s with %s may use the mode disk", (unit, settings) => {
    expect(verdict("mirror", unit, settings, hook, "disk")).toBe("accepted");
  });
});
