import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";

const COPY_BACK = `const { applyChanges } = await import("${import.meta.dirname}/copy-back.ts");
  const { findChanges } = await import("${import.meta.dirname}/machine-changes.ts");
  const { requireRoom } = await import("${import.meta.dirname}/require-room.ts");
  const record = { jobId: "1", data: "/srv/machines/box", leftOut: [], disks: ["/"], adapted: [] };
  const changes = await findChanges(record, true);
  try {
    requireRoom(record, changes, 0);
    console.log(await applyChanges(record, changes));
  } catch (error) {
    console.log(error.message);
  }`;

/** Runs `before` in both systems and `inside` in the machine. After the copy, `check` runs on the node. */
function rollBack(before: string, inside: string, check: string): string {
  const cwd = folderForTest("copy-back-");
  writeFileSync(join(cwd, "back.mjs"), COPY_BACK);
  const script = `mount -n -t tmpfs tmpfs /run; views=/run/mirrorfarm-adoption; mkdir -p $views/node $views/image
    mount -n -t tmpfs -o size=16m tmpfs $views/node
    for view in node image; do (cd $views/$view; ${before}); done
    bash ${import.meta.dirname}/../../adoption/adopt.sh scan $views/image baseline.stamps
    sleep 0.05; (cd $views/image; ${inside}); ${process.execPath} back.mjs; cd $views/node; ${check}`;
  const { stdout, stderr } = spawnSync("unshare", ["--mount", "sh", "-ec", script], {
    cwd,
    encoding: "utf8",
  });
  return (stdout + stderr).trim();
}

describe.runIf(IS_PRIVILEGED && existsSync("/usr/bin/rsync"))(
  "a copy back (needs root and rsync)",
  { timeout: 60_000 },
  () => {
    test("returns the application's files, and leaves the node's system as it is", () => {
      const output = rollBack(
        "mkdir boot etc shop; echo old | tee boot/vmlinuz etc/fstab etc/hosts etc/passwd shop/gone >shop/orders",
        "rm -r boot shop/gone; echo new | tee etc/fstab etc/passwd etc/shop.conf >shop/orders; echo new >>etc/hosts; chmod 777 etc",
        "cat boot/vmlinuz etc/fstab etc/passwd etc/hosts etc/shop.conf shop/* | xargs; stat -c %a etc; sort mirrorfarm-replaced-1/not-copied.txt | xargs",
      );
      expect(output.split("\n").slice(1)).toEqual([
        "old old old old new new new",
        "755",
        "/boot /boot/vmlinuz /etc/fstab /etc/passwd",
      ]);
    });

    test("replaces immutable and append-only files, which get the machine's flags", () => {
      const output = rollBack(
        "mkdir logs; echo 1 | tee logs/audit freed gone >locked; chattr +a logs/audit logs; chattr +i freed gone",
        "echo 2 >>logs/audit; touch logs/new; chattr -i freed gone; rm gone; chattr +i locked",
        "cat logs/audit | xargs; lsattr -d freed locked logs logs/* | tr -d - | xargs; rm -r mirrorfarm-replaced-1; ls | xargs",
      );
      expect(output.split("\n").slice(1)).toEqual([
        "1 2",
        "freed i locked a logs a logs/audit logs/new",
        "freed locked logs",
      ]);
    });

    test("changes nothing if the changes do not fit", () => {
      const output = rollBack(
        "echo old >orders",
        "echo new >orders; head -c 20M /dev/zero >upload",
        "ls; cat orders",
      );
      expect(output).toBe("the changes need 28.0 MiB on /, which has 16.0 MiB free\norders\nold");
    });
  },
);
