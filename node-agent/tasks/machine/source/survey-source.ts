/** Reports what a plan for a machine needs to know of the system that moves. Changes nothing. */
import { globSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { basename } from "node:path";
import { MACHINE_ITEMS_MAX, type SourceSurvey } from "#model/contract/protect/machine.ts";
import { divideMounts, LeftOut, originsOf } from "#model/machine/adoption/divide-files.ts";
import { CONTAINER_INTERFACE, readRoutes } from "../../../modules/machine/network/observe-node.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { scanDescriptors } from "../../../platform/proc/descriptors.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { defaultRouteInterfaces } from "../../../platform/proc/network.ts";
import { securityLabelOf } from "../../../platform/proc/process-table.ts";
import { resolveSafely } from "../../../platform/safe-path.ts";
import { inspectRestarts } from "../../system/docker-engine.ts";
import { linesOf, query } from "../../system/tools.ts";
import { listProcesses, readDeclaredMounts, readRunningSystem } from "./running-system.ts";

/** Never copied, but one may be a link or a bind mount to a data disk. */
const KEY_FOLDERS = ["/etc/mirrorfarm", "/var/lib/mirrorfarm-*"];
/** A machine has these too. */
const COMMON_DEVICE =
  /^\/dev\/(?:null|zero|full|u?random|tty|console|ptmx|fuse|kvm|net\/tun|(?:pts|shm|mqueue|hugepages)(?:\/.*)?)$/u;
const CONFINED = /\(enforce\)|^\w+:\w+:(?!unconfined|initrc_t|init_t|kernel_t|spc_t)\w+_t\b/u;
const LOGIN_HELPER = /^(?:sshd.*|systemd|\(sd-pam\)|(?:ssh|gpg)-agent|login|dbus-.*)$/u;

/** Adds the node's swap files and the real location of each path, and finds the disks to merge. */
export async function findFiles(given: readonly string[], stateDirectory: string) {
  const swap = linesOf(await query("swapon", ["--show=NAME", "--noheadings"], ["ENOENT"]));
  const resolve = (paths: readonly string[]): Promise<string[]> =>
    Promise.all(paths.map((path) => resolveSafely(path).catch(() => path)));
  const paths = [...given, stateDirectory, ...swap.filter((path) => !path.startsWith("/dev/"))];
  const mounts = readMounts();
  const keys = (await resolve([stateDirectory, ...globSync(KEY_FOLDERS)])).flatMap((path) => [
    path,
    ...originsOf(path, mounts),
  ]);
  const leftOut = [...new Set([...paths, ...(await resolve(paths)), ...keys])];
  const declared = (await readDeclaredMounts()).map(({ path }) => path);
  return { leftOut, ...divideMounts(mounts, leftOut, declared) };
}

async function measure(
  leftOut: readonly string[],
  disks: readonly string[],
  option: string,
): Promise<number> {
  const mounts = readMounts().flatMap(({ path }) => (disks.includes(path) ? [] : path));
  const excluded = new LeftOut([...leftOut, ...mounts], disks).globs.map(
    (glob) => `--exclude=${glob}`,
  );
  // A file that vanishes makes du exit with 1.
  return Number.parseInt(await query("du", ["--summarize", option, ...excluded, "/"], [1]), 10);
}

/** `from` is the address of a server that is not a node. */
function surveyNetwork(from?: string): Pick<SourceSurvey, "network" | "otherAddresses"> {
  const all = Object.entries(networkInterfaces())
    .filter(([name]) => !CONTAINER_INTERFACE.test(name))
    .flatMap(([name, addresses = []]) =>
      addresses
        .filter(({ family, internal }) => family === "IPv4" && !internal)
        .map(({ cidr, address, mac }) => ({ interface: name, address: cidr ?? address, mac })),
    );
  const [routed] = defaultRouteInterfaces("0.0.0.0");
  const isMain = (one: (typeof all)[number]): boolean =>
    from === undefined ? one.interface === routed : one.address.startsWith(`${from}/`);
  const network = all.find(isMain) ?? all[0] ?? null;
  const others = all.filter((one) => one !== network).slice(0, MACHINE_ITEMS_MAX);
  return { network, otherAddresses: others.map((one) => `${one.address} on ${one.interface}`) };
}

async function surveyProcesses(): Promise<Pick<SourceSurvey, "devices" | "confined" | "daemons">> {
  const found = { devices: new Map(), confined: new Map(), daemons: new Map() };
  for (const { id, parentId, unit, name } of await listProcesses()) {
    if (unit === "" || id === 1 || unit.startsWith("mirrorfarm")) continue;
    const add = (list: Map<string, unknown>, text: string): void => {
      if (list.size < MACHINE_ITEMS_MAX)
        list.set(`${unit} ${text}`, { unit, text: text.slice(0, 200) });
    };
    const label = securityLabelOf(id);
    if (CONFINED.test(label)) add(found.confined, label.replace(" (enforce)", ""));
    if (parentId === 1 && unit.endsWith(".scope") && !LOGIN_HELPER.test(name))
      add(found.daemons, name);
    for await (const { target } of scanDescriptors(id, MACHINE_ITEMS_MAX))
      if (target.startsWith("/dev/") && !COMMON_DEVICE.test(target)) add(found.devices, target);
  }
  const { devices, confined, daemons } = found;
  return {
    devices: [...devices.values()],
    confined: [...confined.values()],
    daemons: [...daemons.values()],
  };
}

const MULTICAST_GROUP = /^\s*inet\s+(\S+)/gmu;

/** Leaves out the IPv6 addresses that a host uses only for its own connections. */
async function surveyInterface(
  name: string | undefined,
): Promise<Pick<SourceSurvey, "ipv6Addresses" | "multicastGroups" | "routes" | "isLeased">> {
  if (name === undefined) return { ipv6Addresses: [], multicastGroups: [] };
  const find = async (pattern: RegExp, ...words: string[]): Promise<string[]> =>
    [...(await query("ip", words)).matchAll(pattern)]
      .map(([, found = ""]) => found)
      .slice(0, MACHINE_ITEMS_MAX);
  const addresses = ["address", "show", "dev", name, "scope", "global"];
  return {
    ipv6Addresses: await find(/^\s*inet6\s+([^/\s]+)(?!.*\btemporary\b)\//gmu, "-6", ...addresses),
    multicastGroups: await find(MULTICAST_GROUP, "-4", "maddress", "show", "dev", name),
    isLeased: (await find(/^\s*inet\s+(\S+).*\bdynamic\b/gmu, "-4", ...addresses)).length > 0,
    routes: await gatewayRoutes(),
  };
}

export const gatewayRoutes = async (): Promise<NonNullable<SourceSurvey["routes"]>> =>
  [...(await readRoutes(4)), ...(await readRoutes(6))]
    .map(({ to, via }) => ({ to, via }))
    .slice(0, MACHINE_ITEMS_MAX);

/** Whether dm-crypt lies beneath the file system of an existing path. */
export async function isEncrypted(path: string): Promise<boolean> {
  const sources = await query("findmnt", [
    "--noheadings",
    "--nofsroot",
    "--output=SOURCE",
    "--target",
    path,
  ]);
  const device = linesOf(sources).at(-1) ?? "";
  if (!device.startsWith("/dev/")) return false;
  const types = await query(
    "lsblk",
    ["--inverse", "--noheadings", "--output=TYPE", device],
    [1, 32],
  );
  return /\bcrypt\b/u.test(types);
}

export async function surveySource(
  given: readonly string[],
  stateDirectory: string,
  from?: string,
): Promise<SourceSurvey> {
  const { units, listeners } = await readRunningSystem();
  const { leftOut, disks, lost } = await findFiles(given, stateDirectory);
  const network = surveyNetwork(from);
  const hasDocker = units.some(({ unit, isRunning }) => unit === "docker.service" && isRunning);
  const areEncrypted = await Promise.all(disks.map(isEncrypted));
  const commands = globSync("{/var/lib/snapd,}/snap/bin/*").map((path) => basename(path));
  return {
    units,
    listeners,
    ...network,
    disks,
    encryptedDisks: disks.filter((_, index) => areEncrypted[index]),
    lostMounts: lost.slice(0, MACHINE_ITEMS_MAX),
    usedBytes: await measure(leftOut, disks, "--block-size=1"),
    files: await measure(leftOut, disks, "--inodes"),
    snapCommands: [...new Set(commands)].slice(0, MACHINE_ITEMS_MAX),
    enforcesSelinux: readOrEmpty("/sys/fs/selinux/enforce") === "1",
    ...(await surveyProcesses()),
    ...(await surveyInterface(network.network?.interface)),
    ...(hasDocker && { docker: await inspectRestarts() }),
  };
}
