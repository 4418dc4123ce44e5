/** A restore in place on the primary of two real engines, from a real repository. */
import * as fs from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { cases } from "#model/testing/length.ts";
import { discardMarker } from "../../storage/change-log/incomplete-marker.ts";
import { changeRandomly, digestAt, MIB } from "../../storage/engine/testing/disk-changes.ts";
import { canMount, TestPair, unwrap } from "../../storage/engine/testing/pair.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

function overwrite(path: string, offsetBytes: number, text: string): void {
  const fd = fs.openSync(path, "r+");
  fs.writeSync(fd, text, offsetBytes);
  fs.closeSync(fd);
}

async function createMirror() {
  const pair = new TestPair();
  onTestFinished(() => pair.close());
  const backups = await BackupRig.create({ keep: "1,1s" });
  const path = pair.a.tree();
  await pair.open();
  // The relay runs on this thread, so synchronous writes must bypass it.
  const attach = async (epoch: number): Promise<void> => {
    pair.a.engine.setPeer([{ host: "127.0.0.1", port: pair.b.port }]);
    await pair.attach(epoch);
    await pair.b.waitFor("attached");
  };
  await attach(1);
  await changeRandomly(path, 1, 60);
  backups.shell(`cd ${path}; head -c 24M /dev/urandom >large; echo 123 >pid; seq 9000 >small`);
  await unwrap(pair.a.engine.flush());
  backups.shell(`mkdir -p copy${path}; cp -a ${pair.a.real()}/. copy${path}`);
  backups.source = plainSource(`${backups.base}/copy`, path);
  const id = await backups.backUp();
  const rig = new RestoreRig(`${pair.a.folder}/state`, path);
  rig.repository = backups.read();
  rig.engine = pair.a.engine;
  const stop = async (): Promise<void> => {
    await unwrap(pair.a.engine.flush());
    await pair.a.close();
    await pair.b.close();
    rig.engine = null;
  };
  return { pair, backups, rig, id, path, attach, stop, copy: `${backups.base}/copy${path}` };
}

test.runIf(canMount)(
  "writes during the comparison need no download after the stop, and the secondary follows by a delta (needs root)",
  async () => {
    const { pair, rig, id, path, attach, stop, copy } = await createMirror();
    overwrite(`${path}/large`, 3 * MIB, "mistake");
    const original = fs.readFileSync(`${copy}/large`);
    let writes = 0;
    rig.onStep = (kind) => {
      if (kind !== "plan") return;
      writes += 1;
      overwrite(`${path}/large`, ((writes * 5) % 24) * MIB + 9000, `late ${writes}`);
      // This page equals the backup when it is compared, but did not when the watch began.
      const fd = fs.openSync(`${path}/large`, "r+");
      fs.writeSync(fd, original, 3 * MIB, 100, 3 * MIB);
      fs.closeSync(fd);
    };
    const job = rig.fromBackup(id);
    await rig.stage(job);
    overwrite(`${path}/large`, 3 * MIB, "again");
    fs.appendFileSync(`${path}/large`, "more");
    fs.renameSync(`${path}/large`, `${path}/renamed`);
    fs.rmSync(`${path}/pid`);
    await stop();
    const previous = digestAt(path);
    const [set = ""] = /\w+$/.exec(await rig.swap(job)) ?? [];
    expect(rig.tasks).toEqual(["plan with backup", "replace"]);
    expect(fs.readFileSync(`${path}/large`).equals(original)).toBe(true);
    expect(fs.readFileSync(`${path}/pid`, "utf8")).toBe("123\n");

    discardMarker(`${pair.b.folder}/state`).set();
    await pair.reopen("a");
    await pair.reopen("b");
    await attach(2);
    expect(pair.differences()).toEqual([]);
    const progress = pair.a.events.flatMap((event) =>
      event.kind === "resyncProgress" ? event.progress : [],
    );
    expect(progress.at(-1)?.comparison?.kind).toBe("delta");
    overwrite(`${path}/large`, 20 * MIB + 50_000, "the application goes on");
    expect(digestAt(await rig.copySet(set))).toBe(previous);
  },
  480_000,
);

test.runIf(canMount)(
  "a small file that was rebuilt from the watch is restored again after a crash (needs root)",
  async () => {
    const { rig, id, path, stop, copy } = await createMirror();
    overwrite(`${path}/small`, 5000, "mistake");
    const job = rig.fromBackup(id);
    await rig.stage(job);
    fs.rmSync(`${path}/small`);
    await stop();
    const { run } = rig;
    rig.run = async (task, onBytes) => {
      if (task.kind === "replace") await run(task, onBytes);
      throw new Error("crashed");
    };
    await expect(rig.swap(job)).rejects.toThrow("crashed");
    rig.run = run;
    rig.restart();
    await rig.swap(job);
    expect(digestAt(path)).toBe(digestAt(copy));
  },
  480_000,
);

test.runIf(canMount).each(Array.from({ length: cases(1) }, (_, at) => at + 2))(
  "seed %i: random late changes are undone, a failed restore is rolled back, and a set keeps its backup (needs root)",
  async (seed) => {
    const { backups, rig, id, path, stop, copy } = await createMirror();
    await changeRandomly(path, 10 + seed, 40);
    const job = rig.fromBackup(id);
    await rig.stage(job);
    await changeRandomly(path, 20 + seed, 100);
    await stop();
    const previous = digestAt(path);
    await rig.swap(job);
    expect(digestAt(path)).toBe(digestAt(copy));

    await backups.backUp();
    expect(await backups.ids()).toContain(id);
    const undoSet = await rig.restore(rig.undo(job));
    expect(digestAt(path)).toBe(previous);

    const { run } = rig;
    rig.run = async (task, onBytes) => {
      const result = await run(task, onBytes);
      if (task.kind === "replace") throw new Error("a late failure");
      return result;
    };
    await expect(rig.restore(rig.fromBackup(id))).rejects.toThrow(
      "a late failure. The files are as they were",
    );
    expect(digestAt(path)).toBe(previous);
    await rig.purge(undoSet);
    await rig.purge("");
    await backups.backUp();
    expect(await backups.ids()).not.toContain(id);
  },
  480_000,
);
