/**
 * The state that the request handlers of one mounted tree share.
 *
 * A mutating handler must keep this order:
 *
 * 1. Bind the operation's files (`parentIdOf`, `bindings.idOf`) before any path changes.
 * 2. Make the call on the real directory. If it fails, return its errno and submit nothing.
 * 3. Submit an operation with the actual result.
 * 4. Reply when the sink reports the required acknowledgement.
 */

import { performance } from "node:perf_hooks";
import { CachedReader } from "../../platform/linux/cached-reader.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { close, S_IFDIR, S_IFREG } from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { Exclusions } from "../exclusions.ts";
import type { Operation, OperationSink } from "../operation.ts";
import { HeldSpace } from "../space/held-space.ts";
import { joinPath } from "../tree/tree.ts";
import { Bindings, type BoundId } from "./bindings.ts";
import { Caller } from "./caller.ts";
import { ChangedTimes } from "./changed-times.ts";
import { DuplicatePages } from "./duplicate-pages.ts";
import { HandleTable } from "./handle-table.ts";
import { InodeTable, type Node, openPath } from "./inode-table.ts";
import { MutationReports } from "./mutation-reports.ts";
import { PathFinder } from "./paths.ts";
import type { BlockingReads, ChangeGuard, FuseServerOptions, Role, ServedTree } from "./ports.ts";
import { putEntryOut, type Validity } from "./protocol/attributes.ts";
import type { Agreement } from "./protocol/negotiation.ts";
import { DATA_BYTES_MAX, FOPEN_DIRECT_IO, FOPEN_KEEP_CACHE } from "./protocol/opcodes.ts";
import { Reply, Request } from "./protocol/request.ts";
import { Replies } from "./replies.ts";
import { ServedImage } from "./served-image.ts";
import { Syncs } from "./syncs.ts";
import { WriteCache } from "./write-cache.ts";

const entryStat = new Stat();

/** The handler will reply through a `Deferred`. */
export const LATER = -1_000_000;
/** The kernel expects no reply, or already has it. */
export const NO_REPLY = -1_000_001;

/** Fills `tree.reply`. Returns the payload's length, -errno, `LATER` or `NO_REPLY`. */
export type Handler = (tree: TreeContext, node: Node) => number;

const DESCRIPTORS_MAX = 8192;
/** All changes on a primary pass through the kernel, so its cache stays valid. */
const PRIMARY_VALIDITY: Validity = { entrySeconds: 3600, attributeSeconds: 3600 };
/** The stream changes a secondary's files without the kernel's knowledge. */
const SECONDARY_VALIDITY: Validity = { entrySeconds: 0, attributeSeconds: 0 };

export class TreeContext {
  readonly request = new Request();
  readonly reply = new Reply(DATA_BYTES_MAX);
  readonly stat = new Stat();
  readonly handles = new HandleTable();
  readonly cache = new WriteCache();
  /** Deleted files that are not open, for which the kernel's FORGET is due. */
  readonly awaitingForget = new Set<Node>();
  readonly space: HeldSpace;
  readonly nodes: InodeTable;
  readonly duplicates: DuplicatePages | null;
  readonly image: ServedImage | null;
  readonly paths: PathFinder;
  readonly bindings: Bindings;
  readonly times: ChangedTimes;
  readonly reports: MutationReports;
  readonly replies: Replies;
  readonly syncs: Syncs;
  readonly caller: Caller;
  readonly blocking: BlockingReads;
  readonly changes: ChangeGuard;
  readonly number: number;
  readonly served: ServedTree;
  readonly memory = new CachedReader(this.reply.payload(0, DATA_BYTES_MAX));
  agreement: Agreement | null = null;
  isWindowFull = false;
  readonly #sink: OperationSink;
  readonly #options: FuseServerOptions;
  readonly exclusions: Exclusions;

  /** Takes ownership of `rootPathFd`, an O_PATH descriptor of the root. */
  constructor(options: FuseServerOptions, rootPathFd: number, rootStat: Stat) {
    const { tree, ids, pageDropping } = options;
    this.#options = options;
    this.exclusions = new Exclusions(tree.exclusions);
    this.#sink = {
      submit: (operation, done) => this.#submit(operation, done),
      hurry: () => options.sink.hurry(),
    };
    this.nodes = new InodeTable(rootPathFd, rootStat, options.descriptorsMax ?? DESCRIPTORS_MAX);
    this.duplicates = pageDropping ? new DuplicatePages(this.nodes, pageDropping) : null;
    this.paths = new PathFinder(this.nodes);
    this.bindings = new Bindings(this.nodes, this.paths, {
      ids,
      sink: this.#sink,
      rootId: tree.id,
      archive: options.archive ?? { log: null },
    });
    this.times = new ChangedTimes(this.nodes, this.bindings, this.#sink);
    this.reports = new MutationReports(tree.number, this.paths);
    this.replies = new Replies(options, this.request, this.reply);
    const { replies, times } = this;
    this.syncs = new Syncs({
      replies,
      times,
      blocking: options.blocking,
      sink: this.#sink,
      logFlush: (node, done) =>
        options.changes.flushing(
          node === null ? "all" : { tree: this.number, inode: node.key },
          done,
        ),
    });
    this.caller = new Caller();
    this.blocking = options.blocking;
    this.space = options.space ?? new HeldSpace(options.blocking);
    this.changes = options.changes;
    this.served = tree;
    this.number = tree.number;
    this.image = options.image ? new ServedImage(this, options.image) : null;
  }

