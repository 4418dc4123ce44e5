import type { Finding } from "#model/directories/identity.ts";
import type { LoneCopy } from "#model/quorum/divergence.ts";
import { type DurableState, freshDurableState, isInherited } from "#model/quorum/durable-state.ts";
import { NO_WATERMARKS, type Watermarks } from "#model/quorum/watermarks.ts";
import type { QuorumFileRead } from "../../../node-agent/cluster/identity/quorum-store.ts";
import type { Prng } from "./prng.ts";
import { SimLog } from "./sim-log.ts";
import { SimTree } from "./sim-tree.ts";

export type DiskFaults = {
  /** The errno with which calls fail, or null. */
  dataError: "EIO" | "ENOSPC" | "EROFS" | null;
  stateError: "EIO" | "ENOSPC" | "EROFS" | "EMFILE" | null;
  /** A healthy data disk stands in for the state disk (node-agent/storage/state). */
  hasStateFallback: boolean;
  /** Extra latency of each call to the data disk. Infinity is a hang. */
  slowMs: number;
};

export const NO_FAULTS: DiskFaults = {
  dataError: null,
  stateError: null,
  hasStateFallback: false,
  slowMs: 0,
};

const UNCHANGED: Finding = { kind: "same", path: "/data", text: "", hasFiles: true };

/** One module's data and state on a node's disk. */
export class SimDisk {
  readonly tree: SimTree;
  readonly faults: DiskFaults;
  /** The quorum file. Readers share this object and must not modify it. */
  #quorum: DurableState | null = null;
  #isDamaged = false;
  watermarks: Watermarks = NO_WATERMARKS;
  /** Marker files of the state folder. */
  readonly markers = new Set<string>();
  changes = new SimLog();
  /** The id of the last durable point, which is stored on the replicated directory itself. */
  mark: string | null = null;
  /** Stored on the replicated directory too. */
  loneCopy: LoneCopy | null = null;
  /** An interrupted resync's durable point, and the files that its backfill had not finished. */
  checkpoint: { readonly point: string; readonly remaining: readonly string[] } | null = null;
  /** The names that unfinished resyncs have found missing. */
  created: readonly string[] = [];
  /** The result of the directory check, which a promise can delay. */
  findings: readonly Finding[] | Promise<readonly Finding[]> = [];
  /** The next mount finds changes that were made while the directory was unmounted. */
  isEdited = false;
  onPersist: (previous: DurableState | null, next: DurableState) => void = () => undefined;

  constructor(nowMs: () => number, faults: DiskFaults) {
    this.tree = new SimTree(nowMs);
    this.faults = faults;
  }

  get quorum(): DurableState | null {
    return this.#isDamaged ? null : this.#quorum;
  }

  get canSaveState(): boolean {
    const { stateError, dataError, hasStateFallback } = this.faults;
    return stateError === null || (hasStateFallback && dataError === null);
  }

  readQuorum(): QuorumFileRead {
    if (this.#isDamaged) return { durable: null, isStateLost: true, detail: "checksum" };
    if (this.#quorum === null) return { durable: null, isStateLost: false, detail: "no file" };
    return { durable: this.#quorum, isStateLost: false, detail: "read" };
  }

  /** Atomic and durable on return, like the production store. */
  writeQuorum(durable: DurableState): void {
    if (!this.canSaveState) throw new Error(`${this.faults.stateError}: quorum.json`);
    const previous = this.quorum;
    this.#quorum = durable;
    this.#isDamaged = false;
    this.onPersist(previous, durable);
  }

  writeWatermarks(watermarks: Watermarks): void {
    if (!this.canSaveState) throw new Error(`${this.faults.stateError}: watermarks.json`);
    this.watermarks = watermarks;
  }

  async checkDirectories(): Promise<readonly Finding[]> {
    const { findings, loneCopy } = this;
    if (loneCopy === null) return findings;
    const [first = UNCHANGED, ...others] = await findings;
    return [{ ...first, loneCopy }, ...others];
  }

  damageQuorum(): void {
    if (this.#quorum !== null) this.#isDamaged = true;
  }

  setMarker(name: string, isSet: boolean): void {
    if (isSet) this.markers.add(name);
    else this.markers.delete(name);
  }

  losePower(prng: Prng): void {
    this.tree.losePower(prng);
    this.changes.losePower(prng);
  }

  replace(): void {
    this.#quorum = null;
    this.#isDamaged = false;
    this.markers.clear();
    this.changes.replace(null);
    this.mark = null;
    this.loneCopy = null;
    this.checkpoint = null;
    this.created = [];
    this.watermarks = NO_WATERMARKS;
    this.tree.clear();
  }

  /** Moves the data disk to a new machine, which joins as in replace-node.ts. */
  replaceState(): void {
    const previous = this.quorum;
    if (previous === null) return;
    const { moduleId, nodeId, epoch, historyId, isStartWanted } = previous;
    const wasPrimary = previous.primary === nodeId && (!previous.outdated || isInherited(previous));
    const inherited = wasPrimary && historyId !== null ? { inherited: { epoch, historyId } } : {};
    this.#quorum = {
      ...freshDurableState(moduleId, nodeId, "", true),
      isStartWanted,
      ...inherited,
    };
    this.markers.clear();
    this.changes.replace(null);
    this.checkpoint = null;
    this.created = [];
    this.watermarks = NO_WATERMARKS;
  }

  /** Takes a machine snapshot, and returns the function that restores it. */
  snapshot(): () => void {
    const [quorum, markers, tree] = [this.#quorum, [...this.markers], this.tree.snapshot()];
    const [changes, mark] = [this.changes.bytes, this.mark];
    const { watermarks, checkpoint, created, loneCopy } = this;
    return () => {
      this.watermarks = watermarks;
      this.#quorum = quorum;
      this.#isDamaged = false;
      this.markers.clear();
      for (const marker of markers) this.markers.add(marker);
      this.changes = new SimLog();
      this.changes.replace(changes);
      this.mark = mark;
      this.loneCopy = loneCopy;
      this.created = created;
      this.checkpoint = checkpoint;
      tree();
    };
  }
}
