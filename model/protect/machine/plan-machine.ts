/** Turns the surveys of both nodes into the plan for moving one node's system into a machine. */
import type { MachineSurvey, SourceSurvey } from "../../contract/protect/machine.ts";
import type { PlannedPort, PlanRequest, ProtectionPlan } from "../../contract/protect/protect.ts";
import { bytesText } from "../../shared/quantity-text.ts";
import { blocker, type Finding, listText, type NodePair, warning } from "../findings.ts";
import { isEphemeral } from "../plan-ports.ts";
import type { InstalledModule } from "../plan-protection.ts";
import { IMAGE, PARTIAL_IMAGE } from "./divide-files.ts";
import { type Division, divideUnits, isOutsideUnits, isSsh } from "./divide-units.ts";

export type MachineInput = {
  readonly request: PlanRequest;
  readonly name: string;
  readonly nodes: NodePair;
  readonly surveys: { readonly primary: MachineSurvey; readonly standby: MachineSurvey };
  readonly source: SourceSurvey;
  readonly modules: readonly InstalledModule[];
};

const MIB = 2 ** 20;
const GIB = 2 ** 30;
/** The ratio with which the template formats a disk. */
const BYTES_PER_INODE = 16_384;
/** The cut-over copies each changed file, which may be a whole database. */
const LARGE_BYTES = 10 * GIB;
const SSH_PORT = 2222;
/** DNS, DNS over TLS, mDNS and LLMNR. */
const NAME_PORTS = [53, 853, 5353, 5355];
const ROLES = ["primary", "standby"] as const;

export const machineNameOf = (hostname: string): string =>
  hostname
    .replace(/\..*/u, "")
    .replace(/[^\w-]+|^[-_]+/gu, "")
    .slice(0, 63) || "machine";

export const dataOf = ({ machine }: PlanRequest, name: string): string =>
  machine?.data ?? `/srv/machines/${name}`;

export const leftOutOf = (request: PlanRequest, name: string, modules: MachineInput["modules"]) => [
  ...new Set([
    dataOf(request, name),
    ...modules.flatMap(({ paths }) => paths),
    ...(request.exclude ?? []),
  ]),
];

/** The default leaves the nodes a fifth of their free space, for their logs and for a rollback. */
export function chooseSize(
  { usedBytes, files }: Pick<SourceSurvey, "usedBytes" | "files">,
  freeBytes: number,
  requested?: number,
): { sizeBytes: number; neededBytes: number } {
  const needed = Math.max(usedBytes, files * BYTES_PER_INODE) * 1.1 + 256 * MIB;
  const neededBytes = Math.ceil(needed / MIB) * MIB;
  const wanted = Math.min(Math.max(2 * neededBytes, neededBytes + 8 * GIB), 0.8 * freeBytes);
  const unit = wanted > 8 * GIB ? GIB : 128 * MIB;
  const sizeBytes = requested ?? Math.max(neededBytes, Math.floor(wanted / unit) * unit);
  return { sizeBytes: Math.ceil(sizeBytes / MIB) * MIB, neededBytes };
}

const isLoopback = (address: string): boolean => /^127\.|^::1$/u.test(address);

function planPorts({ listeners }: Division, vip: string | undefined) {
  const groups = Map.groupBy(
    listeners.filter((one) => !isSsh(one) && one.port !== 22).toSorted((a, b) => a.port - b.port),
    ({ protocol, port }) => `${protocol} ${port}`,
  );
  const ports = [...groups.values()].flatMap((sockets): PlannedPort[] => {
    const reach = sockets.every(({ address }) => isLoopback(address)) ? "loopback" : "all";
    const evidence = [...new Set(sockets.map(({ unit }) => unit))];
    return sockets.slice(0, 1).map(({ protocol, port }) => {
      return { protocol, port, reach, isChecked: protocol === "tcp" && reach === "all", evidence };
    });
  });
  let sshPort = SSH_PORT;
  while (listeners.some(({ port }) => port === sshPort)) sshPort += 1;
  if (vip === undefined && listeners.some(({ port }) => port === 22))
    ports.push({
      protocol: "tcp",
      port: sshPort,
      reach: "all",
      isChecked: true,
      evidence: ["SSH"],
    });
  return { ports, sshPort };
}

const openPorts = (ports: readonly PlannedPort[], wanted: "tcp" | "udp"): string =>
  ports
    .filter(({ protocol, reach }) => protocol === wanted && reach === "all")
    .map(({ port }) => port)
    .join();

