// @module-tag extra
import { exec } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { AsideStore } from "../aside/aside-store.ts";
import { decodeLog, encodeStart } from "../change-log/change-log-format.ts";
import { fullWantedMarker } from "../change-log/incomplete-marker.ts";
import { readMountRecord } from "../offline-changes/mount-record.ts";
import { canMount, type TestNode, TestPair, unwrap } from "./testing/pair.ts";

const shell = async (cwd: string, script: string): Promise<string> =>
  (await promisify(exec)(`set -e; cd ${cwd}; ${script}`)).stdout.trim();
const stateOf = (node: TestNode): string => join(node.folder, "state");
const logOf = (node: TestNode): Buffer => readFileSync(join(stateOf(node), "changes"));
/** All writes of a test follow the same durable point. */
const OPTIONS = { durablePointMs: 3_600_000 };

/** Stops a node and simulates a reboot. `earlierLog` replaces its change log. */
async function halt(
  node: TestNode,
  how: "shutdown" | "powerCut",
  earlierLog?: Buffer,
): Promise<void> {
  await node.engine.close({ lazy: how === "powerCut" });
  await node.close();
  if (how === "powerCut") rmSync(join(stateOf(node), "stream-end"), { force: true });
  const path = join(stateOf(node), "changes");
  const log = decodeLog(earlierLog ?? logOf(node));
  if (log.kind !== "record") throw new Error(log.why);
  writeFileSync(path, encodeStart(log.record, "an earlier boot"));
}

/** Makes the mount's record that of a crash, whose last time on the disk is `atMs`. */
function crashAt(node: TestNode, atMs: number): void {
  const record = { ...readMountRecord(stateOf(node)), bootId: "an earlier boot" };
  const path = join(stateOf(node), "coverage");
  writeFileSync(path, JSON.stringify({ ...record, lastSeenMs: atMs, closedMs: null }));
}

/** Each line of each file that was set aside, and whether that raised the alarm. */
async function setAsideOn(node: TestNode): Promise<{ lines: string; hasAlarm: boolean }> {
  const store = new AsideStore(stateOf(node), () => undefined);
  await expect.poll(() => store.facts(), { timeout: 10_000 }).not.toBeNull();
  return {
    lines: await shell(stateOf(node), "cd aside/*/1 || exit 0; grep -r ''"),
    hasAlarm: store.facts()?.mayHoldLostWrites === true,
  };
}

