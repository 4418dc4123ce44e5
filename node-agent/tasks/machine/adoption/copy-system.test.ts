import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";

const canCopy = IS_PRIVILEGED && existsSync("/usr/bin/rsync");
const PASS = `import { copyPass } from "${import.meta.dirname}/copy-system.ts";
  await copyPass({ leftOut: [], disks: ["/"] }, false);`;

test.runIf(canCopy)(
  "the image gets the flags that the files have at the last pass, also in a repeated cut-over (needs root and rsync)",
  () => {
    const cwd = folderForTest("copy-system-");
    writeFileSync(join(cwd, "pass.mjs"), PASS);
    writeFileSync(
      join(cwd, "apply.mjs"),
      `(await import("${import.meta.dirname}/copy-system.ts")).applyFlags();`,
    );
    const script = `mount -n -t tmpfs tmpfs /run; views=/run/mirrorfarm-adoption; mkdir -p $views/node/folder $views/image
    pass() { ${process.execPath} pass.mjs; }; within() { (cd $views/$1; sleep 0.05; eval "$2"); }
    finish() { pass; ${process.execPath} apply.mjs; within image 'lsattr -d folder early late log | tr -d - | xargs; cat log'; }
    touch rules; within node 'touch early late log; chattr +i early folder; chattr +a log'; pass
    within node 'chattr -i early; chattr +id late; echo 1 >>log'; finish
    within node 'chattr -i late; echo 2 >>log'; finish`;
    const { stdout, stderr } = spawnSync("unshare", ["--mount", "sh", "-ec", script], {
      cwd,
      encoding: "utf8",
    });
    expect(stdout, stderr).toBe(
      "i folder early id late a log\n1\ni folder early d late a log\n1\n2\n",
    );
  },
);

// A power cut can leave a file with new data and its old ctime. Here the copy is changed instead.
test.runIf(canCopy)(
  "after a reboot, a pass compares the content of files with unchanged stamps (needs root and rsync)",
  () => {
    const cwd = folderForTest("copy-system-");
    writeFileSync(join(cwd, "pass.mjs"), PASS);
    const script = `mount -n -t tmpfs tmpfs /run; views=/run/mirrorfarm-adoption; mkdir -p $views/node $views/image
    pass() { ${process.execPath} pass.mjs; cat $views/image/table; }
    touch rules; echo new >$views/node/table; pass
    echo old >$views/image/table; touch -r $views/node/table $views/image/table; pass
    cat /proc/sys/kernel/random/uuid >other; mount -n --bind other /proc/sys/kernel/random/boot_id; pass`;
    const { stdout, stderr } = spawnSync("unshare", ["--mount", "sh", "-ec", script], {
      cwd,
      encoding: "utf8",
    });
    expect(stdout, stderr).toBe("new\nold\nnew\n");
  },
);
