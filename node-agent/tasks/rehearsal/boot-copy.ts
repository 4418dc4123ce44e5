/** The commands that boot systemd in a copy of the node, and that enter the copy. */
import { SCRATCH_OPTIONS } from "../../storage/scratch/scratch-server.ts";
import { DROPPED_CAPABILITIES } from "./copy-limits.ts";

/** Runs as process 1 of the new namespaces. /proc is still the node's, and has the outer id. */
const JOIN_CGROUP = `read -r INIT_ID _ </proc/self/stat; export INIT_ID
echo 0 >"$CGROUP/cgroup.procs"
exec unshare --cgroup sh -ec "$BOOT"`;

/** Files are written only after `pivot_root`, because an absolute link would lead to the node's. */
const BOOT = `umask 022
mount -in -t fuse.mirrorfarm-copy -o ${SCRATCH_OPTIONS} copy /tmp
exec 3<&-
cd /tmp
mount -n -t proc proc proc
mount -n -t sysfs -o ro sysfs sys
mount -n -t cgroup2 cgroup2 sys/fs/cgroup
for path in run dev; do mount -n -t tmpfs -o mode=755 tmpfs $path; done
for node in null zero full random urandom tty fuse kvm net/tun; do
  [ ! -c /dev/$node ] || cp -a --parents /dev/$node .
done
mkdir dev/pts run/node
mount -n -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -n --bind proc/sys/net proc/sys/net
mount -n --rbind proc/sys proc/sys
mount -n -o remount,bind,ro proc/sys
[ ! -e proc/sysrq-trigger ] || mount -n --bind dev/null proc/sysrq-trigger

ip link set lo up
count=0
echo "$ADDRESSES" | while read -r name address; do
  [ -n "$address" ] || continue
  if [ ! -e "sys/class/net/$name" ]; then
    count=$((count + 1))
    ip link add name "$name" type veth peer name nowhere$count
    ip link set nowhere$count up
    ip link set dev "$name" up
  fi
  case $address in
    *:*) ip address add "$address" dev "$name" nodad ;;
    *) ip address add "$address" dev "$name"; ip route replace default dev "$name" ;;
  esac
done

pivot_root . run/node
cd /
umount -ncl /run/node
for path; do mount -n --bind "$path" "$path"; done
mount -n --make-rshared /
chmod 1777 /tmp
rm -f /etc/fstab /etc/crypttab /etc/resolv.conf
: >/etc/resolv.conf
printf '\\n127.0.1.1 %s\\n' "$(cat proc/sys/kernel/hostname)" >>/etc/hosts
cd /etc/systemd/system
rm -rf sysinit.target.wants local-fs.target.wants network-online.target.wants
for unit in timers.target mirrorfarm.service mirrorfarm-server.service sys-fs-fuse-connections.mount; do
  ln -sf /dev/null $unit
done
printf '[Unit]\\nWants=basic.target dbus.service %s\\nAfter=basic.target\\n' "$NEIGHBOURS" >mirrorfarm-rehearsal.target
mkdir -p ../journald.conf.d
printf '[Journal]\\nStorage=volatile\\nRuntimeMaxUse=16M\\n' >../journald.conf.d/zz-mirrorfarm.conf
cd /
echo "$INIT_ID"
exec env -i container=mirrorfarm /lib/systemd/systemd --unit=mirrorfarm-rehearsal.target --show-status=false`;

type BootOptions = {
  /** The directory of the copy's cgroup. */
  readonly cgroup: string;
  readonly mountPoints: readonly string[];
  readonly addresses: readonly string[];
  readonly neighbours: readonly string[];
};

const NAMESPACES = ["--mount", "--net", "--uts", "--ipc", "--pid"];

/** Takes the FUSE device as descriptor 3, and prints the id of systemd's process before it starts. */
export const bootCommand = ({
  cgroup,
  mountPoints,
  addresses,
  neighbours,
}: BootOptions): string[] => [
  `CGROUP=${cgroup}`,
  `BOOT=${BOOT}`,
  `ADDRESSES=${addresses.join("\n")}`,
  `NEIGHBOURS=${neighbours.join(" ")}`,
  ...["unshare", ...NAMESPACES, "--fork", "--kill-child"],
  ...["sh", "-ec", `${JOIN_CGROUP} sh "$@"`, "sh", ...mountPoints],
];

/** systemd may remove the cgroup while it is empty. */
const JOIN_GUESTS = `join() { mkdir -p "$0" && echo 0 >"$0/cgroup.procs"; }
{ join 2>/dev/null || join; } && exec "$@"`;

/** The prefix of a command that runs in the copy, within its limits. */
export const enterCommand = (cgroup: string, initId: number): string[] => [
  ...["sh", "-c", JOIN_GUESTS, `${cgroup}/guests`],
  ...["nsenter", `--target=${initId}`, ...NAMESPACES, "--cgroup", "--"],
  ...["setpriv", `--bounding-set=${DROPPED_CAPABILITIES.map((name) => `-${name}`).join()}`, "--"],
];
