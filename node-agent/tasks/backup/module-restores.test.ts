// @module-tag extra
import { execSync, spawn } from "node:child_process";
import { mkdtempSync, promises, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect, onTestFinished, test, vi } from "vitest";
import { extraUnless } from "#model/testing/length.ts";
import { writeRecord } from "../../platform/atomic-file.ts";
import { describeSet, storedSets } from "../../storage/aside/aside-sets.ts";
import { incompleteMarker } from "../../storage/change-log/incomplete-marker.ts";
import { readRollbackState, writeRollbackState } from "../../storage/change-log/rollback-state.ts";
import { digestAt } from "../../storage/engine/testing/disk-changes.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import { runInChild } from "../../storage/restore/delta-process.ts";
import { isInterrupted } from "../../storage/restore/restore-journal.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const PREVIOUS = ["./a:old", "./gone:old", "./same:same", "./sub/b:old"];
const RESTORED = ["./a:new", "./same:same", "./sub/b:new"];
const LOCAL = "./sub/local:own";

function createApp(diskSize?: string) {
  // In memory, because a restore flushes its whole file system.
  const base = mkdtempSync("/dev/shm/swap-");
  const shell = (script: string): string => execSync(script, { cwd: base }).toString().trim();
  shell("mkdir app");
  if (diskSize !== undefined) shell(`mount -t tmpfs -o size=${diskSize} none app`);
  onTestFinished(() => {
    if (diskSize !== undefined) shell("umount -l app");
    rmSync(base, { recursive: true });
  });
  shell(`mkdir -p empty app/sub base/sub; echo same | tee app/same base/same
    echo old | tee app/a app/gone app/sub/b; echo own >app/sub/local; echo new | tee base/a base/sub/b`);
  // Otherwise the number of steps depends on which mtimes fall into one clock tick.
  shell("find base -exec touch -d 2020-01-01 {} +");
  const files = (name: string) =>
    shell(`cd ${name}; grep -r --exclude-dir='.mirrorfarm*' . . | sort`).split("\n");
  return { base, shell, files, rig: new RestoreRig(`${base}/state`, `${base}/app`, ["sub/local"]) };
}

/** From the nth step or rename on, nothing succeeds, as after a crash. */
function crashAt(rig: RestoreRig, nth: number): Disposable {
  let count = 0;
  const step = (): void => {
    count += 1;
    if (count >= nth) throw new Error("crashed");
  };
  const { rename } = promises;
  const spy = vi.spyOn(promises, "rename").mockImplementation(async (from, to) => {
    step();
    await rename(from, to);
  });
  syncBuiltinESMExports();
  rig.onStep = step;
  return {
    [Symbol.dispose]() {
      spy.mockRestore();
      syncBuiltinESMExports();
      rig.onStep = () => undefined;
      rig.restart();
    },
  };
}

test("a job's rollback brings the previous files back in a swap without a fetch, also if repeated", async () => {
  const { base, rig, files } = createApp();
  const job = rig.fromDirectory(`${base}/base`);
  await rig.restore(job);
  const rollback = rig.undo(job);
  await rig.swap(rollback);
  rig.restart();
  await rig.swap(rollback);
  expect(files("app")).toEqual([...PREVIOUS, LOCAL]);
});

const SEQUELS = ["the same job", "another job", "an undo"] as const;
const CORE_CRASHES = { "the same job": 9, "an undo": 11, "another job": 17 };

for (let nth = 2; nth < 20; nth += 1)
  for (const sequel of SEQUELS)
    test(
      `a crash at step ${nth} blocks the start, and ${sequel} loses nothing`,
      extraUnless(CORE_CRASHES[sequel] === nth),
      async () => {
        const { base, rig, files } = createApp();
        const first = rig.fromDirectory(`${base}/base`);
        await rig.stage(first);
        {
          using _ = crashAt(rig, nth);
          await expect(rig.swap(first)).rejects.toThrow("crashed");
        }
        if (files("app").join() !== [...PREVIOUS, LOCAL].join())
          await expect(rig.check()).rejects.toThrow("a restore has not finished");
        const job = {
          "the same job": first,
          "another job": rig.fromDirectory(`${base}/base`),
          "an undo": rig.undo(first),
        }[sequel];
        if (sequel === "an undo" && !isInterrupted(rig.folder)) {
          // A rollback without changes takes no step, and so has succeeded.
          await expect(rig.stage(job)).rejects.toThrow("the restore changed nothing");
          expect(files("app")).toEqual([...PREVIOUS, LOCAL]);
          return;
        }
        if (job !== first) await rig.stage(job);
        const result = await rig.swap(job);
        expect(await rig.restart().swap(rig.target, job)).toBe(result);
        await rig.check();
        expect(files("app")).toEqual([...(sequel === "an undo" ? PREVIOUS : RESTORED), LOCAL]);
        if (sequel === "an undo") return;
        // The set does not depend on the source.
        rmSync(`${base}/base`, { recursive: true });
        const oldest = String(execSync(`ls -tr ${rig.folder}/aside | head -1`)).trim();
        expect(files(await rig.copySet(oldest))).toEqual(PREVIOUS);
      },
    );

