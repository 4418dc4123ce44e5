#!/bin/bash
# Mounts the disk at LUN 0 on /data. Formats it only if it is blank.
set -euo pipefail

# Debian 12 has no udev rule for Azure's NVMe disks. LUN 0 is namespace 2 of this controller.
nvme_disk() {
  local block
  for block in /sys/block/nvme*; do
    if grep -qs 'MSFT NVMe Accelerator' "$block/device/model" && grep -qsx 2 "$block/nsid"; then echo "/dev/${block##*/}"; fi
  done
}

# Terraform attaches the disk after the VM has booted.
for _ in $(seq 900); do
  for disk in /dev/disk/azure/scsi1/lun0 /dev/disk/azure/data/by-lun/0 $(nvme_disk); do
    [ -e "$disk" ] && break 2
  done
  sleep 2
done
[ -e "$disk" ] || { echo "no data disk at LUN 0 after 30 minutes: attach it and replace the VM" >&2; exit 1; }

# Unlike blkid's status, this distinguishes a blank disk from an unreadable or damaged one.
if cmp --silent --bytes=16M "$disk" /dev/zero; then mkfs.ext4 -q "$disk"; fi
uuid=$(blkid --probe --match-tag UUID --output value "$disk") || true
[ -n "$uuid" ] || { echo "$disk is not blank and has no file system: repair or wipe it" >&2; exit 1; }

mkdir -p /data /etc/systemd/system/mirrorfarm.service.d
grep -q "$uuid" /etc/fstab || echo "UUID=$uuid /data auto defaults,nofail,x-systemd.growfs 0 2" >> /etc/fstab
# Without the disk, the agent would find empty directories.
printf '[Unit]\nRequiresMountsFor=/data\n' > /etc/systemd/system/mirrorfarm.service.d/data-disk.conf
mountpoint -q /data || mount /data
