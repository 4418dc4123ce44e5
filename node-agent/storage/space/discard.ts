import { chmod, close, descriptorPath, truncate } from "../../platform/linux/file.ts";

/** Frees the blocks of a deleted file although other threads have it open, and closes `fd`. */
export function discard(fd: number): number {
  // Without root, only a writable file can be truncated.
  chmod(descriptorPath(fd), 0o600);
  truncate(descriptorPath(fd), 0);
  return close(fd);
}
