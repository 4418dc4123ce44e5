import { dirname, join } from "node:path";
import * as z from "zod/mini";
import { LoneWritesSchema, WatermarksSchema } from "#model/contract/agent/votes.ts";
import type { DurableState } from "#model/quorum/durable-state.ts";
import { NO_WATERMARKS, type Watermarks } from "#model/quorum/watermarks.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { StateFile } from "../../storage/state/state-file.ts";
import { isDurableState } from "./is-durable-state.ts";

const SavedLoneWrites = z.object({ lone: LoneWritesSchema });

/** The result of reading a module's quorum file; see `started` in model/quorum/types.ts. */
export type QuorumFileRead = {
  readonly durable: DurableState | null;
  readonly isStateLost: boolean;
  readonly detail: string;
};

/** A module's durable quorum state: one checksummed file, flushed before the node acts on it. */
export class QuorumStore {
  readonly #path: string;
  readonly #file: StateFile;
  readonly #watermarks: StateFile;
  readonly #moduleId: ModuleId;
  readonly #nodeId: NodeId;

  constructor(path: string, moduleId: ModuleId, nodeId: NodeId) {
    this.#path = path;
    this.#file = new StateFile(path);
    this.#watermarks = new StateFile(join(dirname(path), "watermarks.json"));
    this.#moduleId = moduleId;
    this.#nodeId = nodeId;
  }

  read(): QuorumFileRead {
    const found = this.#file.read();
    if (found.kind === "none") return { durable: null, isStateLost: false, detail: "no file" };
    if (found.kind === "damaged") return { durable: null, isStateLost: true, detail: found.detail };
    if (!isDurableState(found.value, this.#moduleId, this.#nodeId)) {
      const detail = `${this.#path} belongs to another module, node or version`;
      return { durable: null, isStateLost: true, detail };
    }
    return { durable: found.value, isStateLost: false, detail: "read" };
  }

  /** Returns once the state is on stable storage, or throws. */
  write(durable: DurableState): void {
    if (this.#file.hasUnreadCopy()) {
      throw new Error("the data disk has a newer quorum state: run systemctl reload mirrorfarm");
    }
    this.#file.write(durable);
  }

  /**
   * An agent may have died before it flushed the directory. The next one writes the quorum file,
   * which flushes the same directory, before it publishes what it has read here.
   */
  readWatermarks(): Watermarks {
    const found = this.#watermarks.read();
    if (found.kind !== "read") return NO_WATERMARKS;
    const watermarks = WatermarksSchema.safeParse(found.value).data ?? NO_WATERMARKS;
    return { ...watermarks, ...SavedLoneWrites.safeParse(found.value).data };
  }

  writeWatermarks(watermarks: Watermarks): Promise<void> {
    return this.#watermarks.writeAsync(watermarks);
  }
}
