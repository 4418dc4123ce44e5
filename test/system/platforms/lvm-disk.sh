#!/bin/sh
# Moves a guest's files onto a logical volume, and builds its initramfs; runs as process 1 of new namespaces.
#   lvm-disk.sh FOLDER FILE-SYSTEM
set -eu
[ $$ -eq 1 ] || { echo "lvm-disk.sh must be started by Guest" >&2; exit 2; }
cd "$1"
mkdir old new
mount -o loop disk old
truncate -s 3G volume
"mkfs.$2" -q volume
mount -o loop volume new
cp -a old/. new/
umount old
mount -t proc proc new/proc
mount -t tmpfs tmpfs new/dev
cp -a /dev/null /dev/urandom new/dev/
ln -s /proc/self/fd new/dev/fd
rm disk
truncate -s 3100M disk
device=$(losetup --find --show disk)
cp -a "$device" new/dev/loop99
echo "/dev/mapper/system-root / $2 defaults 0 0" > new/etc/fstab
printf '%s\n' MODULES=list COMPRESS=gzip RESUME=none > new/etc/initramfs-tools/conf.d/guest
printf '%s\n' dm_mod "$2" >> new/etc/initramfs-tools/modules
# Without the device mapper, LVM only writes the metadata. The volume begins at 1 MiB.
status=0
# shellcheck disable=SC2016
env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot new sh -ec '
  options="--devices /dev/loop99 --driverloaded n --config devices/sysfs_scan=0"
  vgcreate -qq $options system /dev/loop99
  lvcreate -qq $options --activate n --zero n --size 3G --name root system
  mkinitramfs -o /initramfs $(ls /lib/modules)' || status=$?
losetup --detach "$device"
[ $status -eq 0 ]
mv new/initramfs .
umount new/dev
[ ! -e new/etc/selinux/default ] || chroot new setfiles -e /proc /etc/selinux/default/contexts/files/file_contexts /
umount --recursive new
dd if=volume of=disk bs=1M seek=1 conv=notrunc,sparse status=none
rm volume
