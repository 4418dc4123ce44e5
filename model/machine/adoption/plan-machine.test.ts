import { expect, test } from "vitest";
import { ProtectionPlan } from "../../contract/protect/protect.ts";
import { planSections } from "../../jobs/protect-text.ts";
import {
  GIB,
  listener,
  type MachineChange,
  machinePlan,
  systemUnit,
} from "../../testing/machine-plan.ts";
import { chooseSize } from "../disk-size.ts";
import { machineNameOf, withVirtualIp } from "./plan-machine.ts";

test("the machine keeps the node's address, and opens only the ports of what moves", () => {
  const plan = ProtectionPlan.parse(machinePlan());
  expect([plan.blockers, plan.warnings, plan.template]).toEqual([[], [], "machine"]);
  expect(plan.values).toEqual({
    name: "shop",
    data: "/srv/machines/shop",
    vip: "10.0.0.50",
    ports: "80",
    interface: "ens5",
    address: "10.0.0.11/24",
  });
  expect(plan.machine).toMatchObject({
    staying: ["chrony.service"],
    leftOut: ["/srv/machines/shop"],
  });
});

test("without a virtual IP, a port leads to SSH until the plan gets one", () => {
  const plan = machinePlan({ request: { vip: undefined } });
  expect(plan.values).toMatchObject({ ports: "80,2222", ssh_port: "2222" });
  expect(withVirtualIp(plan, "10.0.0.50").values).toEqual(machinePlan().values);
});

test("the listener of a container that stays is no blocker", () => {
  const units = [
    systemUnit("docker.service"),
    systemUnit("docker-1.scope", { start: "transient", needs: ["docker.service"] }),
  ];
  const source = { units, listeners: [listener("docker-1.scope", 81)] };
  expect(machinePlan({ request: { machine: { keep: ["docker"] } }, source }).blockers).toEqual([]);
});

test("a server that cloud-init has started blocks the plan, unless the operator keeps that unit", () => {
  const source = {
    units: [systemUnit("cloud-final.service", { guests: ["python3", "worker"] })],
    listeners: [{ ...listener("cloud-final.service", 7002, "127.0.0.1"), program: "python3" }],
  };
  expect(machinePlan({ source }).blockers.map(({ text }) => text)).toEqual([
    "the machine would not start python3 (TCP 7002) in cloud-final.service, worker in cloud-final.service",
  ]);
  const request = { machine: { keep: ["cloud-final"] } };
  expect(machinePlan({ request, source }).blockers).toEqual([]);
});

test("a packaged server with the name of a node's unit blocks the plan", () => {
  const source = {
    units: [systemUnit("watchdog.service"), systemUnit("chrony.service")],
    listeners: [
      listener("watchdog.service", 8080),
      { ...listener("chrony.service", 123), protocol: "udp" as const },
    ],
  };
  expect(machinePlan({ source }).blockers.map(({ text }) => text)).toEqual([
    "the machine would not start watchdog (TCP 8080) in watchdog.service",
  ]);
});

test("the plan of a node with many units has few lines", () => {
  const units = Array.from({ length: 200 }, (_, index) => systemUnit(`app${index}.service`));
  const lines = planSections(machinePlan({ source: { units } })).flatMap((one) => one.lines);
  expect(lines.length).toBeLessThan(19);
  expect(lines[0]?.detail).toMatch(/^app0, app1, .* and 176 more$/u);
});

test("the default size has room to grow, within the free space and with enough inodes", () => {
  const sizeOf = (usedGiB: number, freeGiB: number, files = 0): number =>
    chooseSize({ usedBytes: usedGiB * GIB, files }, freeGiB * GIB).sizeBytes / GIB;
  expect([sizeOf(2, 100), sizeOf(100, 1000), sizeOf(2, 5)]).toEqual([10, 220, 4]);
  expect(sizeOf(2, 1)).toBeGreaterThan(2);
  expect(sizeOf(2, 1, 1_000_000)).toBeGreaterThan(15);
});

test.each([
  ["ip-10-0-0-11.ec2.internal", "ip-10-0-0-11"],
  ["_", "machine"],
])("the host name %s gives the module name %s", (hostname, name) => {
  expect(machineNameOf(hostname)).toBe(name);
});

