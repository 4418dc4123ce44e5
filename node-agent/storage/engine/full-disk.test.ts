import { describe, expect, test } from "vitest";
import { EXTRA, extraUnless } from "#model/testing/length.ts";
import { readRootXattr } from "../root-xattrs.ts";
import { canMountDisks, DiskPair, FILE_SYSTEMS, shell } from "./testing/disk-pair.ts";

const FULL = "No space left on device";
const FILL = `head -c 16M /dev/zero >>large || :
  for n in {1..400}; do printf %4096s >>small$((n % 8)) || break; done`;
/** On a full disk, some of these calls succeed fully or in part. */
const CALLS = [
  "fallocate -l 1G data",
  "fallocate --keep-size -l 1G data",
  "fallocate --zero-range -o 100 -l 1G data",
  "fallocate --zero-range --keep-size -l 1G sparse",
  "fallocate --zero-range -o 5000 -l 300K data",
  "for n in {100..130}; do fallocate --zero-range -o $((n * 8))K -l 4K data; done",
  "for n in {140..170}; do fallocate --punch-hole -o $((n * 8))K -l 5000 data; done",
  "dd if=data of=sparse bs=1M seek=3 conv=notrunc,fsync",
  "dd if=data of=sparse bs=1M seek=9 conv=notrunc oflag=direct,dsync",
  "cp data copy",
  "setfattr -n user.large -v $(printf %03000d 0) data",
  "for n in {1..40}; do ln data $(printf %0200d $n); done",
  "mkdir directory{1..9}; ln -s $(printf %0900d 0) symlink; mkfifo fifo",
  "mv copy $(printf %0250d 0); truncate -s 1000001 data; chown 7:7 data",
];

/** The full primary still records durable points and its own changes. */
async function expectDelta(pair: DiskPair): Promise<void> {
  const point = readRootXattr(pair.a.rootFd());
  await pair.run("touch data");
  await expect.poll(() => readRootXattr(pair.a.rootFd()), { timeout: 20_000 }).not.toBe(point);
  await pair.detach();
  await pair.run("dd if=/dev/urandom of=large bs=4K count=9 conv=notrunc");
  expect(await pair.resync()).toBe("delta");
  await pair.expectInSync();
}

describe.skipIf(!canMountDisks).each(FILE_SYSTEMS)("a full %s disk (needs root)", (type) => {
  test("refuses to zero a range without changing its content", EXTRA, async () => {
    const pair = await DiskPair.create(type, 12);
    await pair.start();
    const sum = await pair.run("head -c 1M /dev/urandom >image; cksum image");
    await expect(pair.run("fallocate --zero-range -l 1G image")).rejects.toThrow(FULL);
    await pair.expectInSync();
    expect(await shell(pair.a.real(), "cksum image")).toBe(sum);
  });

  test("a direct write that fits only in part fails with ENOSPC", async () => {
    const pair = await DiskPair.create(type, 12);
    await pair.start();
    await pair.run("truncate -s 1G sparse");
    const write = "dd if=/dev/urandom of=sparse bs=1M count=30 conv=notrunc oflag=direct";
    await expect(pair.run(write)).rejects.toThrow(FULL);
    await pair.expectInSync();
  });

  for (const cachesWrites of [false, true])
    for (const calls of [[CALLS.join("\n")], CALLS])
      test(
        `fails calls ${calls === CALLS ? "one by one" : "in a row"}, keeps the copies equal and needs no full resync (writeback cache: ${cachesWrites})`,
        extraUnless(calls !== CALLS && cachesWrites === (type === "xfs")),
        async () => {
          const pair = await DiskPair.create(type, 12);
          await pair.start({ options: { cachesWrites, syncMode: "disk", durablePointMs: 200 } });
          await pair.run("head -c 2M /dev/urandom >data; truncate -s 1G sparse");
          for (const call of calls) {
            const errors = await pair.run(`exec 2>&1; set +e; ${FILL}\n${call}; :`);
            expect(errors).toContain(FULL);
            expect(errors).not.toContain("Input/output error");
            await pair.expectInSync();
          }
          await expectDelta(pair);
        },
      );

  test("runs out of inodes without a full resync", EXTRA, async () => {
    const pair = await DiskPair.create(type, 12);
    for (const { folder } of [pair.a, pair.b]) {
      const inodes = "$(($(stat -fc %d .) - 200))";
      if (type === "ext4") await shell(folder, `mkdir used; cd used; seq ${inodes} | xargs touch`);
    }
    await pair.start({ options: { syncMode: "disk", durablePointMs: 200 } });
    await pair.run(`touch data; ${FILL}; truncate -s -200K large`);
    await expect(pair.run("touch {1..4000}")).rejects.toThrow(FULL);
    await pair.expectInSync();
    await expectDelta(pair);
  });

  if (type === "xfs") {
    test(
      "the secondary has room for every copy that cp could make on the primary",
      EXTRA,
      async () => {
        const pair = await DiskPair.create(type, 12);
        await pair.start({ options: { syncMode: "disk" } });
        await pair.run(
          "head -c 3M /dev/urandom >0; for n in {1..6}; do cp 0 $n || :; done; cmp 0 1",
        );
        await pair.expectInSync();
      },
    );

    test(
      "the secondary does not over-allocate files that get a hole after they were closed",
      EXTRA,
      async () => {
        const pair = await DiskPair.create(type, 100);
        await pair.start();
        await pair.run(`head -c 5M /dev/urandom | tee a >b; sync a b
      truncate -s 50M a; echo end | dd of=b bs=1M seek=50 conv=notrunc`);
        await pair.expectInSync();
        const usedMib = await shell(pair.b.real(), "du -cm a b | tail -1");
        expect(Number.parseInt(usedMib, 10)).toBeLessThanOrEqual(11);
      },
    );
  }
});
