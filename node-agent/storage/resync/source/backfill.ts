/**
 * Copies the *backlog* (large files that the resync's passes skipped) while the live stream runs.
 * This thread finds the blocks that differ and loads them into the page cache; the data thread reads
 * and sends them in stream order. A *pinned* file is one that both nodes hold open for this.
 *
 * The comparison needs no lock. A byte that the stream changes ends up equal anyway, and any other
 * byte is constant on both nodes, so equal hashes are conclusive whenever each was taken.
 */
import { eachRange } from "#model/replication/byte-ranges.ts";
import type { DirtyEntry } from "#model/replication/dirty-set.ts";
import * as file from "../../../platform/linux/file.ts";
import type { Extent } from "../../tree/content.ts";
import { extentsOf, hasData, hashOf, PAGE_BYTES, readAt } from "../../tree/content.ts";
import { Stop } from "../abort-run.ts";
import type { BackfillCalls, PinnedFile } from "../resync.ts";
import { RANGES_MAX } from "../wire.ts";
import { DIGESTS_MAX, type Digest } from "../wire-backfill.ts";
import { type Backlog, type BacklogFile, dataBytesOf, rangesEntry } from "./backlog.ts";
import type { SourceCheckpoints } from "./checkpoints.ts";
import type { SourceRun } from "./run-state.ts";

/** The pages of one step fit into one request. */
const STEP_BYTES_MAX = DIGESTS_MAX * PAGE_BYTES;
/** Ranges up to this size were recorded precisely, so a comparison would only add a seek. */
const UNCOMPARED_BYTES_MAX = 64 * 1024;
/** Seeking the next hole may scan all of a file's extents, which a short range is not worth. */
const UNSEARCHED_BYTES_MAX = 16 * 1024;
/** A prime, so that the sample does not follow a pattern in the file. */
const SAMPLE_STRIDE = 7;
const SAMPLES_MIN = 4;
const REWRITTEN_SHARE = 0.9;

type Step = {
  readonly number: number;
  readonly source: BacklogFile;
  readonly extents: readonly Extent[];
  readonly isLast: boolean;
};
/** Waits for the target's response. An extent without a digest is sent. */
type AwaitDigests = () => ReadonlyMap<Extent, Digest>;

export class Backfill {
  readonly #run: SourceRun;
  readonly #backlog: Backlog;
  readonly #dataThread: BackfillCalls;
  readonly #checkpoints: SourceCheckpoints;
  /** The files that are not finished, with their numbers. */
  #pinned = new Map<BacklogFile, number>();
  /**
   * Checkpoints list the finished files, or a crash would make their new ctimes look like edits.
   */
  readonly #finished: DirtyEntry[] = [];
  readonly #buffer = Buffer.allocUnsafe(STEP_BYTES_MAX);

  constructor(
    run: SourceRun,
    backlog: Backlog,
    dataThread: BackfillCalls,
    checkpoints: SourceCheckpoints,
  ) {
    this.#run = run;
    this.#backlog = backlog;
    this.#dataThread = dataThread;
    this.#checkpoints = checkpoints;
  }

