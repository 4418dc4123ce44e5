import { execFile } from "node:child_process";
import { existsSync, promises as fs, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { readRecordNow } from "../change-log/change-store.ts";
import { fullWantedMarker } from "../change-log/incomplete-marker.ts";
import type { EngineEvent } from "../engine-port.ts";
import { PATHS_PER_POINT } from "./durable-points.ts";
import { canMount, type TestNode, TestPair, unwrap } from "./testing/pair.ts";

const NEEDS = "(needs root and FUSE)";
const OPTIONS = { options: { replTimeoutMs: 300 } };

/** The kind, reason and traffic of the last resync that `node` reported. */
function lastResync(node: TestNode): { kind: string; why: string; bytesSent: number } {
  const all = node.events.filter((event) => event.kind === "resyncProgress");
  const last: Extract<EngineEvent, { kind: "resyncProgress" }> | undefined = all.at(-1);
  const comparison = last?.progress.comparison;
  if (last === undefined || comparison == null) throw new Error("no resync was reported");
  return { ...comparison, bytesSent: last.progress.bytesSent };
}

function pointOn(node: TestNode): string {
  const found = readRecordNow(join(node.folder, "state"), [node.rootFd()]);
  return found.kind === "record" ? found.point : found.why;
}

describe.skipIf(!canMount)(`a node that returns ${NEEDS}`, { timeout: 60_000 }, () => {
  let pair: TestPair;

  beforeEach(async () => {
    pair = new TestPair();
    await fs.mkdir(join(pair.a.tree(), "untouched"), { recursive: true });
    for (let name = 0; name < 300; name += 1) {
      await fs.writeFile(join(pair.a.tree(), "untouched", `${name}`), Buffer.alloc(2000, name));
    }
    await fs.writeFile(join(pair.a.tree(), "database"), Buffer.alloc(16 * 1024 * 1024, 1));
  });
  afterEach(async () => {
    await pair.close();
  });

  /** Plants an unrecorded difference, which only a full resync repairs. */
  const plantCanary = (root: string): void => writeFileSync(join(root, "untouched/7"), "trap");
  const canaryOf = (node: TestNode): string => {
    return readFileSync(join(node.real(), "untouched/7"), "utf8");
  };

  async function write(node: TestNode, offset: number, text: string): Promise<void> {
    await using file = await fs.open(join(node.tree(), "database"), "r+");
    await file.write(text, offset);
  }

  /** Runs `work` on A alone, with the canary in B's copy, and then resyncs B. */
  async function whileDetached(work: () => Promise<void>): Promise<void> {
    pair.relay.cut({ refuse: true });
    await pair.a.waitFor("detached");
    await unwrap(pair.a.engine.acknowledgeAlone(1));
    plantCanary(pair.b.real());
    await work();
    pair.relay.heal();
    pair.a.events.length = 0;
    await unwrap(pair.a.engine.startResync({ epoch: 1 }));
    await pair.a.waitFor("attached");
  }

  test("compares and receives only the changes that it missed", async () => {
    await pair.open(OPTIONS);
    await pair.attach();
    expect(lastResync(pair.a).kind).toBe("full");
    await whileDetached(async () => {
      await write(pair.a, 5_000_000, "alone");
      await fs.mkdir(join(pair.a.tree(), "new/below"), { recursive: true });
      await fs.writeFile(join(pair.a.tree(), "new/below/file"), "alone");
      await fs.rename(join(pair.a.tree(), "untouched/8"), join(pair.a.tree(), "new/8"));
    });
    const { kind, bytesSent } = lastResync(pair.a);
    expect(kind).toBe("delta");
    expect(bytesSent).toBeLessThan(60_000);
    expect(canaryOf(pair.b)).toBe("trap");
    expect(readFileSync(join(pair.b.real(), "new/below/file"), "utf8")).toBe("alone");
    expect(pair.differences().filter((item) => !item.includes("untouched/7"))).toEqual([]);
  });

  test(
    "compares only the ranges of a file that was grown, punched and truncated",
    EXTRA,
    async () => {
      await pair.open(OPTIONS);
      await pair.attach();
      await whileDetached(async () => {
        writeFileSync(join(pair.b.real(), "database"), "trap", { flag: "r+" });
        const script = `fallocate -o 16M -l 4K database; fallocate -p -o 8M -l 8K database
        truncate -s 15M database; truncate -s 17M database`;
        await promisify(execFile)("sh", ["-ec", `cd ${pair.a.tree()}; ${script}`]);
      });
      const copy = readFileSync(join(pair.b.real(), "database"));
      expect(copy.toString("latin1", 0, 4)).toBe("trap");
      expect(copy.fill(1, 0, 4).equals(readFileSync(join(pair.a.real(), "database")))).toBe(true);
    },
  );

  test(
    "is not compared in full because many files were written under one name and renamed",
    EXTRA,
    async () => {
      await pair.open(OPTIONS);
      await pair.attach();
      await whileDetached(async () => {
        for (let number = 0; number < 100; number += 1) {
          await fs.writeFile(join(pair.a.tree(), "incoming"), `letter ${number}`);
          await fs.rename(join(pair.a.tree(), "incoming"), join(pair.a.tree(), `letter-${number}`));
        }
      });
      expect(lastResync(pair.a).kind).toBe("delta");
      expect(canaryOf(pair.b)).toBe("trap");
      expect(pair.differences().filter((item) => !item.includes("untouched/7"))).toEqual([]);
    },
  );

  test("as former primary, drops its unacknowledged changes and receives the new ones", async () => {
    await pair.open(OPTIONS);
    await pair.attach();
    plantCanary(pair.a.real());
    await write(pair.a, 1_000_000, "acknowledged");
    await fs.writeFile(join(pair.a.tree(), "young"), "acknowledged");
    // A crashes with operations in flight, which are only on its own disk.
    pair.relay.cut({ refuse: true });
    const lost = [
      write(pair.a, 9_000_000, "never answered"),
      fs.writeFile(join(pair.a.tree(), "untouched/12"), "never answered"),
      fs.writeFile(join(pair.a.tree(), "never"), "never answered"),
      fs.rename(join(pair.a.tree(), "young"), join(pair.a.tree(), "untouched/13")),
    ].map((item) => item.catch(() => undefined));
    await pair.a.waitFor("detached");
    const before = pair.a;
    await before.close();
    await Promise.all(lost);
    await pair.promote();
    await write(pair.b, 2_000_000, "by the new primary");
    await pair.rejoinAsSecondary();
    expect(lastResync(pair.b).kind).toBe("delta");
    expect(canaryOf(pair.a)).toBe("trap");
    expect(existsSync(join(pair.a.real(), "never"))).toBe(false);
    expect(pair.differences().filter((item) => !item.includes("untouched/7"))).toEqual([]);
  });

  test("gets a delta resync from the change log after the primary has restarted", async () => {
    await pair.open(OPTIONS);
    await pair.attach();
    await write(pair.a, 1_000_000, "of both");
    pair.relay.cut({ refuse: true });
    const lost = write(pair.a, 9_000_000, "under way").catch(() => undefined);
    await fs.access(pair.folder);
    await pair.a.waitFor("detached");
    await pair.a.close();
    await lost;
    pair.relay.heal();
    // The restarted agent finds its change log, and continues the same epoch.
    await pair.reopen("a");
    plantCanary(pair.b.real());
    pair.a.holdLease(1);
    await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
    await write(pair.a, 3_000_000, "alone");
    await unwrap(pair.a.engine.startResync({ epoch: 1 }));
    await pair.a.waitFor("attached");
    expect(lastResync(pair.a).kind).toBe("delta");
    expect(canaryOf(pair.b)).toBe("trap");
    expect(pair.differences().filter((item) => !item.includes("untouched/7"))).toEqual([]);
  });

  test(
    "does not compare a range that was flushed on both nodes at a durable point",
    EXTRA,
    async () => {
      await pair.open({ options: { ...OPTIONS.options, durablePointMs: 100 } });
      await pair.attach();
      const first = pointOn(pair.b);
      await write(pair.a, 5_000_000, "before the point");
      // The range stays in the primary's log until the third point.
      for (let points = 0; points < 3; points += 1) {
        const last = pointOn(pair.b);
        await expect.poll(() => pointOn(pair.b)).not.toBe(last);
        await expect.poll(() => pointOn(pair.a)).toBe(pointOn(pair.b));
        await fs.writeFile(join(pair.a.tree(), "ticks"), `${points}`);
      }
      expect(pointOn(pair.b)).not.toBe(first);
      pair.relay.cut({ refuse: true });
      await pair.a.waitFor("detached");
      const before = pair.a;
      await before.close();
      pair.relay.heal();
      // Plant a difference in a range that a delta resync must not compare.
      const trap = await fs.open(join(pair.b.real(), "database"), "r+");
      await trap.write("after the point!", 5_000_000);
      await trap.close();
      await pair.promote();
      await write(pair.b, 2_000_000, "by the new primary");
      await pair.rejoinAsSecondary();
      expect(lastResync(pair.b).kind).toBe("delta");
      const copy = readFileSync(join(pair.a.real(), "database"));
      expect(copy.toString("latin1", 5_000_000, 5_000_016)).toBe("before the point");
      expect(copy.toString("latin1", 2_000_000, 2_000_018)).toBe("by the new primary");
    },
  );

  test("gets an early durable point when many files have changed", EXTRA, async () => {
    await pair.open({ options: { durablePointMs: 3_600_000 } });
    await pair.attach();
    const first = pointOn(pair.b);
    const names = Array.from({ length: PATHS_PER_POINT }, (_, name) => `${name}`);
    await Promise.all(names.map((name) => fs.symlink("nowhere", join(pair.a.tree(), name))));
    await expect.poll(() => pointOn(pair.b), { timeout: 30_000 }).not.toBe(first);
  });

  test("gets a full resync on an operator's request, or if its change log is damaged", async () => {
    await pair.open(OPTIONS);
    await pair.attach();
    plantCanary(pair.b.real());
    pair.relay.cut({ refuse: true });
    await pair.a.waitFor("detached");
    pair.relay.heal();
    await unwrap(pair.a.engine.acknowledgeAlone(1));
    pair.a.events.length = 0;
    fullWantedMarker(join(pair.b.folder, "state")).set();
    await unwrap(pair.a.engine.startResync({ epoch: 1 }));
    await pair.a.waitFor("attached");
    expect(lastResync(pair.a).kind).toBe("full");
    expect(lastResync(pair.a).why).toContain("requested by an operator");
    expect(pair.differences()).toEqual([]);

    plantCanary(pair.b.real());
    pair.relay.cut({ refuse: true });
    pair.a.events.length = 0;
    await pair.a.waitFor("detached");
    pair.relay.heal();
    await unwrap(pair.a.engine.acknowledgeAlone(1));
    const record = join(pair.b.folder, "state", "changes");
    const bytes = readFileSync(record);
    bytes[20] = (bytes[20] ?? 0) ^ 0xff;
    writeFileSync(record, bytes);
    pair.a.events.length = 0;
    await unwrap(pair.a.engine.startResync({ epoch: 1 }));
    await pair.a.waitFor("attached");
    expect(lastResync(pair.a).kind).toBe("full");
    expect(pair.differences()).toEqual([]);
    expect(statSync(record).size).toBeGreaterThan(0);
  });
});
