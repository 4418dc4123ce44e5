/**
 * Copies the files that a machine has changed since its last flush into a set-aside set.
 *
 * The machine's disk no longer answers, so a read of an uncached page would block or fail. Every
 * unflushed page is cached, however. The other pages are read from this node's copy of the image.
 */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { shareBytes } from "#model/machine/share-bytes.ts";
import { type ByteRange, bytesIn } from "#model/replication/byte-ranges.ts";
import { diskExtentsOf } from "../../platform/linux/allocation.ts";
import { cachedRangesOf } from "../../platform/linux/cached-pages.ts";
import { spareOf } from "../../platform/linux/disk-space.ts";
import { close, FADV_RANDOM, fadvise } from "../../platform/linux/file.ts";
import { openHandle } from "../../platform/linux/file-handle.ts";
import { pathThrough, readLink } from "../../platform/proc/links.ts";
import { BLOCKS_SUFFIX, IN_MACHINE } from "../../storage/aside/aside-sets.ts";
import type { Listed, SetWriter } from "../../storage/aside/set-writer.ts";
import { bytesOf, checkCall, OPEN_ENTRY, OPEN_TO_READ } from "../../storage/tree/tree.ts";
import type { ChangedFile } from "./changed-files.ts";

const SET_BYTES_MAX = 512 * 2 ** 20;
const SPARE_SHARE_MAX = 1 / 5;
/** A file's times come from a clock that is a tick behind. */
const CLOCK_TICK_MS = 10;
const buffer = Buffer.alloc(2 ** 20);

export type UnflushedFiles = {
  readonly rootFd: number;
  readonly files: readonly ChangedFile[];
  readonly flushedAtMs: number;
  /** The image beneath its mount, with its ctime when the machine ended. */
  readonly image: { readonly fd: number; readonly changedAtMs: number } | null;
};

/** The path is Latin-1, and relative to the machine's root. */
type Found = { readonly handle: Uint8Array; readonly path: string; readonly stats: fs.Stats };

/** Returns the set's entries. The caller flushes the files, and then completes the set. */
export function saveUnflushed(source: UnflushedFiles, set: SetWriter, spareAt: string): Listed[] {
  const found = source.files.flatMap((file) => describe(source, file) ?? []);
  if (found.length === 0) return [];
  const folder = set.addTree(0, IN_MACHINE);
  const budget = Math.min(SET_BYTES_MAX, SPARE_SHARE_MAX * spareOf(fs.statfsSync(spareAt)));
  const shares = shareBytes(
    found.map(({ stats }) => stats.size),
    budget,
  );
  const copies = found.map((file, index) => new FileCopy(source, file, folder, shares[index] ?? 0));
  // Finding a file's blocks may wait for the disk, so it must not delay the cached pages.
  for (const copy of copies) copy.addCachedPages();
  for (const copy of copies) copy.addOtherPages();
  const names = copies.map((copy) => copy.finish());
  copyDirectoryModes(source.rootFd, folder, names);
  return names.map((name) => ["copied", 0, bytesOf(name)]);
}

/**
 * An operator may copy the whole tree back, with its directories' owners and modes. A directory
 * that cannot be read stays private, because it may keep other users from its files.
 */
function copyDirectoryModes(rootFd: number, folder: string, names: readonly string[]): void {
  const directories = new Set(names.map(dirname));
  // The iteration includes the parents that it adds.
  for (const directory of directories) {
    if (directory === ".") continue;
    directories.add(dirname(directory));
    const below = (top: string): Buffer =>
      Buffer.concat([Buffer.from(`${top}/`), bytesOf(directory)]);
    try {
      const stats = fs.lstatSync(below(pathThrough(rootFd)));
      if (!stats.isDirectory()) continue;
      fs.chownSync(below(folder), stats.uid, stats.gid);
      fs.chmodSync(below(folder), stats.mode);
    } catch {
      // The set is complete without it.
    }
  }
}

function describe(source: UnflushedFiles, { handle, isOnlyClosed }: ChangedFile): Found | null {
  const fd = openHandle(source.rootFd, handle, OPEN_ENTRY);
  if (fd < 0) return null;
  try {
    const stats = fs.fstatSync(fd);
    const isUnchanged = isOnlyClosed && stats.ctimeMs < source.flushedAtMs - CLOCK_TICK_MS;
    if (!stats.isFile() || stats.nlink === 0 || isUnchanged) return null;
    // A file that has lost this name may have another, which the kernel does not report.
    const name = readLink(pathThrough(fd), "latin1").replace(/ \(deleted\)$/u, "");
    return { handle, stats, path: name.slice(1) || `inode-${stats.ino}` };
  } finally {
    close(fd);
  }
}

