/** Prepares a restore in place while the application runs: finds what differs, and stages it. */

import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { pathNotes } from "#model/backup/match-paths.ts";
import { decideSpace, type SpaceMode, shortfallOf } from "#model/backup/restore-space.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { bootId } from "../../platform/proc/host-state.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { requireSameKinds } from "./check-restored.ts";
import type { Bases, TreeSource } from "./delta-source.ts";
import type { DeltaResult } from "./delta-tasks.ts";
import { knownPath, type Origin, type WorkingDirectory } from "./origin.ts";
import {
  exists,
  makeRestoreFolder,
  openDirectories,
  openRestoreFolder,
  progressText,
  removeTree,
} from "./restore-disk.ts";
import { obstacleOf } from "./restore-error.ts";
import { areOnlyRemains, leftBroken } from "./restore-journal.ts";
import {
  basesOfFolders,
  copySources,
  coveredPaths,
  deltaDirectories,
  hostsOf,
  openWorking,
  type RestoreTarget,
  requireRoomForCopy,
  type Sources,
  STAGED,
  spaceNeeds,
  withDirectSources,
  workingFolder,
} from "./working-folders.ts";

/** The working folder of a dry run. */
const CHECK_FOLDER = "check";

export type StageOptions = {
  readonly jobId: string;
  /** Compares and decides, but keeps nothing. */
  readonly isCheck?: boolean | undefined;
  /** The mode to use if the differences do not fit beside the present files. */
  readonly fallback?: Exclude<SpaceMode, "stage"> | undefined;
};

/** Valid only in its boot, because a power cut can keep a file's new content with its old ctime. */
export type Staged = {
  readonly jobId: string;
  readonly bootId: string;
  readonly text: string;
  readonly setId: string;
  /** The origin was copied, with its further changes. */
  readonly isCopied: boolean;
  /** The origin is read directly, and is kept for as long as the set. */
  readonly isHeld: boolean;
  readonly mode: SpaceMode;
  readonly sources: readonly (readonly [path: string, source: TreeSource])[];
  /** The paths that the restore decides. */
  readonly covered: readonly string[];
  readonly watchId?: string | undefined;
};

const MODE_TEXTS: Readonly<Record<SpaceMode, string>> = {
  stage: "",
  archive:
    ". The disk is too small for both versions, so the present files stay only in the archive",
  discard: ". The disk is too small for both versions, so the present files are given up",
};

/** Frees the space of a restore that does not go on. */
export async function discardStaged(
  { engine }: Pick<RestoreTarget, "engine">,
  paths: readonly string[],
  {
    watchId,
    name,
  }: { readonly watchId?: string | undefined; readonly name?: string | undefined } = {},
): Promise<void> {
  if (watchId !== undefined) await engine?.closeSnapshot(watchId);
  await using handles = new AsyncDisposableStack();
  for (const one of await openDirectories(paths, handles))
    await removeTree(workingFolder(one, name));
}

/** What an earlier agent has staged for this job. */
export async function readStaged(
  target: RestoreTarget,
  jobId: string,
): Promise<Staged | undefined> {
  for (const { path } of target.trees) {
    try {
      await using handles = new AsyncDisposableStack();
      const [one] = await openDirectories([path], handles);
      if (one === undefined || !(await exists(workingFolder(one)))) continue;
      const record = readRecord(join(await openRestoreFolder(workingFolder(one), handles), STAGED));
      // Only this release writes the file, in a folder that no other account can change.
      const staged = record.kind === "read" ? (record.value as Staged) : undefined;
      if (staged?.jobId === jobId && staged.bootId === bootId()) return staged;
    } catch {
      // The comparison is repeated, and reports a lasting error.
    }
  }
  return undefined;
}

