/**
 * Sets aside this node's version of an entry as soon as a verification finds that it differs. The
 * copy is outside the replicated directory, so no later write, rename or resync can destroy it.
 */
import { createHash, randomBytes } from "node:crypto";
import { appendFileSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import { keyOf } from "#model/replication/dirty-set.ts";
import { S_IFDIR, S_IFREG } from "../../platform/linux/file.ts";
import { Aside } from "../aside/aside.ts";
import type { Entry } from "../resync/wire-entry.ts";
import { extentsOf } from "../tree/content.ts";
import { OPEN_TO_READ, type Tree } from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";
import { inodeOf, localCopy, typeOf } from "./copy-reader.ts";

/** A file in each set with a hash of each stored version, so that later verifications skip them. */
const FINGERPRINTS = "FINGERPRINTS";

export class Evidence {
  readonly #folder: string;
  readonly #aside: Aside;
  readonly #setsFolder: string;
  #fingerprints: Set<string> | null = null;
  /** For each entry: true if it was copied in full, false if only its differing parts are kept. */
  readonly #hasFullCopy = new Map<string, boolean>();

  constructor(stateDirectory: string) {
    this.#setsFolder = join(stateDirectory, "aside");
    this.#folder = join(this.#setsFolder, randomBytes(16).toString("hex"));
    this.#aside = new Aside(this.#folder);
  }

  /** False if the version could not be kept. See `KeepRequest` for `range`. */
  keep(tree: Tree, path: Uint8Array, range: ByteRange | null): boolean {
    try {
      const inode = inodeOf(tree, path);
      const entry = localCopy.entry(tree, path);
      if (entry === null) return range === null;
      this.#fingerprints ??= readFingerprints(this.#setsFolder);
      const fingerprint = fingerprintOf(tree, path, entry, range);
      if (this.#fingerprints.has(fingerprint)) return true;
      if (!this.#copy(tree, path, entry, range)) return false;
      // A file that is deleted meanwhile may lose its content before it is copied.
      if (inodeOf(tree, path) !== inode) return false;
      appendFileSync(join(this.#folder, FINGERPRINTS), `${fingerprint}\n`, { mode: 0o600 });
      return true;
    } catch (error) {
      // A full or failing disk must not hide the difference.
      if (error instanceof Error && "errno" in error) return false;
      throw error;
    }
  }

  close(): void {
    this.#aside.closeAll();
  }

  #copy(tree: Tree, path: Uint8Array, entry: Entry, range: ByteRange | null): boolean {
    const key = keyOf(tree.index, path);
    if (!this.#hasFullCopy.has(key)) {
      const isCommonDirectory = typeOf(entry) === S_IFDIR && range !== null;
      const isFullCopy = !isCommonDirectory && this.#aside.copyIfRoom(tree, path);
      if (!isFullCopy && range === null) return false;
      if (!isFullCopy) this.#aside.keepExcerpt(tree, path, ".attributes", 0, attributesOf(entry));
      this.#hasFullCopy.set(key, isFullCopy);
    }
    if (this.#hasFullCopy.get(key) === true) return true;
    if (range === null) return false;
    forEachBlock(tree, path, entry, range, (offsetBytes, bytes) =>
      this.#aside.keepExcerpt(tree, path, ".blocks", offsetBytes, bytes),
    );
    return true;
  }
}

function readFingerprints(setsFolder: string): Set<string> {
  const files = globSync(`*/${FINGERPRINTS}`, { cwd: setsFolder });
  return new Set(files.flatMap((name) => readFileSync(join(setsFolder, name), "utf8").split("\n")));
}

/** Leaves out the size and mtime, which the application changes without affecting the difference. */
function fingerprintOf(
  tree: Tree,
  path: Uint8Array,
  entry: Entry,
  range: ByteRange | null,
): string {
  const meta = { ...entry.meta, sizeBytes: 0, mtime: { seconds: 0, nanoseconds: 0 } };
  const hash = createHash("sha256").update(`${keyOf(tree.index, path)}\0${range?.startBytes}`);
  hash.update(attributesOf({ ...entry, meta }));
  if (range !== null)
    forEachBlock(tree, path, entry, range, (at, bytes) => hash.update(`${at}`).update(bytes));
  else
    forEachBelow(tree, path, (below, { ctime }) =>
      hash.update(below).update(JSON.stringify(ctime)),
    );
  return hash.digest("hex");
}

function forEachBlock(
  tree: Tree,
  path: Uint8Array,
  entry: Entry,
  { startBytes, endBytes }: ByteRange,
  use: (offsetBytes: number, bytes: Uint8Array) => void,
): void {
  if (typeOf(entry) !== S_IFREG) return;
  tree.with(path, OPEN_TO_READ, (fd) => {
    for (const { offsetBytes, lengthBytes, isHole } of extentsOf(
      fd,
      startBytes,
      endBytes,
      tree.location(path),
    )) {
      if (!isHole)
        use(offsetBytes, localCopy.bytes(tree, path, offsetBytes).subarray(0, lengthBytes));
    }
  });
}

function attributesOf({ meta, target }: Entry): Buffer {
  const xattrs = meta.xattrs.map(
    ({ name, value }) => `${Buffer.from(name)}=0x${Buffer.from(value).toString("hex")}`,
  );
  const attributes = {
    ...meta,
    mode: meta.mode.toString(8),
    xattrs,
    target: target && `${Buffer.from(target)}`,
  };
  return Buffer.from(`${JSON.stringify(attributes)}\n`);
}
