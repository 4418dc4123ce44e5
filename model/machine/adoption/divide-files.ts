/** Decides which of a node's file systems and files go into its machine. */
import { isInside } from "../../module/directory.ts";
import { isRemoteFileSystem } from "../../protect/classify-path.ts";

export const IMAGE = "root.img";
/** The image has this name until it is complete, so no machine can start on a part of it. */
export const PARTIAL_IMAGE = "root.img.partial";
/** Begins the name of the folder, at the top of a disk, with what a rollback has kept. */
export const REPLACED_FOLDER = "mirrorfarm-replaced-";

/** Keeps a server that has moved to another host from booting with its address. */
export const MOVED_UNIT = "/etc/systemd/system/mirrorfarm-moved.service";

/** Never copied, in either direction. `*` stands for a part of one name. */
export const NODE_FILES: readonly string[] = [
  "/etc/mirrorfarm",
  "/var/lib/mirrorfarm",
  "/var/lib/mirrorfarm-*",
  "/root/.config/mirrorfarm",
  "/home/*/.config/mirrorfarm",
  "/etc/profile.d/mirrorfarm-*",
  "/etc/systemd/system/*.d/mirrorfarm-*.conf",
  "/etc/systemd/system/*.d/mirrorfarm.retired-*.conf",
  MOVED_UNIT,
  "/etc/systemd/system/*.wants/mirrorfarm-moved.service",
  "/var/log/journal",
  "/var/lib/snapd",
  "/lost+found",
];

const escapeGlob = (path: string): string => path.replace(/[\\*?[]/gu, "\\$&");

export class LeftOut {
  /** Patterns as for du. */
  readonly globs: readonly string[];
  /** A regular expression, which is also one of POSIX. In a glob of find, `*` would match a slash. */
  readonly expression: string;
  readonly #pattern: RegExp;

  constructor(paths: readonly string[], disks: readonly string[]) {
    const replaced = disks.map(
      (disk) => `${escapeGlob(disk.replace(/\/$/u, ""))}/${REPLACED_FOLDER}*`,
    );
    this.globs = [...NODE_FILES, ...replaced, ...paths.map(escapeGlob)];
    const sources = this.globs.map((glob) =>
      glob.replace(/\\.|[^\w/]/gsu, (token) => {
        if (token === "*") return "[^/]*";
        return /[$()*+.?[\\\]^{|}]$/u.test(token) ? `\\${token.slice(-1)}` : token;
      }),
    );
    this.expression = sources.join("|");
    this.#pattern = new RegExp(`^(?:${this.expression})(?:/|$)`);
  }

  has(path: string): boolean {
    return this.#pattern.test(path);
  }
}

type Mount = {
  readonly path: string;
  readonly type: string;
  readonly source: string;
  readonly device: string;
  readonly root: string;
};

export const DISK_TYPE = /^(?:ext[234]|xfs|btrfs|zfs|f2fs|bcachefs)$/u;
const DEVICE = /^(?:\/dev\/|(?:PART)?(?:UUID|LABEL)=)/u;
const UNNEEDED = ["/boot", "/efi", "/snap", "/run", "/dev", "/proc", "/sys"];

/**
 * `disks` are merged into the image, parents first. A bind mount is not, because two copies would
 * diverge. `lost` are the mounts that the machine will lack. `declared` are those that a boot mounts.
 */
export function divideMounts(
  all: readonly Mount[],
  leftOut: readonly string[],
  declared: readonly string[],
): { disks: string[]; lost: string[] } {
  const isBelow = (path: string, tops: readonly string[]) =>
    tops.some((top) => isInside(path, top));
  const visible = [...new Map(all.map((mount) => [mount.path, mount])).values()];
  const mounts = visible.filter(({ path }) => path === "/" || !isBelow(path, [...leftOut, "/run"]));
  const originOf = (mount: Mount): Mount | undefined =>
    mounts.find(
      (other, index) =>
        other.device === mount.device &&
        isInside(mount.root, other.root) &&
        (other.root !== mount.root || index < mounts.indexOf(mount)) &&
        // Subvolumes share a device, and the machine cannot mount them.
        mount.type !== "btrfs",
    );
  const isDisk = (mount: Mount): boolean =>
    mount.path === "/" || (DISK_TYPE.test(mount.type) && originOf(mount) === undefined);
  const isLost = (mount: Mount): boolean => {
    const { path, type, source, root } = mount;
    if (isDisk(mount) || isBelow(path, UNNEEDED)) return false;
    const origin = DISK_TYPE.test(type) ? originOf(mount) : undefined;
    if (origin === undefined)
      return isRemoteFileSystem(type) ? !declared.includes(path) : DEVICE.test(source);
    const from = `${origin.path}/${root.slice(origin.root.length)}`.replace(/\/+/gu, "/");
    return from !== path && !declared.includes(path);
  };
  const pathsOf = (test: typeof isDisk): string[] => mounts.filter(test).map(({ path }) => path);
  return { disks: pathsOf(isDisk).sort(), lost: pathsOf(isLost) };
}

/** The other paths of the same files, if `path` is reached through a bind mount. */
export function originsOf(path: string, mounts: readonly Mount[]): string[] {
  const below = (one: string, top: string): string => one.slice(top.replace(/\/$/u, "").length);
  const joined = (top: string, rest: string): string => (top + rest).replace(/^\/\//u, "/");
  const own = mounts
    .filter((mount) => isInside(path, mount.path))
    .toSorted((a, b) => a.path.length - b.path.length)
    .at(-1);
  if (own === undefined) return [];
  const onDevice = joined(own.root, below(path, own.path));
  return mounts
    .filter(({ device, root }) => device === own.device && isInside(onDevice, root))
    .map((mount) => joined(mount.path, below(onDevice, mount.root)))
    .filter((other) => other !== path && other !== "/");
}

/** Whether a machine must not mount this, because the device stays with the node. */
export const isNodeDevice = (source: string, type: string): boolean =>
  type === "swap" || DISK_TYPE.test(type) || DEVICE.test(source);

const PASSES_MAX = 6;
const SHORT_PASS_MS = 3_000;

/** The last live pass predicts the interruption, so passes repeat while they get shorter. */
export function gainsFromPass(durationsMs: readonly number[]): boolean {
  const [last, previous] = durationsMs.toReversed();
  if (last === undefined || previous === undefined) return true;
  return durationsMs.length < PASSES_MAX && last > SHORT_PASS_MS && last < 0.7 * previous;
}
