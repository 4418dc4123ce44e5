/** The units that belong to a host, by their exact names without suffix or instance. All others move. */

const setOf = (...lines: readonly string[]): ReadonlySet<string> =>
  new Set(lines.join(" ").split(" "));

export const stemOf = (unit: string): string => unit.replace(/(?:@.*)?\.\w+$/u, "");

/** A host would lose its network or its cloud's control without these, whoever has installed them. */
export const LIFELINES = setOf(
  "networking network ifup NetworkManager wicked wickedd systemd-networkd dhcpcd dhclient",
  "wpa_supplicant qemu-guest-agent vmtoolsd open-vm-tools amazon-ssm-agent waagent walinuxagent",
  "snap.amazon-ssm-agent.amazon-ssm-agent google-guest-agent google-guest-agent-manager",
  "google-osconfig-agent google-startup-scripts google-shutdown-scripts",
);

/** They serve the host's network, clock, console, kernel or disks. They count only if a package provides them. */
export const HOST_UNITS = setOf(
  "ifupdown-pre ifupdown-wait-online NetworkManager-wait-online NetworkManager-dispatcher resolvconf",
  "systemd-networkd-wait-online networkd-dispatcher nm-cloud-setup ovs-vswitchd ovsdb-server vgauth",
  "cloud-init cloud-init-local cloud-init-main cloud-init-network cloud-config cloud-final",
  "cloud-init-hotplugd hv-kvp-daemon hv-vss-daemon hypervkvpd hypervvssd",
  "chrony chronyd ntp ntpd ntpsec systemd-timesyncd getty serial-getty console-getty",
  "console-setup keyboard-setup setvtrgb systemd-udevd apparmor auditd audit-rules kdump kdump-tools",
  "watchdog grub-common grub-initrd-fallback snapd snapd.apparmor snapd.seeded",
  "snapd.recovery-chooser-trigger",
  "lvm2-monitor lvm2-lvmpolld dm-event blk-availability mdmonitor iscsi iscsid open-iscsi",
  "e2scrub_all e2scrub_reap systemd-cryptsetup systemd-fsck zfs-mount zfs-share zfs-zed",
  "nfs-server nfs-mountd nfs-idmapd nfs-blkmap nfsdcld fsidd target rtslib-fb-targetctl",
);

/** A node whose own system has moved still needs these to admit logins, whoever has installed them. */
export const ACCESS_UNITS = setOf(
  "ssh sshd dropbear nftables iptables ip6tables netfilter-persistent ufw firewalld",
);

/** Such a node also runs these, which keep no application's data. */
export const UPKEEP_UNITS = setOf(
  "rsyslog syslog-ng logrotate sssd nscd nslcd rpcbind rpc-statd rpc-gssd gssproxy",
  "apt-daily apt-daily-upgrade unattended-upgrades dnf-automatic dnf-automatic-install",
);

/** With systemd's own units, these run until a system is switched off. */
export const BASE_UNITS = setOf("dbus dbus-broker polkit modprobe user user-runtime-dir");