/** For an address that is created after the plan. With it, port 22 itself leads into a machine. */
export function withVirtualIp(plan: ProtectionPlan, vip: string): ProtectionPlan {
  if (plan.machine === undefined) return { ...plan, values: { ...plan.values, vip } };
  const { ssh_port: sshPort, ...values } = plan.values;
  const ports = plan.ports.filter(({ port }) => `${port}` !== sshPort);
  return { ...plan, ports, values: { ...values, vip, ports: openPorts(ports, "tcp") } };
}

export function planMachine(input: MachineInput): ProtectionPlan {
  const { request, name, nodes, surveys, source, modules } = input;
  const keep = (request.machine?.keep ?? []).map((unit) =>
    /\.(?:service|socket|timer|path)$/u.test(unit) ? unit : `${unit}.service`,
  );
  const kept = [...keep, ...modules.flatMap(({ units }) => units)].filter((unit) =>
    source.units.some((one) => one.unit === unit),
  );
  const division = divideUnits(source, kept);
  const { ports, sshPort } = planPorts(division, request.vip);
  const freeBytes = {
    primary: surveys.primary.data.freeBytes,
    standby: surveys.standby.data.freeBytes,
  };
  const size = chooseSize(
    source,
    Math.min(freeBytes.primary, freeBytes.standby),
    request.machine?.sizeBytes,
  );
  const data = dataOf(request, name);
  const findings = [
    ...keep
      .filter((unit) => !kept.includes(unit))
      .map((unit) =>
        blocker("unit-unknown", `${nodes.primary} has no unit ${unit}`, "correct --keep"),
      ),
    ...checkRequest(input, size),
    ...ROLES.flatMap((role) => checkNode(nodes[role], surveys[role], data, size.sizeBytes)),
    ...checkNeeds(source, division, kept),
    ...checkResolvers(source, division, nodes.primary),
    ...checkProcesses(source, division),
    ...checkContainer(source, division, nodes.primary),
  ];
  const select = (isBlocker: boolean) =>
    findings.filter((one) => one.isBlocker === isBlocker).map(({ isBlocker: _, ...one }) => one);
  const namesOf = (units: Division["moving"]): string[] => units.map(({ unit }) => unit);
  const values = {
    name,
    data,
    vip: request.vip ?? "",
    ports: openPorts(ports, "tcp"),
    udp_ports: openPorts(ports, "udp"),
    ssh_port: request.vip === undefined ? `${sshPort}` : "",
    ...source.network,
    sync: request.sync ?? "",
    start_timeout: source.usedBytes > LARGE_BYTES ? "2h" : "",
  };
  return {
    name,
    ...nodes,
    units: division.moving
      .filter(({ unit }) => !unit.endsWith(".scope"))
      .map(({ unit, isRunning }) => {
        return { unit, isRunning, isRequested: true, isRunningOnStandby: false, evidence: [] };
      }),
    paths: [],
    omitted: [
      ...modules.flatMap(({ id, paths }) =>
        paths.map((path) => ({ path, kind: "node" as const, reason: `data of the module ${id}` })),
      ),
      ...(request.exclude ?? []).map((path) => ({
        path,
        kind: "excluded" as const,
        reason: "excluded",
      })),
    ].map((one) => ({ ...one, evidence: [] })),
    ports,
    accounts: [],
    packages: [],
    hostname: { value: surveys.primary.hostname, evidence: [] },
    sourceAddress: { isVirtual: false, evidence: [] },
    machine: {
      data,
      sizeBytes: size.sizeBytes,
      leftOut: leftOutOf(request, name, modules),
      kept,
      disks: source.disks,
      usedBytes: source.usedBytes,
      freeBytes,
      install: {
        primary: surveys.primary.missingPackages,
        standby: surveys.standby.missingPackages,
      },
      staying: namesOf(division.staying),
      enabled: namesOf(division.toEnable),
    },
    blockers: select(true),
    warnings: select(false),
    template: "machine",
    values: Object.fromEntries(Object.entries(values).filter(([, value]) => value !== "")),
  };
}

const present = (...findings: readonly (Finding | false)[]): Finding[] =>
  findings.filter((one) => one !== false);

/** Nothing for an empty list. */
const about = (items: readonly string[], finding: (list: string) => Finding): Finding | false =>
  items.length > 0 && finding(listText([...new Set(items)]));

