/**
 * Computes the *write intents* (`Touch`) of the current request: what it is about to change, which is
 * logged first. They may cover more than the request changes, but never less.
 */
import {
  type ImageChange,
  SMALL_FILE_BYTES,
  type Touch,
} from "#model/replication/write-intents.ts";
import { S_IFDIR } from "../../platform/linux/file.ts";
import { allocatedLength } from "../operation.ts";
import { RENAME_EXCHANGE, RENAME_WHITEOUT } from "../rename-entry.ts";
import { joinPath } from "../tree/tree.ts";
import type { Node } from "./inode-table.ts";
import type { FoundPath } from "./paths.ts";
import { isWriteTime } from "./protocol/cached-requests.ts";
import { FATTR, OPCODE } from "./protocol/opcodes.ts";
import type { TreeContext } from "./tree-context.ts";

const END = Number.POSITIVE_INFINITY;

/** The request must be a mutation of `node`. */
export function touchesOf(tree: TreeContext, node: Node): Touch[] {
  const { request } = tree;
  switch (request.opcode) {
    case OPCODE.WRITE:
      return forData(tree, node, request.u64(48) + request.u32(56), "write");
    case OPCODE.FALLOCATE: {
      const endBytes = request.u64(48) + allocatedLength(request.u32(64), request.u64(56));
      return forData(tree, node, endBytes, "allocation");
    }
    case OPCODE.COPY_FILE_RANGE:
    case OPCODE.COPY_FILE_RANGE_64: {
      const to = tree.handles.get(request.u64(64))?.node;
      const startBytes = request.u64(72);
      return to === undefined ? [] : forContent(tree, to, startBytes, startBytes + request.u64(80));
    }
    case OPCODE.SETATTR:
      if ((request.u32(40) & FATTR.SIZE) !== 0) return forContent(tree, node, request.u64(56), END);
      // The intent of the writes also covers their mtime.
      return isWriteTime(request) ? forContent(tree, node, 0, 0) : forAttributes(tree, node);
    case OPCODE.SETXATTR:
    case OPCODE.REMOVEXATTR:
      return forAttributes(tree, node);
    default:
      return namespaceIntents(tree, node);
  }
}

function namespaceIntents(tree: TreeContext, parent: Node): Touch[] {
  const { request } = tree;
  switch (request.opcode) {
    case OPCODE.CREATE:
    case OPCODE.MKNOD:
      return forNewName(tree, parent, request.name(56));
    case OPCODE.MKDIR:
      return forNewName(tree, parent, request.name(48));
    case OPCODE.LINK: {
      const linked = tree.nodes.get(request.nodeIdAt(40));
      const hasStat = linked !== undefined && tree.stat.of(tree.nodes.descriptor(linked)) === 0;
      return forNewName(tree, parent, request.name(48), !hasStat || isLargeEntry(tree));
    }
    case OPCODE.SYMLINK:
      return forNewName(tree, parent, request.name(40));
    case OPCODE.UNLINK:
    case OPCODE.RMDIR: {
      const name = request.name(40);
      if (tree.isLocalEntry(parent, name)) return [];
      return [
        ...forListing(tree, parent),
        ...forLostName(tree, parent, name),
        forVacated(tree, parent, name),
      ];
    }
    case OPCODE.RENAME:
      return forRename(tree, parent, 48, 0);
    case OPCODE.RENAME2:
      return forRename(tree, parent, 56, request.u32(48));
    default:
      return [];
  }
}

/** For a WRITE or FALLOCATE, which name a handle and an offset. */
function forData(tree: TreeContext, node: Node, endBytes: number, image: ImageChange): Touch[] {
  const touches = forContent(tree, node, tree.request.u64(48), endBytes);
  const isImage = tree.image !== null && tree.handles.get(tree.request.u64(40))?.onImageError;
  return isImage ? touches.map((touch) => ({ ...touch, image })) : touches;
}

function forContent(tree: TreeContext, node: Node, startBytes: number, endBytes: number): Touch[] {
  if (isNeverCompared(node)) return [];
  const { number } = tree;
  const path = () => tree.paths.of(node);
  return [{ kind: "content", tree: number, inode: node.key, startBytes, endBytes, path }];
}

