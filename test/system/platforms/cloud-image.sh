#!/bin/sh
# Turns a guest's root into a cloud's VM image; runs in its chroot. CloudGuest has put the start-up
# data, and the variables cloud, platform, model, serial and namespace, into /opt/tests.
set -eu
cd /opt/tests
. ./variables
units=/etc/systemd/system

# The guest has no route to a mirror. As in Debian's images, there are no package lists.
(
  cd /srv/packages
  n=0
  for file in *.deb; do
    n=$((n + 1))
    mv "$file" $n.deb
    dpkg-deb --field $n.deb
    printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %.64s\n\n' $n "$(stat -c %s $n.deb)" "$(sha256sum $n.deb)"
  done > Packages
)
rm -rf /etc/apt/sources.list* /var/lib/apt/lists/*
echo 'deb [trusted=yes] file:/srv/packages ./' > /etc/apt/sources.list

printf '%s\n' "OPTIONS=--platform $platform --machine $(cat /etc/machine-id)" \
  NODE_EXTRA_CA_CERTS=/opt/tests/public-ca.crt > /etc/mirrorfarm/agent.conf
install -D -m 644 join.conf $units/mirrorfarm-join.service.d/lab.conf

# QEMU's NVMe disks cannot grow, and have a fixed model. The kernel's own NVMe target has neither limit.
cat > attach-disk <<'END'
set -eu
. /opt/tests/variables
modprobe -a configfs nvmet-tcp nvme-tcp
mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
cd /sys/kernel/config/nvmet
name=nqn.2014-08.invalid.lab:data
mkdir subsystems/$name subsystems/$name/namespaces/$namespace ports/1
echo 1 > subsystems/$name/attr_allow_any_host
echo "$model" > subsystems/$name/attr_model
echo "$serial" > subsystems/$name/attr_serial
printf /srv/data-disk > subsystems/$name/namespaces/$namespace/device_path
echo 1 > subsystems/$name/namespaces/$namespace/enable
echo ipv4 > ports/1/addr_adrfam
echo tcp > ports/1/addr_trtype
echo 127.0.0.1 > ports/1/addr_traddr
echo 4420 > ports/1/addr_trsvcid
ln -s "$PWD/subsystems/$name" ports/1/subsystems/$name
# Emulation would miss the default keep-alive timeout.
echo transport=tcp,traddr=127.0.0.1,trsvcid=4420,nqn=$name,keep_alive_tmo=600 > /dev/nvme-fabrics
until ls /dev/nvme1n* > /dev/null 2>&1; do sleep 1; done
udevadm settle
END
cat > $units/cloud-disk.service <<END
[Unit]
DefaultDependencies=no
After=systemd-udev-trigger.service systemd-remount-fs.service sys-kernel-config.mount
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/bash /opt/tests/attach-disk
[Install]
WantedBy=sysinit.target
END
systemctl -q enable cloud-disk

if [ "$cloud" = gcp ]; then
  # Google's images have a guest agent instead of cloud-init. It names the disks and runs the script.
  touch /etc/cloud/cloud-init.disabled
  echo "SUBSYSTEM==\"block\", ATTRS{model}==\"$model*\", SYMLINK+=\"disk/by-id/google-mirrorfarm-data\"" > /etc/udev/rules.d/65-google.rules
  cat > $units/google-startup-scripts.service <<END
[Unit]
Wants=network-online.target
After=network-online.target
[Service]
Type=oneshot
ExecStart=/bin/bash /opt/tests/user-data
[Install]
WantedBy=multi-user.target
END
  systemctl -q enable google-startup-scripts
  exit
fi

# With this data source, cloud-init queries no metadata service.
install -D -m 600 user-data /var/lib/cloud/seed/nocloud/user-data
printf 'instance-id: lab\nlocal-hostname: %s\n' "$(cat /etc/hostname)" > /var/lib/cloud/seed/nocloud/meta-data
cat > /etc/cloud/cloud.cfg.d/99_lab.cfg <<END
datasource_list: [ NoCloud ]
network: {config: disabled}
apt: {preserve_sources_list: true}
growpart: {mode: "off"}
resize_rootfs: false
locale: false
END