  get role(): Role {
    return this.replies.role;
  }
  get validity(): Validity {
    return this.role === "primary" ? PRIMARY_VALIDITY : SECONDARY_VALIDITY;
  }
  get dataBytesMax(): number {
    return this.agreement?.dataBytesMax ?? DATA_BYTES_MAX;
  }

  /** Writes an entry for `node` from `stat` into the reply, and returns its length. */
  putEntry(node: Node, at = 0): number {
    if (this.role === "primary") node.enteredAtMs = performance.now();
    const generation = this.cache.generationOf(node, this.stat, this.role);
    return putEntryOut(this.reply, at, node.id, this.stat, this.validity, generation);
  }

  openFlags(node: Node): number {
    if (this.role === "secondary") return FOPEN_DIRECT_IO;
    if (node.hasTrustedPages) return FOPEN_KEEP_CACHE;
    // The first open after a promotion drops possibly stale pages.
    node.hasTrustedPages = true;
    return 0;
  }

  /** Whether an entry is not replicated. Set `isDirectory` if it will become a directory. */
  isLocalEntry(parent: Node, name: Uint8Array, isDirectory = false): boolean {
    if (parent.isLocal) return true;
    // Check the name first, because building the path is expensive.
    if (!this.exclusions.mayExclude(name)) return false;
    const directory = this.paths.of(parent);
    if (!(directory instanceof Uint8Array)) return false;
    return this.exclusions.excludes(
      joinPath(directory, name),
      () =>
        isDirectory ||
        (entryStat.at(this.nodes.descriptor(parent), name) === 0 && entryStat.type === S_IFDIR),
    );
  }

  /** The file id of `parent`, or 0 if its entry `name` is not replicated. */
  parentIdOf(parent: Node, name: Uint8Array, isDirectory = false): BoundId {
    return this.isLocalEntry(parent, name, isDirectory) ? 0 : this.bindings.idOf(parent);
  }

  /** Looks up `name`, counts the lookup and fills `stat`. Returns the node or -errno. */
  adopt(parent: Node, directory: number, name: Uint8Array): Node | number {
    const fd = openPath(directory, name);
    if (fd < 0) return fd;
    const statResult = this.stat.of(fd);
    if (statResult < 0) {
      close(fd);
      return statResult;
    }
    return this.nodes.remember(fd, this.stat, parent, this.isLocalEntry(parent, name));
  }

  /** Free space that the application cannot use. */
  readonly reservedBytes = (device: number): number =>
    this.role === "primary" ? (this.#options.headroom?.dueBytes(device) ?? 0) : 0;

  /** Call when a file is opened, released or unlinked. */
  noteUse(node: Node): void {
    if (node.type !== S_IFREG || !(node.isUnlinked || node.isAnonymous)) return;
    if (node.openCount === 0) this.awaitingForget.add(node);
    else this.awaitingForget.delete(node);
  }

  /** Frees a deleted file that the kernel has forgotten, on both nodes. Takes over `fd`. */
  closeRemoved(node: Node, fd: number): void {
    const id = this.#options.backfillIdOf?.(node.key);
    if (id !== undefined && this.stat.of(fd) === 0 && this.stat.linkCount === 0)
      this.submit({ kind: "forget", id });
    this.space.close(fd, node.busyHandles > 0);
  }

  /** Submits an operation that no reply waits for. */
  submit(operation: Operation): void {
    this.#sink.submit(operation);
  }

  /**
   * Submits an operation, and replies with `length` bytes after the required acknowledgement. With
   * `repliesEarly`, a reply that need not wait is sent within this call, so the program wakes up
   * while the operation is encoded. The handler must then return this call's result unchanged.
   */
  replicate(operation: Operation, length: number, repliesEarly = false): number {
    let isDone = false;
    let finish = () => {
      isDone = true;
      if (repliesEarly) this.replies.send(length);
    };
    this.#sink.submit(operation, () => finish());
    if (isDone) return repliesEarly ? NO_REPLY : length;
    const deferred = this.replies.defer(length);
    finish = () => this.replies.complete(deferred, 0);
    return LATER;
  }

  /** Reports a `FuseFault`, and returns -EIO for the application. */
  fault(operation: string, error: number | string): number {
    this.replies.isFaulted = true;
    this.#options.onFault({ operation, detail: String(error) });
    return -ERRNO.EIO;
  }

  #submit(operation: Operation, done?: () => void): boolean {
    const isOpen = this.#options.sink.submit(operation, done);
    this.#options.archive?.log?.record(operation);
    if (!isOpen) this.isWindowFull = true;
    return isOpen;
  }
}
