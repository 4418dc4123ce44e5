/** Makes seeded random changes in a directory, and reports them as the FUSE server would. */

import * as fs from "node:fs";
import type { MutationListener } from "#model/replication/dirty-set.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { timespecs } from "../../../platform/linux/stat.ts";
import { joinPath, splitPath } from "../../tree/tree.ts";
import { inodeKeyOf } from "./inode-key.ts";

/** The mulberry32 generator. */
export function randomOf(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** A small set, so that names are often reused. It includes awkward characters and lengths. */
const NAMES = [
  ...["a", "b", "c", "d", "e", "f", ".g", "..h", "i j", "k\nl", "-m", "n*"].map((name) =>
    Buffer.from(name),
  ),
  Buffer.from([0xff, 0xfe]),
  Buffer.from([0xc3, 0x28]),
  Buffer.from("n".repeat(255)),
  Buffer.from("ö"),
];
const ROOT: Uint8Array = new Uint8Array();
/** Without root, the writer must keep its own access to the files. */
const REQUIRED_MODE = process.getuid?.() === 0 ? 0 : 0o700;
/** Errors of a random change that is impossible, and therefore has no effect. */
const EXPECTED_ERRORS = new Set([
  "ENOENT",
  "EEXIST",
  "ENOTDIR",
  "EISDIR",
  "ENOTEMPTY",
  "EINVAL",
  "ELOOP",
  "EPERM",
  "ENXIO",
  "EMLINK",
]);

export class RandomWriter {
  readonly #root: Buffer;
  readonly #rootFd: number;
  readonly #random: () => number;
  readonly #listener: MutationListener | null;
  /** A name that is never changed. */
  readonly #avoided: Buffer;

  constructor(
    root: string,
    seed: number,
    listener: MutationListener | null = null,
    avoided = "untouched",
  ) {
    this.#avoided = Buffer.from(avoided);
    this.#root = Buffer.from(root);
    this.#rootFd = fs.openSync(root, "r");
    this.#random = randomOf(seed);
    this.#listener = listener;
  }

  close(): void {
    fs.closeSync(this.#rootFd);
  }

  steps(count: number): void {
    for (let step = 0; step < count; step += 1) this.step();
  }

  step(): void {
    const changes = [
      () => this.#create(),
      () => this.#create(),
      () => this.#create(),
      () => this.#mkdir(),
      () => this.#mkdir(),
      () => this.#write(),
      () => this.#write(),
      () => this.#write(),
      () => this.#truncate(),
      () => this.#rename(),
      () => this.#rename(),
      () => this.#link(),
      () => this.#unlink(),
      () => this.#rmdir(),
      () => this.#special(),
      () => this.#attributes(),
      () => this.#xattr(),
    ];
    try {
      changes[this.#randomBelow(changes.length)]?.();
    } catch (thrown) {
      const code = thrown instanceof Error && "code" in thrown ? String(thrown.code) : "";
      if (!EXPECTED_ERRORS.has(code)) throw thrown;
    }
  }

  #randomBelow(bound: number): number {
    return Math.floor(this.#random() * bound);
  }

  #absolute(path: Uint8Array): Buffer {
    return Buffer.concat([this.#root, Buffer.from("/"), path]);
  }

  #randomDirectory(): Uint8Array {
    let path: Uint8Array = ROOT;
    for (let depth = 0; depth < 4; depth += 1) {
      const subdirectories = fs
        .readdirSync(this.#absolute(path), { withFileTypes: true, encoding: "buffer" })
        .filter((entry) => entry.isDirectory() && !this.#avoided.equals(entry.name))
        .sort((a, b) => Buffer.compare(a.name, b.name));
      const next = subdirectories[this.#randomBelow(subdirectories.length + 1)];
      if (next === undefined) return path;
      path = joinPath(path, next.name);
    }
    return path;
  }

  /** The path may or may not exist. */
  #randomPath(): Uint8Array {
    return joinPath(this.#randomDirectory(), NAMES[this.#randomBelow(NAMES.length)] ?? ROOT);
  }

  #randomEntry(): Uint8Array {
    const directory = this.#randomDirectory();
    const names = fs
      .readdirSync(this.#absolute(directory), { encoding: "buffer" })
      .filter((name) => !this.#avoided.equals(name))
      .sort(Buffer.compare);
    const name = names[this.#randomBelow(names.length)];
    return name === undefined ? this.#randomPath() : joinPath(directory, name);
  }

  #randomBytes(): Buffer {
    const sizes = [0, 1, 100, 5000, 20_000, 131_072, 131_073, 300_000];
    const size = sizes[this.#randomBelow(sizes.length)] ?? 0;
    return Buffer.alloc(size, this.#randomBelow(256));
  }

  #create(): void {
    const path = this.#randomPath();
    fs.writeFileSync(this.#absolute(path), this.#randomBytes(), { flag: "wx" });
    this.#reportAdded(path);
  }

  #mkdir(): void {
    const path = this.#randomPath();
    fs.mkdirSync(this.#absolute(path));
    this.#reportAdded(path);
  }

  #write(): void {
    const path = this.#randomEntry();
    if (!fs.lstatSync(this.#absolute(path)).isFile()) return;
    const fd = fs.openSync(this.#absolute(path), "r+");
    const before = fs.fstatSync(fd, { bigint: true });
    const data = this.#randomBytes();
    const offset =
      this.#randomBelow(4) === 0 ? this.#randomBelow(2_000_000) : this.#randomBelow(10_000);
    fs.writeSync(fd, data, 0, data.length, offset);
    // Restore the mtime, which hides the change from a comparison of size and time.
    if (this.#randomBelow(2) === 0) {
      const nanoseconds = Number(before.mtimeNs % 1_000_000_000n);
      const mtime = { seconds: Number(before.mtimeNs / 1_000_000_000n), nanoseconds };
      const times = timespecs(null, mtime);
      file.utimensat(file.AT_FDCWD, file.descriptorPath(fd), times, 0);
    }
    fs.closeSync(fd);
    const inode = inodeKeyOf(before);
    const written = { inode, offsetBytes: offset, lengthBytes: data.length };
    this.#listener?.changedFile(0, path, written);
  }

  #truncate(): void {
    const path = this.#randomEntry();
    const stat = fs.lstatSync(this.#absolute(path));
    if (!stat.isFile()) return;
    const size = this.#randomBelow(3) === 0 ? this.#randomBelow(600_000) : this.#randomBelow(200);
    fs.truncateSync(this.#absolute(path), size);
    this.#listener?.changedFile(0, path, { inode: inodeKeyOf(stat) });
  }

  #rename(): void {
    const [from, to] = [
      this.#randomEntry(),
      this.#randomBelow(2) === 0 ? this.#randomEntry() : this.#randomPath(),
    ];
    const exchange = this.#randomBelow(4) === 0 ? 2 : 0;
    if (exchange === 0) this.#reportLostName(to);
    const renamed = file.renameat2(
      this.#rootFd,
      withNul(from),
      this.#rootFd,
      withNul(to),
      exchange,
    );
    if (renamed < 0) return;
    this.#reportRemoved(from);
    this.#reportAdded(to);
    if (exchange !== 0) this.#reportAdded(from);
    else this.#listener?.renamed(0, from, to);
  }

  #link(): void {
    const [from, to] = [this.#randomEntry(), this.#randomPath()];
    fs.linkSync(this.#absolute(from), this.#absolute(to));
    this.#reportAdded(to);
    this.#listener?.changedFile(0, from, { inode: inodeKeyOf(fs.lstatSync(this.#absolute(from))) });
  }

  #unlink(): void {
    const path = this.#randomEntry();
    this.#reportLostName(path);
    fs.unlinkSync(this.#absolute(path));
    this.#reportRemoved(path);
  }

  #rmdir(): void {
    const path = this.#randomEntry();
    fs.rmdirSync(this.#absolute(path));
    this.#reportRemoved(path);
  }

  #special(): void {
    const path = this.#randomPath();
    const modes = [file.S_IFIFO, file.S_IFSOCK, file.S_IFCHR];
    const mode = modes[this.#randomBelow(6)];
    if (mode === undefined) {
      fs.symlinkSync(NAMES[this.#randomBelow(NAMES.length)] ?? "x", this.#absolute(path));
    } else if (file.mknodat(this.#rootFd, withNul(path), mode | 0o644, 0x103) < 0) {
      return;
    }
    this.#reportAdded(path);
  }

  #attributes(): void {
    const path = this.#randomEntry();
    const stat = fs.lstatSync(this.#absolute(path));
    if (this.#randomBelow(2) === 0)
      fs.lchownSync(this.#absolute(path), this.#randomBelow(4), this.#randomBelow(4));
    if (!stat.isSymbolicLink()) {
      fs.chmodSync(this.#absolute(path), this.#randomBelow(0o10000) | REQUIRED_MODE);
    }
    if (this.#randomBelow(2) === 0) {
      const mtime = {
        seconds: this.#randomBelow(2 ** 32) - 1000,
        nanoseconds: this.#randomBelow(1e9),
      };
      const times = timespecs(null, mtime);
      const flags = file.AT_SYMLINK_NOFOLLOW;
      file.utimensat(this.#rootFd, withNul(path), times, flags);
    }
    this.#reportChanged(path, stat);
  }

  #xattr(): void {
    const path = this.#randomEntry();
    const stat = fs.lstatSync(this.#absolute(path));
    const fd = file.openat(this.#rootFd, withNul(path), file.O_PATH | file.O_NOFOLLOW, 0);
    const name = withNul(Buffer.from(`trusted.${this.#randomBelow(3)}`));
    const value = Buffer.alloc(this.#randomBelow(300), 9);
    if (this.#randomBelow(4) === 0) file.removexattr(file.descriptorPath(fd), name);
    else file.setxattr(file.descriptorPath(fd), name, value, value.length, 0);
    file.close(fd);
    this.#reportChanged(path, stat);
  }

  #reportLostName(path: Uint8Array): void {
    const stat = fs.lstatSync(this.#absolute(path), { throwIfNoEntry: false });
    if (stat !== undefined && !stat.isDirectory() && stat.nlink > 1) {
      this.#listener?.lostName(0, inodeKeyOf(stat));
    }
  }

  #reportChanged(path: Uint8Array, stat: fs.Stats): void {
    if (stat.isDirectory()) this.#listener?.changedDirectory(0, path);
    else this.#listener?.changedFile(0, path, { inode: stat.ino, lengthBytes: 0 });
  }

  #reportAdded(path: Uint8Array): void {
    this.#listener?.changedDirectory(0, splitPath(path).directory);
    this.#listener?.changedSubtree(0, path);
  }

  #reportRemoved(path: Uint8Array): void {
    this.#listener?.changedDirectory(0, splitPath(path).directory);
  }
}
