import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freshDurableState } from "#model/quorum/durable-state.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";
import { handoverFolder, saveHandover } from "../../storage/change-log/handover.ts";
import { fullWantedMarker, incompleteMarker } from "../../storage/change-log/incomplete-marker.ts";
import { markCopiesLost } from "./lost-copies.ts";

const MODULE = { id: "db", isWanted: true };

/** A stopped secondary, its data disk, and the empty state directory of its replacement. */
function setUp() {
  const root = folderForTest("handover-");
  const [old = "", disk = "", state = ""] = ["old", "disk", "state"].map((name) =>
    join(root, name),
  );
  for (const path of [old, disk]) mkdirSync(path, { mode: 0o755 });
  for (const name of [
    "changes",
    "coverage",
    "inventory",
    "uncovered",
    "directories.json",
    "layout.json",
    "copy-joined",
  ])
    writeFileSync(join(old, name), name);
  const durable = {
    ...freshDurableState("db", "node2", "boot", false),
    epoch: 7,
    hasForgotten: false,
  };
  writeRecord(join(old, "quorum.json"), { ...durable, copyHistoryId: "history" });
  const handover = handoverFolder("db", disk);
  return { old, disk, state, handover, folder: join(state, "modules/db") };
}

test("a replacement takes over the change record, but is outdated and has no vote", () => {
  const { old, disk, state, handover, folder } = setUp();
  saveHandover(old, handover);
  markCopiesLost(state, "node2", { modules: [MODULE] }, disk);
  expect(readFileSync(join(folder, "changes"), "utf8")).toBe("changes");
  expect(readRecord(join(folder, "quorum.json"))).toMatchObject({
    value: { outdated: true, hasForgotten: true, epoch: 0, copyHistoryId: "history" },
  });
  expect([fullWantedMarker(folder).isSet(), existsSync(handover)]).toEqual([false, false]);
});

test("a diverged copy stays preserved on the replacement", () => {
  const { old, disk, state, handover, folder } = setUp();
  const diverged = { writes: [2, 11, 5, 9], unless: null };
  const durable = freshDurableState("db", "node2", "boot", true);
  writeRecord(join(old, "quorum.json"), { ...durable, diverged });
  saveHandover(old, handover);
  markCopiesLost(state, "node2", { modules: [MODULE] }, disk);
  expect(readRecord(join(folder, "quorum.json"))).toMatchObject({ value: { diverged } });
});

test.each(["another node", "the last primary", "a disk that others can write to"])(
  "the handover is ignored by %s",
  (condition) => {
    const { old, disk, state, handover, folder } = setUp();
    saveHandover(old, handover);
    if (condition.startsWith("a disk")) chmodSync(disk, 0o777);
    const lastServed = { epoch: 8, historyId: "history", identities: {} };
    const modules = [condition === "the last primary" ? { ...MODULE, lastServed } : MODULE];
    markCopiesLost(state, condition === "another node" ? "node1" : "node2", { modules }, disk);
    expect(fullWantedMarker(folder).isSet()).toBe(true);
    expect(existsSync(join(folder, "changes"))).toBe(false);
  },
);

test("an incomplete copy leaves no handover, not even an earlier one", () => {
  const { old, handover } = setUp();
  saveHandover(old, handover);
  incompleteMarker(old).set();
  expect(() => saveHandover(old, handover)).toThrow("resync-incomplete");
  expect(existsSync(handover)).toBe(false);
});
