/** Runs `patch-node package` in a scratch folder, with stand-ins for its tools. */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readInstallerFiles } from "../../functions/access/nodes/installer-files.ts";
import { folderForTest } from "../../test/setup/temporary-folder.ts";

const SCRIPTS = join(import.meta.dirname, "system/usr/lib/mirrorfarm");
const TOOLS = {
  "apt-get": 'for last; do :; done; echo "apt-get $last" >> calls',
  "apt-mark": 'echo "$HELD"',
  dpkg: 'echo "dpkg --configure $4" >> calls',
  "dpkg-query": 'case $* in *Version*) echo "$INSTALLED" ;; *Status*) echo "$STATUS" ;; esac',
  curl: 'printf "$CONTENT" > download',
  systemctl: 'echo "systemctl $1" >> calls',
  releases: 'echo "releases $1" >> calls',
  uname: "echo x86_64",
  sync: "",
};

test.each([
  [{}, /^done/, "apt-get ./mirrorfarm.deb"],
  [{ HELD: "mirrorfarm" }, /^failed .*apt-mark unhold/, ""],
  [{ CONTENT: "damaged" }, /^failed Wrong checksum/, ""],
  [{ PACKAGES: "rpm-x86_64,0,new.rpm" }, /^failed The control plane has no deb package/, ""],
  [{ INSTALLED: "0.6.0" }, /^done/, "releases activate\nsystemctl reload"],
  [{ INSTALLED: "0.6.0", STATUS: "half-configured" }, /^done/, "dpkg --configure mirrorfarm"],
])("with %j, reports %s after the calls '%s'", (variables, result, calls) => {
  const folder = folderForTest("patch-node-");
  const write = (name: string, text: string): void =>
    writeFileSync(join(folder, name), text, { mode: 0o755 });
  const read = (name: string): string => readFileSync(join(folder, name), "utf8").trim();
  for (const [name, code] of Object.entries(TOOLS)) write(name, `#!/bin/sh\n${code}\n`);
  for (const name of ["patch-node", "upgrade-functions"])
    write(name, readFileSync(join(SCRIPTS, name), "utf8"));
  write("package-functions", readInstallerFiles().functions);
  write("calls", "");
  const env = {
    PATH: `${folder}:/usr/bin:/bin`,
    INSTALLED: "0.5.0",
    CONTENT: "deb",
    RELEASE: "0.6.0",
    REBOOT: "never",
    PACKAGES: `deb-x86_64,${hash("sha256", "deb")},new.deb`,
    ...variables,
  };
  spawnSync("sh", ["patch-node", "package"], { cwd: folder, env });
  expect([read("result"), read("calls")]).toEqual([expect.stringMatching(result), calls]);
});
