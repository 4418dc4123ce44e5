/** Carries the restrictions of a node's mounts into its machine's fstab, so they need no Mirrorfarm. */
import { isInside } from "../../module/directory.ts";
import { DISK_TYPE, isNodeDevice } from "./divide-files.ts";

/** `options` are those of the mount and of its file system. */
export type LiveMount = {
  readonly path: string;
  readonly type: string;
  readonly options: readonly string[];
};

/** Each restriction, and the option that lifts it. */
const OPPOSITES: Readonly<Record<string, string>> = {
  ro: "rw",
  noexec: "exec",
  nosuid: "suid",
  nodev: "dev",
  nosymfollow: "symfollow",
};
const RESTRICTIONS = Object.keys(OPPOSITES);
const IMPLIED: Readonly<Record<string, readonly string[]>> = {
  user: ["noexec", "nosuid", "nodev"],
  users: ["noexec", "nosuid", "nodev"],
  owner: ["nosuid", "nodev"],
  group: ["nosuid", "nodev"],
};
/** The container mounts these with nosuid and nodev, and systemd then applies their lines. */
const PROVIDED = ["/dev/shm", "/run"];
/** The kernel's own mounts, and those that a container engine makes again. */
const MANAGED =
  /^\/(?:dev|proc|run|sys|snap)(?:\/|$)|\/(?:docker|containerd?|containers|kubelet|lx[cd]|incus)\/.*(?:[\da-f]{8}|shm)/u;
const STAYS = "# Stays with the node: ";
const MERGED = "# Merged into the machine's disk: ";

/** Of options as in fstab, where a later one overrides an earlier one. */
function declaredIn(options: string): string[] {
  const all = options.split(",").flatMap((option) => IMPLIED[option] ?? option);
  return RESTRICTIONS.filter((one) => all.lastIndexOf(one) > all.lastIndexOf(OPPOSITES[one] ?? ""));
}

function parseLine(line: string) {
  const [source = "", target = "", type = "", options = "defaults", ...rest] = line
    .trim()
    .split(/\s+/u);
  const path = target
    .replace(/\\([0-7]{3})/gu, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)))
    .replace(/(?<=.)\/$/u, "");
  return /^#|^$/u.test(source) ? null : { source, target, path, type, options, rest };
}

const fieldOf = (path: string): string =>
  path.replace(/[ \t\n\\]/gu, (one) => `\\${one.charCodeAt(0).toString(8).padStart(3, "0")}`);

const selfBind = (target: string, options: string): string =>
  `${target} ${target} none ${options} 0 0`;

export class Restrictions {
  readonly #mounts: ReadonlyMap<string, LiveMount>;
  readonly #declared: ReadonlyMap<string, string>;
  readonly #fstab: string;
  readonly #units: ReadonlyMap<string, string>;

