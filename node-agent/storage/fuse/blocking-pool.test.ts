import { closeSync, openSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { folderForFile } from "../../../test/setup/temporary-folder.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { FLUSHES_MAX } from "../../platform/linux/kernel-flushes.ts";
import { POLLIN, PollSet } from "../../platform/linux/poll.ts";
import { BlockingPool } from "./blocking-pool.ts";
import { JOBS_MAX, READS_MAX } from "./blocking-ring.ts";
import type { ReplyPipe } from "./reply-pipe.ts";

/** A thread starts slowly under emulation. */
const WAIT_MS_MAX = 50_000;

/** Polls until the pool is idle, as the data thread does. */
function finish(pool: BlockingPool): void {
  const set = new PollSet(1);
  set.set(0, pool.descriptor, POLLIN);
  while (pool.busyCount > 0) {
    expect(set.wait(WAIT_MS_MAX)).toBe(1);
    pool.handleReadable();
  }
}

const textOf = (pipe: ReplyPipe | null): string => Buffer.from(pipe?.take() ?? []).toString();

describe("BlockingPool", () => {
  const pool = new BlockingPool({ threads: 2 });
  const folder = folderForFile("mf-pool-");
  let fd = -1;
  beforeAll(() => {
    writeFileSync(path.join(folder, "a"), "0123456789");
    fd = openSync(path.join(folder, "a"), "r+");
  });
  afterAll(() => {
    pool.close();
    closeSync(fd);
  });

  test("runs calls and reports their results", () => {
    const results: number[] = [];
    for (const kind of ["fsync", "fdatasync", "syncfs"] as const) {
      expect(pool.submit(kind, fd, (result) => results.push(result))).toBe(true);
    }
    pool.submit("fsync", -1, (result) => results.push(result));
    finish(pool);
    expect(results.sort((a, b) => b - a)).toEqual([0, 0, 0, -ERRNO.EBADF]);
  });

  test("runs many flushes at once, and lists each under its own id", () => {
    const ended = new Map();
    for (let flush = 0; flush < FLUSHES_MAX; flush += 1) {
      pool.submit("fsync", fd, (result) => ended.set(flush, result));
    }
    expect(new Set(pool.pendingCalls().map(({ id }) => id)).size).toBe(FLUSHES_MAX);
    finish(pool);
    expect([...ended.values()]).toEqual(Array(FLUSHES_MAX).fill(0));
  });

  test("completes more concurrent reads than it has pipes", () => {
    const replies: string[] = [];
    for (let round = 0; round < READS_MAX * 3; round += 1) {
      const request = { uniqueLow: round, uniqueHigh: 0 };
      const read = { fd, offsetBytes: round % 10, length: Math.min(4, 10 - (round % 10)), request };
      const isAccepted = pool.read(read, (length, pipe) => {
        replies.push(`${length}:${textOf(pipe)}`);
      });
      expect(isAccepted).toBe(true);
    }
    finish(pool);
    expect(replies).toHaveLength(READS_MAX * 3);
    expect(replies).toContain("4:3456");
    expect(replies).toContain("1:9");
  });

  test("drains an unread reply before it reuses the pipe", () => {
    const request = { uniqueLow: 1, uniqueHigh: 0 };
    const lengths: number[] = [];
    for (let round = 0; round < READS_MAX * 2; round += 1) {
      pool.read({ fd, offsetBytes: 0, length: 4, request }, () => undefined);
      finish(pool);
      pool.read({ fd, offsetBytes: 8, length: 2, request }, (_, pipe) => {
        lengths.push(pipe?.take().length ?? -1);
      });
      finish(pool);
    }
    expect(new Set(lengths)).toEqual(new Set([2]));
  });

  test("reports a short read at the end of a file, and an error for a bad descriptor", () => {
    const request = { uniqueLow: 1, uniqueHigh: 0 };
    const found: string[] = [];
    pool.read({ fd, offsetBytes: 6, length: 100, request }, (length, pipe) => {
      found.push(`${length}:${textOf(pipe)}`);
    });
    pool.read({ fd: -1, offsetBytes: 0, length: 4, request }, (length) => {
      found.push(`${length}`);
    });
    finish(pool);
    expect(found.sort()).toEqual([`${-ERRNO.EBADF}`, "4:6789"]);
  });

  test("fails calls on an abandoned disk with EIO, and completes the others", () => {
    const other = openSync(path.join(folder, "a"), "r");
    const results: string[] = [];
    const syncAndRead = (name: string, file: number) => {
      pool.submit("fsync", file, (result) => results.push(`${name} ${result}`));
      const request = { uniqueLow: 1, uniqueHigh: 0 };
      pool.read({ fd: file, offsetBytes: 0, length: 4, request }, (length, pipe) =>
        results.push(`${name} read ${length} ${pipe?.take().length}`),
      );
    };
    syncAndRead("early", fd);
    expect(pool.pendingCalls().map((call) => call.fd)).toEqual([fd, fd]);
    pool.giveUpOn((file) => file === fd);
    syncAndRead("late", fd);
    const failures = ["early -5", "early read -5 undefined", "late -5", "late read -5 undefined"];
    expect([...results].sort()).toEqual(failures);
    syncAndRead("other", other);
    finish(pool);
    expect(results.slice(4).sort()).toEqual(["other 0", "other read 4 4"]);
    pool.giveUpOn(null);
    syncAndRead("again", fd);
    finish(pool);
    expect(results.slice(6).sort()).toEqual(["again 0", "again read 4 4"]);
    expect(pool.pendingCalls()).toEqual([]);
    closeSync(other);
  });

  test("refuses jobs when it is full, and accepts them again once drained", () => {
    let accepted = 0;
    while (pool.submit("fdatasync", fd, () => undefined)) {
      accepted += 1;
      if (accepted > 10 * JOBS_MAX) break;
    }
    // Finished jobs occupy their slots until `handleReadable` collects them.
    expect(accepted).toBe(FLUSHES_MAX + 2 * JOBS_MAX);
    finish(pool);
    expect(pool.submit("fdatasync", fd, () => undefined)).toBe(true);
    finish(pool);
  });
});
