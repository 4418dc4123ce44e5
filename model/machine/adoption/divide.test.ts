import { expect, test } from "vitest";
import type { SystemUnit } from "../../contract/protect/machine.ts";
import { listener, systemUnit } from "../../testing/machine-plan.ts";
import { divideMounts, gainsFromPass, LeftOut } from "./divide-files.ts";
import { divideUnits, reachableUnits } from "./divide-units.ts";

const names = (units: readonly SystemUnit[]): string[] => units.map(({ unit }) => unit);
const MANUAL = { start: "manual", isEnabled: false } as const;

test.each<[string, string, Partial<SystemUnit>?]>([
  ["mirrorfarm-server.service", "stays"],
  ["amazon-ssm-agent.service", "stays"],
  ["systemd-timesyncd.service", "stays"],
  ["postgresql.service", "stays", { isClaimed: true }],
  ["dhclient@eth0.service", "stays"],
  ["ovs-vswitchd.service", "stays"],
  ["ssh.socket", "runs on both"],
  ["user@1000.service", "runs on both"],
  ["session-4.scope", "runs on both"],
  ["unbound.service", "runs on both", { role: "resolver" }],
  ["vendor-setup.service", "runs on both", { isEarly: true }],
  ["unbound.service", "moves"],
  ["rpc-server.service", "moves"],
  ["cron.service", "moves"],
  ["amazon-cloudwatch-agent.service", "moves"],
  ["amazon-efs-mount-watchdog.service", "moves"],
  ["google-cloud-ops-agent-fluent-bit.service", "moves"],
  ["chrony-exporter.service", "moves"],
  ["smartmontools.service", "stays", { excludesContainers: true }],
  ["vendor.service", "moves", { excludesContainers: true, isLocal: true }],
  ["amazon-orders.service", "moves"],
  ["google-sheets-sync.timer", "moves"],
  ["cloud-init-reports.service", "moves"],
  ["watchdog.service", "stays"],
  ["watchdog.service", "moves", { isLocal: true }],
  ["zfs-dashboard.service", "moves", { isLocal: true }],
  ["systemd-orders.service", "moves", { isLocal: true }],
  ["waagent.service", "stays", { isLocal: true }],
  ["sshd.service", "runs on both", { isLocal: true }],
  ["iptables.service", "runs on both", { isLocal: true }],
  ["backup.timer", "moves", { isRunning: false }],
  ["user@1000.service", "moves", { role: "lingering" }],
  ["docker-0123.scope", "moves", { start: "transient" }],
])("%s %s (%j)", (unit, side, change = {}) => {
  const { staying, moving } = divideUnits({ units: [systemUnit(unit, change)], listeners: [] }, []);
  expect([staying.length, moving.length]).toEqual([
    Number(side === "stays"),
    Number(side === "moves"),
  ]);
});

test("a timer and its service stay together, and only what nothing would start is enabled", () => {
  const units = [
    systemUnit("agent.timer", { triggers: ["agent.service"] }),
    systemUnit("agent.service", { ...MANUAL, isRunning: false }),
    systemUnit("app.socket", { ...MANUAL, triggers: ["app.service"] }),
    systemUnit("app.service", MANUAL),
    systemUnit("unused.service", { ...MANUAL, isRunning: false }),
  ];
  const { staying, moving, toEnable } = divideUnits({ units, listeners: [] }, ["agent.timer"]);
  expect([staying, moving, toEnable].map(names)).toEqual([
    ["agent.timer", "agent.service"],
    ["app.socket", "app.service"],
    ["app.socket"],
  ]);
});

test("the machine must have the lasting ports of all that runs in it", () => {
  const units = ["app", "ssh", "chrony"].map((name) => systemUnit(`${name}.service`));
  const listeners = [
    ...[listener("app.service", 81, "127.0.0.1"), listener("app.service", 40_000)],
    ...[listener("ssh.service", 22), listener("chrony.service", 323)],
  ];
  expect(divideUnits({ units, listeners }, []).listeners.map(({ port }) => port)).toEqual([81, 22]);
});

test("a boot reaches units through a cycle of dependencies", () => {
  const edges = new Map(Object.entries({ a: ["b"], b: ["a", "c"], d: ["a"] }));
  expect([...reachableUnits("a", edges)]).toEqual(["a", "b", "c"]);
});

test("local disks are merged once, and mounts that no boot repeats are named", () => {
  const mounts = [
    ...["/ ext4 /dev/a 1 /", "/data xfs /dev/b 2 /", "/var/www xfs /dev/b 2 /www"],
    ...["/opt/x xfs /dev/b 2 /x", "/data/docker xfs /dev/b 2 /docker", "/scratch ext4 /dev/c 3 /"],
    ...["/pool btrfs /dev/d 4 /", "/home btrfs /dev/d 4 /home", "/boot/efi vfat /dev/e 5 /"],
    ...[
      "/usb vfat /dev/f 6 /",
      "/nfs nfs4 a:/ 7 /",
      "/manual nfs4 b:/ 8 /",
      "/tmp tmpfs tmpfs 9 /",
    ],
  ].map((line) => {
    const [path = "", type = "", source = "", device = "", root = ""] = line.split(" ");
    return { path, type, source, device, root };
  });
  expect(divideMounts(mounts, ["/scratch"], ["/var/www", "/nfs"])).toEqual({
    disks: ["/", "/data", "/home", "/pool"],
    lost: ["/opt/x", "/usb", "/manual"],
  });
});

test("a path that is left out is literal, and covers only itself and its content", () => {
  const leftOut = new LeftOut(["/srv/a*b (1)"], ["/", "/data"]);
  const out = ["/srv/a*b (1)/x", "/var/lib/mirrorfarm-server/key", "/data/mirrorfarm-replaced-1/f"];
  const copied = ["/srv/axb (1)", "/srv/a*b (1)2", "/home/a/b/.config/mirrorfarm", "/etc/hosts"];
  expect([...out, ...copied].filter((path) => leftOut.has(path))).toEqual(out);
});

test.each([
  [[100], true],
  [[60_000, 20_000], true],
  [[60_000, 2_000], false],
  [[60_000, 55_000], false],
  [[640, 320, 160, 80, 40, 20].map((seconds) => seconds * 1_000), false],
])("after passes of %j ms, another gains: %s", (durationsMs, gains) => {
  expect(gainsFromPass(durationsMs)).toBe(gains);
});

test("a container stays with the unit that runs it", () => {
  const scope = (unit: string, ...needs: string[]) =>
    systemUnit(unit, { start: "transient", needs });
  const units = [
    ...["docker.service", "containerd.service", "blog.service"].map((unit) => systemUnit(unit)),
    systemUnit("shop.service", { isClaimed: true }),
    scope("docker-1.scope", "containerd.service"),
    scope("libpod-2.scope", "shop.service"),
    scope("libpod-3.scope", "blog.service"),
  ];
  const { moving } = divideUnits({ units, listeners: [] }, ["docker.service"]);
  expect(names(moving)).toEqual(["blog.service", "libpod-3.scope"]);
});
