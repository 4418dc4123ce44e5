/** The units and listeners of this node's whole system. */
import { existsSync, globSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { basename } from "node:path";
import {
  MACHINE_ITEMS_MAX,
  type RunningSystem,
  type SystemUnit,
} from "#model/contract/protect/machine.ts";
import { UnitName } from "#model/contract/protect/protect-terms.ts";
import { reachableUnits } from "#model/machine/adoption/divide-units.ts";
import { findGuests } from "#model/machine/adoption/left-behind.ts";
import {
  dependenciesOf,
  isRunning,
  readUnits,
  type UnitFacts,
} from "../../../modules/processes/unit-facts.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { showUnits } from "../../../platform/systemd/unit-properties.ts";
import { listSockets, parseListen } from "../../system/listeners.ts";
import { findOwners } from "../../system/package-database.ts";
import { listNodeProcesses, type NodeProcess } from "../../system/process-list.ts";
import { linesOf, query } from "../../system/tools.ts";

const EARLY_BOOT = ["sysinit.target", "local-fs.target"];
/** A machine is a container, and cannot set the clock. */
const NOT_IN_CONTAINER =
  /^Condition(?:Virtualization=(?:!container|no|false|vm|kvm|xen|vmware|microsoft|oracle)|Capability=CAP_SYS_TIME)\s*$/mu;
/** The second names the servers to which systemd-resolved forwards. */
const RESOLVER_FILES = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"];

export async function listUnits(types: string): Promise<string[]> {
  const args = ["list-units", "--all", "--plain", "--no-legend", "--full", `--type=${types}`];
  return linesOf(await systemctl.output(args))
    .map((line) => line.trim().split(/\s+/u))
    .flatMap(([unit = "", load]) =>
      load === "loaded" && UnitName.safeParse(unit).success ? unit : [],
    );
}

/** Docker's cgroupfs driver puts containers outside any unit. */
export const listProcesses = async (): Promise<NodeProcess[]> =>
  (await listNodeProcesses()).map((one) =>
    one.unit === "" && one.isContained ? { ...one, unit: "docker.service" } : one,
  );

async function listListeners(units: readonly string[]): Promise<RunningSystem["listeners"]> {
  const [sockets, processes, socketUnits] = await Promise.all([
    listSockets(),
    listProcesses(),
    showUnits(
      units.filter((unit) => unit.endsWith(".socket")),
      ["Id", "Listen"],
    ),
  ]);
  return sockets.flatMap(({ processIds, ...socket }) => {
    const owner = processes.find(({ id }) => id !== 1 && processIds.includes(id));
    if (owner !== undefined) return { ...socket, unit: owner.unit, program: owner.name };
    const [unit] =
      socketUnits.find((settings) =>
        settings("Listen")
          .flatMap(parseListen)
          .some(({ protocol, port }) => protocol === socket.protocol && port === socket.port),
      )?.("Id") ?? [];
    return unit === undefined ? [] : { ...socket, unit, program: "systemd" };
  });
}

export function findResolvers(
  listeners: RunningSystem["listeners"],
  read: (path: string) => string = readOrEmpty,
): string[] {
  const own = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.map(({ address }) => address),
  );
  const text = RESOLVER_FILES.map((path) => read(path)).join("\n");
  const servers = [...text.matchAll(/^nameserver\s+(\S+)/gmu)]
    .map(([, address = ""]) => address)
    .filter((address) => address.startsWith("127.") || own.includes(address));
  const serves = (address: string): boolean =>
    servers.some((server) => [server, "*", "0.0.0.0", "::"].includes(address));
  return listeners
    .filter(({ port, address }) => port === 53 && serves(address))
    .map(({ unit }) => unit);
}

async function findLingering(): Promise<string[]> {
  const users = globSync("*", { cwd: "/var/lib/systemd/linger" });
  const entries = users.length === 0 ? "" : await query("getent", ["passwd", "--", ...users], [2]);
  return linesOf(entries).map((line) => `user@${line.split(":")[2]}.service`);
}

/** A retirement ends with its marker. That of the machine itself does not count. */
const isClaimed = ({ DropInPaths }: UnitFacts, ownMarker: string): boolean =>
  DropInPaths.filter((path) => basename(path).startsWith("mirrorfarm")).some((path) => {
    const [, not, file = ""] = /^ConditionPathExists=(!?)(.+)$/mu.exec(readOrEmpty(path)) ?? [];
    return not === "" || (file !== ownMarker && existsSync(file));
  });

function startOf(facts: UnitFacts, booted: ReadonlySet<string>): SystemUnit["start"] {
  if (facts.Transient === "yes") return "transient";
  if (booted.has(facts.Id) && facts.UnitFileState !== "enabled-runtime") return "boot";
  const isActivated = facts.Type === "dbus" && facts.UnitFileState === "static";
  // The second pattern is an instance for one connection.
  return isActivated || /^user@|@\d+-/u.test(facts.Id) ? "demand" : "manual";
}