describe.skipIf(!canMount)("a returning node (needs root and FUSE)", { timeout: 60_000 }, () => {
  const NONE_SET_ASIDE = { lines: "", hasAlarm: false };
  const NEW_SET_ASIDE = { lines: "ledger:new", hasAlarm: true };
  let pair: TestPair;
  let logBeforeWrites: { a: Buffer; b: Buffer };

  beforeEach(async () => {
    pair = new TestPair();
    await shell(pair.folder, "mkdir -p a/tree0; echo old > a/tree0/ledger");
    await shell(pair.a.tree(), "yes | head -c 16M > table");
    await pair.open({ options: OPTIONS });
    await pair.attach();
    logBeforeWrites = { a: logOf(pair.a), b: logOf(pair.b) };
    await shell(pair.a.tree(), "echo new > ledger; sync ledger");
  });
  afterEach(() => pair.close());

  /** Undoes the last write on one disk, as restoring a snapshot would. */
  const rollBack = (node: TestNode): Promise<string> => shell(node.real(), "echo old > ledger");

  async function failOver(application: string): Promise<void> {
    await pair.reopen("b");
    await pair.promote();
    await shell(pair.b.tree(), application);
    await pair.rejoinAsSecondary();
    expect(pair.differences()).toEqual([]);
  }

  async function restartBoth(application: string): Promise<void> {
    await pair.reopen("a");
    await pair.reopen("b");
    pair.a.holdLease(2);
    await unwrap(pair.a.engine.serve({ epoch: 2, ackBy: "none" }));
    await shell(pair.a.tree(), application);
    await pair.attach(2);
    expect(pair.differences()).toEqual([]);
  }

  test("sets aside a flushed write that a restored secondary lacks", async () => {
    await rollBack(pair.b);
    await halt(pair.a, "powerCut");
    await halt(pair.b, "powerCut");
    await failOver("echo later >> ledger");
    expect(await setAsideOn(pair.a)).toEqual(NEW_SET_ASIDE);
  });

  test("sets aside a flushed write that a restored primary lacks", async () => {
    await rollBack(pair.a);
    await halt(pair.a, "powerCut");
    await halt(pair.b, "powerCut");
    await restartBoth("echo later >> ledger");
    expect(await setAsideOn(pair.b)).toEqual(NEW_SET_ASIDE);
  });

  describe("after a node is restored from a snapshot that predates a switchover", () => {
    beforeEach(async () => {
      const saved = join(pair.folder, "saved");
      const copyMarks = "cp -a --attributes-only -T";
      await shell(pair.folder, `cp -a a/state ${saved}; ${copyMarks} ${pair.a.real()}/. marks`);
      await unwrap(pair.a.engine.flush());
      await pair.a.close();
      await pair.promote();
      await pair.rejoinAsSecondary();
      await shell(pair.b.tree(), "echo flushed > ledger; sync ledger");
      await halt(pair.b, "powerCut");
      await pair.a.close();
      await shell(pair.a.tree(), `echo new > ledger; ${copyMarks} ${pair.folder}/marks .`);
      await shell(pair.folder, `rm -r a/state; mv ${saved} a/state`);
      await halt(pair.a, "powerCut");
      await pair.reopen("a");
      await pair.reopen("b");
    });

    async function serveSnapshot(epoch: number): Promise<void> {
      pair.a.holdLease(epoch);
      await unwrap(pair.a.engine.serve({ epoch, ackBy: "none" }));
      await shell(pair.a.tree(), "echo restored > ledger; sync ledger");
    }

    test("the returning peer's flushed writes are set aside, with an alarm", async () => {
      await serveSnapshot(101);
      await pair.attach(101);
      expect(await setAsideOn(pair.b)).toEqual({ lines: "ledger:flushed", hasAlarm: true });
    });

    test("the snapshot's flushed writes are set aside, with an alarm, if it becomes secondary", async () => {
      await serveSnapshot(1);
      await pair.a.close();
      await pair.promote(3);
      await pair.rejoinAsSecondary(3);
      expect(await setAsideOn(pair.a)).toEqual({ lines: "ledger:restored", hasAlarm: true });
    });
  });

  describe.each([
    { source: "a", target: "b", restart: restartBoth },
    { source: "b", target: "a", restart: failOver },
  ] as const)(
    "after both lost power and $source becomes primary",
    ({ source, target, restart }) => {
      const overwrite = (text: string): string =>
        `printf ${text} | dd of=table bs=1M seek=9 conv=notrunc status=none`;

      function expectDeltaOfOneExtent(): void {
        const last = pair[source].events.findLast((event) => event.kind === "resyncProgress");
        expect(last?.progress.comparison?.kind).toBe("delta");
        expect(last?.progress.bytesChecked).toBeLessThan(5 * 2 ** 20);
      }

      test.each([
        ["at the same time, there is no alarm", 0, false],
        ["but its disk is from 5 s earlier, there is an alarm", 5_000, true],
      ])("%s for a flushed file that it has rewritten", async (_, lagMs, hasAlarm) => {
        await halt(pair.a, "powerCut");
        await halt(pair.b, "powerCut");
        const nowMs = Date.now();
        crashAt(pair[source], nowMs);
        crashAt(pair[target], nowMs + lagMs);
        await restart("echo recovered > ledger");
        expect(await setAsideOn(pair[target])).toEqual({ lines: "ledger:new", hasAlarm });
      });

      test("repairs an unflushed write from the activity log, and sets nothing aside", async () => {
        await shell(pair.a.tree(), `${overwrite("n")}; sync ledger`);
        await shell(pair[source].real(), overwrite("y"));
        await halt(pair.a, "powerCut");
        await halt(pair.b, "powerCut");
        await restart("true");
        expectDeltaOfOneExtent();
        expect(await setAsideOn(pair[target])).toEqual(NONE_SET_ASIDE);
      });

      test("sets aside flushed writes that are not even in the restored node's log", async () => {
        await shell(pair.a.tree(), `${overwrite("n")}; echo mail > letter; sync table letter`);
        await shell(pair[source].real(), `${overwrite("y")}; rm letter`);
        await halt(pair[source], "powerCut", logBeforeWrites[source]);
        await halt(pair[target], "powerCut");
        // A log that is rewritten during this boot must not count as proof that it is complete.
        await pair.reopen(source);
        pair[source].holdLease(2);
        await unwrap(pair[source].engine.serve({ epoch: 2, ackBy: "none" }));
        await shell(pair[source].tree(), "touch later");
        await pair[source].close();
        await restart("true");
        expectDeltaOfOneExtent();
        const kept = await shell(pair[target].folder, "grep -rhx -e n -e mail . | sort");
        expect(kept).toBe("mail\nn");
      });

      test("sets aside only the overwritten blocks of a large flushed file", EXTRA, async () => {
        await shell(pair.a.tree(), `truncate -s 1G table; ${overwrite("n")}; sync table`);
        await shell(pair[source].real(), overwrite("y"));
        await halt(pair.a, "powerCut");
        await halt(pair.b, "powerCut");
        await restart("dd if=/dev/zero of=table bs=1M count=1 conv=notrunc");
        const kept = await shell(
          stateOf(pair[target]),
          "cd aside/*/1; ls; cat table* | tr -d '\\0' | uniq -c",
        );
        expect(kept.split(/\s+/)).toEqual(["table.blocks", "1", "n", "2047", "y"]);
        const reports = pair[source].events.filter((event) => event.kind === "resyncProgress");
        expect(reports.map(({ progress }) => progress.phase)).toContain("backfilling");
      });

      test("does not set aside a large flushed file that is equal", EXTRA, async () => {
        await shell(pair.a.tree(), `truncate -s 1G table; ${overwrite("n")}; sync table`);
        await halt(pair.a, "powerCut");
        await halt(pair.b, "powerCut");
        await restart("true");
        expect(await setAsideOn(pair[target])).toEqual(NONE_SET_ASIDE);
      });

      test("finds names and attributes whose intents both logs have lost", EXTRA, async () => {
        const logs = { a: logOf(pair.a), b: logOf(pair.b) };
        await shell(pair.a.tree(), "mkdir new; echo text > new/file; chmod 600 table");
        await shell(pair[source].real(), ": > new/file; chmod 644 table");
        // Wait until the mount record is renewed, so that the changes certainly count as offline.
        const changedMs = Date.now();
        for (const node of [pair.a, pair.b]) {
          await expect
            .poll(() => readMountRecord(stateOf(node))?.lastSeenMs, { timeout: 10_000 })
            .toBeGreaterThan(changedMs);
        }
        await halt(pair.a, "powerCut", logs.a);
        await halt(pair.b, "powerCut", logs.b);
        await restart("true");
        expectDeltaOfOneExtent();
      });
    },
  );

  test("raises the alarm for what it flushed alone after both nodes had lost power", async () => {
    for (const node of [pair.a, pair.b]) await halt(node, "powerCut");
    const nowMs = Date.now();
    for (const node of [pair.a, pair.b]) crashAt(node, nowMs);
    await pair.reopen("a");
    pair.a.holdLease(2);
    await unwrap(pair.a.engine.serve({ epoch: 2, ackBy: "none" }));
    await shell(pair.a.tree(), "echo alone > ledger; sync ledger");
    await pair.a.close();
    await pair.reopen("b");
    await pair.promote(3);
    await pair.rejoinAsSecondary(3);
    expect(await setAsideOn(pair.a)).toEqual({ lines: "ledger:alone", hasAlarm: true });
  });

  test("sets aside its writes as a lone primary, although the new primary had stopped gracefully", async () => {
    await halt(pair.b, "shutdown");
    await unwrap(pair.a.engine.acknowledgeAlone(1));
    await shell(pair.a.tree(), "echo alone > ledger; sync ledger");
    await halt(pair.a, "powerCut");
    await failOver("echo later > ledger");
    expect(await setAsideOn(pair.a)).toEqual({ lines: "ledger:alone", hasAlarm: true });
  });

  test("does not set aside a file that only grew after both nodes lost power", EXTRA, async () => {
    await halt(pair.a, "powerCut");
    await halt(pair.b, "powerCut");
    await failOver("seq 100000 >> ledger");
    expect(await setAsideOn(pair.a)).toEqual(NONE_SET_ASIDE);
  });

  test("sets nothing aside after both nodes rebooted, whatever the mtime", async () => {
    await halt(pair.a, "shutdown");
    await halt(pair.b, "shutdown");
    await restartBoth("echo later > ledger; touch -d 2001-01-01 ledger");
    expect(await setAsideOn(pair.b)).toEqual(NONE_SET_ASIDE);
  });

  test(
    "sets nothing aside after a failover to a node whose data process had restarted",
    EXTRA,
    async () => {
      await halt(pair.a, "powerCut");
      await pair.b.close();
      await failOver("echo later > ledger");
      expect(await setAsideOn(pair.a)).toEqual(NONE_SET_ASIDE);
    },
  );

  test(
    "in a requested full resync, sets aside only differences that no recorded write explains",
    EXTRA,
    async () => {
      await shell(pair.a.tree(), "echo good > other");
      await pair.a.close();
      await pair.b.close();
      await restartBoth("true");
      await unwrap(pair.a.engine.acknowledgeAlone(2));
      await shell(pair.a.tree(), "echo later > ledger");
      await shell(pair.b.real(), "echo mine > other; touch -d 2001-01-01 other");
      fullWantedMarker(stateOf(pair.b)).set();
      pair.a.events.length = 0;
      await pair.attach(2);
      expect(await setAsideOn(pair.b)).toEqual({ lines: "other:mine", hasAlarm: false });
    },
  );
});
