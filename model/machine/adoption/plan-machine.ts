/** Turns the surveys of both nodes into the plan for moving one node's system into a machine. */
import type {
  MachineSurvey,
  SourceSurvey,
  SystemListener,
} from "../../contract/protect/machine.ts";
import type { PlannedPort, PlanRequest, ProtectionPlan } from "../../contract/protect/protect.ts";
import { isEphemeral } from "../../protect/ephemeral-port.ts";
import { byImpact, type Finding, finding } from "../../protect/findings.ts";
import { bytesText } from "../../shared/quantity-text.ts";
import { checkNetwork, deliveryOf } from "./check-network.ts";
import { IMAGE, PARTIAL_IMAGE } from "./divide-files.ts";
import { type Division, divideUnits, isOutsideUnits, isSsh } from "./divide-units.ts";
import { about, present } from "./findings.ts";
import { isLoopback, leftBehind } from "./left-behind.ts";
import type { MachineInput } from "./machine-input.ts";

const MIB = 2 ** 20;
const GIB = 2 ** 30;
/** The ratio with which the template formats a disk. */
const BYTES_PER_INODE = 16_384;
/** The cut-over copies each changed file, which may be a whole database. */
const LARGE_BYTES = 10 * GIB;
const SSH_PORT = 2222;
/** DNS, DNS over TLS, mDNS and LLMNR. */
const NAME_PORTS = [53, 853, 5353, 5355];
/** A terminal that may hold the operator's own login, or a tool that a container's host has started. */
const isTool = ({ unit, text }: SourceSurvey["daemons"][number]): boolean =>
  /^(?:tmux.*|screen|SCREEN|mosh-server)$/u.test(text) || unit === "init.scope";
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
  const machine = { ...plan.machine, delivery: "cloud" as const };
  return { ...plan, machine, ports, values: { ...values, vip, ports: openPorts(ports, "tcp") } };
}

export function planMachine(input: MachineInput): ProtectionPlan {
  const { request, name, nodes, surveys, source, modules } = input;
  const keep = (request.machine?.keep ?? []).map((unit) =>
    /\.(?:service|socket|timer|path|scope)$/u.test(unit) ? unit : `${unit}.service`,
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
  const delivery = deliveryOf(input);
  const findings = [
    ...keep
      .filter((unit) => !kept.includes(unit))
      .map((unit) => finding("unit-unknown", `${nodes.primary} has no unit ${unit}`)),
    ...checkRequest(input, size),
    ...ROLES.flatMap((role) => checkNode(nodes[role], surveys[role], data, size.sizeBytes)),
    ...checkNetwork(input, division, delivery),
    ...checkNeeds(source, division, kept),
    ...checkResolvers(source, division, nodes.primary),
    ...checkProcesses(source, division, kept),
    ...checkContainer(source, division, kept, nodes.primary),
  ];
  const namesOf = (units: Division["moving"]): string[] => units.map(({ unit }) => unit);
  const values = {
    name,
    data,
    vip: request.vip ?? "",
    vip6: request.machine?.vip6 ?? "",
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
      delivery,
    },
    ...byImpact(findings),
    template: "machine",
    values: Object.fromEntries(Object.entries(values).filter(([, value]) => value !== "")),
  };
}