function needsOf(facts: UnitFacts, processes: readonly NodeProcess[]): string[] {
  const { Id, Requires, Requisite, BindsTo, PartOf } = facts;
  if (!Id.endsWith(".scope")) return [...Requires, ...Requisite, ...BindsTo, ...PartOf];
  const parents = new Set(
    processes.filter(({ unit }) => unit === Id).map(({ parentId }) => parentId),
  );
  return processes.filter(({ id, unit }) => parents.has(id) && unit !== Id).map(({ unit }) => unit);
}

/** A copy in /etc of a package's unit is still that unit. A generated unit has no package. */
async function findLocalUnits(all: readonly UnitFacts[]): Promise<Set<string>> {
  const written = all.filter(({ FragmentPath }) => /^\/(?!run\/)/u.test(FragmentPath));
  const pathsOf = ({ FragmentPath }: UnitFacts): string[] => [
    `/usr/lib/systemd/system/${basename(FragmentPath)}`,
    FragmentPath,
  ];
  const owners = await findOwners(written.flatMap(pathsOf).filter((path) => existsSync(path)));
  // An image may lack its package lists, and systemd's own units must never move.
  const hasLists = owners.has("/usr/lib/systemd/system/systemd-journald.service");
  const isPackaged = (path: string): boolean =>
    hasLists ? owners.has(path) : /^(?:\/usr)?\/lib\//u.test(path) && existsSync(path);
  return new Set(written.filter((one) => !pathsOf(one).some(isPackaged)).map(({ Id }) => Id));
}

async function listGuests(processes: readonly NodeProcess[]): Promise<Map<string, string[]>> {
  const byUnit = Map.groupBy(processes, ({ unit }) => unit);
  const services = [...byUnit.keys()].filter((unit) => unit.endsWith(".service"));
  const listening = new Set((await listSockets()).flatMap(({ processIds }) => processIds));
  const found = new Map<string, string[]>();
  for (const settings of await showUnits(services, ["Id", "MainPID", "Type"])) {
    const [unit = ""] = settings("Id");
    const facts = {
      unit,
      mainId: Number(settings("MainPID")[0]),
      isOneshot: settings("Type")[0] === "oneshot",
    };
    const names = findGuests(facts, byUnit.get(unit) ?? [], listening).map(({ name }) => name);
    if (names.length > 0) found.set(unit, [...new Set(names)].slice(0, MACHINE_ITEMS_MAX));
  }
  return found;
}

/** `earlier` are units to include even if systemd has not loaded them since a reboot. */
export async function readRunningSystem(
  ownMarker = "",
  earlier: readonly string[] = [],
): Promise<RunningSystem & { readonly files: ReadonlyMap<string, string> }> {
  const loaded = await listUnits("service,socket,timer,path,scope,target");
  const names = [...new Set([...loaded, ...earlier])];
  const [[first, ...all], listeners, lingering, processes] = await Promise.all([
    readUnits(["default.target", ...names]),
    listListeners(names),
    findLingering(),
    listProcesses(),
  ]);
  const dependencies = new Map(
    all.map((one) => [one.Id, [...dependenciesOf(one), ...one.Triggers]]),
  );
  const booted = reachableUnits(first?.Id ?? "", dependencies);
  const resolvers = findResolvers(listeners);
  const [local, guests] = await Promise.all([findLocalUnits(all), listGuests(processes)]);
  const units = all
    .filter(({ Id }) => !Id.endsWith(".target"))
    .map(
      (facts): SystemUnit => ({
        unit: facts.Id,
        isRunning: isRunning(facts),
        start: startOf(facts, booted),
        isEnabled: facts.UnitFileState === "enabled",
        isEarly: [...facts.WantedBy, ...facts.RequiredBy].some((unit) => EARLY_BOOT.includes(unit)),
        isClaimed: isClaimed(facts, ownMarker),
        ...(local.has(facts.Id) && { isLocal: true }),
        ...(NOT_IN_CONTAINER.test(readOrEmpty(facts.FragmentPath)) && { excludesContainers: true }),
        ...(guests.has(facts.Id) && { guests: guests.get(facts.Id) }),
        ...(resolvers.includes(facts.Id) && { role: "resolver" }),
        ...(lingering.includes(facts.Id) && { role: "lingering" }),
        triggers: facts.Triggers.filter((unit) => names.includes(unit)),
        needs: [...new Set(needsOf(facts, processes))].filter((unit) => names.includes(unit)),
      }),
    );
  return {
    units,
    listeners,
    files: new Map(all.map(({ Id, FragmentPath }) => [Id, FragmentPath])),
  };
}

/** The mount units that have a file or a line in fstab. */
export async function readDeclaredMounts() {
  const units = await showUnits(await listUnits("mount,automount"), [
    "Id",
    "Where",
    "What",
    "Type",
    "FragmentPath",
  ]);
  return units
    .map((settings) => {
      const value = (name: string): string => settings(name)[0] ?? "";
      return {
        unit: value("Id"),
        path: value("Where"),
        source: value("What"),
        type: value("Type"),
        file: value("FragmentPath"),
      };
    })
    .filter(({ file }) => file !== "" && !file.startsWith("/run/systemd/transient/"));
}
