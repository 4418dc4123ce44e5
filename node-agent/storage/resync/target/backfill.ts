/**
 * The target's side of checkpoints and of a *backfill*, in which large files' blocks arrive in the
 * live stream. A *pinned* file is held open for it, and messages refer to the file by number.
 */

import type { DirtyEntry } from "#model/replication/dirty-set.ts";
import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { exposeUnwritten } from "../../image/unwritten-pages.ts";
import type { Extent } from "../../tree/content.ts";
import { BLOCK_BYTES, hasData, hashOf, nextHole, PAGE_BYTES, readAt } from "../../tree/content.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { check, OPEN_TO_READ, type Tree } from "../../tree/tree.ts";
import type { Checkpoint, ResyncTargetOptions } from "../resync.ts";
import { type TargetMessage, VERDICT } from "../wire.ts";
import type { BackfillMessage, Digest } from "../wire-backfill.ts";
import type { TargetRun } from "./run-state.ts";
import { malformed } from "./serve-source.ts";

type Pinned = { readonly fd: number; readonly location: FileLocation };

const responseOf = (...verdicts: number[]): TargetMessage => ({
  kind: "answer",
  isMissing: false,
  verdicts: Uint8Array.from(verdicts),
});

const stat = new Stat();
const block = new Uint8Array(BLOCK_BYTES);

export class TargetBackfill {
  readonly #run: TargetRun;
  /** Files left to the backfill, by tree and inode. Their content need not be set aside. */
  readonly #deferred = new Set<string>();
  /** Null: the file could not be opened, so all of its blocks are sent. */
  readonly #pinned = new Map<number, Pinned | null>();
  readonly #options: ResyncTargetOptions;
  readonly remaining: DirtyEntry[] = [];

  constructor(run: TargetRun, options: ResyncTargetOptions) {
    this.#run = run;
    this.#options = options;
  }

  handle(message: BackfillMessage, treeOf: (index: number) => Tree): TargetMessage | null {
    switch (message.kind) {
      case "defer":
        return responseOf(
          this.#defer(treeOf(message.tree), message.path) ? VERDICT.equal : VERDICT.differs,
        );
      case "pin":
        this.#pin(treeOf(message.tree), message.path, message.number);
        return null;
      case "unpin":
        this.#unpin(message.number);
        return null;
      case "digestsAsked":
        return { kind: "digests", digests: this.#digestsOf(message.number, message.extents) };
      case "cursorAsked":
        return { kind: "cursor", cursor: this.#cursor() };
      case "checkpoint":
        this.#storeCheckpoint(message);
        return responseOf();
      case "backfilled":
        this.#options.setBackfilling?.(false);
        return responseOf();
      default:
        throw malformed("unexpected response from the primary");
    }
  }

  #cursor(): FileLocation | null {
    const { checkpoint, unfinished } = this.#options.journal.found;
    return unfinished.everything ? null : (checkpoint?.cursor ?? null);
  }

  /**
   * Whether the file's content may be left to the backfill. False if a whole copy of the file must
   * be saved before it is overwritten, which the live stream cannot do.
   */
  #defer(tree: Tree, path: Uint8Array): boolean {
    const run = this.#run;
    const fd = run.contentFd(tree, path);
    if (fd === null) return false;
    check(stat.of(fd), "statx", tree.location(path));
    if (tree.isImage(path)) exposeUnwritten(fd);
    const key = `${tree.index}/${stat.inodeKey}`;
    // An interrupted pass leaves its deferred files at full size, without data.
    const isUnfilled =
      this.#options.journal.found.checkpoint !== null && !hasData(fd, 0, stat.sizeBytes);
    const hasOwnContent = stat.sizeBytes > 0 && !isUnfilled && !this.#deferred.has(key);
    const mustSave = hasOwnContent && run.policy.mustSaveContent(tree.index, path);
    if (mustSave) {
      const blocks = run.blocksToSaveOf(tree, path, fd);
      if (blocks === null || this.#options.keepBlocks?.(blocks) !== true) return false;
    }
    run.writer.leaveToBackfill({ tree, path, fd });
    if (!mustSave) run.policy.release(tree.index, path);
    if (this.#deferred.size === 0) this.#options.setBackfilling?.(true);
    this.#deferred.add(key);
    return true;
  }

  #pin(tree: Tree, path: Uint8Array, number: number): void {
    this.#unpin(number);
    const fd = tree.open(path, OPEN_TO_READ);
    if (fd >= 0 && tree.isImage(path)) file.fadvise(fd, 0, 0, file.FADV_RANDOM);
    this.#pinned.set(number, fd < 0 ? null : { fd, location: tree.location(path) });
  }

  #unpin(number: number): void {
    const pinned = this.#pinned.get(number);
    if (pinned) file.close(pinned.fd);
    this.#pinned.delete(number);
  }

  closeAll(): void {
    for (const number of this.#pinned.keys()) this.#unpin(number);
  }

  #storeCheckpoint({ point, cursor }: Omit<Checkpoint, "remaining">): void {
    const dropped = this.#run.dropped.snapshot();
    const remaining = [...this.remaining.splice(0), ...dropped.entries];
    // Store no incomplete list: a file postponed for lack of space is listed under only one of its
    // hard links.
    if (dropped.everything || this.#run.shortage.isShort) return;
    this.#run.flush();
    this.#options.record.storeCheckpoint({ point, cursor, remaining });
    // A large copy should not displace the caches of other programs.
    const [current] = this.#pinned.values();
    if (current) file.fadvise(current.fd, 0, 0, file.FADV_DONTNEED);
  }

  /** `extents` are in ascending order. */
  #digestsOf(number: number, extents: readonly Extent[]): Digest[] {
    const pinned = this.#pinned.get(number);
    if (pinned === undefined) throw malformed("unknown file number");
    if (pinned === null) return extents.map(() => "unknown");
    const { fd, location } = pinned;
    for (const { offsetBytes, lengthBytes, isHole } of extents) {
      // Single pages are asked for only after their block was read.
      if (isHole || lengthBytes <= PAGE_BYTES) continue;
      file.fadvise(fd, offsetBytes, lengthBytes, file.FADV_WILLNEED);
    }
    let holeAtBytes = 0;
    return extents.map(({ offsetBytes, lengthBytes, isHole }) => {
      if (isHole) return hasData(fd, offsetBytes, lengthBytes) ? "unknown" : "hole";
      if (holeAtBytes <= offsetBytes) holeAtBytes = nextHole(fd, offsetBytes);
      // A block with a hole has not been copied yet, so the source need not hash its own.
      if (holeAtBytes < offsetBytes + lengthBytes) return "unknown";
      const length = readAt(fd, block.subarray(0, lengthBytes), offsetBytes, location);
      return hashOf(block.subarray(0, length));
    });
  }
}
