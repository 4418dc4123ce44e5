/** The primary's side of a comparison: walks its directories, and judges what differs. */
import {
  type ComparisonResult,
  DIFFERENCES_MAX,
  type FoundDifference,
  NAMED_MAX,
} from "#model/contract/comparison.ts";
import { isSpoken } from "#model/contract/protocol.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { withDirectory } from "../resync/aside-disk.ts";
import { Bandwidth } from "../resync/bandwidth.ts";
import { countTree } from "../resync/counting.ts";
import { type Answer, Outbox } from "../resync/outbox.ts";
import { Progress } from "../resync/progress.ts";
import type { ResyncError } from "../resync/resync.ts";
import { verdictsOf } from "../resync/source-file.ts";
import {
  type Handling,
  type OpenSource,
  type PlacedPath,
  readEntry,
  type SourceEntry,
  SourceRun,
} from "../resync/source-run.ts";
import { count, finishPendingFiles, walk } from "../resync/source-walk.ts";
import { outcomeOf, Stop } from "../resync/stop.ts";
import { joinPath, OPEN_DIRECTORY, showPath, splitPath, Tree } from "../resync/tree.ts";
import { COMPARE, type RangeItem, VERDICT } from "../resync/wire.ts";
import { VERSION_WITH_EVIDENCE } from "../resync/wire-verify.ts";
import { judgeDifference, type Suspect, type Verdict } from "./classify-difference.ts";
import type { ComparisonSourceOptions } from "./comparison.ts";
import { inodeOf, remoteCopy } from "./copy-reader.ts";
import { Findings } from "./findings.ts";
import { listsAllDifferences } from "./flagged-paths.ts";
import { differsStill } from "./recheck.ts";
import { RoundFiles } from "./repair-round.ts";
import { Stage } from "./repair-stage.ts";
import { type Scope, scopeOf } from "./scope.ts";

/** Places that differed and wait for a second look: then it is time for one. */
const SUSPECTS_MAX = 512;
const SUSPECTS_HELD_MAX = 16_384;
/** The first second look holds nobody up. Later ones hold the application for a few places. */
const LOOKS_MAX = 5;
const HELD_PLACES_MAX = 16;
const PATH_CHARACTERS_MAX = 400;
const ROOT = new Uint8Array();

/** Runs a whole comparison on the primary. Blocks; never throws for expected failures. */
export function runComparisonSource(
  options: ComparisonSourceOptions,
): Result<ComparisonResult, ResyncError> {
  const { clock, channel, isCancelled } = options;
  const progress = new Progress(() => clock.nowMs(), options.progress);
  // What is sent is little; what is read is what others feel.
  const outbox = new Outbox({
    channel,
    clock,
    progress,
    isCancelled,
    bandwidth: new Bandwidth(null, clock),
  });
  const trees = options.trees.map((tree, index) => new Tree(index, tree));
  const comparison = new Comparison(options, { trees, outbox, progress });
  try {
    return outcomeOf("sourceFault", () => ok(comparison.run()));
  } finally {
    comparison.close();
    channel.close();
  }
}

type Parts = Pick<SourceRun, "trees" | "outbox" | "progress">;

class Comparison implements Handling {
  readonly #options: ComparisonSourceOptions;
  readonly #parts: Parts;
  readonly #run: SourceRun;
  readonly #reading: Bandwidth;
  #readBytes = 0;
  #suspects: Suspect[] = [];
  /** Directories in which the secondary has more extra names than an answer holds. */
  readonly #crowded: PlacedPath[] = [];
  readonly #findings: Findings;
  /** Suspects beyond a bound, which were neither rechecked nor set aside. */
  #skipped = 0;
  #unsettled = 0;

  constructor(options: ComparisonSourceOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#findings = new Findings(options.stateDirectory, parts.outbox);
    this.#run = new SourceRun({ ...parts, handling: this });
    this.#reading = new Bandwidth(options.bytesPerSecond, options.clock);
  }

  close(): void {
    this.#run.closeAll();
    this.#findings.close();
  }

