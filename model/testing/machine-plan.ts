import type {
  MachineSurvey,
  SourceSurvey,
  SystemListener,
  SystemUnit,
} from "../contract/protect/machine.ts";
import type { PlanRequest, ProtectionPlan } from "../contract/protect/protect.ts";
import { planMachine } from "../machine/adoption/plan-machine.ts";
import type { InstalledModule } from "../protect/installed-module.ts";

export const GIB = 2 ** 30;

export const systemUnit = (unit: string, change: Partial<SystemUnit> = {}): SystemUnit => ({
  unit,
  isRunning: true,
  start: "boot",
  isEnabled: true,
  isEarly: false,
  isClaimed: false,
  triggers: [],
  ...change,
});

export const listener = (unit: string, port: number, address = "*"): SystemListener => ({
  protocol: "tcp",
  address,
  port,
  unit,
  program: unit.replace(/\..*/u, ""),
});

export type MachineChange = {
  readonly request?: Partial<PlanRequest>;
  readonly source?: Partial<SourceSurvey>;
  readonly primary?: Partial<MachineSurvey>;
  /** Null: no VM has joined as that node. */
  readonly standby?: Partial<MachineSurvey> | null;
  readonly modules?: readonly InstalledModule[];
};

/** The plan for a node with nginx, a database on its loopback, SSH and a clock. */
export function machinePlan(change: MachineChange = {}): ProtectionPlan {
  const survey: MachineSurvey = {
    hostname: "web1",
    hasCgroup2: true,
    markers: [],
    canInstall: true,
    data: { freeBytes: 100 * GIB, entries: [], isEncrypted: false },
    routes: [],
    missingPackages: ["systemd-container"],
  };
  const source: SourceSurvey = {
    units: ["nginx", "db", "ssh", "chrony"].map((name) => systemUnit(`${name}.service`)),
    listeners: [
      listener("nginx.service", 80),
      listener("db.service", 5432, "127.0.0.1"),
      listener("ssh.service", 22),
    ],
    network: { interface: "ens5", address: "10.0.0.11/24", mac: "52:54:00:00:00:0b" },
    encryptedDisks: [],
    snapCommands: [],
    enforcesSelinux: false,
    disks: ["/"],
    usedBytes: 2 * GIB,
    files: 50_000,
    otherAddresses: [],
    lostMounts: [],
    devices: [],
    confined: [],
    daemons: [],
    ipv6Addresses: [],
    multicastGroups: [],
    ...change.source,
  };
  return planMachine({
    request: { units: [], machine: {}, vip: "10.0.0.50", ...change.request },
    name: "shop",
    nodes: { primary: "node1", standby: "node2" },
    surveys: {
      primary: { ...survey, ...change.primary },
      standby: change.standby === null ? undefined : { ...survey, ...change.standby },
    },
    source,
    modules: change.modules ?? [],
    delivery: "arp",
  });
}
