import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { err } from "#model/shared/result.ts";
import { takeDown } from "../../guard/take-down.ts";
import { mountTargets } from "../../modules/mirror/data/mount-targets.ts";
import { parseGuardReport } from "../../platform/fence-order.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { IS_PRIVILEGED } from "../../platform/testing/privileges.ts";
import { bindTree } from "./bind-tree.ts";
import { mountExclusively } from "./exclusive-mount.ts";
import { findMountProblem } from "./mount-problem.ts";
import { MOUNT_TYPE, visibleMountAt } from "./mount-table.ts";
import { discardTree, type MountedTree } from "./mount-tree.ts";
import { leaveDeadMount } from "./testing/dead-mount.ts";
import { unmountOwn } from "./unmount.ts";

const NO_TARGETS = { addresses: [], cgroupPath: null, processMark: null, ownMounts: [] };

describe.runIf(IS_PRIVILEGED)("mounts (needs root and FUSE)", () => {
  let folder = "";
  let trees: MountedTree[] = [];
  const at = (name: string): string => join(folder, name);
  const shell = (script: string): Buffer => execFileSync("sh", ["-ec", script], { cwd: folder });
  const typeAt = (name: string): string | undefined => visibleMountAt(readMounts(), at(name))?.type;
  const unmountAll = (): void => trees.splice(0).forEach(discardTree);

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "mirrorfarm mounts-"));
    trees = [];
    // Shared, so that the namespaces of concurrent tests receive these mounts.
    execFileSync("mount", ["-t", "tmpfs", "--make-shared", "test", folder]);
    shell("mkdir -p data/sub other/sub; echo text | tee data/sub/file other/sub/file");
    return () => {
      unmountAll();
      execFileSync("umount", ["-l", folder]);
      rmdirSync(folder);
    };
  });

  /** Null, or the error. */
  function mount(name: string, ownsMachine = false): string | null {
    const tree = mountExclusively(at(name), { earlier: trees, ownsMachine });
    if (!tree.ok) return tree.error;
    trees.push(tree.value);
    return null;
  }

  test("another account cannot reach a tree while it is staged, whatever the mode of its root", () => {
    const bound = bindTree(-1, {}, (target) => {
      const path = Buffer.from(target.subarray(0, target.indexOf(0))).toString();
      // The mount would cover the directory's own mode.
      chmodSync(path, 0o755);
      const { status } = spawnSync("test", ["-x", path], { uid: 65_534, gid: 65_534, cwd: "/" });
      return err(`test exited ${status}`);
    });
    expect(bound).toEqual(err("test exited 1"));
  });

  async function startPython(statements: string, prefix: readonly string[] = []): Promise<number> {
    const script = `import mmap, os, time; ${statements}; print(flush=True); time.sleep(60)`;
    const child = spawn("env", [...prefix, "python3", "-c", script], { cwd: folder });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    return child.pid ?? 0;
  }

  test("repeated takedowns by the guard remove our mount and keep the disk mounted", () => {
    shell("mount -t tmpfs disk data");
    leaveDeadMount(at("data"));
    const targets = { ...NO_TARGETS, ...mountTargets(readMounts(), [at("data")]) };
    const module = { moduleId: "shop", leaseUntilBootMs: null, isFencedByAgent: false, targets };
    const report = { isMainHung: false, modules: [module] };
    expect(parseGuardReport(JSON.stringify(report))).toEqual(report);
    for (let attempt = 0; attempt < 2; attempt += 1) {
      expect(takeDown(targets)).toEqual([]);
      expect(typeAt("data")).toBe("tmpfs");
    }
  });

  test("a file system mounted over ours is reported and left alone", () => {
    const own = leaveDeadMount(at("data"));
    expect(findMountProblem(readMounts(), [at("data")])).toBeNull();
    shell("mount --no-canonicalize -t tmpfs disk data");
    expect(findMountProblem(readMounts(), [at("data")])?.text).toContain("mounted over");
    expect(unmountOwn(own, "detach")).toContain("mounted over");
    expect(typeAt("data")).toBe("tmpfs");
  });

  test("a dead mount behind symlinks is replaced, and found after the symlink changes", () => {
    shell('ln -s "$PWD/data" parent; ln -s other/../parent/sub link');
    leaveDeadMount(at("link"));
    expect(mount("link")).toBeNull();
    shell("rm link; ln -s other link");
    expect(mountTargets(readMounts(), [at("link")]).ownMounts).toMatchObject([
      { path: at("data/sub") },
    ]);
    expect(findMountProblem(readMounts(), [at("link")])?.text).toContain("now resolves to");
    unmountAll();
    expect(typeAt("data/sub")).toBeUndefined();
  });

  test.each([
    ["data", "are the same directory"],
    ["data/sub", "lies inside"],
    [".", "is mounted below"],
    ["link", "ELOOP"],
    ["missing", "is not a directory"],
  ])("a second directory that is a symlink to %s is refused", (target, error) => {
    shell(`ln -s ${target} link`);
    expect(mount("data")).toBeNull();
    expect(mount("link")).toContain(error);
  });

  test.each([
    ["open file", "f = open('data/sub/file', 'a')"],
    ["open file", "os.open('data', os.O_PATH)"],
    ["working directory", "os.chdir('data/sub')"],
    ["root", "os.chroot('data')"],
    ["mapped file", "m = mmap.mmap(os.open('data/sub/file', 2), 0); os.closerange(3, 99)"],
    [
      "open file",
      "os.system('mount -B data other'); f = open('other/new', 'a'); os.system('umount -l other')",
    ],
  ])("a process blocks the mount by its %s: %s", async (how, statements) => {
    const processId = await startPython(statements);
    expect(mount("data")).toContain(`process ${processId} (python3, ${how} `);
    expect(typeAt("data")).toBeUndefined();
  });

  test("readers, writers elsewhere and namespaces that receive the mount do not block it", async () => {
    const statements = "r = open('data/sub/file'); w = open('other/sub/file', 'a')";
    await startPython(statements, ["unshare", "-m", "--propagation", "slave"]);
    expect(mount("data", true)).toBeNull();
  });

  test("a bind mount of a subdirectory blocks the mount unless it is read-only", () => {
    shell("mount --bind data/sub other");
    expect(mount("data", true)).toContain(`the bind mount ${at("other")} `);
    shell("mount -o remount,bind,ro other");
    expect(mount("data", true)).toBeNull();
  });

  test.each(["private", "shared"])(
    "both ends of a %s bind mount are covered, then restored",
    (kind) => {
      shell(`mount --bind --make-${kind} other data`);
      expect(mount("data", true)).toBeNull();
      expect([typeAt("data"), typeAt("other")]).toEqual([MOUNT_TYPE, MOUNT_TYPE]);
      expect(findMountProblem(readMounts(), [at("data")])).toBeNull();
      unmountAll();
      expect([typeAt("data"), typeAt("other")]).toEqual(["tmpfs", undefined]);
    },
  );

  test("a directory that is bind-mounted onto itself stays so", () => {
    shell("mount --bind data data");
    expect(mount("data", true)).toBeNull();
    expect(takeDown({ ...NO_TARGETS, ...mountTargets(readMounts(), [at("data")]) })).toEqual([]);
    expect(readMounts().filter(({ path }) => path === at("data"))).toMatchObject([
      { type: "tmpfs" },
    ]);
  });
});
