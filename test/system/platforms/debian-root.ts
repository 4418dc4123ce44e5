/** Root directories of Debian releases, built once from the mirror that this host's apt uses. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../lab/command.ts";

const CACHE = process.env["MIRRORFARM_ROOTS"] ?? "/var/tmp/mirrorfarm-roots";
const BUILD_MS_MAX = 1_200_000;
const SUITES = {
  11: "bullseye",
  12: "bookworm",
  13: "trixie",
} as const;
export type DebianRelease = keyof typeof SUITES;
/** Each version of Linux, with the release that ships it. */
export const KERNELS = [
  ["5.10", 11],
  ["6.1", 12],
  ["6.12", 13],
] as const;

/** The dependencies of the .deb and of the join line, and `ps`. */
const NODE = ["systemd-sysv", "dbus", "nftables", "iproute2", "libatomic1", "curl", "procps"];
const APPLICATIONS = ["postgresql", "mariadb-server", "redis-server", "busybox-static", "restic"];
/** The cloud kernel has NVMe and ext4 built in; tiny-initramfs only satisfies its dependency. */
const GUEST = ["linux-image-cloud-amd64", "tiny-initramfs", "udev", "kmod", "apparmor", "socat"];
const TEST_TOOLS = ["e2fsprogs", "attr", "acl", "fuse3", "libcap2-bin", "git"];
const MACHINE_TOOLS = ["systemd-container", "conntrack"];
const CLOUD_IMAGE = ["cloud-init", "ca-certificates", "e2fsprogs", "passwd"];
/** A server that is to move into a machine. It lacks curl. */
const SERVER = [
  ...["systemd-sysv", "dbus", "iproute2", "procps", "udev", "kmod", "socat", "openssh-server"],
  ...["linux-image-cloud-amd64", "initramfs-tools", "lvm2", "e2fsprogs", "rsyslog", "redis-server"],
];
const CONTENTS = {
  minimal: [...NODE, "passwd"],
  full: [...NODE, ...APPLICATIONS, ...GUEST, ...TEST_TOOLS, ...MACHINE_TOOLS],
  // Like Debian's cloud images, it lacks nftables and libatomic.
  cloud: [
    ...NODE.filter((name) => !/^(nftables|libatomic1)$/.test(name)),
    ...GUEST,
    ...CLOUD_IMAGE,
  ],
  likeUbuntu: [
    ...SERVER,
    "netplan.io",
    "systemd-resolved",
    "cloud-init",
    "snapd",
    "apparmor",
    "ufw",
  ],
  likeRhel: [
    ...SERVER,
    "network-manager",
    "firewalld",
    "netbase",
    "selinux-policy-default",
    "dnf",
    "xfsprogs",
    "chrony",
  ],
} as const;
/** Leaves the packages that a first boot installs in /srv/packages. */
const DOWNLOAD = `mkdir -p "$1/srv/packages/partial"
  APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -yq --download-only -oDir::Cache::Archives="$1/srv/packages" nftables libatomic1`;

/** `$0` is the root, `$1` the suite, `$2` the packages and `$3` a further hook. */
const BUILD = `[ ! -d "$0" ] || exit 0
  mirror() { apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n 1; }
  [ -n "$(mirror)" ] || apt-get update -q
  [ -n "$(mirror)" ] || { echo "apt has no Debian mirror on this host" >&2; exit 1; }
  umask 022
  rm -rf --one-file-system "$0.new"
  INITRD=No unshare --mount mmdebstrap --variant=apt --include="$2" --dpkgopt=force-unsafe-io \\
    --dpkgopt='path-exclude=/usr/share/locale/*' --aptopt='Acquire::Check-Valid-Until "false"' \\
    --customize-hook='rm -rf "$1"/var/lib/postgresql/* "$1"/etc/postgresql/*' \\
    --customize-hook="$3" "$1" "$0.new" "deb $(mirror) $1 main"
  mv "$0.new" "$0"`;

export const whyNoDebianRoot = (): string | null =>
  existsSync("/usr/bin/mmdebstrap")
    ? null
    : "sudo apt-get install -y --no-install-recommends mmdebstrap";

/** The directory is shared between tests and runs: do not change it. */
export async function debianRoot(
  release: DebianRelease,
  content: keyof typeof CONTENTS,
): Promise<string> {
  const packages = CONTENTS[content].join(",");
  const digest = createHash("sha256").update(packages).digest("hex").slice(0, 8);
  const root = join(CACHE, `debian-${release}-${content}-${digest}`);
  mkdirSync(CACHE, { recursive: true });
  const args = [root, SUITES[release], packages, content === "cloud" ? DOWNLOAD : "true"];
  await must("flock", [`${root}.lock`, "sh", "-ec", BUILD, ...args], {
    limitMs: BUILD_MS_MAX,
  });
  return root;
}
