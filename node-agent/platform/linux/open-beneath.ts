/**
 * openat2(2): opens a path that must stay beneath a directory. Paths come from the peer, so the
 * kernel must refuse every escape: `..`, a symlink swapped in after a check, or a /proc magic link.
 */
import { ERRNO } from "./errno.ts";
import { close, O_CLOEXEC, O_DIRECTORY, O_NOFOLLOW, O_PATH, openat } from "./file.ts";
import { cString, systemCall, withNul } from "./library.ts";

const SYS_OPENAT2 = 437;
const RESOLVE_NO_MAGICLINKS = 0x02;
const RESOLVE_NO_SYMLINKS = 0x04;
const RESOLVE_BENEATH = 0x08;
const RESOLVE_IN_ROOT = 0x10;
const HOW_BYTES = 24;
const TRIES_MAX = 100;
const SLASH = 47;
const PARENT = cString("..");

const openat2Call = systemCall<
  [number: number, directory: number, path: Uint8Array, how: Uint8Array, size: number]
>("long syscall(long, long, const void *, const void *, long)");

const how = new Uint8Array(HOW_BYTES);
const howWords = new Uint32Array(how.buffer);
howWords[4] = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS;

/**
 * A descriptor of `path` beneath `directory`, or -errno: ELOOP for a symlink (allowed as the last
 * component with O_PATH|O_NOFOLLOW), EXDEV for an escape.
 */
export function openBeneath(
  directory: number,
  path: Uint8Array,
  flags: number,
  mode: number,
): number {
  howWords[0] = flags;
  // The kernel returns EINVAL for a nonzero mode unless the flags can create a file.
  howWords[2] = mode;
  const fd = openat2Call(SYS_OPENAT2, directory, path, how, HOW_BYTES);
  return fd === -ERRNO.ENOSYS ? openByNames(directory, path, flags, mode) : fd;
}

/** The same before Linux 5.6, which a server that moves into a machine may run. */
export function openByNames(
  directory: number,
  path: Uint8Array,
  flags: number,
  mode: number,
): number {
  const slash = path.indexOf(SLASH);
  const name = slash < 0 ? path : withNul(path.subarray(0, slash));
  if (slash === 0 || PARENT.every((byte, at) => name[at] === byte)) return -ERRNO.EXDEV;
  if (slash < 0) return openat(directory, name, flags | O_NOFOLLOW, mode);
  const parent = openat(directory, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
  if (parent < 0) return parent;
  const fd = openByNames(parent, path.subarray(slash + 1), flags, mode);
  close(parent);
  return fd;
}

/** A descriptor of `path`, or -errno. Symlinks and `..` resolve as if `root` were the root directory. */
export function openInRoot(root: number, path: Uint8Array, flags: number): number {
  const words = Uint32Array.of(flags, 0, 0, 0, RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS, 0);
  // The kernel returns EAGAIN for `..` if any rename or mount happens on the node meanwhile.
  for (let tries = 1; ; tries += 1) {
    const fd = openat2Call(SYS_OPENAT2, root, path, new Uint8Array(words.buffer), HOW_BYTES);
    if (fd !== -ERRNO.EAGAIN || tries === TRIES_MAX) return fd;
  }
}