  /** Makes the target open each file. Both nodes have the same names during the pause. */
  pin(): PinnedFile[] {
    const { outbox } = this.#run;
    const nameless = new Set(this.#backlog.locate());
    const files = this.#backlog.files.filter((item) => !nameless.has(item));
    this.#pinned = new Map(files.map((item, number) => [item, number]));
    for (const [{ tree, path }, number] of this.#pinned) {
      outbox.post({ kind: "pin", tree: tree.index, path, number });
    }
    outbox.roundTrip({ kind: "passEnd" });
    return files.map(({ tree, path, fd, inode }) => ({ tree: tree.index, path, fd, inode }));
  }

  run(): void {
    const { outbox, progress } = this.#run;
    for (const item of this.#backlog.files) if (!this.#pinned.has(item)) this.#backlog.remove(item);
    progress.filesTotal = progress.filesChecked;
    progress.bytesTotal = progress.bytesChecked;
    for (const item of this.#pinned.keys()) progress.bytesTotal += dataBytesOf(item);
    progress.enter("backfilling");
    // A full resync has deleted the target's change log. Without a checkpoint, a retry would take
    // the streamed writes for unexplained differences.
    if (progress.comparison?.kind === "full") this.#checkpoint();
    this.#punchHoles();
    let finishPrevious = (): void => undefined;
    for (const step of this.#steps()) {
      const digests = this.#prepare(step);
      finishPrevious();
      finishPrevious = () => this.#finish(step, digests);
    }
    finishPrevious();
    progress.bytesTotal = progress.bytesChecked;
    this.awaitStream();
    outbox.roundTrip({ kind: "backfilled" });
    this.#dataThread.end();
  }

  /**
   * Punches all holes first, because one file's data may need the space that another's holes free.
   */
  #punchHoles(): void {
    for (const step of this.#steps()) {
      const holes = { ...step, extents: step.extents.filter(({ isHole }) => isHole) };
      this.#send(holes, this.#differing(holes, this.#requestDigests(step.number, holes.extents)()));
      this.#run.progress.tick();
    }
  }

  *#steps(): Generator<Step> {
    for (const [source, number] of this.#pinned) {
      // The kernel's read-ahead would load unchanged blocks between scattered ranges.
      file.fadvise(source.fd, 0, 0, file.FADV_RANDOM);
      yield* this.#stepsOf(source, number);
    }
  }

  *#stepsOf(source: BacklogFile, number: number): Generator<Step> {
    let extents: Extent[] = [];
    let pages = 0;
    for (const extent of dirtyExtents(source)) {
      const added = extent.isHole ? 0 : Math.ceil(extent.lengthBytes / PAGE_BYTES);
      if (pages + added > DIGESTS_MAX || extents.length === RANGES_MAX) {
        yield { number, source, extents, isLast: false };
        // A checkpoint closes deleted files.
        if (!this.#pinned.has(source)) return;
        extents = [];
        pages = 0;
      }
      extents.push(extent);
      pages += added;
    }
    yield { number, source, extents, isLast: true };
  }

  /** Starts the reads of both nodes, one step ahead. */
  #prepare({ number, source, extents }: Step): AwaitDigests {
    for (const { offsetBytes, lengthBytes, isHole } of extents) {
      if (!isHole) file.fadvise(source.fd, offsetBytes, lengthBytes, file.FADV_WILLNEED);
    }
    const compared = extents.filter(
      (item) => item.isHole || item.lengthBytes > UNCOMPARED_BYTES_MAX,
    );
    return this.#requestDigests(number, compared);
  }

  #requestDigests(number: number, extents: readonly Extent[]): AwaitDigests {
    const { outbox } = this.#run;
    const digests = new Map<Extent, Digest>();
    if (extents.length === 0) return () => digests;
    outbox.request({ kind: "digestsAsked", number, extents }, (response) => {
      if (response.kind !== "digests" || response.digests.length !== extents.length) {
        throw new Stop({ kind: "malformed", detail: "wrong number of block hashes" });
      }
      for (const [at, item] of extents.entries())
        digests.set(item, response.digests[at] ?? "unknown");
    });
    return () => {
      outbox.drain(() => digests.size > 0);
      return digests;
    };
  }

  #finish(step: Step, awaitDigests: AwaitDigests): void {
    const { source, extents } = step;
    const { outbox, progress } = this.#run;
    if (!this.#pinned.has(source)) return;
    this.#send(step, this.#extentsToSend(step, awaitDigests()));
    const last = extents.at(-1);
    const endBytes = last === undefined ? 0 : last.offsetBytes + last.lengthBytes;
    const checkedBytes = lengthOf(extents);
    // A large copy would otherwise displace the application's cache, which is above the mount.
    if (checkedBytes === endBytes - source.sentUpToBytes) {
      file.dropCachedPages(source.fd, source.sentUpToBytes, endBytes);
    }
    source.sentUpToBytes = endBytes;
    progress.bytesChecked += lengthOf(extents.filter(({ isHole }) => !isHole));
    progress.tick();
    if (step.isLast) this.#unpin(source);
    if (this.#pinned.size === 0) return;
    if (this.#checkpoints.isDue) this.#checkpoint();
    outbox.yieldToApplication();
  }

  /** Skips the comparison if a sample shows a rewritten region, which it would only read twice. */
  #extentsToSend(step: Step, digests: ReadonlyMap<Extent, Digest>): Extent[] {
    const hashed = step.extents.filter((item) => digests.get(item) instanceof Uint8Array);
    const sample = hashed.filter((_, at) => at % SAMPLE_STRIDE === 0);
    if (sample.length < SAMPLES_MIN) return this.#differing(step, digests);
    const differing = this.#differing({ ...step, extents: sample }, digests);
    const isRewritten = lengthOf(differing) >= REWRITTEN_SHARE * lengthOf(sample);
    const extents = step.extents.filter((item) => !sample.includes(item));
    return [
      ...differing,
      ...this.#differing({ ...step, extents }, isRewritten ? new Map() : digests),
    ];
  }

  /** Compares blocks, then the pages of those that differ. The result is in the page cache. */
  #differing({ number, source, extents }: Step, digests: ReadonlyMap<Extent, Digest>): Extent[] {
    const location = source.tree.location(source.path);
    const differing: Extent[] = [];
    const pages = new Map<Extent, Uint8Array>();
    let unused: Uint8Array = this.#buffer;
    for (const extent of extents) {
      const { offsetBytes, lengthBytes, isHole } = extent;
      const digest = digests.get(extent);
      if (isHole) {
        if (digest !== "hole") differing.push(extent);
      } else if (digest instanceof Uint8Array) {
        const length = readAt(source.fd, unused.subarray(0, lengthBytes), offsetBytes, location);
        if (!matches(unused.subarray(0, length), digest)) {
          addPages(pages, offsetBytes, unused.subarray(0, length));
        }
        unused = unused.subarray(length);
      } else {
        // Load the block into the page cache here, so that the data thread need not wait for the
        // disk.
        readAt(source.fd, unused.subarray(0, 1), offsetBytes + lengthBytes - 1, location);
        differing.push(extent);
      }
    }
    const pageDigests = this.#requestDigests(number, [...pages.keys()])();
    for (const [page, bytes] of pages) {
      if (!matches(bytes, pageDigests.get(page))) appendExtent(differing, page);
    }
    return differing;
  }

  #send({ number, source }: Step, extents: readonly Extent[]): void {
    const { outbox } = this.#run;
    for (let rest = extents; rest.length > 0;) {
      const sent = outbox.poll(() => this.#dataThread.send(number, rest));
      if (sent.errno !== 0) {
        const location = source.tree.location(source.path);
        throw new Stop({ kind: "sourceFault", errno: sent.errno, operation: "read", location });
      }
      outbox.countSent(sent.sentBytes);
      rest = sent.rest;
    }
  }

  #unpin(source: BacklogFile): void {
    const number = this.#pinned.get(source);
    if (number === undefined) return;
    this.#pinned.delete(source);
    this.#dataThread.release(number);
    this.#backlog.remove(source);
    this.#finished.push(rangesEntry(source.tree, source.path, []));
    this.#run.outbox.post({ kind: "unpin", number });
  }

  #checkpoint(): void {
    for (const deleted of this.#backlog.removeDeleted()) this.#unpin(deleted);
    this.#checkpoints.storeBackfill(() => {
      this.awaitStream();
      return [...this.#finished, ...this.#backlog.remaining()];
    });
  }

  /**
   * Waits until the target has applied the stream so far, and this node's change log is flushed.
   */
  awaitStream(): void {
    this.#dataThread.mark();
    this.#run.outbox.poll(() => (this.#dataThread.isMarkReached() ? true : null));
  }
}

