import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { initFiles } from "./init-files.ts";

const GRUB = "/usr/sbin/grub-install";
/** Every directory that the step changes is an overlay. */
const SET_UP = `mount -n -t tmpfs tmpfs /run; mkdir -p /run/node/boot
  for top in /usr /etc /var/lib/dpkg; do
    mkdir -p /run/upper$top /run/work$top
    mount -n -t overlay -o lowerdir=$top,upperdir=/run/upper$top,workdir=/run/work$top overlay $top
  done
  : >/var/lib/dpkg/diversions; rm -f ${GRUB}*
  echo 'echo real "$@"' >${GRUB}; chmod +x ${GRUB}
  boot() { sh init-boot-programs.sh; }`;

function isolated(script: string): string {
  const cwd = folderForTest("boot-programs-");
  for (const [path, text] of Object.entries(initFiles(cwd, { isReplicated: false })))
    writeFileSync(path, text);
  const { stdout, stderr } = spawnSync(
    "unshare",
    ["--mount", "bash", "-ec", `${SET_UP}\n${script}`],
    {
      cwd,
      encoding: "utf8",
      timeout: 60_000,
      stdio: ["ignore", "pipe", "pipe"],
      env: { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" },
    },
  );
  return (stdout + stderr).trim();
}

describe.runIf(IS_PRIVILEGED && existsSync("/usr/bin/dpkg-divert"))(
  "a boot program (needs root and dpkg)",
  () => {
    test("is skipped in a machine, and runs on a VM", () => {
      expect(isolated(`boot; boot; ${GRUB} one; rmdir /run/node/boot; ${GRUB} two`)).toMatch(
        /^real two\ngrub-install: skipped, [^\n]*$/u,
      );
    });

    test("is kept if a boot was interrupted after its diversion", () => {
      const script = `dpkg-divert --quiet --local --no-rename --add ${GRUB}; boot; ${GRUB}.distrib`;
      expect(isolated(script)).toBe("real");
    });

    test.each(["--local", "--package other --divert /usr/sbin/other"])(
      "keeps a diversion with %s",
      (how) => {
        const script = `dpkg-divert --quiet ${how} --rename --add ${GRUB}
      echo 'echo own' >${GRUB}; chmod +x ${GRUB}; boot 2>/dev/null; ${GRUB}; ls ${GRUB}.new 2>/dev/null || true`;
        expect(isolated(script)).toBe("own");
      },
    );

    test.runIf(existsSync("/usr/bin/kernel-install"))(
      "is skipped by kernel-install (needs systemd)",
      () => {
        const script = `mkdir -p /run/boot /etc/kernel/install.d; touch /run/vmlinuz; cd /etc/kernel/install.d
      printf '#!/bin/sh\\nexit 1\\n' >00-entry-directory.install; chmod +x *; cd - >/dev/null
      add() { BOOT_ROOT=/run/boot kernel-install add 1.0 /run/vmlinuz 2>/dev/null && echo added || echo failed; }
      add; boot; add`;
        expect(isolated(script)).toBe("failed\nadded");
      },
    );
  },
);