  /** `units` has the options of each mount that has a unit file, by its path. */
  constructor(fstab: string, mounts: readonly LiveMount[], units: ReadonlyMap<string, string>) {
    this.#fstab = fstab;
    this.#units = units;
    this.#mounts = new Map(mounts.map((mount) => [mount.path, mount]));
    const lines = fstab.split("\n").flatMap((line) => parseLine(line) ?? []);
    this.#declared = new Map([
      ...lines.map(({ path, options }) => [path, options] as const),
      ...units,
    ]);
  }

  /** Those in force, and those that the node's next boot would add. */
  #of(path: string): string[] {
    const all = [
      ...(this.#mounts.get(path)?.options ?? []),
      ...declaredIn(this.#declared.get(path) ?? ""),
    ];
    return RESTRICTIONS.filter((one) => all.includes(one));
  }

  #inheritedBy(path: string): string[] {
    const above = [...this.#mounts.keys()].filter((top) => top !== path && isInside(path, top));
    const parent = above.toSorted((a, b) => a.length - b.length).at(-1);
    return parent === undefined ? [] : this.#of(parent);
  }

  /** A bind mount inherits restrictions. mount(8) lifts them only if it also has a flag to set. */
  bindOptions(path: string): string {
    const own = this.#of(path);
    const lifted = this.#inheritedBy(path).flatMap((one) =>
      own.includes(one) ? [] : (OPPOSITES[one] ?? []),
    );
    return ["bind", ...own, ...lifted, ...(lifted.length > 0 ? ["relatime"] : [])].join();
  }

  /** The declared options of a mount that the machine makes as the node did, and those added by hand. */
  completed(path: string, options: string): string {
    const added = this.#of(path).filter((one) => !declaredIn(options).includes(one));
    return [options || "defaults", ...added].join();
  }

  /** Whether the path would have other restrictions without a mount. */
  needsMount(path: string): boolean {
    return this.#mounts.has(path) && this.#of(path).join() !== this.#inheritedBy(path).join();
  }

  /** A merged disk stays a mount point, which units and scripts may require. */
  adaptFstab(disks: readonly string[]): string {
    const lines = this.#fstab.split("\n").map((line) => {
      const entry = parseLine(line);
      if (entry === null) return line;
      const { source, target, path, type, options, rest } = entry;
      if (disks.includes(path)) {
        const bind = this.bindOptions(path);
        return path === "/" && bind === "bind"
          ? MERGED + line
          : `${MERGED}${line}\n${selfBind(target, bind)}`;
      }
      if (!/(?:^|,)r?bind(?:,|$)/u.test(options) && isNodeDevice(source, type)) return STAYS + line;
      const completed = this.completed(path, options);
      return completed === options ? line : [source, target, type, completed, ...rest].join(" ");
    });
    const added = [...this.#mounts.values()].flatMap(
      (mount) => this.#undeclaredLine(mount, disks) ?? [],
    );
    if (added.length === 0) return lines.join("\n");
    return [
      lines.join("\n").trimEnd(),
      "# Keeps the restrictions of the node's other mounts:",
      ...added,
      "",
    ].join("\n");
  }

  #undeclaredLine({ path, type, options }: LiveMount, disks: readonly string[]): string | null {
    const own = this.#of(path);
    if (PROVIDED.includes(path)) {
      const isStricter = own.some((one) => one !== "nosuid" && one !== "nodev");
      return isStricter && !this.#declared.has(path)
        ? `tmpfs ${path} tmpfs ${own.join()} 0 0`
        : null;
    }
    if (this.#declared.has(path) || this.#units.has(path) || !this.needsMount(path)) return null;
    if (disks.includes(path)) return selfBind(fieldOf(path), this.bindOptions(path));
    if (MANAGED.test(path)) return null;
    if (DISK_TYPE.test(type)) return selfBind(fieldOf(path), this.bindOptions(path));
    const limits = options.filter((one) => /^(?:size|nr_inodes|mode|[ug]id)=/u.test(one));
    return type === "tmpfs"
      ? `tmpfs ${fieldOf(path)} tmpfs ${["defaults", ...own, ...limits].join()} 0 0`
      : null;
  }
}

export type Repair = {
  readonly path: string;
  readonly options: string;
  /** Commands of sed(1) for the machine's fstab. They also mark the disk as repaired. */
  readonly edits: readonly string[];
};

/**
 * Release 0.6.0 dropped a disk's options, but kept its line as a comment. The machine may have come
 * to rely on that, so `ro` stays lifted, and so does `noexec` below which one of `programs` runs.
 */
export function repairsOf(fstab: string, programs: readonly string[]): Repair[] {
  const lines = fstab.split("\n");
  const disks = lines.flatMap((line, index) => {
    const entry = line.startsWith(STAYS) ? parseLine(line.slice(STAYS.length)) : null;
    if (entry === null || lines[index + 1] !== selfBind(entry.target, "bind")) return [];
    const runsThere = programs.some((program) => isInside(program, entry.path));
    const safe = ["nosuid", "nodev", ...(runsThere ? [] : ["noexec"])];
    const options = declaredIn(entry.options).filter((one) => safe.includes(one));
    return { ...entry, options, number: index + 1 };
  });
  const restrictions = new Restrictions("", disks, new Map());
  return disks.flatMap(({ path, number }) => {
    const options = restrictions.bindOptions(path);
    const edits = [`${number}s/^${STAYS}/${MERGED}/`, `${number + 1}s/ bind 0 0$/ ${options} 0 0/`];
    return options === "bind" ? [] : { path, options, edits };
  });
}
