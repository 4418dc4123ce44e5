/** Decides which units stay with a node, which run on both sides, and which move into its machine. */
import type { RunningSystem, SystemListener, SystemUnit } from "../../contract/protect/machine.ts";
import { isEphemeral } from "../../protect/ephemeral-port.ts";

const named = (...names: readonly string[]): RegExp =>
  new RegExp(`^(?:${names.join(" ").replaceAll(" ", "|")})(?:@.*)?\\.\\w+$`, "u");

/** The node would lose its network or its cloud's control without these, whoever has installed them. */
const ALWAYS_STAYS = named(
  "mirrorfarm(?:-.*)? snap\\..*",
  "networking network ifup NetworkManager wickedd? dhcpcd connman systemd-networkd",
  "dhclient wpa_supplicant iwd teamd hc-net-(?:ifup|scan) ec2net-(?:ifup|scan)",
  "amazon-(?:ssm-agent|chrony-config) ec2-(?:hibinit-agent|instance-connect(?:-harvest-hostkeys)?)",
  "google-(?:guest-agent(?:-manager)?|guest-compat-manager|osconfig-agent|oslogin-cache)",
  "google-(?:(?:startup|shutdown)-scripts|(?:accounts|network|clock-skew)-daemon|instance-setup)",
  "(?:google|gce)-disk-expand gce-workload-cert-refresh azure-(?:proxy-agent|ephemeral-disk-setup)",
  "walinuxagent(?:-network-setup)? waagent(?:-network-setup)? qemu-guest-agent vmtoolsd",
);

/** If a package provides them, these belong to the node's kernel, hardware, network or cloud. */
const STAYS = named(
  "chronyd?(?:-.*)? ntpd? ntpsec.* openntpd systemd-time(?:syncd|-wait-sync) (?:fake-)?hwclock.*",
  "ifupdown-.* NetworkManager-.* wickedd?-.* netplan-.* systemd-network.* networkd-dispatcher",
  "ModemManager nm-cloud-setup resolvconf openvswitch.* ovs-.* ovsdb-server",
  "cloud-(?:init(?:-local|-main|-network|-hotplugd)?|config|final)",
  "hibinit-agent (?:refresh-)?policy-routes hv[-_].* hyperv.* open-vm-tools",
  "vgauthd? (?:serial-|console-|container-)?getty(?:-static)? (?:console|keyboard)-setup",
  "setvtrgb plymouth.* systemd-udev.* acpid irqbalance smartd smartmontools lm[-_]sensors mcelog",
  "rasdaemon thermald tuned fwupd.* rngd rng-tools.* haveged microcode kdump.* watchdog udisks2",
  "grub.* secureboot-db systemd-boot.* auditd audit-rules apparmor selinux-.* snapd.* snap\\..*",
  "lvm2-.* dm-event blk-availability md(?:adm|monitor|check).* multipathd (?:open-)?iscsi.*",
  "nvme.* zfs-.* e2scrub.* xfs_scrub.* fstrim systemd-(?:cryptsetup|fsck.*|growfs.*) zram.*",
  "nfs-(?:server|kernel-server|mountd|idmapd|blkmap) nfsdcld fsidd (?:rtslib-fb-)?target(?:ctl)?",
);

/** If a package provides them: every system needs these, and they keep no application's data. */
const BOTH = named(
  "systemd-(?!nspawn).* dbus(?:-broker)? polkit modprobe kmod(?:-static-nodes)? ldconfig user user-runtime-dir dracut-.*",
  "sshd?-keygen r?syslog syslog-ng sssd.* nscd nslcd",
  "rpcbind rpc-(?:statd.*|gssd|svcgssd) nfs-(?:common|utils) auth-rpcgss-module gssproxy",
  "apt-daily.* unattended-upgrades dpkg-db-backup dnf-(?:makecache|automatic.*) packagekit update-notifier-.* motd-news",
  "ua-(?:timer|reboot-cmds|auto-attach) ubuntu-advantage apport.* logrotate man-db sysstat.*",
);

