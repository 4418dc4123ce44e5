/**
 * All paths that the last verification found to differ. With this list, a repair can prove that no
 * difference remains without reading everything again. There is no file if the list is incomplete.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import { keyOf } from "#model/replication/dirty-set.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";
import type { FileLocation } from "../tree/tree.ts";
import { pathKey, splitPath, type Tree } from "../tree/tree.ts";
import { inodeOf } from "./copy-reader.ts";

const Stored = z.object({
  version: z.literal(1),
  paths: z.array(z.object({ tree: z.int(), path: z.string(), inode: z.string() })),
});

/** `hasMoved` means that the path now has another inode, so the damaged file may be anywhere. */
export type FlaggedPath = FileLocation & { readonly hasMoved: boolean };

export const listsAllDifferences = ({ isPartial, unkept, unsettled }: ComparisonResult): boolean =>
  isPartial !== true && unkept !== undefined && unsettled === 0;

export class FlaggedPaths {
  readonly #file: string;
  readonly #paths = new Map<string, z.infer<typeof Stored>["paths"][number]>();

  constructor(stateDirectory: string) {
    this.#file = join(stateDirectory, "flagged-paths");
  }

  get count(): number {
    return this.#paths.size;
  }

  add(tree: Tree, path: Uint8Array): void {
    const flagged = { tree: tree.index, path: pathKey(path), inode: `${inodeOf(tree, path)}` };
    this.#paths.set(keyOf(tree.index, path), flagged);
  }

  readPrevious(trees: readonly Tree[]): FlaggedPath[] | null {
    const record = readRecord(this.#file);
    const stored = record.kind === "read" ? Stored.safeParse(record.value).data : undefined;
    if (stored === undefined) return null;
    return stored.paths.map((flagged) => {
      const [tree, path] = [trees[flagged.tree], Buffer.from(flagged.path, "latin1")];
      // An entry that only the other node has moves with its directory.
      const isOrphan = tree === undefined || inodeOf(tree, splitPath(path).directory) === null;
      return {
        tree: flagged.tree,
        path,
        hasMoved: isOrphan || `${inodeOf(tree, path)}` !== flagged.inode,
      };
    });
  }

  save(isComplete: boolean): void {
    try {
      rmSync(this.#file, { force: true });
      if (isComplete) writeRecord(this.#file, { version: 1, paths: [...this.#paths.values()] });
    } catch {
      // Without the list, a full verification follows each repair.
    }
  }
}