/** Unless it is a check, no earlier restore may be unfinished. */
export async function stageRestore(
  target: RestoreTarget,
  origin: Origin,
  options: StageOptions,
): Promise<Staged> {
  await requireSameKinds(
    target.folder,
    target.trees.map(({ path }) => path),
    origin.paths,
  );
  const paths = coveredPaths(target, origin);
  if (paths.length === 0) {
    throw new Error(
      `the source has only ${origin.paths.map(({ path }) => path).join(", ")}, which the module no longer replicates: roll the module back first, or restore with --to and then with --from-directory`,
    );
  }
  const name = options.isCheck ? CHECK_FOLDER : undefined;
  await discardStaged(target, paths, { name });
  const attempt = (method: Method, isCopyPlanned = false): Promise<Staged> =>
    new Staging(target, origin, { ...options, isCopyPlanned }, paths, name).run(method);
  const copy = async (): Promise<Staged> => {
    if (!options.isCheck) return await attempt("copy");
    // A check copies nothing, but it may still be able to compare.
    return await attempt("count", true).catch((error: unknown) =>
      obstacleOf(error) === "needsCopy" ? attempt("measure") : Promise.reject(error),
    );
  };
  if (await shouldCopy(target, origin, paths)) return await copy();
  try {
    if (!options.isCheck) await origin.direct?.hold?.();
  } catch (error) {
    // A copy makes the set independent, so a read-only or full repository can still be restored.
    if (!(await shouldCopy(target, { ...origin, prefersCopy: true }, paths))) throw error;
    return await copy();
  }
  try {
    return await attempt(options.isCheck ? "count" : "direct");
  } catch (error) {
    const obstacle = obstacleOf(error);
    if (obstacle === "needsCopy" && origin.copy !== undefined)
      return await attempt(options.isCheck ? "measure" : "copy");
    const isFull = obstacle === "noSpace" || String(error).includes("ENOSPC");
    if (options.isCheck || !isFull) throw error;
    const counted = await attempt("count");
    if (counted.mode !== "stage") return counted;
    // Other files had taken the space for a while.
    return await attempt("direct");
  }
}

async function shouldCopy(
  target: RestoreTarget,
  origin: Origin,
  paths: readonly string[],
): Promise<boolean> {
  const { direct, copy, prefersCopy } = origin;
  if (direct === undefined || copy === undefined) return copy !== undefined;
  await using handles = new AsyncDisposableStack();
  const directories = await openDirectories(paths, handles);
  const names = await Promise.all(directories.map(({ root }) => readdir(root)));
  const areEmpty = names.flat().every((name) => name === ASIDE_FOLDER || name === "lost+found");
  if (prefersCopy !== true && !areEmpty) return false;
  return await requireRoomForCopy(hostsOf(target.folder, origin, directories)).then(
    () => true,
    () => false,
  );
}

/** `direct` stages the differences, and `count` only sums them up. `measure` checks the room for a `copy`. */
type Method = "direct" | "count" | "copy" | "measure";
type Found = { readonly differingBytes?: number | undefined; readonly warning?: string };

/** One attempt, in new working folders. */
class Staging {
  readonly #target: RestoreTarget;
  readonly #origin: Origin;
  readonly #options: StageOptions & { readonly isCopyPlanned: boolean };
  readonly #paths: readonly string[];
  readonly #name: string | undefined;
  #sources: Sources = new Map();
  #covered: readonly string[] = [];
  #mode: SpaceMode = "stage";
  #watchId: string | undefined;

  constructor(
    target: RestoreTarget,
    origin: Origin,
    options: StageOptions & { readonly isCopyPlanned: boolean },
    paths: readonly string[],
    name: string | undefined,
  ) {
    this.#target = target;
    this.#origin = origin;
    this.#options = options;
    this.#paths = paths;
    this.#name = name;
  }

