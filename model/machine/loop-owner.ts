/**
 * Decides whether a loop device has a machine's disk open. Another container's file can have the
 * same path, but not the same file system.
 */
export type Ownership = "own" | "other" | "unknown";

/** Exceeds every disk, so it limits nothing. */
const MARKED = 1n << 60n;

/**
 * The size limit that marks a loop device with its file's file system, given as `major:minor`.
 * sysfs shows the limit even while that file system hangs.
 */
export function markOf(device: string): bigint {
  const [major = 0n, minor = 0n] = device.split(":").map(BigInt);
  return MARKED + (((major << 20n) + minor) << 12n);
}

/** Null if the device has no mark, as after an operator's own `losetup`. */
export function ownershipByMark(sizeLimit: bigint, devices: readonly string[]): Ownership | null {
  if (sizeLimit < MARKED) return null;
  return devices.some((device) => markOf(device) === sizeLimit) ? "own" : "other";
}

/** `owner` is the file system that the kernel reports: null after a timeout, empty after an error. */
export function ownershipByOwner(owner: string | null, devices: readonly string[]): Ownership {
  if (owner === null || owner === "") return "unknown";
  return devices.includes(owner) ? "own" : "other";
}

export const inUseText = (image: string, device: string, ownership: Ownership): string =>
  ownership === "own"
    ? `${image} is in use by a loop device: unmount ${device}`
    : `${image} may be in use by a loop device: ${device} does not answer (see losetup --list)`;