test("nothing changes while the module runs or a process uses the directory", async () => {
  const { base, rig, files } = createApp();
  const job = rig.fromDirectory(`${base}/base`);
  rig.isStopped = false;
  await expect(rig.restore(job)).rejects.toThrow("started meanwhile");
  const user = spawn("sleep", ["600"], { cwd: `${base}/app/sub` });
  onTestFinished(() => void user.kill());
  await expect(rig.swap(job)).rejects.toThrow(`in use by process ${user.pid}`);
  await rig.check();
  expect(files("app")).toEqual([...PREVIOUS, LOCAL]);
});

test("a restore in a child process reports progress, and leaves no further link to a copied file", async () => {
  const { base, rig, shell } = createApp();
  shell("ln base/a base/sub/link");
  rig.run = runInChild;
  await rig.restore(rig.fromDirectory(`${base}/base`));
  expect(shell("stat -c %h app/a app/sub/link")).toBe("2\n2");
  expect(rig.progress.join()).toMatch(/Copying \(0 %.*Comparing \(0 %/);
});

test("a swap that release 0.3.0 left unfinished blocks the start until a restore succeeds", async () => {
  const { base, rig, files } = createApp();
  const journal = { jobId: "job1", paths: rig.paths, setId: "a", firstSetId: "a", isEmptied: true };
  writeRecord(`${rig.folder}/restore-incomplete`, journal);
  const job = rig.fromDirectory(`${base}/base`);
  rig.onStep = (kind) => {
    if (kind === "replace") throw new Error("failed");
  };
  await expect(rig.swap(job)).rejects.toThrow("failed");
  await expect(rig.check()).rejects.toThrow("a restore has not finished");
  rig.onStep = () => undefined;
  await rig.swap(job);
  await rig.check();
  expect(files("app")).toEqual([...RESTORED, LOCAL]);
});

test.each([
  ["a bad checksum", (path: string) => writeFileSync(path, "x", { flag: "r+" })],
  ["a read error", (path: string) => execSync(`rm ${path}; ln -s ${path} ${path}`)],
  ["a later format", (path: string) => writeRecord(path, { format: 3, paths: [] })],
])(
  "after a journal with %s, the next restore still keeps the previous files",
  async (_problem, spoil) => {
    const { base, rig, files } = createApp();
    const first = rig.fromDirectory(`${base}/base`);
    await rig.stage(first);
    {
      using _ = crashAt(rig, 11);
      await expect(rig.swap(first)).rejects.toThrow("crashed");
    }
    spoil(`${rig.folder}/restore-incomplete`);
    const set = await rig.restore(rig.fromDirectory(`${base}/base`));
    await rig.check();
    expect(files("app")).toEqual([...RESTORED, LOCAL]);
    expect(files(await rig.copySet(set))).toEqual(PREVIOUS);
  },
);

test("a rollback that keeps failing blocks a restore until --discard, which keeps the removed files", async () => {
  const { base, rig, files, shell } = createApp();
  const first = rig.fromDirectory(`${base}/base`);
  await rig.stage(first);
  {
    using _ = crashAt(rig, 11);
    await expect(rig.swap(first)).rejects.toThrow("crashed");
  }
  shell("rm app/.mirrorfarm-aside/restore/blocks");
  const job = rig.fromDirectory(`${base}/base`);
  await expect(rig.stage(job)).rejects.toThrow("add --discard");
  await rig.restore({ ...job, discard: true });
  await rig.check();
  expect(files("app")).toEqual([...RESTORED, LOCAL]);
  expect(shell("cat app/.mirrorfarm-aside/restore-failed-*/kept/*")).toContain("old");
});

test.each([false, true])(
  "a node whose peer serves ends its restore, and marks a copy without a rollback as incomplete: %s",
  async (isUndoLost) => {
    const { base, rig, files, shell } = createApp();
    const job = rig.fromDirectory(`${base}/base`);
    await rig.stage(job);
    {
      using _ = crashAt(rig, 11);
      await expect(rig.swap(job)).rejects.toThrow("crashed");
    }
    if (isUndoLost) shell("rm app/.mirrorfarm-aside/restore/blocks");
    await rig.restores.findUnfinished(true);
    expect(rig.restores.problem?.remedy).not.toContain("repeat");
    await rig.restores.giveWay(rig.target);
    await rig.check();
    expect(incompleteMarker(rig.folder).isSet()).toBe(isUndoLost);
    expect(files("app").join() === [...PREVIOUS, LOCAL].join()).toBe(!isUndoLost);
  },
);

test("an emptied journal lets a restore proceed", async () => {
  const { base, rig, files } = createApp();
  writeFileSync(`${rig.folder}/restore-incomplete`, "");
  await rig.restore(rig.fromDirectory(`${base}/base`));
  await rig.check();
  expect(files("app")).toEqual([...RESTORED, LOCAL]);
});

test("a resync's rollback log stays valid until the restore's first change", async () => {
  const { base, rig, shell } = createApp();
  incompleteMarker(rig.folder).set();
  writeRollbackState(rig.folder, { kind: "kept", id: "log", keptAtMs: 0, sets: [] });
  const job = rig.fromDirectory(`${base}/base`, true);
  await rig.stage(job);
  shell("echo late | tee app/same base/same");
  await expect(rig.swap(job)).rejects.toThrow("has changed. The files are as they were");
  expect(readRollbackState(rig.folder)?.kind).toBe("kept");
  const statesAfterChange = new Set<string | undefined>();
  rig.onStep = () => {
    if (shell("cat app/a 2>&1; :") !== "old")
      statesAfterChange.add(readRollbackState(rig.folder)?.kind);
  };
  await rig.restore(job);
  expect([...statesAfterChange]).toEqual(["none"]);
});

test("an undo does not bring back the files of an unfinished resync", async () => {
  const { base, rig, files } = createApp();
  incompleteMarker(rig.folder).set();
  const job = rig.fromDirectory(`${base}/base`);
  const set = await rig.restore(job);
  await expect(rig.stage(rig.undo(job))).rejects.toThrow("no state to return to");
  expect(files(await rig.copySet(set))).toEqual(PREVIOUS);
});

test.each([true, false])(
  "a set names its restore only if it can be undone (%s)",
  async (canUndo) => {
    const { base, rig } = createApp();
    if (!canUndo) incompleteMarker(rig.folder).set();
    const job = rig.fromDirectory(`${base}/base`);
    await rig.restore(job);
    const sets = await Promise.all(
      (await storedSets(rig.folder)).map((set) => describeSet(set, 1)),
    );
    expect(sets.map(({ restoreJobId }) => restoreJobId)).toEqual([canUndo ? job.jobId : undefined]);
  },
);

test("an undo returns the root's mtime, although the restore has created its hidden folder", async () => {
  const { base, rig, shell } = createApp();
  const mtime = shell("touch -d '2001-01-01 00:00:00.123456789' app; stat -c %y app");
  const job = rig.fromDirectory(`${base}/base`);
  await rig.restore(job);
  await rig.restore(rig.undo(job));
  expect(shell("stat -c %y app")).toBe(mtime);
});

test("a set that needs a directory is at risk, and returns its other files once that is gone", async () => {
  const { base, rig, files } = createApp();
  const job = rig.fromDirectory(`${base}/base`, true);
  const set = await rig.restore(job);
  const [undo, copied] = [rig.undo(job), rig.fromDirectory(`${base}/base`)];
  expect(await rig.restores.isSetAtRisk(job)).toBe(true);
  await rig.restore(undo);
  expect(await rig.restores.isSetAtRisk(undo)).toBe(true);
  await rig.restore(copied);
  expect(await rig.restart().isSetAtRisk(copied)).toBe(false);
  rmSync(`${base}/base`, { recursive: true });
  await expect(rig.copySet(set, "rest")).rejects.toThrow("files not restored: 1, such as same");
  expect(files("state/rest")).toEqual(["./a:old", "./gone:old", "./sub/b:old"]);
});

test.runIf(canMount)(
  "on a disk that is 75 % full, only a small difference fits (needs root)",
  async () => {
    const { base, rig, shell } = createApp("16m");
    shell(`head -c 12M /dev/urandom >base/large; cp -p base/large app/renamed; rm app/sub/local`);
    const previous = digestAt(`${base}/app`);
    const job = rig.fromDirectory(`${base}/base`);
    expect(await rig.stage(job)).toContain(`only while ${base}/base stays unchanged`);
    const [set = ""] = /\w+$/.exec(await rig.swap(job)) ?? [];
    expect(digestAt(`${base}/app`)).toBe(digestAt(`${base}/base`));
    expect(digestAt(await rig.copySet(set))).toBe(previous);

    writeFileSync(`${base}/base/large`, Buffer.alloc(12 * 2 ** 20, 1));
    await expect(rig.copySet(set, "again")).rejects.toThrow("base has changed");
    await expect(rig.stage(rig.fromDirectory(`${base}/base`))).rejects.toThrow("not enough space");
    expect(shell("ls app/.mirrorfarm-aside")).not.toContain("restore");
  },
);

test.each([
  ["empty", "is empty"],
  ["missing", "not a readable directory"],
  [".", "contains the replicated directory"],
])("the source %s is refused", async (from, text) => {
  const { base, rig } = createApp();
  await expect(rig.stage(rig.fromDirectory(`${base}/${from}`))).rejects.toThrow(text);
});
