import { expect, test } from "vitest";
import { isDiskLow, largestImage, nextPollMs } from "#model/machine/disk-growth.ts";
import { GIB } from "#model/machine/disk-size.ts";
import { DiskGrower } from "./disk-grower.ts";

/** A disk of 20 GiB. The figures are in GiB. */
function setUp(largest: { own?: number; peer?: number | null; max?: number } = {}) {
  const disk = { size: 20, used: 0, inodeShare: 0, nowMs: 0, runs: 0, error: "" };
  const nodes = { own: 100, peer: 100 as number | null, max: Infinity, ...largest };
  const room = (gib: number) => ({ imageBytes: disk.size * GIB, largestBytes: gib * GIB });
  const grower = new DiskGrower({
    nodeId: "node1",
    peerId: "node2",
    bytesMax: nodes.max * GIB,
    nowMs: () => disk.nowMs,
    ownRoom: async () => room(nodes.own),
    async peerRoom() {
      if (nodes.peer === null) throw new Error("the link is down");
      return room(nodes.peer);
    },
    async grow(bytes) {
      disk.runs += 1;
      if (disk.error !== "") throw new Error(disk.error);
      disk.size = Math.max(disk.size, bytes / GIB);
    },
    log: () => undefined,
  });
  const use = () => ({
    sizeBytes: disk.size * GIB,
    freeBytes: (disk.size - disk.used) * GIB,
    inodes: disk.size * 65_536,
    freeInodes: (disk.size - 20 * disk.inodeShare) * 65_536,
  });
  async function fill(used: number) {
    disk.used = used;
    for (let poll = 0; poll < 3; poll += 1) await grower.observe(use());
    return { size: Math.floor(disk.size), isLow: isDiskLow(use(), grower.limit) };
  }
  return { disk, nodes, grower, use, fill };
}

test("a disk grows to twice its content when a quarter is left, and not before", async () => {
  const { disk, fill } = setUp();
  expect([await fill(14), disk.runs]).toEqual([{ size: 20, isLow: false }, 0]);
  expect([await fill(16), disk.runs]).toEqual([{ size: 32, isLow: false }, 1]);
});

test("an almost empty disk grows when its inodes end", async () => {
  const { disk, fill } = setUp();
  disk.inodeShare = 0.85;
  expect(await fill(1)).toEqual({ size: 34, isLow: false });
});

test.for([
  [{ peer: 24 }, "node2 has no more room"],
  [{ own: 24 }, "node1 has no more room"],
  [{ max: 24 }, "size_max is 24.0 GiB"],
] as const)("with %j, it stops there, and warns before it is full", async ([largest, cause]) => {
  const { grower, fill } = setUp(largest);
  expect(await fill(16)).toEqual({ size: 24, isLow: false });
  expect(await fill(21)).toEqual({ size: 24, isLow: true });
  expect(grower.limit?.cause).toBe(cause);
});

test("a full disk is tried again twice a minute, and grows once there is room", async () => {
  const { disk, nodes, fill } = setUp({ peer: 20 });
  expect([await fill(19), disk.runs]).toEqual([{ size: 20, isLow: true }, 1]);
  nodes.peer = 100;
  disk.nowMs += 30_000;
  expect(await fill(19)).toEqual({ size: 39, isLow: false });
});

test("without the other node, it grows late and little", async () => {
  const { fill } = setUp({ peer: null });
  expect((await fill(17)).size).toBe(20);
  expect((await fill(19)).size).toBe(24);
});

test("a node that had no room limits the disk while it is down", async () => {
  const { disk, nodes, fill } = setUp({ peer: 20 });
  await fill(16);
  [nodes.peer, disk.nowMs] = [null, 60_000];
  expect(await fill(19.9)).toEqual({ size: 20, isLow: true });
});

test("a growth that fails is a low disk, with its cause", async () => {
  const { disk, grower, fill } = setUp();
  disk.error = "resize2fs: bad superblock";
  expect([(await fill(18)).isLow, grower.limit?.cause]).toEqual([true, disk.error]);
});

test.for([
  [{ peer: 30 }, 40, "node2 has room for a disk of at most 30.0 GiB"],
  [{ own: 30 }, 40, "node1 has room"],
  [{ peer: null }, 40, "node2 has not reported its room (the link is down)"],
  [{}, 10, "cannot shrink"],
] as const)("with %j, a request for %i GiB changes nothing", async ([largest, size, error]) => {
  const { disk, grower } = setUp(largest);
  await expect(grower.growTo({ sizeBytes: size * GIB })).rejects.toThrow(error);
  expect(disk.runs).toBe(0);
});

test("--alone excuses a silent node, but not one without room", async () => {
  const { disk, nodes, grower } = setUp({ peer: null });
  await grower.growTo({ sizeBytes: 40 * GIB, isAlone: true });
  nodes.peer = 45;
  await expect(grower.growTo({ sizeBytes: 50 * GIB, isAlone: true })).rejects.toThrow("node2");
  expect(disk.size).toBe(40);
});

test("a node keeps a tenth of its disk, and an idle disk is polled rarely", () => {
  const node = { totalBytes: 100 * GIB, freeBytes: 60 * GIB, allocatedBytes: 22 * GIB };
  expect(largestImage(node)).toBe(72 * GIB);
  expect(nextPollMs(setUp().use())).toBe(10_000);
});
