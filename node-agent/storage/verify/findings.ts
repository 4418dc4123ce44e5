/**
 * The differences that the primary has confirmed. Both nodes set aside (*keep*) their version of
 * each, in a folder outside the replicated directory.
 */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import type { Outbox } from "../resync/source/outbox.ts";
import { verdictsOf } from "../resync/source/send-file.ts";
import { VERDICT } from "../resync/wire.ts";
import { BLOCK_BYTES } from "../tree/content.ts";
import type { Tree } from "../tree/tree.ts";
import type { Suspect } from "./classify-difference.ts";
import { localCopy, remoteCopy } from "./copy-reader.ts";
import { Evidence } from "./evidence.ts";
import { FlaggedPaths } from "./flagged-paths.ts";

export type Finding = Suspect & {
  readonly keptRange: ByteRange | null;
  readonly isKeptOn: { readonly primary: boolean; readonly secondary: boolean };
};

export class Findings {
  readonly all: Finding[] = [];
  readonly paths: FlaggedPaths;
  readonly #evidence: Evidence;
  readonly #outbox: Outbox;

  constructor(stateDirectory: string, outbox: Outbox) {
    this.paths = new FlaggedPaths(stateDirectory);
    this.#evidence = new Evidence(stateDirectory);
    this.#outbox = outbox;
  }

  get unkeptCount(): number {
    return this.all.filter(({ isKeptOn }) => !isKeptOn.primary || !isKeptOn.secondary).length;
  }

  add(tree: Tree, suspect: Suspect): void {
    const { path } = suspect;
    this.paths.add(tree, path);
    const range = this.#differingRange(tree, suspect);
    const response = this.#outbox.roundTrip({ kind: "keep", ...tree.location(path), range });
    const secondary = verdictsOf(response, 1)?.[0] === VERDICT.equal;
    const primary = this.#evidence.keep(tree, path, range);
    this.all.push({ ...suspect, keptRange: range, isKeptOn: { primary, secondary } });
  }

  close(): void {
    this.#evidence.close();
  }

  #differingRange(tree: Tree, { kind, path, range }: Suspect): ByteRange | null {
    if (range !== null || kind === "missing" || kind === "extra") return range;
    const copies = [localCopy, remoteCopy(this.#outbox)];
    const sizes = copies.map((copy) => copy.entry(tree, path)?.meta.sizeBytes ?? 0);
    const [startBytes, endBytes] = [Math.min(...sizes), Math.max(...sizes)];
    if (kind === "content") return { startBytes: 0, endBytes: Math.max(endBytes, BLOCK_BYTES) };
    return startBytes === endBytes ? { startBytes: 0, endBytes: 0 } : { startBytes, endBytes };
  }
}