  run(): ComparisonResult {
    const { clock } = this.#options;
    const { trees, outbox, progress } = this.#parts;
    const sinceMs = clock.nowMs();
    const files = new RoundFiles(this.#options.stateDirectory);
    const round = files.readRequest();
    const findings = this.#findings;
    findings.doesPeerKeep = this.#greet();
    if (round !== null && !findings.doesPeerKeep) {
      throw new Stop({ kind: "incompatible", detail: "upgrade the secondary to 0.4.0 or later" });
    }
    const scope = round && scopeOf(round, findings.paths.readPrevious(trees));
    this.#run.links.beginPass();
    if (scope === null) this.#compareAll();
    else this.#compareScope(scope);
    finishPendingFiles(this.#run);
    this.#settle();
    if (round !== null) {
      withDirectory(files.folder, (fd) =>
        files.writeSteps(new Stage(round, trees, remoteCopy(outbox), fd).steps(findings.all)),
      );
    }
    const result: ComparisonResult = {
      files: progress.filesChecked,
      bytes: progress.bytesChecked,
      durationMs: Math.round(clock.nowMs() - sinceMs),
      first: findings.all.slice(0, NAMED_MAX).map(describeFinding),
      differences: findings.all.length,
      unsettled: this.#unsettled + this.#skipped,
      ...(findings.doesPeerKeep ? { unkept: findings.unkeptCount + this.#skipped } : {}),
      ...(scope === null ? {} : { isRepair: true }),
      ...(scope?.isComplete === false || this.#hasFoundEnough ? { isPartial: true } : {}),
    };
    findings.paths.save(listsAllDifferences(result));
    outbox.settle({ kind: "compared", result: JSON.stringify(result) });
    return result;
  }

  /** Returns whether the secondary knows the messages of wire-verify.ts. */
  #greet(): boolean {
    const { outbox, trees } = this.#parts;
    const hello = { kind: "hello", version: VERSION_WITH_EVIDENCE, trees: trees.length } as const;
    const welcome = outbox.settle(hello);
    if (welcome.kind === "welcome" && welcome.trees === trees.length) {
      if (welcome.version === VERSION_WITH_EVIDENCE) return true;
      if (isSpoken(welcome.version)) return false;
    }
    throw new Stop({ kind: "incompatible", detail: "the peer runs a different version" });
  }

  #compareAll(): void {
    const { trees, progress } = this.#parts;
    progress.enter("counting");
    for (const tree of trees) this.#count(tree);
    progress.enter("comparing");
    for (const tree of trees) walk(this.#run, tree, ROOT, () => this.#betweenDirectories());
  }

  #compareScope({ named, others }: Scope): void {
    this.#parts.progress.enter("comparing");
    for (const place of [...named, ...others]) {
      const tree = this.#parts.trees[place.tree];
      if (tree === undefined || tree.isExcluded(place.path)) continue;
      if (place.path.length > 0) this.#compareEntry(tree, place.path);
      if (named.includes(place))
        walk(this.#run, tree, place.path, () => this.#betweenDirectories());
      finishPendingFiles(this.#run);
    }
  }

  #compareEntry(tree: Tree, path: Uint8Array): void {
    const run = this.#run;
    const { directory, name } = splitPath(path);
    const parent = { tree, path: directory };
    const read = tree.with(directory, OPEN_DIRECTORY, (fd) =>
      readEntry(run, parent, fd, name, true),
    );
    if (read === null) {
      this.#suspect({ ...tree.place(path), kind: "extra", inode: null, range: null });
      return;
    }
    const list = { begins: false, ends: false, compare: COMPARE.content, entries: [read.entry] };
    run.outbox.ask({ kind: "list", ...tree.place(directory), ...list }, (answer) =>
      this.listed(run, parent, [read], answer),
    );
    count(run, [read]);
  }

  get #hasFoundEnough(): boolean {
    return (
      this.#findings.paths.count >= DIFFERENCES_MAX ||
      this.#findings.all.length >= SUSPECTS_HELD_MAX
    );
  }

  #count(tree: Tree): void {
    const { progress } = this.#parts;
    countTree(tree, ROOT, (sizeBytes) => {
      progress.filesTotal += 1;
      progress.bytesTotal += sizeBytes;
      progress.tick();
      if (progress.filesTotal % 1024 === 0 && this.#options.isCancelled()) {
        throw new Stop({ kind: "cancelled" });
      }
      return true;
    });
  }

  /** False: enough was found. */
  #betweenDirectories(): boolean {
    if (this.#suspects.length >= SUSPECTS_MAX || this.#crowded.length > 0) {
      this.#parts.outbox.drain();
      this.#settle();
    }
    return !this.#hasFoundEnough;
  }

  /**
   * Looks again at what differed, at common instants of the stream, until each place is known to
   * differ or to be equal. See judge-difference.ts.
   */
  #settle(): void {
    for (const directory of this.#crowded.splice(0)) this.#suspectExtraNames(directory);
    let left = this.#suspects;
    this.#suspects = [];
    for (let look = 1; look <= LOOKS_MAX && left.length > 0; look += 1) {
      const isHeld = look > 1;
      const atOnce = isHeld ? HELD_PLACES_MAX : SUSPECTS_MAX;
      const again: Suspect[] = [];
      for (let at = 0; at < left.length; at += atOnce) {
        again.push(...this.#lookAgain(left.slice(at, at + atOnce), isHeld));
        if (this.#hasFoundEnough) return;
      }
      left = again;
    }
    this.#unsettled += left.length;
  }

  #suspectExtraNames({ tree, path }: PlacedPath): void {
    for (const name of remoteCopy(this.#parts.outbox).children(tree, path)) {
      const place = tree.place(joinPath(path, name));
      if (inodeOf(tree, place.path) === null)
        this.#suspect({ ...place, kind: "extra", inode: null, range: null });
    }
  }

  /** Those that were written meanwhile. */
  #lookAgain(suspects: readonly Suspect[], isHeld: boolean): readonly Suspect[] {
    const verdicts = this.#recheck(suspects, isHeld);
    for (const [at, suspect] of suspects.entries()) {
      const tree = this.#parts.trees[suspect.tree];
      if (verdicts[at] === "different" && tree !== undefined) this.#findings.add(tree, suspect);
    }
    return suspects.filter((_, at) => verdicts[at] === "lookAgain");
  }

  #recheck(suspects: readonly Suspect[], isHeld: boolean): readonly Verdict[] {
    const { core, clock } = this.#options;
    if (isHeld && !core.pause()) throw ended();
    try {
      if (!core.mark()) throw ended();
      const differs = differsStill(this.#parts, clock, suspects);
      const touched = core.touched();
      return suspects.map((suspect, at) =>
        judgeDifference(suspect, differs[at] === true && this.#isStillThere(suspect), touched),
      );
    } finally {
      if (isHeld) core.resume();
    }
  }

  /** The application's deletion of a file is recorded only for its directory. */
  #isStillThere({ tree: index, path, inode }: Suspect): boolean {
    const tree = this.#parts.trees[index];
    return tree !== undefined && inodeOf(tree, path) === inode;
  }

  listed(
    run: SourceRun,
    { tree, path }: PlacedPath,
    sources: readonly SourceEntry[],
    answer: Answer,
  ): void {
    if (answer.kind !== "listed")
      throw new Stop({ kind: "malformed", detail: "unexpected response type" });
    this.#rest();
    // The directory itself was told as missing with its own name, or has gone meanwhile.
    if (answer.isMissing) return;
    sources.forEach((source, at) => {
      const kind = KIND_OF[answer.verdicts[at] ?? VERDICT.equal];
      const place = { tree: tree.index, path: source.path, inode: source.inodeKey, range: null };
      if (kind !== undefined) this.#suspect({ ...place, kind });
      if (source.content !== "ranged" || kind === "missing") return;
      run.files.push({ tree, source, ranges: null, isEmpty: false });
    });
    if (answer.moreStrangers > 0 && this.#findings.doesPeerKeep) {
      this.#crowded.push({ tree, path });
      return;
    }
    for (const { name } of answer.strangers) {
      const place = { tree: tree.index, path: joinPath(path, name), inode: null, range: null };
      this.#suspect({ ...place, kind: "extra" });
    }
    this.#skipped += answer.moreStrangers;
  }

  compared(
    _run: SourceRun,
    { tree, source }: OpenSource,
    asked: readonly RangeItem[],
    answer: Answer,
  ): void {
    this.#rest();
    // Null: gone there, or moved. Its name is judged with its directory.
    const verdicts = verdictsOf(answer, asked.length) ?? [];
    asked.forEach(({ offsetBytes, lengthBytes }, at) => {
      if ((verdicts[at] ?? VERDICT.equal) === VERDICT.equal) return;
      const range = { startBytes: offsetBytes, endBytes: offsetBytes + lengthBytes };
      const place = { tree: tree.index, path: source.path, inode: source.inodeKey, range };
      this.#suspect({ ...place, kind: "content" });
    });
  }

  /** Within an answer nothing can be asked: so many may come of one file until that is over. */
  #suspect(suspect: Suspect): void {
    if (this.#suspects.length < SUSPECTS_HELD_MAX) this.#suspects.push(suspect);
    else this.#skipped += 1;
  }

  /** Keeps what is read on each node within the limit. */
  #rest(): void {
    const { outbox, progress } = this.#parts;
    const readBytes = progress.bytesChecked - this.#readBytes;
    this.#readBytes = progress.bytesChecked;
    outbox.rest(this.#reading.spend(readBytes));
  }
}

const describeFinding = ({ tree, path, kind, range }: Suspect): FoundDifference => ({
  tree,
  path: showPath(path).slice(0, PATH_CHARACTERS_MAX),
  kind,
  offsetBytes: range?.startBytes ?? null,
  lengthBytes: range === null ? null : range.endBytes - range.startBytes,
});

const KIND_OF: Readonly<Record<number, Suspect["kind"]>> = {
  [VERDICT.empty]: "missing",
  [VERDICT.differs]: "content",
  [VERDICT.attributes]: "attributes",
};

const ended = (): Stop =>
  new Stop({ kind: "refused", detail: "the secondary is no longer in sync" });
