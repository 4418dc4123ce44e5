#!/bin/sh
# The machine's first process, which adapts the system to its container and starts systemd.
# The image also boots without it.
PATH=/usr/sbin:/usr/bin:/sbin:/bin
umask 022

# These would replace the machine's address, or wait for hardware or a cloud.
control=/run/systemd/system.control
mkdir -p $control /run/systemd/resolved.conf.d
for unit in systemd-networkd.service systemd-networkd.socket systemd-networkd-wait-online.service \
  NetworkManager.service NetworkManager-wait-online.service networking.service network.service \
  dhcpcd.service resolvconf.service cloud-init.target systemd-modules-load.service \
  systemd-firstboot.service console-getty.service sys-fs-fuse-connections.mount; do
  ln -s /dev/null $control/$unit
done

# A server that was not a node brings its own name servers.
servers=/etc/resolv.machine.conf
[ -e $servers ] || servers=/run/node/boot/resolv.conf
resolver=$(readlink -m /etc/resolv.conf)
case $resolver in /run/*) mkdir -p "${resolver%/*}" && cp $servers "$resolver" ;; esac
{
  echo '[Resolve]'
  sed -n 's/^nameserver /DNS=/p; s/^search[[:space:]]/Domains=/p' $servers
} > /run/systemd/resolved.conf.d/mirrorfarm.conf

# A step that fails does not end the boot.
for step in /run/node/boot/init-*.sh; do sh "$step"; done

cp -a /run/node/boot/dev/. /dev/
mount -o remount,size=50% /dev/shm
# The machine's modules and kernel settings thus apply to whichever node serves.
if [ -n "${OWNS_KERNEL-}" ]; then
  mount -o remount,bind,rw /proc/sys
  mkdir -p /run/systemd/system.conf.d
  printf '[Manager]\nDefaultEnvironment="MODPROBE_OPTIONS=-d /run/node"\n' > /run/systemd/system.conf.d/mirrorfarm.conf
  cat /etc/modules-load.d/*.conf /usr/lib/modules-load.d/*.conf 2> /dev/null |
    awk '/^[[:alnum:]]/ { print $1 }' | xargs -r modprobe -d /run/node -abq
else
  # Docker enables forwarding, which belongs to the machine's own network namespace.
  mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net
fi
unset OWNS_KERNEL
exec /lib/systemd/systemd --show-status=false
