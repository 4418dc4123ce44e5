/** Checks that all that runs on a system would also run in its machine. */
import type { SourceSurvey, SystemListener } from "../../contract/protect/machine.ts";
import { isEphemeral } from "../../protect/ephemeral-port.ts";
import { type Finding, finding } from "../../protect/findings.ts";
import { type Division, isOutsideUnits, isSsh } from "./divide-units.ts";
import { about, present } from "./findings.ts";
import { isLoopback, leftBehind } from "./left-behind.ts";
import { type MachineInput, ROLES } from "./machine-input.ts";

/** DNS, DNS over TLS, mDNS and LLMNR. */
const NAME_PORTS = [53, 853, 5353, 5355];
/** A terminal that may hold the operator's own login, or a tool that a container's host has started. */
const isTool = ({ unit, text }: SourceSurvey["daemons"][number]): boolean =>
  /^(?:tmux.*|screen|SCREEN|mosh-server)$/u.test(text) || unit === "init.scope";
const NTP = 123;
/** A cloud's own agent belongs to the host. */
const HOST_SNAP = /^(?:snap\.)?amazon-ssm-agent\b|^ssm-cli$/u;

export function checkSystem(
  input: MachineInput,
  division: Division,
  kept: readonly string[],
): Finding[] {
  const { source, nodes, request } = input;
  const from = request.machine?.from;
  return [
    ...(from === undefined
      ? checkNode(source, division, kept, nodes.primary)
      : checkServer(source, from)),
    ...checkNeeds(source, division, kept, from === undefined),
    ...checkProcesses(source, division, kept),
    ...checkContainer(source, division, kept),
    ...checkEncryption(input),
  ];
}

function checkServer({ units, listeners }: SourceSurvey, from: string): Finding[] {
  const own = units.filter(
    ({ unit, isRunning }) => isRunning && /^mirrorfarm.*\.service$/u.test(unit),
  );
  return present(
    about(
      own.map(({ unit }) => unit),
      (list) => finding("runs-mirrorfarm", `${from} runs ${list}, which would be switched off`),
    ),
    // Unlike ntpd, chronyd opens this port only for clients.
    listeners.some(({ program, port }) => program === "chronyd" && port === NTP) &&
      finding("time-server", `${from} serves the time with chronyd, which cannot run in a machine`),
  );
}

/** The system goes on as a node. */
function checkNode(
  source: SourceSurvey,
  division: Division,
  kept: readonly string[],
  node: string,
): Finding[] {
  const hasDropbear = source.units.some(
    ({ unit, isRunning }) => isRunning && unit.startsWith("dropbear.") && !kept.includes(unit),
  );
  return present(
    source.enforcesSelinux &&
      finding(
        "selinux-enforcing",
        `${node} enforces SELinux, whose policy keeps it from running a machine`,
      ),
    hasDropbear &&
      finding("ssh-server", `Dropbear would accept uploads into the outdated files of ${node}`),
    ...checkResolvers(source, division, node),
  );
}

function checkEncryption({ source, surveys, nodes }: MachineInput): Finding[] {
  const plain = ROLES.filter((role) => surveys[role]?.data.isEncrypted === false).map(
    (role) => nodes[role],
  );
  return present(
    plain.length > 0 &&
      about(source.encryptedDisks, (list) =>
        finding(
          "encryption-lost",
          `${list} would leave an encrypted disk for a plain one on ${plain.join(" and ")}`,
        ),
      ),
  );
}

/** A dependency cannot cross the machine's boundary: each side's units never start on the other. */
function checkNeeds(
  source: SourceSurvey,
  { moving, staying }: Division,
  kept: readonly string[],
  isNode: boolean,
): Finding[] {
  const pairs = (from: Division["moving"], to: Division["moving"]): string[] =>
    from
      .filter(
        ({ unit, isRunning }) => (isRunning || kept.includes(unit)) && !unit.endsWith(".scope"),
      )
      .flatMap(({ unit, needs = [] }) =>
        to.filter((one) => needs.includes(one.unit)).map((one) => `${one.unit} (for ${unit})`),
      );
  const remaining = source.units.filter((one) => isNode && !moving.includes(one));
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
        finding("process-without-unit", `outside any unit, so the machine does not start ${list}`),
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
    about(
      [...running(/^snap\./u), ...source.snapCommands].filter((name) => !HOST_SNAP.test(name)),
      (list) => finding("snap", `snaps cannot run in a machine, which would lack ${list}`),
    ),
    about(running(/^(?:nfs-server|(?:rtslib-fb-)?target(?:ctl)?)\.service$/u), (list) =>
      finding("kernel-server", `${list} runs in the kernel, and cannot serve the machine's files`),
    ),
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
