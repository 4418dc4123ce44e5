/** How the ready modules interpret the replies of their applications' clients. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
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