function copyRange(fromFd: number, fromBytes: number, toFd: number, to: ByteRange): void {
  for (let done = 0; to.startBytes + done < to.endBytes;) {
    const length = Math.min(buffer.length, to.endBytes - to.startBytes - done);
    const count = fs.readSync(fromFd, buffer, 0, length, fromBytes + done);
    if (count === 0) throw new Error("the file has become shorter");
    done += fs.writeSync(toFd, buffer, 0, count, to.startBytes + done);
  }
}

/** The copy of one file. It is called `NAME.blocks` unless it is complete. */
class FileCopy {
  readonly #source: UnflushedFiles;
  readonly #file: Found;
  readonly #folder: string;
  /** Its end is the part of a large file that most often has the newest writes. */
  readonly #wanted: ByteRange;
  #missing: readonly ByteRange[] | null = null;
  /** Until the file's own name is known to be free. */
  #name: string;

  constructor(source: UnflushedFiles, file: Found, folder: string, shareBytes: number) {
    const { size, ino } = file.stats;
    this.#source = source;
    this.#file = file;
    this.#folder = folder;
    this.#wanted = { startBytes: size - shareBytes, endBytes: size };
    this.#name = `inode-${ino}${BLOCKS_SUFFIX}`;
  }

  #pathOf(name = this.#name): Buffer {
    return Buffer.concat([Buffer.from(`${this.#folder}/`), bytesOf(name)]);
  }

  addCachedPages(): void {
    this.#attempt(() => fs.closeSync(fs.openSync(this.#pathOf(), "wx", 0o600)));
    this.#withFiles((fromFd, toFd) => {
      const { cached, uncached } = cachedRangesOf(fromFd, this.#wanted);
      fs.ftruncateSync(toFd, this.#wanted.endBytes);
      for (const range of cached) copyRange(fromFd, range.startBytes, toFd, range);
      if (this.#wanted.startBytes === 0) this.#missing = uncached;
    });
  }

  addOtherPages(): void {
    const [{ image }, missing] = [this.#source, this.#missing];
    if (image === null || missing === null || missing.length === 0) return;
    this.#withFiles((fromFd, toFd) => {
      const extents = missing.flatMap(({ startBytes, endBytes }) => [
        ...diskExtentsOf(fromFd, startBytes, endBytes),
      ]);
      for (const extent of extents)
        if (!extent.isUnwritten) copyRange(image.fd, extent.diskAtBytes, toFd, extent);
      // A resync may have begun to overwrite the image.
      const isIntact = fs.fstatSync(image.fd).ctimeMs === image.changedAtMs;
      if (isIntact && bytesIn(extents) === bytesIn(missing)) this.#missing = [];
    });
  }

  /** Returns the copy's path in the set. */
  finish(): string {
    const { uid, gid, mode, atimeMs, mtimeMs } = this.#file.stats;
    const name = this.#file.path + (this.#missing?.length === 0 ? "" : BLOCKS_SUFFIX);
    this.#attempt(() => {
      fs.mkdirSync(this.#pathOf(dirname(name)), { recursive: true, mode: 0o700 });
      if (fs.existsSync(this.#pathOf(name))) return;
      fs.renameSync(this.#pathOf(), this.#pathOf(name));
      this.#name = name;
    });
    this.#attempt(() => {
      fs.chownSync(this.#pathOf(), uid, gid);
      fs.chmodSync(this.#pathOf(), mode & 0o777);
      fs.utimesSync(this.#pathOf(), atimeMs / 1000, mtimeMs / 1000);
    });
    return this.#name;
  }

  #withFiles(use: (fromFd: number, toFd: number) => void): void {
    this.#attempt(() => {
      using files = new DisposableStack();
      const opened = openHandle(this.#source.rootFd, this.#file.handle, OPEN_TO_READ);
      const fromFd = files.adopt(checkCall(opened, "open"), close);
      fadvise(fromFd, 0, 0, FADV_RANDOM);
      use(fromFd, files.adopt(fs.openSync(this.#pathOf(), "r+"), fs.closeSync));
    });
  }

  /** One file's failure leaves its copy incomplete, and must not cost the others. */
  #attempt(step: () => void): void {
    try {
      step();
    } catch {
      // The name of the copy reports it.
    }
  }
}
