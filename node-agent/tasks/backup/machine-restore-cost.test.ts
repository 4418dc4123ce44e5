/** Counts the bytes that a restore in place of a machine costs, with two real engines and real restic. */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { discardMarker } from "../../storage/change-log/incomplete-marker.ts";
import { MIB } from "../../storage/engine/testing/disk-changes.ts";
import { canMount, TestPair, unwrap } from "../../storage/engine/testing/pair.ts";
import { BackupRig } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const PAGE_BYTES = 4096;
const CHANGED_PAGES = 256;

/** The restore's tasks run on this thread. */
const writtenBytes = (): number =>
  Number(/wchar: (\d+)/.exec(fs.readFileSync("/proc/thread-self/io", "utf8"))?.[1]);

/** The secondary discards its files, as it does if it was in sync. */
async function restoreImage() {
  const pair = new TestPair();
  onTestFinished(() => pair.close());
  const backups = await BackupRig.create();
  const path = pair.a.tree();
  const attach = async (epoch: number): Promise<void> => {
    pair.a.engine.setPeer([{ host: "127.0.0.1", port: pair.b.port }]);
    await pair.attach(epoch);
    await pair.b.waitFor("attached");
  };
  const stop = async (): Promise<void> => {
    await unwrap(pair.a.engine.flush());
    for (const node of [pair.a, pair.b]) await node.close();
  };
  const usedBytes = (...folders: string[]): number =>
    Number(backups.shell(`du -scB1 ${folders.join(" ")} 2>/dev/null | tail -1 | cut -f1`));
  backups.shell(`mkdir -p ${path} copy${path}; cd ${path}; fallocate -l 512M root.img
    dd if=/dev/urandom of=root.img bs=1M count=96 conv=notrunc status=none
    dd if=/dev/zero of=root.img bs=1M seek=200 count=32 conv=notrunc status=none`);
  await pair.open({ image: "root.img" });
  await attach(1);
  backups.source = { ...backups.source, engine: pair.a.engine };
  const id = await backups.backUp();
  const fd = fs.openSync(`${path}/root.img`, "r+");
  for (let page = 0; page < CHANGED_PAGES; page += 1)
    fs.writeSync(fd, randomBytes(PAGE_BYTES), 0, PAGE_BYTES, page * MIB);
  fs.closeSync(fd);
  const rig = new RestoreRig(`${pair.a.folder}/state`, path);
  Object.assign(rig, { repository: backups.read(), engine: pair.a.engine });
  const [job, before] = [rig.fromBackup(id), writtenBytes()];
  await rig.stage(job);
  await stop();
  rig.engine = null;
  await rig.swap(job);
  const written = writtenBytes() - before;
  discardMarker(`${pair.b.folder}/state`).set();
  for (const side of ["a", "b"] as const) await pair.reopen(side);
  await attach(2);
  const progress = pair.a.events.flatMap((event) =>
    event.kind === "resyncProgress" ? event.progress : [],
  );
  expect(pair.differences()).toEqual([]);
  const [onPrimary, onSecondary] = [pair.a, pair.b].map((node) =>
    usedBytes(`${node.real()}/.mirrorfarm-aside`, `${node.folder}/state/aside`),
  );
  return { written, onPrimary, onSecondary, sent: progress.at(-1)?.bytesSent };
}

describe.runIf(canMount)("a restore in place of a machine (needs root)", EXTRA, () => {
  test("1 MiB of changes in an image of 512 MiB costs about that much", async () => {
    const { written, onPrimary, onSecondary, sent } = await restoreImage();
    // The pages are staged, saved for the undo, and written.
    expect(written).toBeLessThan(4 * MIB);
    expect(onPrimary).toBeLessThan(2 * MIB);
    expect(onSecondary).toBe(0);
    expect(sent).toBeLessThan(4 * MIB);
  }, 400_000);
});