function checkRequest(
  { request, name, nodes, surveys, source, modules }: MachineInput,
  { sizeBytes, neededBytes }: ReturnType<typeof chooseSize>,
): Finding[] {
  const system = ["/etc", "/usr", "/var", "/var/lib", "/"];
  return present(
    about(surveys.primary.markers, (markers) =>
      blocker(
        "already-protected",
        `the services of ${nodes.primary} have already moved into a machine`,
        `see mirrorfarm status, and read ${markers}`,
      ),
    ),
    modules.some(({ id }) => id === name) &&
      blocker("name-taken", `a module named ${name} exists`, "choose another name with --name"),
    request.vip?.includes(":") === true &&
      blocker("vip-unusable", "a machine has no IPv6", "choose an IPv4 address"),
    source.network === null &&
      blocker(
        "no-ipv4",
        `${nodes.primary} has no IPv4 address for the machine to keep`,
        "give the node an IPv4 address",
      ),
    sizeBytes < neededBytes &&
      blocker(
        "size-too-small",
        `the files do not fit into a disk of ${bytesText(sizeBytes)}`,
        `use --size ${neededBytes / MIB}M or more, or leave paths out with --exclude`,
      ),
    about(
      (request.exclude ?? []).filter((path) => system.includes(path)),
      (paths) =>
        blocker(
          "system-excluded",
          `a machine cannot boot without ${paths}`,
          "exclude only the paths below it that the machine does not need",
        ),
    ),
  );
}

function checkNode(
  node: string,
  survey: MachineSurvey,
  data: string,
  sizeBytes: number,
): Finding[] {
  const { entries, freeBytes, unsafe } = survey.data;
  return present(
    survey.vipError !== undefined &&
      blocker(
        "vip-unusable",
        `${node} cannot take the virtual IP: ${survey.vipError}`,
        "choose a free address in a subnet of both nodes",
      ),
    !survey.hasCgroup2 &&
      blocker(
        "no-cgroup2",
        `${node} does not use cgroup v2, which a machine needs`,
        "boot it with systemd.unified_cgroup_hierarchy=1",
      ),
    entries.includes(IMAGE)
      ? blocker(
          "image-exists",
          `${node} already has ${data}/${IMAGE}, which may hold the only current data`,
          "move that file away, or choose another directory with --data",
        )
      : about(foreignEntries(entries), (names) =>
          blocker(
            "data-not-empty",
            `${data} on ${node} contains ${names}`,
            "choose an empty or new directory with --data",
          ),
        ),
    unsafe !== undefined &&
      blocker(
        "data-unsafe",
        `${unsafe} on ${node} is not a directory that only root can change`,
        "choose another directory with --data",
      ),
    freeBytes < sizeBytes &&
      blocker(
        "disk-full",
        `${node} has ${bytesText(freeBytes)} free for ${data}, and the machine's disk takes ${bytesText(sizeBytes)}`,
        "choose a larger disk with --data, or use --exclude or --size",
      ),
    !survey.canInstall &&
      about(survey.missingPackages, (names) =>
        blocker(
          "package-missing",
          `${node} lacks ${names}, and has neither apt nor dnf`,
          "install these packages there",
        ),
      ),
  );
}

/** The directory's other files would be missing from the machine, and replaced on the standby. */
export const foreignEntries = (entries: readonly string[]): string[] =>
  entries.filter(
    (name) => ![PARTIAL_IMAGE, "lost+found"].includes(name) && !name.startsWith(".mirrorfarm"),
  );

/** A dependency cannot cross the machine's boundary: each side's units never start on the other. */
function checkNeeds(
  source: SourceSurvey,
  { moving, staying }: Division,
  kept: readonly string[],
): Finding[] {
  const pairs = (from: Division["moving"], to: Division["moving"]): string[] =>
    from
      .filter(
        ({ unit, isRunning }) => (isRunning || kept.includes(unit)) && !unit.endsWith(".scope"),
      )
      .flatMap(({ unit, needs = [] }) =>
        to.filter((one) => needs.includes(one.unit)).map((one) => `${one.unit} (for ${unit})`),
      );
  const remaining = source.units.filter((one) => !moving.includes(one));
  return present(
    about(pairs(remaining, moving), (list) =>
      blocker(
        "unit-needed",
        `units that stay with the node need units that would move: ${list}`,
        "leave those on the node too with --keep UNIT, or remove the dependency",
      ),
    ),
    about(pairs(moving, staying), (list) =>
      warning(
        "unit-masked",
        `units that move may not start, because the machine lacks ${list}`,
        "replace Requires= with Wants= in the unit that moves",
      ),
    ),
  );
}

