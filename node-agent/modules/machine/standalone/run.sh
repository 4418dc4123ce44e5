#!/bin/bash
# Runs a system from a disk image with systemd-nspawn:  run.sh connect|boot|rules|clean-up
# Its only interface leads to the router, a network namespace between the machine and the host's network.
# The files in network/ are input for `ip -batch` and `nft -f`. boot/init.sh is the machine's first process.
# shellcheck disable=SC1091,SC2154
set -eu
cd "$(dirname "$0")"
. ./settings.sh

fail() {
  echo "$*" >&2
  exit 1
}

is_attached() { [ -n "$(losetup --noheadings --output=NAME --associated "$image")" ]; }

# Two copies of one server would both take writes.
require_only_copy() {
  ! is_attached || fail "$image is in use by a loop device: see losetup --list"
  for address in "${exclusive[@]}"; do
    ip neighbour flush to "$address"
    echo > "/dev/udp/$address/9" || true
    sleep 1
    [ -z "$(ip neighbour show to "$address" nud reachable)" ] ||
      fail "another host has the address $address, and may run a newer copy of this machine"
  done
}

connect() {
  # Not every network manager delays network-online.target.
  for _ in {1..120}; do
    [ -z "$(ip -oneline address show dev "$interface" scope global)" ] || break
    sleep 1
  done
  require_only_copy
  clean_up
  mkdir "$run"
  ip netns add "${router##*/}"
  ip netns add "${machine##*/}"
  for setting in "${router_settings[@]}"; do
    echo "${setting#*=}" | nsenter --net="$router" tee "/proc/sys/net/${setting%=*}" > /dev/null
  done
  ip -batch network/host.ip
  nsenter --net="$router" ip -batch network/router.ip
  nsenter --net="$router" nft -f network/router.nft
  nsenter --net="$machine" ip -batch network/machine.ip
  rules
}

# The host's firewall or network manager may delete these, so a reload of the unit repeats them.
rules() {
  nft -f network/host.nft
  sh network/firewall.sh || true
  echo 1 > "/proc/sys/net/ipv4/conf/$link/route_localnet"
  for one in "${forwarding[@]}"; do echo 1 > "/proc/sys/net/ipv4/conf/$one/forwarding" || true; done
  if $forwards_ipv6; then
    # With the value 1, a host that forwards drops the routes that it has from advertisements.
    for file in /proc/sys/net/ipv6/conf/*/accept_ra; do [ "$(< "$file")" != 1 ] || echo 2 > "$file"; done
    echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
  fi
  ip -batch network/host-routes.ip
  for address in "${routed[@]}"; do
    case $address in
      *:*) ip address replace "$address" dev "$interface" nodad preferred_lft 0 ;;
      *) ip address replace "$address" dev "$interface" ;;
    esac
  done
  # A UDP flow that began earlier would keep going to the host.
  for port in "${udp_ports[@]}"; do conntrack --delete --proto udp --orig-port-dst "$port" &> /dev/null || true; done
}

# If the host is a container, the kernel creates no device nodes, and a neighbour may take the free device first.
mount_disk() {
  [ -e /dev/loop-control ] || mknod -m 600 /dev/loop-control c 10 237
  for _ in {1..10}; do
    read -r free _ < <(losetup --find)
    IFS=: read -r major minor < "/sys/block/${free##*/}/dev"
    [ -e "$free" ] || mknod -m 600 "$free" b "$major" "$minor"
    ! mount -n -t ext4 -o loop,errors=remount-ro "$image" "$run/root" || return 0
  done
  return 1
}

# Needs a mount namespace of its own, whose end unmounts the disk.
boot() {
  mkdir -p "$run/root" "$run/shared/dev"
  cp -r boot/. "$run/shared"
  mknod -m 600 "$run/shared/dev/loop-control" c 10 237
  for ((n = 0; n < loop_devices; n++)); do mknod -m 600 "$run/shared/dev/loop$n" b 7 $n; done
  e2fsck -p "$image" || [ $? -lt 4 ] || fail "to repair the disk, run: e2fsck -f $image"
  mount_disk
  # The host would cache each block a second time.
  losetup --direct-io=on "$(findmnt --noheadings --output=SOURCE "$run/root")" || true
  binds=()
  for device in "${devices[@]}"; do [ ! -e "$device" ] || binds+=("--bind=$device"); done
  boot_machine "${binds[@]}"
}

clean_up() {
  [ -d "$run" ] || return 0
  {
    for address in "${routed[@]}"; do ip address delete "$address" dev "$interface" || true; done
    nft delete table inet "$name" || true
    # A namespace ends some time after its last user, and would keep the MAC address until then.
    for one in "${router_links[@]}"; do nsenter --net="$router" ip link delete "$one" || true; done
    ip link delete "$link" || true
    ip netns delete "${router##*/}" || true
    ip netns delete "${machine##*/}" || true
  } 2> /dev/null
  # The kernel writes the last dirty pages after the machine's last process has ended.
  while is_attached; do sleep 0.1; done
  rm -r --one-file-system "$run"
}

case ${1-} in
  connect | boot | rules) "$1" ;;
  clean-up) clean_up ;;
  *) fail "usage: run.sh connect|boot|rules|clean-up" ;;
esac
