/**
 * Repairs single files on the primary while the application runs. Each round verifies the named
 * paths, which sets both versions aside and stages the chosen one, and then applies what it staged.
 * A repair succeeds only with a round that finds no difference.
 */
import { once } from "node:events";
import { isAbsolute, relative } from "node:path";
import { Worker } from "node:worker_threads";
import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import { NOTHING } from "#model/replication/dirty-set.ts";
import { unionOf } from "#model/replication/offline-changes.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { Result } from "#model/shared/result.ts";
import { done, failed, type Outcome, refused } from "../../platform/reports/outcome.ts";
import { readOfflineChanges, writeOfflineChanges } from "../offline-changes/changes-file.ts";
import { subtreeEntry } from "../resync/find-names.ts";
import type { FileLocation } from "../tree/tree.ts";
import { showPath } from "../tree/tree.ts";
import { type RepairRound, type RepairStep, RoundFiles } from "../verify/repair-round.ts";
import type { MountCall, MountThreadStart } from "./mount-thread.ts";
import { selectSteps } from "./select-steps.ts";

export type RepairJob = {
  readonly moduleId: string;
  readonly stateDirectory: string;
  readonly directories: readonly string[];
  /** Absolute. */
  readonly paths: readonly string[];
  readonly from: RepairRound["from"];
  compare(): Promise<Result<ComparisonResult, string>>;
  /** Detaches the secondary. True once a resync has attached it again. */
  resync(): Promise<boolean>;
};

const ROUNDS_MAX = 8;
/** After these, the primary's version is sent by a resync, which succeeds under any write load. */
const IN_PLACE_ROUNDS = 3;
const CALL_MS_MAX = 10 * 60_000;
const END_MS_MAX = 5000;

export async function runRepair(job: RepairJob): Promise<Outcome> {
  const locations: FileLocation[] = [];
  for (const path of job.paths) {
    const location = locationOf(path, job.directories);
    if (location === null)
      return refused(`"${path}" is not a valid path in ${job.directories.join(" or ")}`);
    locations.push(location);
  }
  const repair = new Repair(job);
  try {
    return await repair.run(locations);
  } catch (error) {
    return failed(`repair failed: ${describeError(error)}`);
  } finally {
    await repair.close();
  }
}

/** Accepts the `\xNN` escapes with which a verification prints a name. */
function locationOf(path: string, directories: readonly string[]): FileLocation | null {
  const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");
  const decoded = bytesOf(path).replace(/\\x([0-9a-f]{2})/g, (_, hex) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  if (!isAbsolute(decoded) || decoded.includes("\0") || /[^/]{256}/.test(decoded)) return null;
  for (const [tree, directory] of directories.entries()) {
    const below = relative(bytesOf(directory), decoded);
    if (below.split("/")[0] !== "..") return { tree, path: Buffer.from(below, "latin1") };
  }
  return null;
}

class Repair {
  readonly #job: RepairJob;
  readonly #files: RoundFiles;
  readonly #worker: Worker;
  readonly #changed = new Set<string>();
  #hasResynced = false;
  readonly #listCommand: string;

  constructor(job: RepairJob) {
    this.#job = job;
    this.#files = new RoundFiles(job.stateDirectory);
    this.#listCommand = `mirrorfarm replication aside ls ${job.moduleId}`;
    const workerData: MountThreadStart = {
      directories: job.directories,
      stageFolder: this.#files.folder,
    };
    this.#worker = new Worker(new URL("./mount-thread.ts", import.meta.url), { workerData });
  }

  async run(paths: readonly FileLocation[]): Promise<Outcome> {
    const { from } = this.#job;
    for (let round = 1; ; round += 1) {
      const unguarded = await this.#call("begin");
      if (unguarded !== null && from === "secondary")
        return refused(`cannot repair: the primary's mount is not usable (${unguarded})`);
      this.#files.request({ paths, from, isFirst: round === 1 });
      const compared = await this.#job.compare();
      if (!compared.ok) return this.#incomplete(compared.error);
      const steps = this.#files.readSteps();
      if (steps.length === 0 && compared.value.unsettled === 0) return this.#complete();
      const [first] = steps;
      const selected = selectSteps(steps, from);
      if (!selected.ok)
        return this.#incomplete(`${this.#show(selected.error)}: ${selected.error.reason}`);
      const possible = selected.value;
      if (round === ROUNDS_MAX) {
        const state =
          first === undefined
            ? "some locations are unverified"
            : `${this.#show(first)} still differs`;
        return this.#incomplete(
          `${state} after ${round} rounds: repeat the repair when the application writes less`,
        );
      }
      const isInPlace = unguarded === null && (from === "secondary" || round <= IN_PLACE_ROUNDS);
      const problem = await this.#apply(isInPlace ? possible : possible.map(asResync));
      if (problem !== null) return this.#incomplete(problem);
    }
  }

  async close(): Promise<void> {
    await this.#call("end", END_MS_MAX).catch(() => null);
    void this.#worker.terminate();
    this.#files.clear();
  }

  async #apply(steps: readonly RepairStep[]): Promise<string | null> {
    for (const step of steps) this.#changed.add(this.#show(step));
    // The live stream can change an entry only if both nodes have it.
    const unaligned = steps.filter(({ kind }) => kind !== "patch");
    if (unaligned.length > 0) {
      this.#hasResynced = true;
      addToNextResync(this.#job.stateDirectory, unaligned);
      if (!(await this.#job.resync())) return "the resync of the secondary did not finish";
    }
    let problem: string | null = null;
    for (const step of steps.filter(({ kind }) => kind !== "resync")) {
      const cause = await this.#call(step);
      if (cause !== null) problem ??= `${this.#show(step)}: ${cause}`;
    }
    return problem;
  }

  async #call(call: MountCall, timeoutMs = CALL_MS_MAX): Promise<string | null> {
    this.#worker.postMessage(call);
    return (await once(this.#worker, "message", { signal: AbortSignal.timeout(timeoutMs) }))[0];
  }

  #complete(): Outcome {
    const [first] = this.#changed;
    if (first === undefined) {
      return refused(
        `nothing to repair: both nodes have the same version. For versions that differed earlier, see ${this.#listCommand}`,
      );
    }
    const more = this.#changed.size > 1 ? ` and ${this.#changed.size - 1} more` : "";
    const resync = this.#hasResynced
      ? ", with a delta resync that also sent the primary's recently written files"
      : "";
    return done(
      `repaired ${first}${more} from the ${this.#job.from}${resync}. For the replaced versions, see ${this.#listCommand}`,
    );
  }

  #incomplete(cause: string): Outcome {
    if (this.#changed.size === 0) return refused(`cannot repair: ${cause}`);
    return failed(
      `repair incomplete: ${cause}. For the earlier versions, see ${this.#listCommand}`,
    );
  }

  #show({ tree, path }: FileLocation): string {
    return `${this.#job.directories[tree]}/${showPath(path)}`;
  }
}

const asResync = ({ tree, path }: RepairStep): RepairStep => ({ kind: "resync", tree, path });

function addToNextResync(stateDirectory: string, locations: readonly FileLocation[]): void {
  const stored = readOfflineChanges(stateDirectory);
  if (stored === null) throw new Error("the record of offline changes is missing");
  const entries = locations.map(({ tree, path }) => subtreeEntry(tree, path));
  writeOfflineChanges(stateDirectory, {
    ...stored,
    certain: unionOf(stored.certain, { ...NOTHING, entries }),
  });
}