/** The node's resolver runs on both sides, which is safe only if it does nothing else. */
function checkResolvers(
  source: SourceSurvey,
  { staying, listeners }: Division,
  node: string,
): Finding[] {
  const servesMore = (name: string): boolean =>
    /^docker\.service$|\.scope$/u.test(name) ||
    listeners.some(
      ({ unit, protocol, port, address }) =>
        unit === name && protocol === "tcp" && !NAME_PORTS.includes(port) && !isLoopback(address),
    );
  const units = source.units
    .filter((one) => one.role === "resolver" && !staying.includes(one) && servesMore(one.unit))
    .map(({ unit }) => unit);
  return present(
    about(units, (list) =>
      blocker(
        "resolver-is-application",
        `${node} resolves names with ${list}, which would also keep running there on the old files`,
        "give the node another name server, or leave the unit there with --keep UNIT",
      ),
    ),
  );
}

/** What a boot would not start again. */
function checkProcesses(source: SourceSurvey, division: Division): Finding[] {
  const transient = division.moving
    .filter(({ unit, start }) => start === "transient" && /\.service$|\.timer$/u.test(unit))
    .map(({ unit }) => unit);
  const isOutside = ({ unit }: { unit: string }): boolean => isOutsideUnits(unit, division);
  const listening = source.listeners
    .filter((one) => !isSsh(one) && !isEphemeral(one.port))
    .filter((one) => isOutside(one) || transient.includes(one.unit))
    .map(({ program, protocol, port }) => `${program} (${protocol.toUpperCase()} ${port})`);
  const { unrestarted = [], hasLiveRestore = false } = source.docker ?? {};
  const remedy = "start it from an enabled unit, or stop it";
  return present(
    about(listening, (list) =>
      blocker(
        "listener-without-unit",
        `no unit file starts ${list}, so the machine would not`,
        `${remedy}; for a user's unit: loginctl enable-linger USER`,
      ),
    ),
    about(
      source.daemons.filter(isOutside).map(({ text }) => text),
      (list) =>
        warning(
          "process-without-unit",
          `outside any unit, and left on the node with the old files: ${list}`,
          remedy,
        ),
    ),
    about(transient, (list) =>
      warning(
        "transient-unit",
        `transient, so stopped and not started again: ${list}`,
        "write a unit file for each one that must run",
      ),
    ),
    about(unrestarted, (list) =>
      warning(
        "container-not-restarted",
        `without a restart policy, so only a unit can start them again: ${list}`,
        "docker update --restart unless-stopped CONTAINER",
      ),
    ),
    hasLiveRestore &&
      warning(
        "docker-live-restore",
        "with live-restore, Docker does not stop its containers, so each gets only SIGTERM",
        "set live-restore to false in /etc/docker/daemon.json, and reload Docker",
      ),
  );
}

/** What a container lacks. */
function checkContainer(
  source: SourceSurvey,
  { moving, staying }: Division,
  node: string,
): Finding[] {
  const ofMoving = (details: SourceSurvey["devices"]): string[] =>
    details
      .filter(({ unit }) => moving.some((one) => one.unit === unit))
      .map(({ unit, text }) => `${unit} (${text})`);
  const running = (pattern: RegExp): string[] =>
    staying
      .filter(({ unit, isRunning }) => isRunning && pattern.test(unit))
      .map(({ unit }) => unit);
  const keep = "to leave a unit on the node, unprotected, add --keep UNIT";
  return present(
    about(running(/^snap\.(?!amazon-|google-)/u), (list) =>
      warning(
        "snap",
        `snaps cannot run in a machine, and stay on ${node} unprotected: ${list}`,
        "install the application from a package instead",
      ),
    ),
    about(running(/^(?:nfs-server|(?:rtslib-fb-)?target(?:ctl)?)\.service$/u), (list) =>
      warning(
        "kernel-server",
        `${list} runs in the kernel of ${node}, and would keep serving the old files`,
        "stop it, or leave its files on the node with --exclude",
      ),
    ),
    about(ofMoving(source.devices), (list) =>
      warning("device", `the machine lacks the devices of ${list}`, keep),
    ),
    about(ofMoving(source.confined), (list) =>
      warning("confinement", `AppArmor or SELinux no longer confines ${list}`, keep),
    ),
    about(source.lostMounts, (list) =>
      warning(
        "mount-lost",
        `neither copied nor mounted in the machine: ${list}`,
        "add network and bind mounts to /etc/fstab, and copy other files to a local disk",
      ),
    ),
    about(source.otherAddresses, (list) =>
      warning(
        "address-lost",
        `the machine has one interface, and lacks ${list}`,
        "if the nodes reach each other through a VPN, add --keep with its unit",
      ),
    ),
    about(source.ipv6Ports.map(String), (list) =>
      warning(
        "ipv6-clients",
        `clients use IPv6 on port ${list}, and a machine has only IPv4`,
        "give them an IPv4 address",
      ),
    ),
  );
}
