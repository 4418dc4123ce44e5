/** A test application that changes a directory, and records each change as the FUSE server does. */
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import type { ChangeRecord } from "#model/replication/change-record.ts";
import { fallocate } from "../../../../node-agent/platform/linux/file.ts";

/** A node's file changes in order. Replaying them builds the `ChangeRecord` from which a resync is planned. */
export type History = ((record: ChangeRecord) => void)[];

const PUNCH_HOLE = 3;
const bytesOf = (path: string): Buffer => Buffer.from(path === "." ? "" : path);

export class Application {
  readonly #root: string;
  readonly #history: History;
  #count: number;

  /** `number` seeds the content and mtimes, so that different instances write different data. */
  constructor(root: string, history: History, number: number) {
    this.#count = number * 1000;
    this.#root = root;
    this.#history = history;
  }

  mkdir(path: string): void {
    fs.mkdirSync(this.#at(path));
    this.#setUniqueMtime(path);
    this.#recordAdded(path);
  }

  create(path: string, sizeBytes: number): void {
    this.remove(path);
    fs.writeFileSync(this.#at(path), "");
    this.#recordAdded(path);
    this.write(path, 0, sizeBytes);
  }

  symlink(target: string, path: string): void {
    this.remove(path);
    fs.symlinkSync(target, this.#at(path));
    this.#setUniqueMtime(path);
    this.#recordAdded(path);
  }

  write(path: string, offsetBytes: number, lengthBytes: number): void {
    const data = Buffer.alloc(lengthBytes, `change ${this.#count};`);
    this.#change(path, offsetBytes, lengthBytes, (fd) => {
      for (let at = 0; at < lengthBytes;) {
        at += fs.writeSync(fd, data, at, lengthBytes - at, offsetBytes + at);
      }
    });
  }

  punch(path: string, offsetBytes: number, lengthBytes: number): void {
    this.#change(path, offsetBytes, lengthBytes, (fd) =>
      fallocate(fd, PUNCH_HOLE, offsetBytes, lengthBytes),
    );
  }

  truncate(path: string, sizeBytes: number): void {
    this.#change(path, sizeBytes, Number.POSITIVE_INFINITY, (fd) =>
      fs.ftruncateSync(fd, sizeBytes),
    );
  }

  chmod(path: string): void {
    this.#change(path, 0, 0, (fd) => fs.fchmodSync(fd, fs.fstatSync(fd).mode ^ 0o111));
  }

  link(existing: string, path: string): void {
    this.remove(path);
    fs.linkSync(this.#at(existing), this.#at(path));
    const inode = fs.lstatSync(this.#at(path)).ino;
    this.#history.push((record) => record.changedFile(0, bytesOf(existing), { inode }));
    this.#recordAdded(path);
  }

  /** Like `cp -al`, for a directory of files. */
  snapshot(directory: string, copy: string): void {
    this.remove(copy);
    this.mkdir(copy);
    for (const name of fs.readdirSync(this.#at(directory))) {
      this.link(join(directory, name), join(copy, name));
    }
  }

  rename(from: string, to: string): void {
    this.#recordLostLink(to);
    fs.renameSync(this.#at(from), this.#at(to));
    this.#recordParentChange(from);
    this.#history.push((record) => record.renamed(0, bytesOf(from), bytesOf(to)));
    this.#recordAdded(to);
  }

  /** Like `rm -rf`. */
  remove(path: string): void {
    const stat = fs.lstatSync(this.#at(path), { throwIfNoEntry: false });
    if (stat === undefined) return;
    if (stat.isDirectory()) {
      for (const name of fs.readdirSync(this.#at(path))) this.remove(join(path, name));
      fs.rmdirSync(this.#at(path));
    } else {
      this.#recordLostLink(path);
      fs.unlinkSync(this.#at(path));
    }
    this.#recordParentChange(path);
  }

  #at(path: string): string {
    return join(this.#root, path);
  }

  #change(
    path: string,
    offsetBytes: number,
    lengthBytes: number,
    change: (fd: number) => void,
  ): void {
    const fd = fs.openSync(this.#at(path), "r+");
    try {
      const changed = { inode: fs.fstatSync(fd).ino, offsetBytes, lengthBytes };
      this.#history.push((record) => record.changedFile(0, bytesOf(path), changed));
      change(fd);
    } finally {
      fs.closeSync(fd);
    }
    this.#setUniqueMtime(path);
  }

  #recordLostLink(path: string): void {
    const stat = fs.lstatSync(this.#at(path), { throwIfNoEntry: false });
    if (stat?.isFile() && stat.nlink > 1)
      this.#history.push((record) => record.lostName(0, stat.ino));
  }

  #recordAdded(path: string): void {
    this.#recordParentChange(path);
    this.#history.push((record) => record.changedSubtree(0, bytesOf(path)));
  }

  #recordParentChange(path: string): void {
    this.#setUniqueMtime(dirname(path));
    this.#history.push((record) => record.changedDirectory(0, bytesOf(dirname(path))));
  }

  /** A unique mtime in the distant past, which differs from any that a resync leaves by accident. */
  #setUniqueMtime(path: string): void {
    this.#count += 1;
    fs.lutimesSync(this.#at(path), this.#count, this.#count);
  }
}
