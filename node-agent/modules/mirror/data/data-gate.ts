import { setTimeout as sleep } from "node:timers/promises";
import { outlineDifference, type PathOutline } from "#model/directories/path-outline.ts";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { withFilePaths } from "../../../platform/file-stores.ts";
import {
  newInstallationMarker,
  unservedMarker,
} from "../../../storage/change-log/incomplete-marker.ts";
import { readOutline } from "../../../storage/directories/read-outline.ts";
import { readDirectoryRecords } from "../../../storage/directories/records.ts";
import type { SingleFiles, SingleFilesOptions } from "./single-files.ts";

/** The interval of retries, and the longest time for which the gate delays a stop. */
const POLL_MS = 1_000;
const CODE = "dataNotReady";

/**
 * Keeps the application from starting without its data. Every start needs current single files.
 * The first start with a new or restored path also compares that path with its source.
 */
export class DataGate {
  readonly #options: SingleFilesOptions;
  readonly #files: SingleFiles;
  /** By the application's path. Empty unless the next start is such a first start. */
  #sources = new Map<string, PathOutline>();
  #unread: (readonly [path: string, source: string])[] = [];
  /** Outlasts a call of `beforeServing`, so that a long copy is not begun again and again. */
  #attempt: Promise<string | null> | null = null;

  constructor(options: SingleFilesOptions, files: SingleFiles) {
    this.#options = options;
    this.#files = files;
  }

  /** Call after `prestart` and before the mount. Rejects if the node must not take a role. */
  async prepare<T>(checkDirectories: () => Promise<T>): Promise<T> {
    const { folder, paths, isHalfWritten, copyState } = this.#options;
    this.reset();
    const error = await this.#files.beforeCheck();
    // This also removes dead mounts, which may have caused the error.
    const findings = await checkDirectories();
    if (error !== null) throw new Error(error);
    // A waiting node repeats this call, and may have got its role meanwhile.
    if (copyState() !== "closed") return findings;
    const records = readDirectoryRecords(folder);
    const added = paths.directories.filter((path) => records?.[path] === undefined);
    if (added.length > 0 && Object.keys(records ?? {}).length === 0)
      newInstallationMarker(folder).set();
    for (const path of added) unservedMarker(folder, path).set();
    this.#sources = new Map();
    // A promotion first rolls an unfinished resync back.
    this.#unread = (isHalfWritten() ? [] : paths.directories).flatMap((directory, index) => {
      if (!unservedMarker(folder, directory).isSet()) return [];
      const file = paths.files.get(index);
      return [file === undefined ? [directory, directory] : [file, this.#files.sourceOf(file)]];
    });
    return findings;
  }

  /** Reads the sources only now, because an operator may change them while the node waits. */
  async beforeMount(): Promise<void> {
    const sources = new Map(this.#sources);
    for (const [path, source] of this.#unread) sources.set(path, await readOutline(source));
    this.#sources = sources;
    this.#unread = [];
  }

  /** Resolves with false, after a pause, unless the application may start. */
  async beforeServing(): Promise<boolean> {
    const { folder, paths, problems, moduleId, copyState, emit } = this.#options;
    if (this.#sources.size + paths.files.size === 0) return true;
    this.#attempt ??= this.#findObstacle().catch(describeError);
    const attempt = this.#attempt;
    const obstacle = await Promise.race([attempt, sleep(POLL_MS, undefined, { ref: false })]);
    if (obstacle === undefined || attempt !== this.#attempt) return false;
    this.#attempt = null;
    if (obstacle === null) {
      this.forgetSources();
      problems.clear(CODE);
      return true;
    }
    const text = `the application was not started: ${withFilePaths(obstacle, folder, paths.files.values())}`;
    const key = newInstallationMarker(folder).isSet() ? "dataNotReady: first start" : CODE;
    const isFault = obstacle !== "" && copyState() === "primary";
    if (isFault && problems.set(newProblem(key, text, { moduleId })))
      emit({ kind: "decided", severity: "C", text });
    await sleep(POLL_MS);
    return false;
  }

  /** Call when the application has stopped, or the mounts have changed. */
  reset(): void {
    this.#attempt = null;
    this.#options.problems.clear(CODE);
  }

  /** Call when the peer begins to supply the data. */
  forgetSources(): void {
    this.#sources = new Map();
    try {
      const { folder, paths } = this.#options;
      newInstallationMarker(folder).clear();
      for (const directory of paths.directories) unservedMarker(folder, directory).clear();
    } catch {
      // A marker only causes another comparison, with new outlines.
    }
  }

  /** Empty if a single file is still outdated although nothing has failed. */
  async #findObstacle(): Promise<string | null> {
    const { areCurrent, errors } = await this.#files.beforeServing();
    if (!areCurrent) return [...errors.values()].join("; ");
    // An application that has served with a file continues although it cannot be replicated.
    const causes = [...this.#sources.keys()].flatMap((path) => errors.get(path) ?? []);
    if (causes.length > 0) return causes.join("; ");
    for (const [path, source] of this.#sources) {
      const difference = outlineDifference(source, await readOutline(path, source));
      if (difference !== null) return `${path} ${difference}`;
    }
    return null;
  }
}
