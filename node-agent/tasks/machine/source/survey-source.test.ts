import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";

const FIND = `import { findFiles } from "${import.meta.dirname}/survey-source.ts";
  console.log(JSON.stringify((await findFiles([], "/var/lib/mirrorfarm")).leftOut));`;

test.runIf(IS_PRIVILEGED)(
  "keys behind a bind mount or a link are left out of a machine (needs root)",
  () => {
    const cwd = folderForTest("survey-source-");
    writeFileSync(join(cwd, "find.mjs"), FIND);
    writeFileSync(join(cwd, "systemctl"), "#!/bin/sh\n", { mode: 0o755 });
    const script = `mount -n -t tmpfs tmpfs /run; mount -n -t tmpfs -o mode=755 tmpfs /var/lib; cd /var/lib
    mkdir -p disk/agent disk/server mirrorfarm
    mount -n --bind disk/agent mirrorfarm; ln -s disk/server mirrorfarm-server
    PATH=${cwd}:$PATH ${process.execPath} ${cwd}/find.mjs`;
    const { stdout, stderr } = spawnSync("unshare", ["--mount", "sh", "-ec", script], {
      encoding: "utf8",
    });
    const hidden = ["agent", "server"].map((path) => `/var/lib/disk/${path}`);
    expect(JSON.parse(stdout || "[]"), stderr).toEqual(expect.arrayContaining(hidden));
  },
);
