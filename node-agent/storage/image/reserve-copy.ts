import { close } from "../../platform/linux/file.ts";
import type { HeldSpace } from "../space/held-space.ts";
import { isGone, OPEN_TO_CHANGE, type Tree } from "../tree/tree.ts";
import { reserve } from "./image-space.ts";

/** The operation that a failure names. */
export const RESERVING = "reserve space for";

/** Allocates the holes that a resync has left in a secondary's image. Returns 0 or -errno. */
export function reserveCopy(tree: Tree, space: HeldSpace): number {
  if (tree.image === null) return 0;
  const fd = tree.open(tree.image, OPEN_TO_CHANGE);
  if (fd < 0) return isGone(fd) ? 0 : fd;
  const { result } = reserve(fd, space);
  close(fd);
  return result;
}
