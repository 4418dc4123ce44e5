#!/bin/sh
# Creates a guest's disk with the package installed, unless DEB is empty; runs as process 1 of new namespaces.
#   guest-disk.sh FOLDER ROOT NAME ADDRESS DEB SETUP-SCRIPT
set -eu
[ $$ -eq 1 ] || { echo "guest-disk.sh must be started by Guest" >&2; exit 2; }
folder=$1 root=$2 name=$3 address=$4 deb=$5 setup=$6
umask 022
mkfs.ext4 -q -E lazy_itable_init=0 -d "$root" "$folder/disk" 6G
mount -o loop "$folder/disk" /mnt
cd /mnt
mount -t proc proc proc
cp -r "$folder/tests" opt/tests
ln -s /opt/mirrorfarm/node_modules opt/tests/node_modules
[ -z "$deb" ] || cp "$deb" tmp/mirrorfarm.deb

rm -f etc/hostname etc/hosts etc/machine-id etc/resolv.conf
echo "$name" > etc/hostname
echo "127.0.0.1 localhost $name" > etc/hosts
tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
mkdir -p etc/mirrorfarm
echo 'OPTIONS=--platform none' > etc/mirrorfarm/agent.conf
cat > etc/systemd/network/lab.network <<END
[Match]
Name=e*
[Network]
Address=$address/24
LinkLocalAddressing=no
END
# Only the lab's bridge can reach this shell.
cat > etc/systemd/system/shell.service <<END
[Service]
ExecStart=socat TCP-LISTEN:2200,fork,reuseaddr "EXEC:bash --norc,nofork,stderr"
Environment=HOME=/root LC_ALL=C.UTF-8
OOMPolicy=continue
IgnoreSIGPIPE=no
TasksMax=infinity
[Install]
WantedBy=multi-user.target
END
cat > etc/systemd/system/journal-export.service <<END
[Unit]
DefaultDependencies=no
After=systemd-journal-flush.service
[Service]
ExecStart=journalctl --boot --follow --lines=60 --no-hostname
Environment=SYSTEMD_COLORS=0
StandardOutput=file:/dev/ttyS0
[Install]
WantedBy=multi-user.target
END

env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 chroot . sh -ec "
  systemctl -q enable systemd-networkd shell journal-export
  systemctl -q mask timers.target getty.target mariadb redis-server e2scrub_reap
  [ -z '$deb' ] || dpkg -i /tmp/mirrorfarm.deb
  rm -f /tmp/mirrorfarm.deb
  $setup"
cd /
umount --recursive /mnt
