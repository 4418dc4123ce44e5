/**
 * An inventory is what administrators have done to a node: its packages, and every path that no
 * package owns or that may differ from its package. This file says what it leaves out.
 */
import * as z from "zod/mini";
import { isInside } from "../../module/directory.ts";
import { isDisposable, under } from "../../protect/classify-path.ts";
import { Entry } from "./manifest.ts";

/** Packages and accounts have paths below these, so that an operator can ignore them. */
export const [PACKAGES, ACCOUNTS] = ["/packages", "/accounts"];
export const LOCAL_UNITS = "/etc/systemd/system";

const LEFT_OUT = new Set([
  // The node's identity, disks and network
  ...under("", "boot lost+found snap swapfile swap.img"),
  ...under(
    "/etc",
    `hostname machine-id machine-info hostid mailname adjtime fstab crypttab lvm mdadm iscsi
    krb5.keytab network/interfaces network/interfaces.d netplan systemd/network
    NetworkManager/system-connections sysconfig/network sysconfig/network-scripts`,
  ),
  // The records of the system's own services
  ...under(
    "/var/lib",
    `dpkg apt rpm dnf ucf PackageKit snapd ubuntu-advantage update-notifier unattended-upgrades
    systemd private/systemd dbus dhcp NetworkManager chrony logrotate sss sudo pam cloud amazon
    google waagent containers docker containerd cni`,
  ),
  // Temporary files and caches
  ...under("", "proc sys dev run tmp var/tmp var/crash var/backups var/log/journal"),
  ...["/etc/ld.so.cache", "/etc/.updated", "/var/.updated", "/usr/lib/sysimage"],
  // Jobs are compared one by one
  ...under("/etc", "crontab cron.d cron.hourly cron.daily cron.weekly cron.monthly"),
  ...under("/var/spool", "cron anacron at"),
]);
const LEFT_OUT_NAMES =
  /mirrorfarm|ssl-cert-snakeoil|^\/etc\/(?:ssh\/ssh_host_|(?:passwd|group|g?shadow|sub[ug]id)-?$)|\.pwd\.lock$|\/\.ssh\/(?:id_|known_hosts)|\/(?:lost\+found|__pycache__|\.cache|\.\w*history|\.lesshst|\.viminfo)$/u;
/** Of logs and caches, only these directories count: an application does not create them itself. */
const OUTPUT_DIRECTORY = /^\/var\/(?:log(?:\/[^/]+)?|cache)(?:\/(?![^/]*\d{4})[^/]+)?$/u;
const LIBRARY = /^\/usr\/|\/(?:node_modules|vendor|\w+-packages)\//u;

const isOutput = (path: string): boolean =>
  isInside(path, "/var/log") || isInside(path, "/var/cache");

/** Does not test the path's parents. */
export function isLeftOut(path: string, isDirectory: boolean): boolean {
  if (LEFT_OUT.has(path) || LEFT_OUT_NAMES.test(path)) return true;
  if (isOutput(path)) return !isDirectory || !OUTPUT_DIRECTORY.test(path);
  const isInOutput = /\/(?:logs?|tmp)\/[^/]+$/u.test(path) && !LIBRARY.test(path);
  return isInOutput || (!isDirectory && isDisposable(path));
}

/** The system reads its settings and units in these too. */
const SETTINGS =
  /^(?:\/usr\/local)?\/etc(?:\/|$)|\/(?:ca-certificates|locale)(?:\/|$)|^(?:\/usr(?:\/local)?)?\/(?:lib\/(?:systemd|udev|[\w-]+\.d)|share\/(?:polkit|dbus)-1)(?:\/|$)/u;

/** A directory of one product, such as /opt/shop, in which a service may also keep its state. */
export const isProductTree = (path: string): boolean =>
  /^\/(?:opt|usr\/local(?!\/(?:s?bin|lib\w*|share|include|man)(?:\/|$)))\//u.test(path);

export function areaOf(path: string): "settings" | "software" | "data" {
  if (path.startsWith("/etc/logrotate.d/") || isOutput(path)) return "software";
  if (SETTINGS.test(path)) return "settings";
  return /^\/(?:usr|opt|s?bin|lib\w*)(?:\/|$)/u.test(path) ? "software" : "data";
}

/** The entry of a shared directory that contains the path, such as /opt/shop or /var/lib/shop. */
export const treeOf = (path: string): string =>
  /^(?:\/etc\/systemd\/system|\/usr\/local\/(?:s?bin|lib|libexec|share|etc)|\/(?:usr|var)\/[^/]+|\/[^/]+)(?:\/[^/]+)?/u.exec(
    path,
  )?.[0] ?? path;

/** The entries of each directory that has changed since a cursor, or of all if `isComplete`. */
export const InventoryChanges = z.object({
  cursor: z.string(),
  isComplete: z.boolean(),
  directories: z.array(z.tuple([z.string(), z.array(Entry)])),
  /** A mirror, another machine or a read-only mount provides these paths, so they are not listed. */
  foreign: z.array(z.string()),
});
export type InventoryChanges = z.infer<typeof InventoryChanges>;

/** Follows an inventory of another process or node. */
export class InventoryCopy {
  cursor = "";
  /** By path. It is replaced at each change. */
  entries: ReadonlyMap<string, Entry> = new Map();
  readonly #directories = new Map<string, readonly Entry[]>();

  apply({ cursor, isComplete, directories }: InventoryChanges): void {
    if (cursor === this.cursor) return;
    if (isComplete) this.#directories.clear();
    for (const [path, entries] of directories)
      if (entries.length > 0) this.#directories.set(path, entries);
      else this.#directories.delete(path);
    this.cursor = cursor;
    this.entries = new Map([...this.#directories.values()].flat().map((one) => [one.path, one]));
  }
}

/** Each node names itself on a loopback line of /etc/hosts. */
export const withHostName = (hosts: string, from: string, to: string): string =>
  hosts.replace(/^\s*(?:127\.|::1\s).*/gmu, (line) =>
    line.replace(/(?<=\s)[^\s.]+/gu, (name) => (name === from ? to : name)),
  );
