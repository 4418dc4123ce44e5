/** The primary's side of a comparison: walks its directories, and confirms the differences. */

import {
  type ComparisonResult,
  DIFFERENCES_MAX,
  type FoundDifference,
  NAMED_MAX,
} from "#model/contract/status/comparison.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { outcomeOf, Stop } from "../resync/abort-run.ts";
import type { ResyncError } from "../resync/resync.ts";
import { Bandwidth } from "../resync/source/bandwidth.ts";
import { countTree } from "../resync/source/estimate-work.ts";
import { Outbox, type TargetResponse } from "../resync/source/outbox.ts";
import { Progress } from "../resync/source/progress.ts";
import {
  type OpenSource,
  type ResponseHandlers,
  readEntry,
  type SourceEntry,
  SourceRun,
  type TreePath,
} from "../resync/source/run-state.ts";
import { verdictsOf } from "../resync/source/send-file.ts";
import { count, finishPendingFiles, walk } from "../resync/source/walk.ts";
import { COMPARE, type RangeItem, VERDICT } from "../resync/wire.ts";
import { VERIFY_VERSION } from "../resync/wire-verify.ts";
import { joinPath, OPEN_DIRECTORY, showPath, splitPath, Tree } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import { classifyDifference, type Suspect, type Verdict } from "./classify-difference.ts";
import type { ComparisonSourceOptions } from "./comparison.ts";
import { inodeOf, remoteCopy } from "./copy-reader.ts";
import { Findings } from "./findings.ts";
import { listsAllDifferences } from "./flagged-paths.ts";
import { recheckSuspects } from "./recheck.ts";
import { RoundFiles } from "./repair-round.ts";
import { Stage } from "./repair-stage.ts";
import { type Scope, scopeOf } from "./scope.ts";

const RECHECK_BATCH = 512;
const SUSPECTS_MAX = 16_384;
/** Every recheck but the first pauses the application, for a few suspects at a time. */
const RECHECKS_MAX = 5;
const SUSPECTS_PER_PAUSE = 16;
const PATH_CHARACTERS_MAX = 400;
const ROOT = new Uint8Array();

