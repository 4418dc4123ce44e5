/** Keeps this node's inventory. After the first walk, it reads only the directories that have changed. */
import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { basename, dirname } from "node:path";
import { isInside } from "#model/module/directory.ts";
import { classifyPath, isRemoteFileSystem, prefixesOf } from "#model/protect/classify-path.ts";
import { areEqual } from "#model/shared/equal.ts";
import {
  type InventoryChanges,
  isLeftOut,
  LOCAL_UNITS,
  PACKAGES,
  treeOf,
} from "#model/units/standby/inventory.ts";
import type { Entry } from "#model/units/standby/manifest.ts";
import {
  firedWatches,
  OVERFLOW,
  openInotify,
  watchesMax,
  watchOnce,
} from "../../../platform/linux/inotify.ts";
import { pathThrough } from "../../../platform/proc/links.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { DIRECTORY, inDirectory } from "../../../platform/safe-path.ts";
import { EntryReader, isUntouched, otherEntry, sizeAndTime } from "./entry-reader.ts";
import { type Packages, readPackagedFiles } from "./packaged-files.ts";

const ENTRIES_MAX = { tree: 100_000, node: 400_000 };
/** A write through a hard link or a mapping causes no event, so each refresh also reads some others. */
const SWEPT_DIRECTORIES = 10;
const REMOVED_MAX = 10_000;

type Listing = { entries: Entry[]; directories: string[]; version: number };
/** `stamp` changes with the packages and the accounts. */
export type Surroundings = {
  readonly stamp: string;
  readonly replicated: readonly string[];
  readonly ignored: readonly string[];
  readonly mounts: readonly Mount[];
};

const childOf = (directory: string, name: string): string =>
  `${directory === "/" ? "" : directory}/${name}`;

/** No administrator changes a read-only disk, unless it holds the system. */
const isForeign = ({ path, type, isReadOnly }: Mount): boolean =>
  path !== "/" &&
  (classifyPath("/", type).reason !== undefined || (isReadOnly && !/^\/(?:usr|etc)$/u.test(path)));

export class Inventory {
  readonly reader = new EntryReader();
  /** The paths that a mirror or another machine provides. */
  foreign: string[] = [];
  #ignored: readonly string[] = [];
  readonly #root: string;
  readonly #listings = new Map<string, Listing>();
  /** The version at which each directory disappeared. */
  readonly #removed = new Map<string, number>();
  readonly #counts = new Map<string, number>();
  readonly #watches = new Map<number, Set<string>>();
  /** Half of the limit, because systemd and the applications need watches too. */
  readonly #watchesMax = watchesMax() / 2;
  readonly #inotify = openInotify();
  /** The directories that have changed, or have no watch. */
  readonly #due = new Set(["/"]);
  #sweep = this.#listings.keys();
  #packages: Packages = { versions: new Map(), files: new Map() };
  #stamp = "";
  /** The excluded paths and all mount points, with what is there. Null: a disk that is read. */
  #borders = new Map<string, string | null>();
  #id = randomUUID();
  #version = 0;

  /** `root` is the prefix of all paths. */
  constructor(root = "") {
    this.#root = root;
  }

