import { posix } from "node:path";
import type { ReplicatedTree } from "../engine-port.ts";

/** Names the image, an absolute path, in the tree that contains it. The other trees are unchanged. */
export function withImage(
  trees: readonly ReplicatedTree[],
  image: string | null | undefined,
): readonly ReplicatedTree[] {
  if (!image) return trees;
  const path = posix.normalize(image);
  return trees.map((tree) =>
    path.startsWith(`${tree.path}/`) ? { ...tree, image: path.slice(tree.path.length + 1) } : tree,
  );
}
