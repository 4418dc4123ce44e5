/** Reads single entries of this node's copy, or of the secondary's over the verification's channel. */
import { deserialize, serialize } from "node:v8";
import type { InodeKey } from "#model/replication/inode-set.ts";
import * as file from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import type { Outbox, TargetResponse } from "../resync/source/outbox.ts";
import { malformed } from "../resync/target/serve-source.ts";
import type { Entry } from "../resync/wire-entry.ts";
import { CHILDREN_MAX, READ_BYTES_MAX } from "../resync/wire-verify.ts";
import { readAt } from "../tree/content.ts";
import { metaOf, symlinkTarget } from "../tree/metadata.ts";
import { check, OPEN_ENTRY, OPEN_TO_READ, splitPath, type Tree } from "../tree/tree.ts";
import { childrenOf } from "../tree/visit.ts";

export interface CopyReader {
  entry(tree: Tree, path: Uint8Array): Entry | null;
  children(tree: Tree, path: Uint8Array): Uint8Array[];
  /** `READ_BYTES_MAX` of a regular file, or fewer at its end. */
  bytes(tree: Tree, path: Uint8Array, offsetBytes: number): Uint8Array;
}

const stat = new Stat();

export const typeOf = ({ meta }: Entry): number => meta.mode & file.S_IFMT;

export const inodeOf = (tree: Tree, path: Uint8Array): InodeKey | null =>
  tree.with(path, OPEN_ENTRY, (fd) => (stat.of(fd) < 0 ? null : stat.inodeKey));

export const localCopy: CopyReader = {
  entry: (tree, path) =>
    tree.with(path, OPEN_ENTRY, (fd) => {
      const location = tree.location(path);
      check(stat.of(fd), "statx", location);
      const target = stat.type === file.S_IFLNK ? symlinkTarget(fd, location) : null;
      const [{ name }, meta] = [splitPath(path), metaOf(fd, stat, location)];
      return { name, meta, linkCount: stat.linkCount, group: 0, linkTo: null, hash: null, target };
    }),
  children: (tree, path) =>
    childrenOf(tree, path)
      .filter((child) => !tree.isExcluded(child))
      .map((child) => splitPath(child).name),
  bytes: (tree, path, offsetBytes) => {
    const bytes = new Uint8Array(READ_BYTES_MAX);
    const length = tree.with(path, OPEN_TO_READ, (fd) =>
      stat.of(fd) === 0 && stat.type === file.S_IFREG
        ? readAt(fd, bytes, offsetBytes, tree.location(path))
        : 0,
    );
    return bytes.subarray(0, length ?? 0);
  },
};

export function remoteCopy(outbox: Outbox): CopyReader {
  const requestEntry = (
    tree: Tree,
    path: Uint8Array,
    skippedChildren: number,
  ): Extract<TargetResponse, { kind: "entry" }> => {
    const response = outbox.roundTrip({
      kind: "entryAsked",
      ...tree.location(path),
      skippedChildren,
    });
    if (response.kind !== "entry") throw malformed("unexpected response type");
    // The response's bytes are views into a buffer that the channel reuses.
    return deserialize(serialize(response));
  };
  return {
    entry: (tree, path) => requestEntry(tree, path, 0).entry,
    children: (tree, path) => {
      const names: Uint8Array[] = [];
      for (;;) {
        const { children } = requestEntry(tree, path, names.length);
        names.push(...children);
        if (children.length < CHILDREN_MAX) return names;
      }
    },
    bytes: (tree, path, offsetBytes) => {
      const response = outbox.roundTrip({
        kind: "bytesAsked",
        ...tree.location(path),
        offsetBytes,
      });
      if (response.kind !== "bytes") throw malformed("unexpected response type");
      return Buffer.from(response.bytes);
    },
  };
}
