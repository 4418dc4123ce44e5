#!/bin/bash
# new-identity.sh HOSTNAME MACHINE-ID. Runs with a new system as its root, so that no link can lead
# to the node's files, and in mount and UTS namespaces of its own.
set -eu
umask 022
mkdir -p /dev /proc
mount -n -t proc proc /proc
mount -n -t tmpfs tmpfs /dev
mknod /dev/null c 1 3
mknod /dev/urandom c 1 9
echo "$1" > /proc/sys/kernel/hostname || true

rm -f /etc/machine-id /var/lib/dbus/machine-id /var/lib/systemd/{random-seed,credential.secret} \
  /etc/ssh/ssh_host_*_key{,.pub} /etc/{hostname,resolv.conf}
echo "$2" > /etc/machine-id
echo "$1" > /etc/hostname
[ -s /etc/hosts ] || echo "127.0.0.1 localhost" > /etc/hosts
printf '\n127.0.1.1 %s\n' "$1" >> /etc/hosts
ln -s /run/resolv.conf /etc/resolv.conf
if [ -e /etc/ssh/sshd_config ]; then ssh-keygen -A > /dev/null; fi
if [ -e /etc/ssl/private/ssl-cert-snakeoil.key ]; then make-ssl-cert generate-default-snakeoil --force-overwrite; fi
