/** Checks what happens to a systemd unit that a new version of a ready module no longer runs. */
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "./setup/temporary-folder.ts";

const MODULES = join(import.meta.dirname, "../modules");
const SYSTEMCTL = '#!/bin/sh\n[ "$1" != show ] || echo "$4.service"';

/** Runs units.sh in a scratch folder. Each call returns the suffix of the file that each unit requires. */
function scratchNode(template: string, related?: string, folder = folderForTest("unit-claims-")) {
  writeFileSync(join(folder, "systemctl"), SYSTEMCTL, { mode: 0o755 });
  const search = `#!/bin/sh\necho ${related ?? "$SERVICES"}.service start part app.service`;
  writeFileSync(join(folder, "mirrorfarm-units"), search, { mode: 0o755 });
  const script = readFileSync(join(MODULES, "units.sh"), "utf8").replace(
    /\/etc\/systemd\/system\/|\/run\//g,
    `${folder}/`,
  );
  return (verb: string, unit: string, prelude = "") => {
    execFileSync("sh", ["-c", prelude + script, "units.sh", verb], {
      env: {
        PATH: `${folder}:/usr/bin:/bin`,
        SAFEMODULE: "app",
        SAFEUSERBIN: resolve(MODULES, template, "bin"),
        SERVICES: unit,
        PROGRAMS: folder,
        DATA: folder,
        DEBIAN_LAYOUT: "off",
        VERSION: "17",
        INSTANCE: "main",
      },
    });
    const conditions = globSync("*.d/*.conf", { cwd: folder }).map((path) => [
      path.split(".service")[0],
      /^ConditionPathExists=.*\.(\w+)$/m.exec(readFileSync(join(folder, path), "utf8"))?.[1],
    ]);
    return Object.fromEntries(conditions);
  };
}

test.each([
  ["postgresql@15-main", "postgresql@17-main"],
  ["postgresql-15", "postgresql-17"],
])("%s stays blocked after an upgrade, and %s after its rollback", (older, newer) => {
  const run = scratchNode("postgresql");
  expect(run("prestart", older)).toEqual({ [older]: "serving" });
  expect(run("prestart", newer)).toEqual({
    [older]: "superseded",
    [newer]: "serving",
  });
  expect(run("prestart", older)).toEqual({
    [older]: "serving",
    [newer]: "superseded",
  });
  expect(run("deconfig", older)).toEqual({});
});

test.each([
  ["postgresql", "postgresql@17-reports", "postgresql@17-main"],
  ["mirror", "queue", "shop"],
])("the template %s releases %s when it changes to %s", (template, former, current) => {
  const run = scratchNode(template);
  run("prestart", former);
  expect(run("prestart", current)).toEqual({ [current]: "serving" });
});

test("a unit stays blocked if its new condition cannot be written", () => {
  const run = scratchNode("postgresql");
  run("prestart", "postgresql-15");
  const withoutSpace = "trap 'exit 0' EXIT; trap '' XFSZ; ulimit -f 0; exec 2>/dev/null\n";
  expect(run("prestart", "postgresql-17", withoutSpace)).toEqual({ "postgresql-15": "serving" });
});

test("a module with its own hooks claims related units, and a ready module does not", () => {
  const own = folderForTest("unit-hooks-");
  mkdirSync(join(own, "bin"));
  writeFileSync(join(own, "bin/application.sh"), "is_ready() { :; }\n");
  expect(scratchNode(own, "worker")("prestart", "app")).toEqual({ worker: "serving" });
  expect(scratchNode("nginx", "worker")("prestart", "app")).toEqual({ app: "serving" });
});

test.each([
  ["User=app", true],
  ["RootDirectory=/srv/root", false],
  ["RootImage = /srv/root.raw", false],
])("the drop-in of a job with %s runs a shell: %s", (setting, runsShell) => {
  const folder = folderForTest("unit-claims-");
  const run = scratchNode("mirror", "job", folder);
  writeFileSync(
    join(folder, "mirrorfarm-units"),
    "#!/bin/sh\necho job.service idle job app.service",
  );
  writeFileSync(join(folder, "systemctl"), `#!/bin/sh\n[ "$1" != cat ] || echo "${setting}"`);
  expect(run("prestart", "app")).toEqual({ job: "serving" });
  const dropIn = readFileSync(join(folder, "job.service.d/mirrorfarm-app.conf"), "utf8");
  expect(dropIn.includes("/bin/sh")).toBe(runsShell);
});
