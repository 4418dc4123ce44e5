/**
 * How the agent and the verification thread exchange one round of a repair. They use files, because
 * the data process starts that thread as for any verification.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import type { InodeKey } from "#model/replication/inode-set.ts";
import type { Meta } from "../tree/metadata.ts";
import type { FileLocation } from "../tree/tree.ts";

export type RepairRound = {
  readonly paths: readonly FileLocation[];
  readonly from: "primary" | "secondary";
  readonly isFirst: boolean;
};

/** `staged` names the chosen content in the round's folder; `inode` is the primary's. */
export type RepairAction =
  /** Both nodes have the file or directory, and it is changed in place. */
  | {
      readonly kind: "patch";
      readonly inode: InodeKey | null;
      readonly staged: string;
      readonly ranges: readonly ByteRange[];
      readonly chosen: Meta;
      readonly rejected: Meta;
    }
  /** The secondary gets the primary's entry by a delta resync. */
  | { readonly kind: "resync" }
  /** After such a resync, the secondary's former entry replaces the primary's. Null: it had none. */
  | { readonly kind: "replace"; readonly inode: InodeKey | null; readonly staged: string | null }
  /** `dependsOnOthers`: the repair of another path may remove the obstacle. */
  | { readonly kind: "impossible"; readonly reason: string; readonly dependsOnOthers?: boolean };

export type RepairStep = FileLocation & RepairAction;

export class RoundFiles {
  readonly folder: string;

  constructor(stateDirectory: string) {
    this.folder = join(stateDirectory, "repair");
  }

  request(round: RepairRound): void {
    this.clear();
    mkdirSync(this.folder, { mode: 0o700 });
    writeFileSync(join(this.folder, "request"), serialize(round));
  }

  /** Null for an ordinary verification. */
  readRequest(): RepairRound | null {
    const path = join(this.folder, "request");
    return existsSync(path) ? deserialize(readFileSync(path)) : null;
  }

  writeSteps(steps: readonly RepairStep[]): void {
    writeFileSync(join(this.folder, "steps"), serialize(steps));
  }

  readSteps(): readonly RepairStep[] {
    return deserialize(readFileSync(join(this.folder, "steps")));
  }

  clear(): void {
    if (existsSync(this.folder)) rmSync(this.folder, { recursive: true, force: true });
  }
}
