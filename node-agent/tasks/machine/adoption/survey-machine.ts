/** Reports what a plan for a machine needs to know of this node. Changes nothing. */
import { existsSync, globSync } from "node:fs";
import { lstat, readdir, statfs } from "node:fs/promises";
import { hostname, networkInterfaces } from "node:os";
import { dirname } from "node:path";
import {
  MACHINE_ITEMS_MAX,
  type MachineQuestion,
  type MachineSurvey,
  type SourceSurvey,
} from "#model/contract/protect/machine.ts";
import { divideMounts, LeftOut, originsOf } from "#model/machine/adoption/divide-files.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { missingPackages } from "../../../modules/machine/machine-packages.ts";
import { CONTAINER_INTERFACE } from "../../../modules/machine/network/observe-node.ts";
import { probeLink } from "../../../modules/machine/network/probe-link.ts";
import { checkNewAddress } from "../../../modules/vip/check-new-address.ts";
import { chooseInterface } from "../../../modules/vip/choose-interface.ts";
import { scanDescriptors } from "../../../platform/proc/descriptors.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { defaultRouteInterfaces } from "../../../platform/proc/network.ts";
import { securityLabelOf } from "../../../platform/proc/process-table.ts";
import { resolveSafely } from "../../../platform/safe-path.ts";
import { inspectRestarts } from "../../system/docker-engine.ts";
import { packageDatabase } from "../../system/package-database.ts";
import { linesOf, query } from "../../system/tools.ts";
import { markerOf } from "./adoption.ts";
import { listProcesses, readDeclaredMounts, readRunningSystem } from "./running-system.ts";

/** Never copied, but one may be a link or a bind mount to a data disk. */
const KEY_FOLDERS = ["/etc/mirrorfarm", "/var/lib/mirrorfarm-*"];
/** A machine has these too. */
const COMMON_DEVICE =
  /^\/dev\/(?:null|zero|full|u?random|tty|console|ptmx|fuse|kvm|net\/tun|(?:pts|shm|mqueue|hugepages)(?:\/.*)?)$/u;
const CONFINED = /\(enforce\)|^\w+:\w+:(?!unconfined|initrc_t|init_t|kernel_t|spc_t)\w+_t\b/u;
const LOGIN_HELPER = /^(?:sshd.*|systemd|\(sd-pam\)|(?:ssh|gpg)-agent|login|dbus-.*)$/u;

export const machineMarkers = (): string[] => globSync(retiredPath(markerOf("*")));

/** Whoever can replace the image is root in the machine, and so on the node. */
export async function surveyData(data: string): Promise<MachineSurvey["data"]> {
  let [existing, unsafe]: (string | undefined)[] = [];
  for (let path = data; path !== "/"; path = dirname(path)) {
    const status = await lstat(path).catch(() => null);
    if (status === null) continue;
    const isShared = (status.mode & (status.gid === 0 ? 0o002 : 0o022)) !== 0;
    if (!status.isDirectory() || status.uid !== 0 || isShared) unsafe = path;
    else existing ??= path;
  }
  const { bavail, bsize } = await statfs(existing ?? "/");
  const entries = existing === data ? (await readdir(data)).sort() : [];
  // The image comes first, so that the limit cannot hide it.
  const first = entries.toSorted(
    (a, b) => Number(b.startsWith("root.img")) - Number(a.startsWith("root.img")),
  );
  return { freeBytes: bavail * bsize, entries: first.slice(0, MACHINE_ITEMS_MAX), unsafe };
}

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

function surveyNetwork(): Pick<SourceSurvey, "network" | "otherAddresses"> {
  const all = Object.entries(networkInterfaces())
    .filter(([name]) => !CONTAINER_INTERFACE.test(name))
    .flatMap(([name, addresses = []]) =>
      addresses
        .filter(({ family, internal }) => family === "IPv4" && !internal)
        .map(({ cidr, address }) => ({ interface: name, address: cidr ?? address })),
    );
  const [routed] = defaultRouteInterfaces("0.0.0.0");
  const network = all.find((one) => one.interface === routed) ?? all[0] ?? null;
  const others = all.filter((one) => one !== network).slice(0, MACHINE_ITEMS_MAX);
  return { network, otherAddresses: others.map((one) => `${one.address} on ${one.interface}`) };
}

async function surveyProcesses(): Promise<Pick<SourceSurvey, "devices" | "confined" | "daemons">> {
  const found = { devices: new Map(), confined: new Map(), daemons: new Map() };
  for (const { id, parentId, unit, name } of await listProcesses()) {
    if (unit === "" || id === 1) continue;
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

async function surveyInterface(
  name: string | undefined,
): Promise<Pick<SourceSurvey, "ipv6Addresses" | "multicastGroups">> {
  if (name === undefined) return { ipv6Addresses: [], multicastGroups: [] };
  const groups = (await query("ip", ["-4", "maddress", "show", "dev", name])).matchAll(
    MULTICAST_GROUP,
  );
  const addresses = (networkInterfaces()[name] ?? []).filter(
    ({ family, scopeid }) => family === "IPv6" && !scopeid,
  );
  return {
    ipv6Addresses: addresses.map(({ address }) => address).slice(0, MACHINE_ITEMS_MAX),
    multicastGroups: [...groups].map(([, group = ""]) => group).slice(0, MACHINE_ITEMS_MAX),
  };
}

async function surveySource(
  given: readonly string[],
  stateDirectory: string,
): Promise<SourceSurvey> {
  const { units, listeners } = await readRunningSystem();
  const { leftOut, disks, lost } = await findFiles(given, stateDirectory);
  const network = surveyNetwork();
  const hasDocker = units.some(({ unit, isRunning }) => unit === "docker.service" && isRunning);
  return {
    units,
    listeners,
    ...network,
    disks,
    lostMounts: lost.slice(0, MACHINE_ITEMS_MAX),
    usedBytes: await measure(leftOut, disks, "--block-size=1"),
    files: await measure(leftOut, disks, "--inodes"),
    ...(await surveyProcesses()),
    ...(await surveyInterface(network.network?.interface)),
    ...(hasDocker && { docker: await inspectRestarts() }),
  };
}

export async function surveyMachine(
  { data, leftOut, vip }: MachineQuestion,
  stateDirectory: string,
): Promise<MachineSurvey> {
  const vipError =
    vip &&
    ((await checkNewAddress(vip.address, vip.probes)) ??
      (vip.address6 && (await checkNewAddress(vip.address6, vip.probes))));
  const lan = vip === undefined ? null : chooseInterface(vip.address, false);
  return {
    hostname: hostname(),
    hasCgroup2: existsSync("/sys/fs/cgroup/cgroup.controllers"),
    markers: machineMarkers(),
    data: await surveyData(data),
    missingPackages: missingPackages(leftOut !== undefined),
    canInstall: packageDatabase() !== undefined,
    ...(vipError ? { vipError } : {}),
    ...(lan !== null && { admitsMac: (await probeLink(lan, vip?.peers ?? [])) === "admitted" }),
    ...(leftOut && { source: await surveySource(leftOut, stateDirectory) }),
  };
}