  async run(method: Method): Promise<Staged> {
    const { jobId, isCheck } = this.#options;
    const setId = randomBytes(8).toString("hex");
    let isKept = false;
    try {
      await using handles = new AsyncDisposableStack();
      for (const one of await openDirectories(this.#paths, handles))
        await makeRestoreFolder(workingFolder(one, this.#name), handles);
      const working = await openWorking(this.#paths, setId, handles, this.#name);
      const found = await this.#compare(method, working);
      const isCopied = method === "copy";
      const staged: Staged = {
        jobId,
        bootId: bootId(),
        setId,
        isCopied,
        mode: this.#mode,
        watchId: this.#watchId,
        text: this.#text(found),
        isHeld: !isCopied && this.#origin.direct?.hold !== undefined,
        sources: [...this.#sources],
        covered: this.#covered,
      };
      isKept = !isCheck && (method !== "count" || this.#mode !== "stage");
      // Without the record, a restarted agent compares again.
      if (isKept)
        await writeRecordAsync(join(working[0]?.folder ?? "", STAGED), staged).catch(
          () => undefined,
        );
      return staged;
    } finally {
      if (!isKept)
        await discardStaged(this.#target, this.#paths, {
          watchId: this.#watchId,
          name: this.#name,
        });
    }
  }

  async #compare(method: Method, working: readonly WorkingDirectory[]): Promise<Found> {
    const [target, origin] = [this.#target, this.#origin];
    if (method === "measure") {
      await requireRoomForCopy(hostsOf(target.folder, origin, working));
      return {};
    }
    if (method === "copy") {
      const { sources, warning, check } = await copySources(target, origin, working);
      const plan = await this.#plan(working, sources, basesOfFolders(working), false);
      // A file that is deleted after this is in the plan, and so fails the swap.
      await check();
      return { ...plan, warning };
    }
    const isCounting = method === "count";
    const plan = await withDirectSources(target, origin, working, isCounting, (sources, bases) =>
      this.#plan(working, sources, bases, isCounting),
    );
    if (this.#options.isCopyPlanned) return plan;
    if (isCounting) this.#mode = await this.#decide(working, plan);
    const { hold, condition } = origin.direct ?? {};
    if (hold !== undefined || condition === undefined || this.#mode !== "stage") return plan;
    return {
      ...plan,
      warning: `. Warning: the restore keeps no copy of it, and can be undone only while ${condition}`,
    };
  }

  async #plan(
    working: readonly WorkingDirectory[],
    sources: Sources,
    bases: Bases,
    isCounting: boolean,
  ): Promise<DeltaResult> {
    const { engine, run, onProgress } = this.#target;
    this.#sources = sources;
    // Without a watch, the files that change from now on are compared again after the stop.
    const watch = isCounting ? undefined : await engine?.openSnapshot({ isWatch: true });
    if (watch?.ok) this.#watchId = watch.value.id;
    const totalBytes = this.#origin.paths.reduce((sum, { bytes }) => sum + bytes, 0);
    const report = (bytes: number): void =>
      onProgress(progressText("Comparing", bytes, totalBytes));
    report(0);
    const directories = deltaDirectories(
      this.#target,
      working,
      sources,
      isCounting ? "count" : undefined,
    );
    const plan = await run({ kind: "plan", directories, bases }, report);
    this.#covered = plan.covered ?? [];
    const left = this.#leftBroken();
    if (left === "" || this.#options.fallback === "discard") return plan;
    throw new Error(
      `an interrupted restore has left ${left} incomplete, and this source lacks it: repeat or undo that restore, or add --discard to serve it as it is`,
    );
  }

  #leftBroken(): string {
    const paths = this.#sources.size === 0 ? [] : leftBroken(this.#target, this.#covered);
    return paths.map((path) => knownPath(this.#target.folder, path).path).join(", ");
  }

  async #decide(working: readonly WorkingDirectory[], plan: DeltaResult): Promise<SpaceMode> {
    const { folder, run } = this.#target;
    const staged = await spaceNeeds(folder, working, plan.spaceBytes);
    if (shortfallOf(staged, "stagedBytes") === undefined) return "stage";
    const directories = deltaDirectories(this.#target, working, this.#sources, "count");
    const survey = await run({ kind: "survey", directories, bases: {} }, () => undefined);
    const needs = await spaceNeeds(folder, working, plan.spaceBytes, survey.spaceBytes);
    const mode = decideSpace(
      needs,
      areOnlyRemains(this.#target, this.#covered) ? "discard" : this.#options.fallback,
    );
    if (mode.ok) return mode.value;
    const needed = [...new Set(this.#origin.setIds)].map((id) => id.slice(0, 8)).join(" and ");
    throw new Error(mode.error + (needed && `. Keep set ${needed}, which this restore reads`));
  }

  #text({ differingBytes, warning = "" }: Found): string {
    const { folder, trees } = this.#target;
    const left = this.#leftBroken();
    const known = (path: string): string => knownPath(folder, path).path;
    const notes = pathNotes(
      this.#origin.paths.map(({ path }) => path),
      trees.map(({ path }) => known(path)),
    );
    return [
      `${this.#origin.name} ${this.#options.isCheck ? "can" : "is ready to"} replace ${this.#paths.map(known).join(", ")}`,
      differingBytes === undefined ? "" : `; ${bytesText(differingBytes)} differ`,
      MODE_TEXTS[this.#mode],
      ...notes.map((note) => `. ${note.slice(0, -1)}`),
      left && `. Warning: an interrupted restore has left ${left} incomplete`,
      warning,
    ].join("");
  }
}
