/** Random trees, with an interruption at every step. The digest covers all that is replicated. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import {
  changeRandomly,
  digestAt,
  hasModernOverlay,
  LoopDisk,
  mountOverlay,
} from "../engine/testing/disk-changes.ts";
import { canMount } from "../engine/testing/pair.ts";
import type { DeltaDirectory } from "./delta-folder.ts";
import type { TreeSource } from "./delta-source.ts";
import { runDeltaTask } from "./delta-tasks.ts";

const SEEDS = Array.from({ length: shortOrLong(1, 12) }, (_, at) => at + 1);
const EXTRAS = `mkdir -p extra/d; cd extra; head -c 1100K /dev/urandom >large; ln large d/link
  truncate -s 3M sparse; echo x >>sparse; mkfifo fifo; ln fifo d/fifo; echo x >acl; chmod 4750 acl
  python3 -c 'import os, struct
entries = (1, 7, -1), (2, 7, 11), (4, 5, -1), (16, 7, -1), (32, 0, -1)
acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *one) for one in entries)
os.setxattr("acl", "system.posix_acl_access", acl); os.setxattr("d", "system.posix_acl_default", acl)'`;
const MISTAKES = `cd extra; mv d moved; mv large renamed; rm fifo; chmod 600 acl; echo x >moved/inherits
  echo data | dd of=sparse seek=99 conv=notrunc status=none`;

class Interrupted extends Error {}

function interruptAt(count: number): () => void {
  let left = count;
  return () => {
    left -= 1;
    if (left < 0) throw new Interrupted();
  };
}

async function isInterrupted(work: () => unknown): Promise<boolean> {
  try {
    await work();
    return false;
  } catch (error) {
    if (error instanceof Interrupted) return true;
    throw error;
  }
}

async function createTrees(seed: number, kind: "tmpfs" | "overlay" | "ext4") {
  const base = mkdtempSync(kind === "tmpfs" ? "/dev/shm/delta-" : "/var/tmp/delta-");
  const [source, disk] = [`${base}/source`, `${base}/disk`];
  const root = `${disk}/live`;
  const shell = (script: string, cwd = base) => execFileSync("bash", ["-ec", script], { cwd });
  shell("mkdir source disk");
  const mount =
    kind === "ext4"
      ? new LoopDisk(disk, "ext4", 256)
      : kind === "overlay"
        ? mountOverlay(disk)
        : null;
  onTestFinished(() => {
    mount?.unmount();
    rmSync(base, { recursive: true });
  });
  await changeRandomly(source, seed, shortOrLong(30, 60));
  shell(EXTRAS, source);
  shell("cp -a source disk/live");
  shell(MISTAKES, root);
  await changeRandomly(root, 100 + seed, shortOrLong(20, 40));
  const bases: Record<string, string> = { source };
  const plan = async (name: string, from: TreeSource, onStep = () => {}) => {
    const folder = `${disk}/${name}`;
    shell(`rm -rf ${folder}; mkdir ${folder}`);
    bases[name] = folder;
    const directories: DeltaDirectory[] = [
      { path: root, root, folder, base: name, notReplicated: [], source: from },
    ];
    await runDeltaTask({ kind: "plan", directories, bases }, onStep);
    return {
      replace: (step = () => {}) => runDeltaTask({ kind: "replace", directories, bases }, step),
      revert: (step = () => {}) => runDeltaTask({ kind: "revert", directories }, step),
    };
  };
  const exported = async (name: string): Promise<string> => {
    const to = mkdtempSync(`${base}/export-`);
    await runDeltaTask(
      { kind: "export", copies: [{ base: name, to }], bases, suffix: ".taken" },
      () => {},
    );
    return digestAt(to);
  };
  return { source, root, shell, plan, exported, mount };
}

const FROM_SOURCE: TreeSource = { kind: "directory", base: "source", path: "", isForeign: true };

const CASES = SEEDS.map(
  (seed) => [seed, hasModernOverlay && seed % 4 === 0 ? "overlay" : "tmpfs"] as const,
);

test.runIf(canMount).each(CASES)(
  "seed %i on %s: a restore that is interrupted at any step rolls back, and can be repeated and undone (needs root)",
  async (seed, kind) => {
    const { source, root, plan, exported } = await createTrees(seed, kind);
    const [restored, previous] = [digestAt(source), digestAt(root)];
    let step = 0;
    for (; ; step += 1) {
      const restore = await plan("first", FROM_SOURCE);
      if (!(await isInterrupted(() => restore.replace(interruptAt(step))))) break;
      await isInterrupted(() => restore.revert(interruptAt((step * 7) % 60)));
      await restore.revert();
      expect(digestAt(root), `step ${step}`).toBe(previous);
    }
    expect(step).toBeGreaterThan(20);
    expect(digestAt(root)).toBe(restored);

    // The way back must not depend on what the application does with the restored files.
    await changeRandomly(root, 200 + seed, 40);
    const later = digestAt(root);
    expect(await exported("first")).toBe(previous);
    await (await plan("undo", { kind: "set", base: "first" })).replace();
    expect(digestAt(root)).toBe(previous);
    await changeRandomly(root, 300 + seed, 40);
    await (await plan("redo", { kind: "set", base: "undo" })).replace();
    expect(digestAt(root)).toBe(later);
  },
  600_000,
);

test.runIf(canMount).each(SEEDS)(
  "seed %i: changes after the comparison are undone too, and are in the set (needs root)",
  async (seed) => {
    const { source, root, plan, exported } = await createTrees(seed, "tmpfs");
    const restore = await plan("first", FROM_SOURCE);
    await changeRandomly(root, 400 + seed, 60);
    const previous = digestAt(root);
    await restore.replace();
    expect(digestAt(root)).toBe(digestAt(source));
    await changeRandomly(root, 500 + seed, 20);
    expect(await exported("first")).toBe(previous);
  },
);

test.runIf(canMount)(
  "a file that moves during the comparison is not used for two entries (needs root)",
  async () => {
    const { source, root, shell, plan } = await createTrees(1, "tmpfs");
    shell(
      "rm -r source disk/live; mkdir source disk/live; echo same | tee source/{a,b,c} >disk/live/a",
    );
    // Once `b` is being staged, `a` has been compared.
    const restore = await plan("first", FROM_SOURCE, () => {
      if (existsSync(`${root}/a`) && readdirSync(`${root}/../first/files`).length > 0)
        renameSync(`${root}/a`, `${root}/c`);
    });
    renameSync(`${root}/c`, `${root}/a`);
    await restore.replace();
    expect(digestAt(root)).toBe(digestAt(source));
  },
);

test.runIf(canMount).each(SEEDS.slice(0, 3))(
  "seed %i: a power cut during a restore loses nothing that the rollback needs (needs root)",
  async (seed) => {
    const { root, plan, mount, shell } = await createTrees(seed, "ext4");
    const previous = digestAt(root);
    for (let step = shortOrLong(40, 10); mount instanceof LoopDisk; step += shortOrLong(25, 7)) {
      const restore = await plan("first", FROM_SOURCE);
      const wasInterrupted = await isInterrupted(() => restore.replace(interruptAt(step)));
      // Commits the file system's journal, but no content.
      shell("touch disk/other; sync disk/other");
      mount.cutPower();
      await restore.revert();
      expect(digestAt(root), `step ${step}`).toBe(previous);
      if (!wasInterrupted) break;
    }
  },
  600_000,
);