function checkRequest(
  { request, name, nodes, surveys, modules }: MachineInput,
  { sizeBytes, neededBytes }: ReturnType<typeof chooseSize>,
): Finding[] {
  const system = ["/etc", "/usr", "/var", "/var/lib", "/"];
  return present(
    about(surveys.primary.markers, (markers) =>
      finding(
        "already-protected: machine",
        `the services of ${nodes.primary} have already moved into a machine`,
        { markers },
      ),
    ),
    modules.some(({ id }) => id === name) && finding("name-taken", `a module named ${name} exists`),
    sizeBytes < neededBytes &&
      finding("size-too-small", `the files do not fit into a disk of ${bytesText(sizeBytes)}`, {
        size: neededBytes / MIB,
      }),
    about(
      (request.exclude ?? []).filter((path) => system.includes(path)),
      (paths) => finding("system-excluded", `a machine cannot boot without ${paths}`),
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
      finding("vip-unusable", `${node} cannot take the virtual IP: ${survey.vipError}`),
    !survey.hasCgroup2 &&
      finding("no-cgroup2", `${node} does not use cgroup v2, which a machine needs`),
    entries.includes(IMAGE)
      ? finding(
          "image-exists",
          `${node} already has ${data}/${IMAGE}, which may hold the only current data`,
        )
      : about(foreignEntries(entries), (names) =>
          finding("data-not-empty", `${data} on ${node} contains ${names}`),
        ),
    unsafe !== undefined &&
      finding("data-unsafe", `${unsafe} on ${node} is not a directory that only root can change`),
    freeBytes < sizeBytes &&
      finding(
        "disk-full: machine",
        `${node} has ${bytesText(freeBytes)} free for ${data}, and the machine's disk takes ${bytesText(sizeBytes)}`,
      ),
    !survey.canInstall &&
      about(survey.missingPackages, (names) =>
        finding("package-missing: machine", `${node} lacks ${names}, and has neither apt nor dnf`),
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
      finding("unit-needed", `units that stay with the node need units that would move: ${list}`),
    ),
    about(pairs(moving, staying), (list) =>
      finding("unit-masked", `units that move may not start, because the machine lacks ${list}`),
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
      finding(
        "resolver-is-application",
        `${node} resolves names with ${list}, which would also keep running there on the old files`,
      ),
    ),
  );
}

/** What a boot would not start again. */
function checkProcesses(
  source: SourceSurvey,
  division: Division,
  kept: readonly string[],
): Finding[] {
  const transient = division.moving
    .filter(({ unit, start }) => start === "transient" && /\.service$|\.timer$/u.test(unit))
    .map(({ unit }) => unit);
  const isOutside = ({ unit }: { unit: string }): boolean =>
    isOutsideUnits(unit, division) && !kept.includes(unit);
  const isServer = (one: SystemListener): boolean => !isSsh(one) && !isEphemeral(one.port);
  const listening = source.listeners
    .filter(isServer)
    .filter((one) => isOutside(one) || transient.includes(one.unit))
    .map(({ program, protocol, port }) => `${program} (${protocol.toUpperCase()} ${port})`);
  const daemons = source.daemons.filter(isOutside);
  const running = division.moving
    .filter(
      ({ unit, isRunning }) => isRunning && unit.endsWith(".service") && transient.includes(unit),
    )
    .map(({ unit }) => unit);
  const silent = [
    ...daemons.filter((one) => !isTool(one)),
    ...running.map((unit) => ({ unit, text: "a transient service" })),
  ].filter(({ unit }) => !source.listeners.some((one) => one.unit === unit && isServer(one)));
  const left = [
    ...leftBehind(source, division, kept),
    ...silent.map(({ unit, text }) => `${text} in ${unit}`),
  ];
  const { unrestarted = [], hasLiveRestore = false } = source.docker ?? {};
  return present(
    about(listening, (list) =>
      finding("listener-without-unit", `no unit file starts ${list}, so the machine would not`),
    ),
    about(left, (list) => finding("left-behind", `the machine would not start ${list}`)),
    about(
      daemons.filter(isTool).map(({ text }) => text),
      (list) =>
        finding(
          "process-without-unit",
          `outside any unit, and left on the node with the old files: ${list}`,
        ),
    ),
    about(
      transient.filter((unit) => !running.includes(unit)),
      (list) => finding("transient-unit", `transient, so stopped and not started again: ${list}`),
    ),
    about(unrestarted, (list) =>
      finding(
        "container-not-restarted",
        `without a restart policy, so the job rolls back unless a unit starts them: ${list}`,
      ),
    ),
    hasLiveRestore &&
      finding(
        "docker-live-restore: machine",
        "with live-restore, Docker does not stop its containers, so each gets only SIGTERM",
      ),
  );
}

/** What a container lacks. */
function checkContainer(
  source: SourceSurvey,
  { moving, staying }: Division,
  kept: readonly string[],
  node: string,
): Finding[] {
  const ofMoving = (details: SourceSurvey["devices"]): string[] =>
    details
      .filter(({ unit }) => moving.some((one) => one.unit === unit))
      .map(({ unit, text }) => `${unit} (${text})`);
  const running = (pattern: RegExp): string[] =>
    staying
      .filter(({ unit, isRunning }) => isRunning && pattern.test(unit) && !kept.includes(unit))
      .map(({ unit }) => unit);
  return present(
    about(running(/^snap\.(?!amazon-|google-)/u), (list) =>
      finding(
        "snap",
        `snaps cannot run in a machine, and would stay on ${node} unprotected: ${list}`,
      ),
    ),
    about(running(/^(?:nfs-server|(?:rtslib-fb-)?target(?:ctl)?)\.service$/u), (list) =>
      finding(
        "kernel-server",
        `${list} runs in the kernel of ${node}, and would keep serving the old files`,
      ),
    ),
    source.units.some(
      ({ unit, isRunning }) => isRunning && unit.startsWith("dropbear.") && !kept.includes(unit),
    ) && finding("ssh-server", `Dropbear would accept uploads into the outdated files of ${node}`),
    about(ofMoving(source.devices), (list) =>
      finding("device", `the machine lacks the devices of ${list}`),
    ),
    about(ofMoving(source.confined), (list) =>
      finding("confinement", `AppArmor or SELinux no longer confines ${list}`),
    ),
    about(source.lostMounts, (list) =>
      finding("mount-lost", `neither copied nor mounted in the machine: ${list}`),
    ),
  );
}