  refresh({ stamp, replicated, ignored, mounts }: Surroundings): void {
    const borders = new Map<string, string | null>();
    for (const mount of mounts) {
      const isShared = isRemoteFileSystem(mount.type) && !mount.type.startsWith("fuse");
      borders.set(mount.path, isForeign(mount) ? (isShared ? mount.source : "") : null);
    }
    for (const path of replicated) borders.set(path, "");
    this.foreign = [...borders].flatMap(([path, content]) => (content === null ? [] : path));
    this.#ignored = ignored;
    for (const path of ignored) borders.set(path, "");
    for (const path of [...borders.keys(), ...this.#borders.keys()]) {
      if (borders.get(path) === this.#borders.get(path)) continue;
      this.#remove(path);
      this.#due.add(dirname(path));
    }
    this.#borders = borders;
    let isAllDue = stamp !== this.#stamp;
    if (isAllDue) {
      this.#packages = readPackagedFiles(this.#root);
      this.#stamp = stamp;
      const entries = [...this.#packages.versions]
        .filter(([name]) => name !== "mirrorfarm" && name !== "gpg-pubkey")
        .map(([name, version]) => otherEntry(`${PACKAGES}/${name}`, version));
      this.#store(PACKAGES, entries, []);
    }
    for (const id of firedWatches(this.#inotify)) {
      if (id === OVERFLOW) this.#watches.clear();
      isAllDue ||= id === OVERFLOW;
      for (const path of this.#watches.get(id) ?? []) this.#due.add(path);
      this.#watches.delete(id);
    }
    for (let count = 0; count < SWEPT_DIRECTORIES; count += 1) {
      const next = this.#sweep.next();
      if (next.done) this.#sweep = this.#listings.keys();
      else this.#due.add(next.value);
    }
    const due = [...this.#due, ...(isAllDue ? this.#listings.keys() : [])];
    this.#due.clear();
    for (const path of new Set(due.sort()))
      if (path === "/" || (path !== PACKAGES && this.#listings.has(path))) this.#scan(path);
  }

  get cursor(): string {
    return `${this.#id} ${this.#version}`;
  }

  changesSince(cursor: string): InventoryChanges {
    const [id, text] = cursor.split(" ");
    const since = id === this.#id ? Number(text) : -1;
    const directories: InventoryChanges["directories"] = [];
    if (since < this.#version) {
      for (const [path, version] of this.#removed)
        if (version > since) directories.push([path, []]);
      for (const [path, { entries, version }] of this.#listings)
        if (version > since && version > 0) directories.push([path, entries]);
    }
    const { foreign } = this;
    return { cursor: this.cursor, isComplete: since < 0, directories, foreign };
  }

  /** Also describes pristine files, and any directory. Leaves out the paths that do not exist. */
  lookUp(paths: readonly string[]): Entry[] {
    const { foreign } = this;
    const isOwn = (path: string): boolean => !foreign.some((outer) => isInside(path, outer));
    const entries: Entry[] = [];
    for (const [directory, inside] of Map.groupBy(paths.filter(isOwn), dirname)) {
      const isHidden = prefixesOf(directory).some((path) => isLeftOut(path, true));
      const read = (folder: string, path: string): Entry | null => {
        const held = folder + basename(path);
        const stats = fs.lstatSync(held, { throwIfNoEntry: false });
        const owner = this.#packages.files.get(directory)?.get(basename(path));
        if (stats === undefined) return null;
        const isIgnored = this.#ignored.some((outer) => isInside(path, outer));
        if (stats.isDirectory() || !(isHidden || isIgnored || isLeftOut(path, false)))
          return this.reader.read(path, held, stats, owner);
        return { ...otherEntry(path, ""), type: "empty" };
      };
      try {
        inDirectory(this.#root + directory, {}, (folder) => {
          for (const path of inside) entries.push(...[read(folder, path) ?? []].flat());
        });
      } catch {
        // Nothing is there that root may use.
      }
    }
    return entries;
  }

  #scan(directory: string): void {
    const before = this.#listings.get(directory);
    const found: Omit<Listing, "version"> = { entries: [], directories: [] };
    const absolute = directory === "/" ? this.#root || "/" : this.#root + directory;
    let fd: number | undefined;
    try {
      fd = fs.openSync(absolute, DIRECTORY | fs.constants.O_NOFOLLOW);
      // The owner of a parent can swap it for a link at any time.
      if (fs.readlinkSync(pathThrough(fd)) !== absolute) throw new Error("it has moved");
      const id =
        this.#watches.size < this.#watchesMax ? watchOnce(this.#inotify, pathThrough(fd)) : -1;
      if (id < 0) this.#due.add(directory);
      else this.#watches.set(id, (this.#watches.get(id) ?? new Set()).add(directory));
      this.#list(directory, `${pathThrough(fd)}/`, found);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      this.#due.add(directory).add(dirname(directory));
      if (code === "ENOENT" && before !== undefined) return;
      found.entries = [otherEntry(childOf(directory, "*"), code ?? message)];
      found.directories = [];
    } finally {
      if (fd !== undefined) fs.closeSync(fd);
    }
    this.#store(directory, found.entries, found.directories);
    // A directory that was replaced has another inode, and no watch.
    const [known, current] = [new Set(before?.directories), new Set(found.directories)];
    const pathOf = (key: string): string => key.slice(key.indexOf("/"));
    for (const key of known) if (!current.has(key)) this.#remove(pathOf(key));
    for (const key of current) if (!this.#listings.has(pathOf(key))) this.#scan(pathOf(key));
  }

  #list(
    directory: string,
    folder: string,
    { entries, directories }: Omit<Listing, "version">,
  ): void {
    const packaged = this.#packages.files.get(directory);
    const names = fs.readdirSync(folder, "buffer");
    const known = this.#listings.get(directory)?.entries.length ?? 0;
    const added = names.length - known - (packaged?.size ?? 0);
    const isFull = (key: string, max: number): boolean =>
      (this.#counts.get(key) ?? 0) + added > max;
    if (isFull(treeOf(directory), ENTRIES_MAX.tree) || isFull("", ENTRIES_MAX.node)) {
      entries.push(otherEntry(childOf(directory, "*"), "too many files"));
      return;
    }
    const absent = new Set(packaged?.keys());
    for (const bytes of names) {
      const name = bytes.toString();
      const [path, owner] = [childOf(directory, name), packaged?.get(name)];
      absent.delete(name);
      const border = this.#borders.get(path);
      if (border) entries.push(otherEntry(path, border));
      if (typeof border === "string") continue;
      const isText = !name.includes("\ufffd");
      const held = isText ? folder + name : Buffer.concat([Buffer.from(folder), bytes]);
      const stats = fs.lstatSync(held, { throwIfNoEntry: false });
      if (stats === undefined || (owner && stats.isFile() && isUntouched(stats, owner))) continue;
      if (isLeftOut(path, stats.isDirectory())) {
        // The application could not create this log itself.
        const isGiven = directory === "/var/log" && stats.isFile() && stats.uid !== 0;
        const entry = isGiven && !/\d/u.test(name) && this.reader.attributesOf(path, stats);
        if (entry) entries.push({ ...entry, type: "empty" });
      } else if (!isText) entries.push(otherEntry(path, sizeAndTime(stats)));
      else {
        if (stats.isDirectory()) directories.push(`${stats.ino} ${stats.birthtimeMs}${path}`);
        // The agent and systemd create and remove the directories of units.
        if (stats.isDirectory() && directory === LOCAL_UNITS && name.includes(".")) continue;
        const entry =
          owner && isUntouched(stats, owner)
            ? null
            : this.reader.read(path, folder + name, stats, owner);
        if (entry !== null && !entry.content.includes("ssl-cert-snakeoil")) entries.push(entry);
      }
    }
    for (const path of [...absent].map((name) => childOf(directory, name)))
      if (!isLeftOut(path, false) && !this.#borders.has(path))
        entries.push({ ...otherEntry(path, ""), type: "absent", packaged: "changed" });
  }

  #store(directory: string, entries: Entry[], directories: string[]): void {
    const { entries: before = [], version = 0 } = this.#listings.get(directory) ?? {};
    for (const key of ["", treeOf(directory)])
      this.#counts.set(key, (this.#counts.get(key) ?? 0) + entries.length - before.length);
    const isSame = areEqual(entries, before);
    this.#listings.set(directory, {
      entries,
      directories,
      version: isSame ? version : ++this.#version,
    });
  }

  #remove(directory: string): void {
    const listing = this.#listings.get(directory);
    if (listing === undefined || directory === "/") return;
    for (const key of listing.directories) this.#remove(key.slice(key.indexOf("/")));
    this.#store(directory, [], []);
    this.#listings.delete(directory);
    if (listing.version === 0 || this.#removed.set(directory, ++this.#version).size <= REMOVED_MAX)
      return;
    this.#removed.clear();
    this.#id = randomUUID();
  }
}
