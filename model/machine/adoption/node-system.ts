/**
 * Decides which of a machine's changes a rollback applies to the original node. The application's
 * files return. The node keeps the system with which it boots, is reached and runs Mirrorfarm.
 */
import { isInside } from "../../module/directory.ts";

const below = (top: string, ...names: readonly string[]): string[] =>
  names.flatMap((line) => line.split(" ")).map((name) => `${top}/${name}`);

/** `*` stands for a part of one name. */
const SYSTEM = [
  ...below("", "boot efi bin sbin lib lib32 lib64 libx32 vmlinuz* initrd.img* snap"),
  ...below("", "dev proc run sys .autorelabel forcefsck opt/mirrorfarm* root/.ssh home/*/.ssh"),
  ...below("/root", ".profile .bashrc .bash_profile"),
  ...below("/usr", "bin sbin lib32 lib64 libx32 src/linux*"),
  ...below("/usr/local", "*bin/mirrorfarm* lib/systemd"),
  ...below(
    "/usr/lib",
    "*-linux-* *.so* modules modules-load.d modprobe.d firmware systemd udev sysctl.d tmpfiles.d",
    "sysusers.d dracut grub kernel netplan NetworkManager firewalld sysimage rpm mirrorfarm*",
  ),
  ...below("/usr/share", "initramfs-tools dbus-1 polkit-1 pam* ca-certificates keyrings"),
  ...below("/var", "run lock cache/apt cache/debconf cache/dnf cache/ldconfig"),
  ...below(
    "/var/lib",
    "dpkg apt ucf rpm dnf yum alternatives pam dkms initramfs-tools grub shim* selinux systemd dbus",
    "cloud waagent amazon google dhcp* dhclient NetworkManager chrony ntp* sss tailscale zerotier-one",
  ),
  ...below(
    "/etc",
    // Boot and disks
    "fstab* crypttab mtab inittab rc.local rc*.d init.d systemd udev tmpfiles.d sysusers.d dbus-1",
    "grub* kernel* initramfs-tools dracut* modules* modprobe.d sysctl* lvm mdadm* multipath* iscsi",
    "zfs machine-id os-release selinux apparmor* audit ld.so.* alternatives environment*",
    // Network and clock
    "hostname hosts* host.conf resolv* nsswitch.conf gai.conf services protocols network* netplan",
    "NetworkManager dhcp* iproute2 wpa_supplicant wireguard openvpn ipsec* swanctl strongswan*",
    "nftables* iptables ufw firewalld chrony* ntp* adjtime cloud waagent.conf amazon",
    "default/grub* default/ssh default/networking default/ufw default/mirrorfarm*",
    "sysconfig/network* sysconfig/ip*tables* sysconfig/nftables* sysconfig/sshd sysconfig/kernel",
    // Logins, trust and packages
    "passwd* shadow* group* gshadow* subuid* subgid* sudo* pam* security login.defs nologin shells",
    "profile* bash.bashrc bashrc ssh dropbear sssd krb5* polkit-1 authselect crypto-policies",
    "ssl/openssl.cnf ssl/certs/ca-* ca-certificates* pki/ca-trust apt dpkg dnf yum* rpm",
  ),
];

const sourceOf = (glob: string): string => glob.replaceAll(".", "\\.").replaceAll("*", "[^/]*");
const parentsOf = (path: string): string[] =>
  [...path.matchAll(/(?<=.)\//gu)].map(({ index }) => path.slice(0, index));

const IN_SYSTEM = new RegExp(`^(?:${SYSTEM.map(sourceOf).join("|")})(?:/|$)`, "u");
const ABOVE_SYSTEM = new RegExp(
  `^(?:${[...new Set(SYSTEM.flatMap(parentsOf))].map(sourceOf).join("|")})$`,
  "u",
);
const PACKAGE_DATABASE =
  /^\/(?:var\/lib\/dpkg\/status|(?:var\/lib|usr\/lib\/sysimage)\/rpm\/(?:rpmdb\.sqlite|Packages))$/u;
const LIBRARY = /^\/usr\/lib(?:exec)?\//u;

/** The files of a group return together, and only if the machine has merely added lines to them. */
export const APPENDABLE: readonly (readonly string[])[] = [
  ["/etc/hosts"],
  below("/etc", "passwd shadow group gshadow subuid subgid"),
];

/** `file` is anything but a directory. */
export type Change = { readonly path: string; readonly kind: "deleted" | "directory" | "file" };

export type NodeFacts = {
  /** Further paths that the node needs, such as the agent's program. */
  readonly needed: readonly string[];
  readonly movedUnits: readonly string[];
  /** Those of {@link APPENDABLE} that may return. */
  readonly appended: readonly string[];
  isDirectory(path: string): boolean;
  /** Whether one of the node's packages owns the path. */
  isPackaged(path: string): boolean;
};

/** Returns the changes that stay in the machine's disk. */
export function heldBack<One extends Change>(changes: readonly One[], node: NodeFacts): One[] {
  // Half of a package transaction is worse than none, and its scripts may change anything in /etc.
  const hasTransaction = changes.some(({ path }) => PACKAGE_DATABASE.test(path));
  const isMovedUnit = (path: string): boolean =>
    node.movedUnits.includes(
      /^\/etc\/systemd\/system\/([^/]+?)(?:\.d(?:\/.*)?)?$/u.exec(path)?.[1] ?? "",
    );
  const [held, replaced] = [new Set<string>(), new Set<string>()];
  const isHeld = ({ path, kind }: Change): boolean => {
    if (node.appended.includes(path)) return false;
    if (hasTransaction && (isInside(path, "/etc") || LIBRARY.test(path))) return true;
    if (IN_SYSTEM.test(path)) return kind === "deleted" || !isMovedUnit(path);
    if (node.needed.some((one) => isInside(path, one) || isInside(one, path))) return true;
    if (ABOVE_SYSTEM.test(path) && node.isDirectory(path)) return true;
    // A path follows a parent whose type has changed.
    if (parentsOf(path).some((parent) => held.has(parent) && !node.isDirectory(parent)))
      return true;
    if (parentsOf(path).some((parent) => replaced.has(parent))) return false;
    return (kind === "deleted" || hasTransaction || LIBRARY.test(path)) && node.isPackaged(path);
  };
  for (const change of changes.toSorted((a, b) => a.path.length - b.path.length)) {
    if (isHeld(change)) held.add(change.path);
    else if (change.kind === "file") replaced.add(change.path);
  }
  return changes.filter(({ path }) => held.has(path));
}