function forAttributes(tree: TreeContext, node: Node): Touch[] {
  if (isNeverCompared(node)) return [];
  const kind = node.type === S_IFDIR ? "names" : "attributes";
  return [{ kind, tree: tree.number, inode: node.key, path: () => tree.paths.of(node) }];
}

function forListing(tree: TreeContext, parent: Node): Touch[] {
  if (isNeverCompared(parent)) return [];
  const path = () => tree.paths.of(parent);
  return [{ kind: "names", tree: tree.number, inode: parent.key, path }];
}

/** `name` is created or replaced, possibly by a directory. */
function forNewName(tree: TreeContext, parent: Node, name: Uint8Array, isLarge = false): Touch[] {
  if (isNeverCompared(parent) || tree.isLocalEntry(parent, name, true)) return [];
  const replaces = entryExists(tree, parent, name);
  return [...forListing(tree, parent), { ...forName(tree, parent, name, replaces), isLarge }];
}

function forRename(tree: TreeContext, parent: Node, nameAt: number, flags: number): Touch[] {
  const newParent = tree.nodes.get(tree.request.u64(40));
  if (newParent === undefined) return [];
  const name = tree.request.name(nameAt);
  const newName = tree.request.name(nameAt + name.length + 1);
  if (tree.isLocalEntry(parent, name) || tree.isLocalEntry(newParent, newName, true)) return [];
  const moving = forMove(tree, parent, name);
  const isLarge = moving.length > 0 && isLargeEntry(tree);
  const touches = [...moving, ...forListing(tree, parent), forVacated(tree, parent, name)];
  if ((flags & RENAME_EXCHANGE) !== 0) touches.push(...forMove(tree, newParent, newName));
  else touches.push(...forLostName(tree, newParent, newName));
  if ((flags & (RENAME_EXCHANGE | RENAME_WHITEOUT)) !== 0) {
    const isOtherLarge = entryExists(tree, newParent, newName) && isLargeEntry(tree);
    touches.push({ ...forName(tree, parent, name, true), isLarge: isOtherLarge });
  }
  return [...touches, ...forNewName(tree, newParent, newName, isLarge)];
}

function forMove(tree: TreeContext, parent: Node, name: Uint8Array): Touch[] {
  if (!entryExists(tree, parent, name)) return [];
  const { inodeKey, type } = tree.stat;
  return [{ kind: "moves", tree: tree.number, inode: inodeKey, isDirectory: type === S_IFDIR }];
}

function forVacated(tree: TreeContext, parent: Node, name: Uint8Array): Touch {
  return { kind: "vacates", tree: tree.number, directory: parent.key, name: name.slice() };
}

function forLostName(tree: TreeContext, parent: Node, name: Uint8Array): Touch[] {
  if (!entryExists(tree, parent, name)) return [];
  const { inodeKey, type, linkCount } = tree.stat;
  if (type === S_IFDIR || linkCount <= 1) return [];
  const path = pathOf(tree, parent, name);
  return [
    { kind: "lostName", tree: tree.number, inode: inodeKey, path, isLarge: isLargeEntry(tree) },
  ];
}

function forName(
  tree: TreeContext,
  parent: Node,
  name: Uint8Array,
  replaces: boolean,
): Extract<Touch, { kind: "name" }> {
  const path = pathOf(tree, parent, name);
  const nameCopy = name.slice();
  return { kind: "name", tree: tree.number, directory: parent.key, name: nameCopy, path, replaces };
}

function pathOf(tree: TreeContext, parent: Node, name: Uint8Array): () => FoundPath {
  const nameCopy = name.slice();
  return () => {
    const directory = tree.reports.pathOf(parent);
    return directory instanceof Uint8Array ? joinPath(directory, nameCopy) : directory;
  };
}

/** Fills `tree.stat`. */
function entryExists(tree: TreeContext, parent: Node, name: Uint8Array): boolean {
  const directory = tree.nodes.descriptor(parent);
  return directory >= 0 && tree.stat.at(directory, name) === 0;
}

const isLargeEntry = ({ stat }: TreeContext): boolean =>
  stat.type === S_IFDIR || stat.sizeBytes > SMALL_FILE_BYTES;

const isNeverCompared = (node: Node): boolean =>
  node.isLocal || node.isUnlinked || node.isAnonymous;