const SSH = named("sshd? dropbear");
const FIREWALL = named("nftables ip6?tables netfilter-persistent ufw firewalld");
const CONTAINER = /^(?:docker|libpod|crio|nerdctl|cri-containerd)-.*\.scope$/u;

export type Division = {
  readonly staying: readonly SystemUnit[];
  readonly moving: readonly SystemUnit[];
  /** Of `moving`: they run, but the machine's boot would not start them. */
  readonly toEnable: readonly SystemUnit[];
  /** The listeners that the machine must have too. */
  readonly listeners: readonly SystemListener[];
};

function sideOf(one: SystemUnit, kept: readonly string[]): "node" | "both" | "machine" {
  const { unit, role, isLocal } = one;
  if (one.isClaimed || kept.includes(unit) || ALWAYS_STAYS.test(unit)) return "node";
  // An application can have any name, so a name counts only for a package's unit.
  if (!isLocal && STAYS.test(unit)) return "node";
  if (role !== undefined) return role === "lingering" ? "machine" : "both";
  if (unit.endsWith(".scope")) return CONTAINER.test(unit) ? "machine" : "both";
  if (SSH.test(unit) || FIREWALL.test(unit) || (!isLocal && BOTH.test(unit))) return "both";
  return one.isEarly && !unit.endsWith(".socket") ? "both" : "machine";
}

export const isSshUnit = (unit: string): boolean => SSH.test(unit);

export const isSsh = ({ unit, program }: SystemListener): boolean =>
  SSH.test(unit) || program.startsWith("sshd");

/** A login's processes, and those of its user's manager, end with the node. */
export const isOutsideUnits = (unit: string, { moving }: Pick<Division, "moving">): boolean =>
  /^$|\.scope$|^user@/u.test(unit) &&
  !CONTAINER.test(unit) &&
  !moving.some((one) => one.unit === unit);

export function divideUnits(system: RunningSystem, kept: readonly string[]): Division {
  const sides = new Map(system.units.map((one) => [one.unit, sideOf(one, kept)]));
  // A socket or timer and its service are never separated.
  for (const { unit, triggers } of system.units) {
    const group = [unit, ...triggers];
    const side = group.map((name) => sides.get(name)).find((one) => one && one !== "machine");
    for (const name of group) if (side && sides.get(name) === "machine") sides.set(name, side);
  }
  if (sides.get("docker.service") === "node") sides.set("containerd.service", "node");
  for (const { unit, needs = [] } of system.units)
    if (CONTAINER.test(unit) && needs.some((name) => sides.get(name) === "node"))
      sides.set(unit, "node");
  const used = system.units.filter(({ isRunning, isEnabled }) => isRunning || isEnabled);
  const triggered = new Set(used.flatMap(({ triggers }) => triggers));
  const on = (side: string): SystemUnit[] =>
    system.units.filter(
      (one) =>
        sides.get(one.unit) === side &&
        (used.includes(one) || triggered.has(one.unit) || one.start === "boot"),
    );
  const moving = on("machine");
  const serving = [...moving, ...on("both").filter(({ unit }) => !unit.startsWith("systemd-"))]
    .map(({ unit }) => unit)
    .filter((unit) => !isOutsideUnits(unit, { moving }));
  return {
    staying: on("node").filter(({ unit }) => !unit.endsWith(".scope")),
    moving,
    toEnable: moving.filter(
      ({ unit, isRunning, start }) => isRunning && start === "manual" && !triggered.has(unit),
    ),
    listeners: system.listeners.filter(
      ({ unit, port }) => serving.includes(unit) && !isEphemeral(port),
    ),
  };
}

/** The units that a boot reaches from `first`. */
export function reachableUnits(
  first: string,
  dependencies: ReadonlyMap<string, readonly string[]>,
): ReadonlySet<string> {
  const reached = new Set([first]);
  for (const unit of reached) for (const next of dependencies.get(unit) ?? []) reached.add(next);
  return reached;
}