const data = (...entries: string[]) => ({
  data: { freeBytes: 100 * GIB, entries, isEncrypted: false },
});
const transient = [systemUnit("run-1.service", { start: "transient" })];
const resolver = (unit: string, ...ports: number[]): MachineChange => ({
  source: {
    units: [systemUnit(unit, { role: "resolver" })],
    listeners: ports.map((port) => listener(unit, port)),
  },
});

test("a mere name server may run on both sides", () => {
  expect(machinePlan(resolver("unbound.service", 53, 853)).blockers).toEqual([]);
});

const from = (source: NonNullable<MachineChange["source"]>): MachineChange => ({
  request: { vip: "10.0.0.11", machine: { from: "10.0.0.11" } },
  source,
});

test("another server's machine takes its addresses, its MAC address and its SSH server", () => {
  const routes = [
    { to: "0.0.0.0/0", via: "10.0.0.1" },
    { to: "fd00::/64", via: null },
  ];
  const source = {
    ipv6Addresses: ["fd00::5"],
    routes: [...routes, { to: "10.1.0.53/32", via: "10.0.0.1" }],
  };
  const plan = machinePlan({ ...from(source), primary: { routes }, standby: null });
  expect([...plan.blockers, ...plan.warnings]).toEqual([]);
  expect(plan.values).toMatchObject({
    vip: "10.0.0.11",
    vip6: "fd00::5",
    mac: "52:54:00:00:00:0b",
  });
  expect(plan.units.map(({ unit }) => unit)).toContain("ssh.service");
  expect(plan.machine).toMatchObject({ from: "10.0.0.11", isAlone: true, leftOut: [] });
  expect(machinePlan().values).not.toHaveProperty("mac");
});

const nginx = [{ unit: "nginx.service", text: "x" }];

