/** The runtime's checks and its disk, in namespaces of their own. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";

const RUNTIME = `${process.execPath} ${join(import.meta.dirname, "runtime-main.ts")}`;
const IMAGE = `${process.execPath} ${join(import.meta.dirname, "../../../storage/image/image-main.ts")}`;
const SCRIPT_MS_MAX = 60_000;
const canIsolate = IS_PRIVILEGED;

/** Runs in an empty folder, with an empty network and an empty /run. */
function isolated(script: string, variables: Record<string, string> = {}): string {
  const { stdout, stderr } = spawnSync(
    "unshare",
    [
      "--mount",
      "--net",
      "bash",
      "-ec",
      `mount -n -t tmpfs tmpfs /run; ip link set lo up\n${script}`,
    ],
    {
      cwd: folderForTest("machine-scripts-"),
      encoding: "utf8",
      // Vitest's time limit cannot end a synchronous call.
      timeout: SCRIPT_MS_MAX,
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        PATH: "/usr/sbin:/usr/bin:/sbin:/bin",
        SAFEMODULE: "box",
        ...variables,
      },
    },
  );
  return (stdout + stderr).trim();
}

describe.runIf(canIsolate && existsSync("/dev/loop-control"))(
  "a new machine (needs root and loop devices)",
  () => {
    const SOURCE = `mkdir -p data source/etc source/lib/systemd source/bin
    for name in bash rm ln mkdir mount mknod; do
      cp "$(command -v $name)" source/bin/; ldd source/bin/$name | grep -o '/[^ ]*' | xargs cp --parents -t source
    done
    cp source/bin/rm source/lib/systemd/systemd`;

    test("is not built in place of a lost disk", () => {
      const script = `${SOURCE}
      build() { MACHINE_IMAGE=$PWD/data/root.img SIZE=256M SOURCE=source NAME=box unshare --mount ${RUNTIME} build; }
      build; rm data/root.img; build || ls data`;
      expect(isolated(script)).toMatch(/^\S+root\.img is missing.* restore a backup[^\n]*$/u);
    });
  },
);

describe.runIf(canIsolate)("the check of a node (needs root)", () => {
  const variables = {
    SSH_PORT: "2222",
    SERVICES: "machine-box",
    SIZE: "1G",
    SOURCE: "",
    MACHINE_IMAGE: "/run/data/box/root.img",
  };
  const CHECK = `mount -n -t cgroup2 none /sys/fs/cgroup; ${RUNTIME} check && echo accepted`;

  test("refuses an SSH port that would hide a server of the node", () => {
    const listen = `require("net").createServer().listen(2222, () => {
      require("child_process").spawnSync("sh", ["-c", process.argv[1]], { stdio: "inherit" }); process.exit() })`;
    const script = `${process.execPath} -e '${listen}' '${CHECK}'`;
    expect(isolated(script, variables)).toContain("port 2222 is in use");
    expect(isolated(script, { ...variables, VIP: "10.0.0.50" })).toBe("accepted");
  });

  test.runIf(existsSync("/dev/loop-control"))(
    "refuses a disk that an operator has mounted (needs root and loop devices)",
    () => {
      const script = `mkdir -p /run/data/box; truncate --size=1M $MACHINE_IMAGE
      device=$(losetup --find --show $MACHINE_IMAGE); trap "losetup --detach $device" EXIT; ${CHECK}`;
      expect(isolated(script, variables)).toContain("root.img is in use by a loop device");
    },
  );

  test("refuses a directory in which another account could replace the disk", () => {
    expect(isolated(`mkdir /run/data; chown nobody /run/data; ${CHECK}`, variables)).toContain(
      "nobody could replace",
    );
  });
});

describe.runIf(canIsolate && existsSync("/dev/loop-control"))(
  "a machine's disk (needs root and loop devices)",
  () => {
    test("is not mounted again while a namespace that has ended leaves it attached", () => {
      const script = `image="${IMAGE}"; mkdir /run/data root; mount -n -t tmpfs tmpfs /run/data
      $image create /run/data/root.img 256M
      device=$(unshare --mount losetup --find --show /run/data/root.img); trap "losetup --detach $device" EXIT
      $image mount /run/data/root.img root`;
      expect(isolated(script)).toContain("root.img is in use by a loop device");
    });

    const DISK = `image="${IMAGE}"; mkdir /run/data root again bin; $image create /run/data/root.img 256M
      answer() { printf '#!/bin/sh\ncase "$*" in *BACK-MAJ*) %s ;; esac; exec %s "$@"' "$1" "$(command -v losetup)" >bin/losetup; chmod +x bin/losetup; PATH=$PWD/bin:$PATH; }`;
    const BY_HAND = `device=$(losetup --find --show /run/data/root.img); trap "losetup --detach $device" EXIT`;
    const BY_MODULE = "$image mount /run/data/root.img root >/dev/null";

    test.each([
      ["the module", "is slow", "sleep 2.5", "is in use", BY_MODULE],
      ["an operator", "is slow", "sleep 2.5", "is in use", BY_HAND],
      ["an operator", "fails", "exit 1", "may be in use", BY_HAND],
      ["an operator", "prints nothing", "exit 0", "may be in use", BY_HAND],
    ])(
      "is not mounted again if %s has attached it and losetup %s",
      (_, __, answer, text, attach) => {
        const script = `${DISK}; ${attach}; answer '${answer}'; $image mount /run/data/root.img again`;
        expect(isolated(script)).toContain(`root.img ${text} by a loop device`);
      },
    );

    test("is mounted at most once by concurrent starts", () => {
      const script = `${DISK}; for _ in 1 2 3 4; do $image mount /run/data/root.img root 2>/dev/null & done; wait`;
      expect(isolated(script)).toMatch(/^(?:\/dev\/loop\d+)?$/u);
    });

    test("is mounted although another container's file of the same path does not answer", () => {
      const script = `${DISK}; mount -n -t tmpfs tmpfs /run/data; $image create /run/data/root.img 256M
      ${BY_MODULE}; umount -nl /run/data; answer 'sleep 30'; $image mount /run/data/root.img again`;
      expect(isolated(script)).toMatch(/^\/dev\/loop\d+$/u);
    });

    test("is not mounted again through a file system that covers an attached file", () => {
      const script = `image="${IMAGE}"; mkdir /run/data root; $image create /run/data/root.img 256M
      device=$(losetup --find --show /run/data/root.img); trap "losetup --detach $device" EXIT
      mount -n -t tmpfs tmpfs /run/data; $image create /run/data/root.img 256M
      $image mount /run/data/root.img root`;
      expect(isolated(script)).toContain("root.img is in use by a loop device");
    });
  },
);
