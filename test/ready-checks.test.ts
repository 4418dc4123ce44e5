/** How the ready modules interpret the replies of their applications' clients. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { scriptSandbox } from "./setup/script-sandbox.ts";
import { folderForTest } from "./setup/temporary-folder.ts";

const MODULES = join(import.meta.dirname, "../modules");
const CLIENTS = { redis: "redis-cli", mariadb: "mariadb-admin", postgresql: "pg_isready" };
const EXIT_CODES = { up: 0, down: 1, busy: 75 };

test.each([
  ["redis", "ERR max number of clients reached", 0, "up"],
  ["redis", "LOADING Redis is loading the dataset in memory", 0, "busy"],
  ["redis", "Could not connect to Redis: Connection refused", 1, "down"],
  ["mariadb", "error cannot be verified: 1040 - Too many connections", 1, "up"],
  ["mariadb", "connect to server at localhost failed", 1, "down"],
  ["postgresql", "rejecting connections", 1, "busy"],
  ["postgresql", "no response", 2, "down"],
] as const)("%s: %j with exit code %i is %s", (template, reply, code, outcome) => {
  const folder = folderForTest("ready-check-");
  const client = CLIENTS[template];
  writeFileSync(join(folder, client), `#!/bin/sh\necho '${reply}'; exit ${code}`, { mode: 0o755 });
  // The applications' accounts need not exist here. script-links.test.ts changes to a real one.
  const setpriv = '#!/bin/sh\nshift 3; exec env "$@"';
  writeFileSync(join(folder, "setpriv"), setpriv, { mode: 0o755 });
  const { status, stdout } = spawnSync("sh", [join(MODULES, "units.sh"), "ready"], {
    encoding: "utf8",
    env: {
      PATH: `${folder}:/usr/bin:/bin`,
      SAFEMODULE: "app",
      SAFEUSERBIN: join(MODULES, template, "bin"),
      SERVICES: "app",
      PROGRAMS: folder,
      CLIENT: client,
      PORT: "1",
      DATA: folder,
      VERSION: "15",
      INSTANCE: "main",
    },
  });
  expect(status).toBe(EXIT_CODES[outcome]);
  if (outcome !== "up") expect(stdout).toContain(reply);
});

const WRAPPER =
  '/usr/bin/unshare --uts /usr/bin/bash --norc -pc /usr/bin/hostname node1 && exec "$@" mirrorfarm';
const SETPRIV = "/usr/bin/setpriv --inh-caps=-sys_admin --no-new-privs --";
const ARGV0 = '/usr/bin/bash --norc -pc a=$1; shift; exec -a "$a" "$0" "$@"';
const SYSTEMCTL = `program systemctl 'echo "ExecStart={ path=\${COMMAND%% *} ; argv[]=$COMMAND ; ignore_errors=no ; pid=0 }"'`;

describe.each([
  "",
  SETPRIV,
  `${SETPRIV} /usr/bin/env LD_LIBRARY_PATH=/opt/lib ${ARGV0}`,
  "/usr/bin/perl -TC0 /run/sandbox.pl --inh-caps=-sys_admin --argv0 -- LD_PRELOAD=/opt/a.so",
])("behind the host name's prefix and %j", (handOver) => {
  const errorOf = (setUp: string, name: string): string => {
    const { root, run } = scriptSandbox();
    const COMMAND = [WRAPPER, handOver, `${root}/${name} -- /etc`].filter(Boolean).join(" ");
    const script = `${setUp}; ${SYSTEMCTL}; hook mirror require_unit_files`;
    return run(script, { SERVICES: "shop", COMMAND }).stderr.replace(root, "");
  };

  test("a missing program fails the check", () => {
    expect(errorOf(":", "shop")).toBe("unit shop needs /shop, which is missing\n");
  });

  test.each(["shop", "my shop"])("the program %j passes", (name) => {
    expect(errorOf(`touch '${name}'`, name)).toBe("");
  });
});

test.each([
  ["php8.2-fpm", "php-fpm8.2"],
  ["php-fpm", "php-fpm"],
])("the configuration of %s is checked", (unit, name) => {
  const { root, run } = scriptSandbox();
  const { stderr } = run(
    `${SYSTEMCTL}; program ${name} 'echo "failed: $*"; exit 78'; hook mirror check_configuration`,
    {
      ...{ SERVICES: unit, KNOWN_PARTS: "on" },
      COMMAND: `${WRAPPER} ${root}/bin/${name} --nodaemonize --fpm-config /etc/a.conf`,
    },
  );
  expect(stderr).toBe("failed: --nodaemonize --fpm-config /etc/a.conf -t\n");
});
