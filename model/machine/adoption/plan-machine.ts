/** Turns the surveys of both nodes into the plan for moving a system into a machine. */

import type { MachineSurvey } from "../../contract/protect/machine.ts";
import type { PlannedPort, PlanRequest, ProtectionPlan } from "../../contract/protect/protect.ts";
import { byImpact, type Finding, finding } from "../../protect/findings.ts";
import { bytesText } from "../../shared/quantity-text.ts";
import { chooseSize, GIB, MIB } from "../disk-size.ts";
import { checkNetwork, deliveryOf, takenVersion6 } from "./check-network.ts";
import { checkSystem } from "./check-system.ts";
import { IMAGE, PARTIAL_IMAGE } from "./divide-files.ts";
import { type Division, divideUnits, isSsh } from "./divide-units.ts";
import { about, present } from "./findings.ts";
import { isLoopback } from "./left-behind.ts";
import { type MachineInput, ROLES } from "./machine-input.ts";

/** The cut-over reads each changed file, which may be a whole database. */
const LARGE_BYTES = 10 * GIB;
const SSH_PORT = 2222;

export const machineNameOf = (hostname: string): string =>
  hostname
    .replace(/\..*/u, "")
    .replace(/[^\w-]+|^[-_]+/gu, "")
    .slice(0, 63) || "machine";

export const dataOf = ({ machine }: PlanRequest, name: string): string =>
  machine?.data ?? `/srv/machines/${name}`;

export const leftOutOf = (request: PlanRequest, name: string, modules: MachineInput["modules"]) => [
  ...new Set([
    ...(request.machine?.from === undefined ? [dataOf(request, name)] : []),
    ...modules.flatMap(({ paths }) => paths),
    ...(request.exclude ?? []),
  ]),
];

/** With `movesSsh`, port 22 belongs to the node. */
function planPorts({ listeners }: Division, movesSsh: boolean) {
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
  if (movesSsh && listeners.some(({ port }) => port === 22))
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
  const { from, isCloudVm, accept = [] } = request.machine ?? {};
  const division = divideUnits(source, kept, from === undefined);
  const { ports, sshPort } = planPorts(division, request.vip === undefined && !isCloudVm);
  const freeBytes = {
    primary: surveys.primary.data.freeBytes,
    standby: (surveys.standby ?? surveys.primary).data.freeBytes,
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
      .map((unit) => finding("unit-unknown", `${from ?? nodes.primary} has no unit ${unit}`)),
    ...checkRequest(input, size),
    // The remedy would move the disk of a running machine.
    ...ROLES.flatMap((role) => checkNode(nodes[role], surveys[role], data, size.sizeBytes)).filter(
      ({ code }) => code !== "image-exists" || !modules.some(({ id }) => id === name),
    ),
    ...checkNetwork(input, division, delivery),
    ...checkSystem(input, division, kept),
  ].map((one): Finding => {
    const isAccepted = accept.some((code) => code === one.code);
    return isAccepted
      ? { ...one, impact: "warning", text: `${one.text} (accepted)`.slice(0, 1000), remedy: "" }
      : one;
  });
  const namesOf = (units: Division["moving"]): string[] => units.map(({ unit }) => unit);
  const values = {
    name,
    data,
    vip: request.vip ?? "",
    vip6: (from === undefined ? request.machine?.vip6 : takenVersion6(input)) ?? "",
    ports: openPorts(ports, "tcp"),
    udp_ports: openPorts(ports, "udp"),
    ssh_port: request.vip === undefined ? `${sshPort}` : "",
    ...source.network,
    // A node keeps its own.
    mac: (from && source.network?.mac) ?? "",
    sync: request.sync ?? "",
    start_timeout: source.usedBytes > LARGE_BYTES ? "2h" : "",
    ...(isCloudVm && { link: "translated", ssh_port: "22", vip6: "" }),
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
      ...(from !== undefined && { from }),
      ...(isCloudVm && { isCloudVm }),
      ...(surveys.standby === undefined && { isAlone: true }),
      disks: source.disks,
      usedBytes: source.usedBytes,
      freeBytes,
      install: {
        primary: surveys.primary.missingPackages,
        standby: surveys.standby?.missingPackages ?? [],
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
    about(request.machine?.from === undefined ? surveys.primary.markers : [], (markers) =>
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
  survey: MachineSurvey | undefined,
  data: string,
  sizeBytes: number,
): Finding[] {
  if (survey === undefined) return [];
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