function* dirtyExtents({ tree, path, fd, ranges }: BacklogFile): Generator<Extent> {
  const location = tree.location(path);
  for (const { startBytes, endBytes } of eachRange(ranges)) {
    const lengthBytes = endBytes - startBytes;
    if (lengthBytes > UNSEARCHED_BYTES_MAX) yield* extentsOf(fd, startBytes, endBytes, location);
    else yield* probedExtents(fd, startBytes, endBytes);
  }
}

function probedExtents(fd: number, startBytes: number, endBytes: number): Extent[] {
  const extents: Extent[] = [];
  for (let offsetBytes = startBytes; offsetBytes < endBytes; offsetBytes += PAGE_BYTES) {
    const lengthBytes = Math.min(PAGE_BYTES, endBytes - offsetBytes);
    appendExtent(extents, {
      offsetBytes,
      lengthBytes,
      isHole: !hasData(fd, offsetBytes, lengthBytes),
    });
  }
  return extents;
}

const lengthOf = (extents: readonly Extent[]): number =>
  extents.reduce((sum, { lengthBytes }) => sum + lengthBytes, 0);

const matches = (bytes: Uint8Array, digest: Digest | undefined): boolean =>
  digest instanceof Uint8Array && Buffer.compare(hashOf(bytes), digest) === 0;

function addPages(pages: Map<Extent, Uint8Array>, offsetBytes: number, block: Uint8Array): void {
  for (let at = 0; at < block.length; at += PAGE_BYTES) {
    const bytes = block.subarray(at, at + PAGE_BYTES);
    pages.set({ offsetBytes: offsetBytes + at, lengthBytes: bytes.length, isHole: false }, bytes);
  }
}

function appendExtent(extents: Extent[], page: Extent): void {
  const last = extents.at(-1);
  if (last?.isHole === page.isHole && last.offsetBytes + last.lengthBytes === page.offsetBytes) {
    extents[extents.length - 1] = { ...last, lengthBytes: last.lengthBytes + page.lengthBytes };
  } else extents.push(page);
}
