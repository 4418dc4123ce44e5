import { expect, test } from "vitest";
import { hasSpareMemory, SHARED_MEMORY } from "./restic-cache.ts";
import { BackupRig } from "./testing/backup-rig.ts";

test.runIf(await hasSpareMemory())(
  "a backup assembles its packs in memory (optional: 1 GiB of free memory)",
  async () => {
    const rig = await BackupRig.create();
    rig.beforeRestic("backup*", `echo "$TMPDIR" >${rig.base}/packs`);
    await rig.backUp();
    expect(rig.shell("cat packs")).toBe(SHARED_MEMORY);
  },
);
