/**
 * `durable-writes.ts DIRECTORY...` overwrites one file of zeros per durability call with "N".
 * Overwrites allocate no blocks, so ext4 does not flush one file along with another.
 * `/run/beneath` must be a bind mount of the directories' parent.
 */
import { openSync, writeFileSync, writeSync } from "node:fs";
import { basename, join } from "node:path";
import * as file from "../../../node-agent/platform/linux/file.ts";
import { addressOf, systemCall } from "../../../node-agent/platform/linux/library.ts";
import { readRootXattr } from "../../../node-agent/storage/root-xattrs.ts";
import { waitFor } from "../../lab/command.ts";
import { hasIoUring, submitAio, submitIoUring } from "../posix/calls/asynchronous.ts";
import { Mapping } from "../posix/calls/mapping.ts";

const { O_DIRECT, O_DSYNC, O_RDWR, O_SYNC } = file;
const RWF_DSYNC = 2;
const RWF_SYNC = 4;
const MS_SYNC = 4;
const data = Buffer.alloc(4096, "N");

const pwritev2 = systemCall<[number, Uint8Array, number, number, number]>(
  "long pwritev2(int, const void *, int, long, int)",
);
const sendfile = systemCall<[number, number, null, number]>(
  "long sendfile(int, int, void *, ulong)",
);
const pipe = systemCall<[Uint8Array]>("int pipe(void *)");
const splice = systemCall<[number, null, number, null, number, number]>(
  "long splice(int, void *, int, void *, ulong, uint)",
);

/** Returns -errno on failure. */
type Writer = (fd: number, rwfFlags: number) => number;
type DurabilityCase = {
  readonly name: string;
  readonly openFlags: number;
  run(fd: number): number;
};

const WITH_RWF_FLAGS: Record<string, Writer> = {
  pwritev2(fd, flags) {
    const vector = new BigUint64Array([addressOf(data), BigInt(data.length)]);
    return pwritev2(fd, new Uint8Array(vector.buffer), 1, 0, flags);
  },
  aio: (fd, flags) => submitAio(fd, { data, flags }),
  io_uring: (fd, flags) => submitIoUring(fd, { data, flags }),
};

const WRITERS: Record<string, Writer> = {
  ...WITH_RWF_FLAGS,
  write: (fd) => writeSync(fd, data),
  sendfile: (fd) => sendfile(fd, openSync(".source", "r"), null, data.length),
  copy_file_range: (fd) =>
    file.copyFileRange(
      openSync(".source", "r"),
      Buffer.alloc(8),
      fd,
      Buffer.alloc(8),
      data.length,
      0,
    ),
  splice(fd) {
    const ends = Buffer.alloc(8);
    pipe(ends);
    writeSync(ends.readInt32LE(4), data);
    return splice(ends.readInt32LE(0), null, fd, null, data.length, 0);
  },
};

const FLUSHES: Record<string, (fd: number) => number> = {
  // The control case comes first: a periodic flush that saved any other file would save it too.
  unsynced: () => 0,
  fsync: file.fsync,
  fdatasync: file.fdatasync,
  "aio-fsync": (fd) => submitAio(fd, "fsync"),
  "io_uring-fsync": (fd) => submitIoUring(fd, "fsync"),
};

function writeMapped(fd: number): number {
  const mapping = Mapping.of(fd, { length: data.length, protection: 3, flags: 1, offset: 0 });
  if (typeof mapping === "number") return mapping;
  mapping.bytes.set(data);
  return mapping.sync(MS_SYNC);
}

function* allCases(): Generator<DurabilityCase> {
  for (const [name, flush] of Object.entries(FLUSHES)) {
    yield { name, openFlags: 0, run: (fd) => Math.min(writeSync(fd, data), flush(fd)) };
  }
  yield { name: "msync", openFlags: 0, run: writeMapped };
  for (const [call, write] of Object.entries(WRITERS)) {
    yield* casesOf(`${call}-buffered`, write, 0, call in WITH_RWF_FLAGS);
    yield* casesOf(`${call}-direct`, write, O_DIRECT, call in WITH_RWF_FLAGS);
  }
}

function* casesOf(
  prefix: string,
  write: Writer,
  openFlags: number,
  hasRwf: boolean,
): Generator<DurabilityCase> {
  for (const [name, flag] of Object.entries({ O_DSYNC, O_SYNC })) {
    yield { name: `${prefix}-${name}`, openFlags: openFlags | flag, run: (fd) => write(fd, 0) };
  }
  for (const [name, flag] of hasRwf ? Object.entries({ RWF_DSYNC, RWF_SYNC }) : []) {
    yield { name: `${prefix}-${name}`, openFlags, run: (fd) => write(fd, flag) };
  }
}

const CASES = [...allCases()].filter(({ name }) => hasIoUring() || !name.startsWith("io_uring"));

/** The files that must exist, filled with zeros, before the program runs. */
export const DURABILITY_FILES: readonly string[] = ["syncfs", ...CASES.map(({ name }) => name)];

/** Tests the documented bound of syncfs(2), and starts a full interval without a periodic flush. */
async function syncfsAndAwaitDurablePoint(directory: string): Promise<void> {
  const beneath = openSync(join("/run/beneath", basename(directory)), "r");
  const fd = openSync(join(directory, "syncfs"), O_RDWR);
  writeSync(fd, data);
  file.syncfs(fd);
  // Wait for two durable points (periodic flushes), because the first may have begun before the write.
  for (let point = 0; point < 2; point += 1) {
    const before = readRootXattr(beneath);
    writeFileSync(join(directory, ".source"), data);
    await waitFor(
      "a durable point",
      () => (readRootXattr(beneath) === before ? null : true),
      30_000,
    );
  }
}

/** Returns each call's duration in milliseconds. */
function runCases(directory: string, path?: string): readonly number[] {
  process.chdir(directory);
  return CASES.map(({ name, openFlags, run }) => {
    const startMs = performance.now();
    const result = run(openSync(path ?? name, O_RDWR | openFlags));
    if (result < 0) throw new Error(`${name}: errno ${-result}`);
    return Math.round(performance.now() - startMs);
  });
}

if (import.meta.main) {
  const directories = process.argv.slice(2);
  // An emulator translates code on its first use, which can take until the next periodic flush.
  for (const directory of directories) {
    for (const name of [".source", ".rehearsal"]) writeFileSync(join(directory, name), data);
    runCases(directory, ".rehearsal");
  }
  await Promise.all(directories.map(syncfsAndAwaitDurablePoint));
  for (const directory of directories)
    console.log(`${directory}: the calls took ${runCases(directory).join(" ")} ms`);
}
