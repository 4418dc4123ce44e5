/** Applies a directory listing on the target, and reports which entries still need content. */

import { ERRNO } from "../../../platform/linux/errno.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { BLOCK_BYTES, hashOf, readAt } from "../../tree/content.ts";
import { clearImmutable, isSameTime, symlinkTarget } from "../../tree/metadata.ts";
import { forEachEntry } from "../../tree/read-directory.ts";
import {
  check,
  joinPath,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_CHANGE,
  OPEN_TO_READ,
  pathKey,
  type Tree,
} from "../../tree/tree.ts";
import { Stop } from "../abort-run.ts";
import type { TypedName, Verdict } from "../wire.ts";
import { COMPARE, type Compare, type SourceMessage, VERDICT } from "../wire.ts";
import type { Entry } from "../wire-entry.ts";
import { discard } from "./discard.ts";
import type { OpenListing, TargetRun } from "./run-state.ts";
import type { TargetFile, TargetName } from "./writer.ts";

type ListMessage = Extract<SourceMessage, { kind: "list" | "names" }>;

/** Verdicts on each entry, or null when there is no such directory. */
export function applyList(run: TargetRun, tree: Tree, message: ListMessage): Uint8Array | null {
  run.closeContent();
  const listing = openListing(run, tree, message);
  if (listing.fd === null) {
    if (message.ends || run.listing === null) run.closeListing();
    return null;
  }
  try {
    const verdicts =
      message.kind === "list"
        ? applyEntries(run, listing, listing.fd, message.compare, message.entries)
        : message.names.map((name) => applyName(listing, name));
    if (message.ends) removeUnlisted(run, listing, listing.fd);
    return Uint8Array.from(verdicts);
  } finally {
    if (run.listing === null) file.close(listing.fd);
    else if (message.ends) run.closeListing();
  }
}

/** The listing that the message begins or continues, or a temporary one for a partial list. */
function openListing(run: TargetRun, tree: Tree, message: ListMessage): OpenListing {
  const { kind, path, begins, ends } = message;
  const open = run.listing;
  if (open !== null) {
    const isSame = open.kind === kind && open.tree === tree && pathKey(open.path) === pathKey(path);
    if (begins || !isSame)
      throw new Stop({ kind: "malformed", detail: "interleaved directory lists" });
    return open;
  }
  if (ends && !begins)
    throw new Stop({ kind: "malformed", detail: "directory list without a start" });
  const fd = openDirectory(run, tree, path);
  const unlisted = new Map<string, number>();
  if (begins && fd !== null) {
    forEachEntry(fd, tree.location(path), ({ name, type }) => {
      unlisted.set(pathKey(name), type);
    });
  }
  const listing = { kind, tree, path: Uint8Array.from(path), fd, unlisted };
  if (begins) run.listing = listing;
  return listing;
}

const stat = new Stat();

function openDirectory(run: TargetRun, tree: Tree, path: Uint8Array): number | null {
  const fd = tree.open(path, OPEN_DIRECTORY);
  if (fd === -ERRNO.ENOENT || fd === -ERRNO.ENOTDIR || fd === -ERRNO.ELOOP) return null;
  check(fd, "open", tree.location(path));
  run.writer.grantAccess({ tree, path, fd });
  return fd;
}

/** Records that the source has `name`, and returns the local entry's type, if any. */
function markListed(listing: OpenListing, name: Uint8Array): number | undefined {
  const key = pathKey(name);
  const type = listing.unlisted.get(key);
  listing.unlisted.delete(key);
  return type;
}

function applyName(listing: OpenListing, { name, type }: TypedName): Verdict {
  const localType = markListed(listing, name);
  return localType === type || localType === 0 ? VERDICT.equal : VERDICT.empty;
}

function removeUnlisted(run: TargetRun, { tree, path, unlisted }: OpenListing, fd: number): void {
  const names = Array.from(unlisted.keys(), (key) => Buffer.from(key, "latin1"));
  const deleted = names.filter((name) => !run.awaitsSetAside(tree, joinPath(path, name)));
  run.writer.expectRemovals({ tree, path, fd }, deleted);
  for (const name of names) discard(run, { tree, path: joinPath(path, name), directoryFd: fd });
}

function applyEntries(
  run: TargetRun,
  listing: OpenListing,
  fd: number,
  compare: Compare,
  entries: readonly Entry[],
): Verdict[] {
  return entries.map((entry) => {
    markListed(listing, entry.name);
    const path = joinPath(listing.path, entry.name);
    // The source has already applied the exclusion patterns.
    if (listing.tree.exclusions.excludesByPath(path)) return VERDICT.equal;
    const applier = new EntryApplier(run, listing.tree, fd, path, entry);
    return run.shortage.attempt(listing.tree, path, () => applier.apply(compare)) ?? VERDICT.equal;
  });
}