test.each<[string, "blockers" | "warnings", MachineChange]>([
  ["image-exists", "blockers", { primary: data("root.img") }],
  ["image-exists", "blockers", { standby: data("root.img", "other") }],
  [
    "name-taken",
    "blockers",
    { primary: data("root.img"), modules: [{ id: "shop", units: [], paths: [] }] },
  ],
  ["data-not-empty", "blockers", { primary: data("lost+found", "orders") }],
  ["data-unsafe", "blockers", { standby: { data: { ...data().data, unsafe: "/srv" } } }],
  ["disk-full", "blockers", { standby: { data: { ...data().data, freeBytes: GIB } } }],
  ["size-too-small", "blockers", { request: { machine: { sizeBytes: GIB } } }],
  [
    "already-protected",
    "blockers",
    { primary: { markers: ["/etc/mirrorfarm/a.machine.retired"] } },
  ],
  ["vip-unusable", "blockers", { request: { vip: "fd00::50" } }],
  ["vip-unusable", "blockers", { standby: { vipError: "no subnet" } }],
  ["no-cgroup2", "blockers", { standby: { hasCgroup2: false } }],
  ["no-ipv4", "blockers", { source: { network: null } }],
  ["package-missing", "blockers", { standby: { canInstall: false } }],
  ["system-excluded", "blockers", { request: { exclude: ["/usr"] } }],
  ["unit-unknown", "blockers", { request: { machine: { keep: ["ngnix"] } } }],
  [
    "listener-without-unit",
    "blockers",
    { source: { listeners: [listener("session-3.scope", 3000)] } },
  ],
  [
    "listener-without-unit",
    "blockers",
    { source: { units: transient, listeners: [listener("run-1.service", 81)] } },
  ],
  [
    "unit-needed",
    "blockers",
    {
      request: { machine: { keep: ["report"] } },
      source: {
        units: [systemUnit("db.service"), systemUnit("report.service", { needs: ["db.service"] })],
      },
    },
  ],
  [
    "unit-masked",
    "warnings",
    {
      source: {
        units: [
          systemUnit("chrony.service"),
          systemUnit("worker.service", { needs: ["chrony.service"] }),
        ],
      },
    },
  ],
  ["resolver-is-application", "blockers", resolver("samba-ad-dc.service", 53, 389)],
  ["resolver-is-application", "blockers", resolver("docker.service", 53)],
  [
    "transient-unit",
    "warnings",
    { source: { units: [systemUnit("run-1.timer", { start: "transient" })] } },
  ],
  ["left-behind", "blockers", { source: { units: transient } }],
  ["left-behind", "blockers", { source: { daemons: [{ unit: "session-3.scope", text: "pm2" }] } }],
  ["ssh-server", "blockers", { source: { units: [systemUnit("dropbear.service")] } }],
  [
    "process-without-unit",
    "warnings",
    { source: { daemons: [{ unit: "session-3.scope", text: "tmux: server" }] } },
  ],
  [
    "container-not-restarted",
    "warnings",
    { source: { docker: { unrestarted: ["db"], hasLiveRestore: false } } },
  ],
  [
    "docker-live-restore",
    "warnings",
    { source: { docker: { unrestarted: [], hasLiveRestore: true } } },
  ],
  ["snap", "blockers", { source: { units: [systemUnit("snap.wekan.wekan.service")] } }],
  ["kernel-server", "blockers", { source: { units: [systemUnit("nfs-server.service")] } }],
  ["device", "warnings", { source: { devices: nginx } }],
  ["confinement", "blockers", { source: { confined: nginx } }],
  [
    "confinement",
    "warnings",
    { source: { confined: nginx }, request: { machine: { accept: ["confinement"] } } },
  ],
  ["snap", "blockers", { source: { snapCommands: ["ssm-cli", "certbot"] } }],
  ["encryption-lost", "blockers", { source: { encryptedDisks: ["/"] } }],
  ["selinux-enforcing", "blockers", { source: { enforcesSelinux: true } }],
  [
    "time-server",
    "blockers",
    from({
      listeners: [{ ...listener("chrony.service", 123), protocol: "udp", program: "chronyd" }],
    }),
  ],
  ["runs-mirrorfarm", "blockers", from({ units: [systemUnit("mirrorfarm-server.service")] })],
  ["address-lost", "blockers", from({ ipv6Addresses: ["fd00::5"] })],
  ["route-lost", "blockers", from({ routes: [{ to: "10.9.0.0/16", via: "10.0.0.2" }] })],
  ["address-leased", "warnings", from({ isLeased: true, enforcesSelinux: true })],
  ["mount-lost", "warnings", { source: { lostMounts: ["/mnt/share"] } }],
  ["address-lost", "warnings", { source: { otherAddresses: ["10.8.0.1/24 on wg0"] } }],
  ["ipv6-clients", "warnings", { source: { ipv6Addresses: ["fd00::11"] } }],
  [
    "ipv6-bound",
    "blockers",
    {
      source: {
        ipv6Addresses: ["fd00::11"],
        listeners: [listener("nginx.service", 80, "fd00::11")],
      },
    },
  ],
  [
    "needs-broadcasts",
    "blockers",
    { source: { listeners: [{ ...listener("db.service", 67), protocol: "udp" }] } },
  ],
  ["needs-broadcasts", "blockers", { source: { multicastGroups: ["224.0.0.1", "239.1.2.3"] } }],
  [
    "discovery-lost",
    "warnings",
    { source: { listeners: [{ ...listener("db.service", 137), protocol: "udp" }] } },
  ],
])("%s is among the %s, with a remedy that fits a line", (code, kind, change) => {
  const findings = machinePlan(change)[kind];
  expect(findings.map((one) => one.code)).toEqual([code]);
  expect(`  -> ${findings[0]?.remedy}`.length).toBeLessThanOrEqual(100);
});

test("a server that binds each IPv6 address that it finds does not block the plan", () => {
  const listeners = ["fd00::11", "::1"].map((address) => listener("db.service", 53, address));
  expect(machinePlan({ source: { ipv6Addresses: ["fd00::11"], listeners } })).toMatchObject({
    blockers: [],
    warnings: [{ code: "ipv6-clients" }],
  });
});

test("a DHCP server moves only if the network of both nodes admits the machine's MAC address", () => {
  const source = { listeners: [{ ...listener("db.service", 67), protocol: "udp" } as const] };
  const planWith = (admitsMac: boolean) =>
    machinePlan({ source, primary: { admitsMac: true }, standby: { admitsMac } });
  expect(planWith(true)).toMatchObject({ blockers: [], machine: { delivery: "direct" } });
  expect(planWith(false).blockers).toMatchObject([{ code: "needs-broadcasts" }]);
});
