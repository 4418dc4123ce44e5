// @module-tag extra
/** `MIRRORFARM_IMAGE_MIB=10240` measures a rejoin at full size, and needs twice that space. */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { FLUSH_EVERY_MS } from "#model/replication/mount-period.ts";
import { decodeLog, encodeStart } from "../change-log/change-log-format.ts";
import { readMountRecord } from "../offline-changes/mount-record.ts";
import { canMountDisks, shell } from "./testing/disk-pair.ts";
import { IMAGE, ImagePair, MIB } from "./testing/image-pair.ts";
import { unwrap } from "./testing/pair.ts";

const IMAGE_MIB = Number(process.env["MIRRORFARM_IMAGE_MIB"] ?? 512);
const DATA_MIB = Math.floor(IMAGE_MIB * 0.85);
const TEST_MS_MAX = 180_000 + 100 * IMAGE_MIB;

/** Overwrites a hundredth of the image in random pages. */
const SCATTER = `${process.execPath} -e '
  const crypto = require("node:crypto");
  const fs = require("node:fs");
  const fd = fs.openSync("data", "r+");
  for (let page = 0; page < ${(IMAGE_MIB / 1024) * 2560}; page += 1)
    fs.writeSync(fd, crypto.randomBytes(4096), 0, 4096, crypto.randomInt(${DATA_MIB * 256}) * 4096);
  fs.fsyncSync(fd);'`;

async function filledPair(): Promise<ImagePair> {
  const pair = new ImagePair("ext4", Math.ceil(IMAGE_MIB * 1.1) + 256);
  await pair.format(IMAGE_MIB);
  await pair.mount();
  await shell(pair.folder, "head -c 1M /dev/urandom >block");
  await pair.inside(`perl -0777 -ne 'for $n (1..${DATA_MIB}) { print }' ../block >data; sync data
    seq 0 ${DATA_MIB - 1} | sed 's/.*/fpunch &m 4k/' | xfs_io data`);
  await pair.unmount();
  await pair.open(IMAGE);
  pair.a.holdLease(1);
  await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
  await unwrap(pair.b.engine.follow({ epoch: 1 }));
  await unwrap(pair.a.engine.startResync({ epoch: 1 }));
  await pair.a.waitFor("attached", TEST_MS_MAX);
  await unwrap(pair.a.engine.requirePeer(1));
  return pair;
}

/** The disk loses its cache, and the change log then looks like one of an earlier boot. */
async function cutPrimary(pair: ImagePair): Promise<void> {
  const state = join(pair.a.folder, "state");
  pair.a.engine.fence();
  await pair.disks[0].cutPowerInPlace(async () => {
    await pair.a.close();
    await pair.unmount();
  });
  // After a reboot, the check allows for a mount record that was three flushes late.
  const record = readMountRecord(state);
  const closedMs = (record?.lastSeenMs ?? 0) + 3 * FLUSH_EVERY_MS;
  writeFileSync(join(state, "coverage"), JSON.stringify({ ...record, closedMs }));
  rmSync(join(state, "stream-end"), { force: true });
  const log = decodeLog(readFileSync(join(state, "changes")));
  if (log.kind !== "record") throw new Error(log.why);
  writeFileSync(join(state, "changes"), encodeStart(log.record, "an earlier boot"));
}

describe.skipIf(!canMountDisks)(`a machine's rejoin${canMountDisks ? "" : " (needs root)"}`, () => {
  test.for([
    { title: "scattered writes before", before: SCATTER, after: ":" },
    { title: "a trim and scattered writes before", before: `fstrim .; ${SCATTER}`, after: ":" },
    { title: "scattered writes before and after", before: SCATTER, after: SCATTER },
  ])(
    "reads under a fifth of the image after a first copy, with $title a power cut",
    { timeout: TEST_MS_MAX },
    async ({ before, after }) => {
      const pair = await filledPair();
      await pair.mount();
      await pair.inside(before);
      await cutPrimary(pair);
      await pair.promote();
      await pair.mount(pair.b);
      await pair.inside(after);
      await pair.unmount();
      await shell(pair.b.real(), "sync root.img; dd if=root.img iflag=nocache count=0");
      const start = pair.disks.map((disk) => disk.bytesRead);
      await pair.reopen("a");
      await unwrap(pair.a.engine.follow({ epoch: 2 }));
      pair.b.events.length = 0;
      await unwrap(pair.b.engine.startResync({ epoch: 2 }));
      await pair.b.waitFor("attached", TEST_MS_MAX);
      const readMib = pair.disks.map((disk, at) => (disk.bytesRead - (start[at] ?? 0)) / MIB);
      console.info(`read ${readMib.map(Math.round).join(" and ")} of ${IMAGE_MIB} MiB`);
      expect(Math.max(...readMib)).toBeLessThan(IMAGE_MIB / 5);
      await shell("/", `cmp ${pair.a.real()}/root.img ${pair.b.real()}/root.img`);
      expect(await pair.missingBytes(pair.a)).toBe(0);
    },
  );
});