/** Runs a whole comparison on the primary. Blocks; never throws for expected failures. */
export function runComparisonSource(
  options: ComparisonSourceOptions,
): Result<ComparisonResult, ResyncError> {
  const { clock, channel, isCancelled } = options;
  const progress = new Progress(() => clock.nowMs(), options.progress);
  // Little is sent, so the rate limit applies to reads instead (`#throttle`).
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

type Dependencies = Pick<SourceRun, "trees" | "outbox" | "progress">;

class Comparison implements ResponseHandlers {
  readonly #options: ComparisonSourceOptions;
  readonly #deps: Dependencies;
  readonly #run: SourceRun;
  readonly #readLimit: Bandwidth;
  #readBytes = 0;
  #suspects: Suspect[] = [];
  /** Directories in which the secondary has more extra names than a response holds. */
  readonly #truncatedListings: TreePath[] = [];
  readonly #findings: Findings;
  /** Suspects beyond a bound, which were neither rechecked nor set aside. */
  #skipped = 0;
  #unsettled = 0;

  constructor(options: ComparisonSourceOptions, dependencies: Dependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#findings = new Findings(options.stateDirectory, dependencies.outbox);
    this.#run = new SourceRun({ ...dependencies, handlers: this });
    this.#readLimit = new Bandwidth(options.bytesPerSecond, options.clock);
  }

  close(): void {
    this.#run.closeAll();
    this.#findings.close();
  }

  run(): ComparisonResult {
    const { clock } = this.#options;
    const { trees, outbox, progress } = this.#deps;
    const sinceMs = clock.nowMs();
    const files = new RoundFiles(this.#options.stateDirectory);
    const round = files.readRequest();
    const findings = this.#findings;
    this.#handshake();
    const scope = round && scopeOf(round, findings.paths.readPrevious(trees));
    this.#run.links.beginPass();
    if (scope === null) this.#compareAll();
    else this.#compareScope(scope);
    finishPendingFiles(this.#run);
    this.#resolveSuspects();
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
      unkept: findings.unkeptCount + this.#skipped,
      ...(scope === null ? {} : { isRepair: true }),
      ...(scope?.isComplete === false || this.#hasFoundEnough ? { isPartial: true } : {}),
    };
    findings.paths.save(listsAllDifferences(result));
    outbox.roundTrip({ kind: "compared", result: JSON.stringify(result) });
    return result;
  }

  #handshake(): void {
    const { outbox, trees } = this.#deps;
    const hello = { kind: "hello", version: VERIFY_VERSION, trees: trees.length } as const;
    const welcome = outbox.roundTrip(hello);
    const isWelcome = welcome.kind === "welcome" && welcome.trees === trees.length;
    if (isWelcome && welcome.version === VERIFY_VERSION) return;
    throw new Stop({ kind: "incompatible", detail: "the peer runs a different version" });
  }

  #compareAll(): void {
    const { trees, progress } = this.#deps;
    progress.enter("counting");
    for (const tree of trees) this.#count(tree);
    progress.enter("comparing");
    for (const tree of trees) walk(this.#run, tree, ROOT, () => this.#betweenDirectories());
  }

  #compareScope({ named, others }: Scope): void {
    this.#deps.progress.enter("comparing");
    for (const location of [...named, ...others]) {
      const tree = this.#deps.trees[location.tree];
      if (tree === undefined || tree.isExcluded(location.path)) continue;
      if (location.path.length > 0) this.#compareEntry(tree, location.path);
      if (named.includes(location))
        walk(this.#run, tree, location.path, () => this.#betweenDirectories());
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
      this.#addSuspect({ ...tree.location(path), kind: "extra", inode: null, range: null });
      return;
    }
    const list = { begins: false, ends: false, compare: COMPARE.content, entries: [read.entry] };
    run.outbox.request({ kind: "list", ...tree.location(directory), ...list }, (response) =>
      this.listed(run, parent, [read], response),
    );
    count(run, [read]);
  }

  get #hasFoundEnough(): boolean {
    return (
      this.#findings.paths.count >= DIFFERENCES_MAX || this.#findings.all.length >= SUSPECTS_MAX
    );
  }

  #count(tree: Tree): void {
    const { progress } = this.#deps;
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

  /** Returns false to end the walk. */
  #betweenDirectories(): boolean {
    if (this.#suspects.length >= RECHECK_BATCH || this.#truncatedListings.length > 0) {
      this.#deps.outbox.drain();
      this.#resolveSuspects();
    }
    return !this.#hasFoundEnough;
  }

  /** Rechecks the suspects until each is confirmed or equal (classify-difference.ts). */
  #resolveSuspects(): void {
    for (const directory of this.#truncatedListings.splice(0)) this.#suspectExtraNames(directory);
    let remaining = this.#suspects;
    this.#suspects = [];
    for (let round = 1; round <= RECHECKS_MAX && remaining.length > 0; round += 1) {
      const pauses = round > 1;
      const batchSize = pauses ? SUSPECTS_PER_PAUSE : RECHECK_BATCH;
      const undecided: Suspect[] = [];
      for (let at = 0; at < remaining.length; at += batchSize) {
        undecided.push(...this.#confirm(remaining.slice(at, at + batchSize), pauses));
        if (this.#hasFoundEnough) return;
      }
      remaining = undecided;
    }
    this.#unsettled += remaining.length;
  }

  #suspectExtraNames({ tree, path }: TreePath): void {
    for (const name of remoteCopy(this.#deps.outbox).children(tree, path)) {
      const location = tree.location(joinPath(path, name));
      if (inodeOf(tree, location.path) === null)
        this.#addSuspect({ ...location, kind: "extra", inode: null, range: null });
    }
  }

  /** Records the confirmed differences, and returns the suspects that changed meanwhile. */
  #confirm(suspects: readonly Suspect[], pauses: boolean): readonly Suspect[] {
    const verdicts = this.#recheck(suspects, pauses);
    for (const [at, suspect] of suspects.entries()) {
      const tree = this.#deps.trees[suspect.tree];
      if (verdicts[at] === "different" && tree !== undefined) this.#findings.add(tree, suspect);
    }
    return suspects.filter((_, at) => verdicts[at] === "recheck");
  }

  #recheck(suspects: readonly Suspect[], pauses: boolean): readonly Verdict[] {
    const { dataThread, clock } = this.#options;
    if (pauses && !dataThread.pause()) throw outOfSync();
    try {
      if (!dataThread.mark()) throw outOfSync();
      const differs = recheckSuspects(this.#deps, clock, suspects);
      const touched = dataThread.touched();
      return suspects.map((suspect, at) =>
        classifyDifference(suspect, differs[at] === true && this.#isStillThere(suspect), touched),
      );
    } finally {
      if (pauses) dataThread.resume();
    }
  }

  /** The application's deletion of a file is recorded only for its directory. */
  #isStillThere({ tree: index, path, inode }: Suspect): boolean {
    const tree = this.#deps.trees[index];
    return tree !== undefined && inodeOf(tree, path) === inode;
  }

  listed(
    run: SourceRun,
    { tree, path }: TreePath,
    sources: readonly SourceEntry[],
    response: TargetResponse,
  ): void {
    if (response.kind !== "listed")
      throw new Stop({ kind: "malformed", detail: "unexpected response type" });
    this.#throttle();
    // The parent's listing has reported the missing directory, or it was just removed.
    if (response.isMissing) return;
    sources.forEach((source, at) => {
      const kind = KIND_OF[response.verdicts[at] ?? VERDICT.equal];
      const location = { tree: tree.index, path: source.path, inode: source.inodeKey, range: null };
      if (kind !== undefined) this.#addSuspect({ ...location, kind });
      if (source.content !== "ranged" || kind === "missing") return;
      run.files.push({ tree, source, ranges: null, isEmpty: false });
    });
    if (response.omittedExtraNames > 0) {
      this.#truncatedListings.push({ tree, path });
      return;
    }
    for (const { name } of response.extraNames) {
      const location = { tree: tree.index, path: joinPath(path, name), inode: null, range: null };
      this.#addSuspect({ ...location, kind: "extra" });
    }
  }

  compared(
    _run: SourceRun,
    { tree, source }: OpenSource,
    ranges: readonly RangeItem[],
    response: TargetResponse,
  ): void {
    this.#throttle();
    // A file that is missing on the secondary is reported by its directory's listing.
    const verdicts = verdictsOf(response, ranges.length) ?? [];
    ranges.forEach(({ offsetBytes, lengthBytes }, at) => {
      if ((verdicts[at] ?? VERDICT.equal) === VERDICT.equal) return;
      const range = { startBytes: offsetBytes, endBytes: offsetBytes + lengthBytes };
      const location = { tree: tree.index, path: source.path, inode: source.inodeKey, range };
      this.#addSuspect({ ...location, kind: "content" });
    });
  }

  /** A response handler cannot start a recheck, so one large file may queue many suspects. */
  #addSuspect(suspect: Suspect): void {
    if (this.#suspects.length < SUSPECTS_MAX) this.#suspects.push(suspect);
    else this.#skipped += 1;
  }

  #throttle(): void {
    const { outbox, progress } = this.#deps;
    const readBytes = progress.bytesChecked - this.#readBytes;
    this.#readBytes = progress.bytesChecked;
    outbox.rest(this.#readLimit.spend(readBytes));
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

const outOfSync = (): Stop =>
  new Stop({ kind: "refused", detail: "the secondary is no longer in sync" });