const block = new Uint8Array(BLOCK_BYTES);

/** Applies one entry. While `#exists` is true, `stat` describes the local entry. */
class EntryApplier {
  readonly #run: TargetRun;
  readonly #tree: Tree;
  readonly #directoryFd: number;
  readonly #path: Uint8Array;
  readonly #at: TargetName;
  readonly #entry: Entry;
  readonly #name: Uint8Array;
  readonly #type: number;
  #exists = false;

  constructor(run: TargetRun, tree: Tree, directoryFd: number, path: Uint8Array, entry: Entry) {
    this.#run = run;
    this.#tree = tree;
    this.#directoryFd = directoryFd;
    this.#path = path;
    this.#at = { tree, path, directoryFd };
    this.#entry = entry;
    this.#name = withNul(entry.name);
    this.#type = entry.meta.mode & file.S_IFMT;
  }

  apply(compare: Compare): Verdict {
    const statResult = stat.at(this.#directoryFd, this.#name);
    if (statResult !== -ERRNO.ENOENT) this.#check(statResult, "statx");
    this.#exists = statResult === 0;
    if (this.#exists) clearImmutable(this.#directoryFd, this.#name, stat);
    if (this.#exists && stat.type !== this.#type) this.#discard();
    if (this.#type === file.S_IFDIR) return this.#applyDirectory();
    const verdict = this.#applyFile(compare);
    const hasMore = verdict === VERDICT.differs || compare === COMPARE.existence;
    if (!hasMore) this.#run.policy.endEntry(this.#tree.index, this.#path);
    return verdict;
  }

  #applyFile(compare: Compare): Verdict {
    if (this.#entry.linkTo !== null) return this.#applyLink(this.#entry.linkTo);
    if (this.#type === file.S_IFREG) return this.#applyRegular(compare);
    return this.#applySpecial();
  }

  #applyDirectory(): Verdict {
    if (this.#exists) {
      this.#run.policy.beginDirectory(this.#tree.index, this.#path);
      return VERDICT.equal;
    }
    this.#run.writer.createDirectory(this.#at);
    return VERDICT.empty;
  }

  #applyLink(linkTo: Uint8Array): Verdict {
    const inode = this.#exists ? stat.inodeKey : null;
    const linked = this.#tree.with(linkTo, OPEN_ENTRY, (leader) => {
      this.#check(stat.of(leader), "statx");
      if (stat.type !== this.#type) return null;
      if (stat.inodeKey === inode) return true;
      if (this.#exists) this.#discardReplaced();
      this.#run.writer.link(this.#at, leader);
      return true;
    });
    if (linked !== null) return VERDICT.equal;
    // The link's target has moved or was postponed. The next pass links this name, but would not
    // set the old file aside, so do that now.
    if (this.#exists && this.#run.asideFor(this.#tree, this.#path) !== null)
      this.#discardReplaced();
    this.#run.dropped.changedSubtree(this.#tree.index, this.#path);
    return VERDICT.equal;
  }

  #applySpecial(): Verdict {
    if (this.#exists && (this.#isWronglyShared() || !this.#isSameSpecial())) this.#discard();
    if (!this.#exists) this.#run.writer.createSpecial(this.#at, this.#entry);
    this.#setAttributes();
    return VERDICT.equal;
  }

  #applyRegular(compare: Compare): Verdict {
    if (!this.#exists) this.#create();
    else if (this.#isWronglyShared()) this.#breakHardLink();
    if (!this.#exists) {
      if (this.#entry.meta.sizeBytes === 0) this.#setAttributes();
      return VERDICT.empty;
    }
    const hasSameMtime = isSameTime(stat.mtime, this.#entry.meta.mtime);
    this.#run.policy.beginFile(this.#tree.index, this.#path, hasSameMtime);
    if (compare === COMPARE.existence) return VERDICT.equal;
    const { hash, meta } = this.#entry;
    // Truncate before holes are punched, so that they reach the end of the file.
    if (stat.sizeBytes > meta.sizeBytes && hash === null) this.#truncate(meta.sizeBytes);
    if (meta.sizeBytes === 0) {
      this.#setAttributes();
      return VERDICT.equal;
    }
    if (hash === null || stat.sizeBytes !== meta.sizeBytes) return VERDICT.differs;
    return this.#compareContent(hash);
  }

  /** Whether this inode is hard-linked to a path that is a separate file on the source. */
  #isWronglyShared(): boolean {
    const { group, linkCount } = this.#entry;
    if (stat.linkCount > linkCount) return true;
    if (group === 0) return false;
    const key = `${this.#tree.index}/${stat.inodeKey}`;
    const claimedBy = this.#run.claims.get(key);
    // Its other names may be a different file on the source, and a delta would not visit them.
    if (claimedBy === undefined && this.#run.isDelta && stat.linkCount > 1) return true;
    this.#run.claims.set(key, claimedBy ?? group);
    return claimedBy !== undefined && claimedBy !== group;
  }

  /** Gives this name an inode of its own with the same content, or an empty one on a full disk. */
  #breakHardLink(): void {
    const old = file.openat(this.#directoryFd, this.#name, OPEN_TO_READ, 0);
    this.#check(old, "open");
    try {
      this.#discardReplaced();
      this.#exists = this.#run.writer.copy(this.#targetFile(this.#create()), old);
      this.#check(stat.at(this.#directoryFd, this.#name), "statx");
    } finally {
      file.close(old);
      this.#run.closeContent();
    }
  }

  /** Returns the new file's descriptor, which the run owns. */
  #create(): number {
    const created = this.#run.writer.createFile(this.#at);
    if (this.#entry.group !== 0 && stat.of(created) === 0) {
      this.#run.claims.set(`${this.#tree.index}/${stat.inodeKey}`, this.#entry.group);
    }
    this.#run.policy.release(this.#tree.index, this.#path);
    this.#run.adoptContent(this.#tree, this.#path, created);
    return created;
  }

  #truncate(sizeBytes: number): void {
    const fd = file.openat(this.#directoryFd, this.#name, OPEN_TO_CHANGE, 0);
    this.#check(fd, "open");
    try {
      this.#run.saveOldContent(this.#tree, this.#path, fd);
      this.#run.writer.truncate(this.#targetFile(fd), sizeBytes);
    } finally {
      file.close(fd);
    }
  }

  #compareContent(hash: Uint8Array): Verdict {
    const { meta } = this.#entry;
    if (meta.sizeBytes > BLOCK_BYTES) return VERDICT.differs;
    const fd = file.openat(this.#directoryFd, this.#name, OPEN_TO_READ, 0);
    // An unreadable file cannot be compared, so it must be sent.
    if (fd === -ERRNO.EACCES) return VERDICT.differs;
    this.#check(fd, "open");
    try {
      const location = { tree: this.#tree.index, path: this.#path };
      const bytes = block.subarray(0, meta.sizeBytes);
      const length = readAt(fd, bytes, 0, location);
      const isEqual = length === meta.sizeBytes && Buffer.compare(hashOf(bytes), hash) === 0;
      if (!isEqual) return VERDICT.differs;
      if (this.#run.writer.setAttributes(this.#targetFile(fd), stat, meta))
        this.#run.filesChanged += 1;
      return VERDICT.equal;
    } finally {
      file.close(fd);
    }
  }

  #isSameSpecial(): boolean {
    const { target, meta } = this.#entry;
    if (target === null) return meta.rdev === 0 || stat.rdev === meta.rdev;
    const fd = file.openat(this.#directoryFd, this.#name, OPEN_ENTRY, 0);
    this.#check(fd, "open");
    try {
      const localTarget = symlinkTarget(fd, this.#tree.location(this.#path));
      return Buffer.compare(localTarget, target) === 0;
    } finally {
      file.close(fd);
    }
  }

  #setAttributes(): void {
    const fd = file.openat(this.#directoryFd, this.#name, OPEN_ENTRY, 0);
    this.#check(fd, "open");
    try {
      this.#check(stat.of(fd), "statx");
      const changed = this.#run.writer.setAttributes(this.#targetFile(fd), stat, this.#entry.meta);
      if (changed) this.#run.filesChanged += 1;
    } finally {
      file.close(fd);
    }
  }

  #targetFile(fd: number): TargetFile {
    return { tree: this.#tree, path: this.#path, fd };
  }

  /**
   * Removes a file that is being replaced. One that is merely outdated is not saved first: in a
   * tree of rotating hard-link backups, that would multiply the data.
   */
  #discardReplaced(): void {
    this.#discard(this.#run.policy.isOutdated(this.#tree.index, this.#path));
  }

  #discard(isOutdated = false): void {
    discard(this.#run, this.#at, isOutdated);
    this.#exists = false;
  }

  #check(result: number, operation: string): void {
    check(result, operation, { tree: this.#tree.index, path: this.#path });
  }
}
