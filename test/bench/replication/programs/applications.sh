#!/bin/bash
# Debian's servers with their default settings, in an overlay of the host's root that leaves the host unchanged.
#
#   applications.sh install OVERLAY
#   applications.sh run OVERLAY FOLDER NAME COUNT ROUND_TRIPS_FILE
#
# Both need mount and PID namespaces of their own, and `run` also a network namespace. It starts the
# server with its data in FOLDER, and lets the client make COUNT operations three times: to warm up,
# to take the time, and to count. It prints the totals as JSON.
#
# In a system of its own, `configure` installs the servers, and `time NAME COUNT` prints the
# microseconds that a client needs for COUNT operations of a running server.
set -eu
PACKAGES="samba smbclient slapd ldap-utils postfix apache2 apache2-utils libapache2-mod-php php-sqlite3"
export LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin

configure() {
  printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
  debconf-set-selections <<<"slapd slapd/domain string example.org
slapd slapd/password1 password x
slapd slapd/password2 password x"
  apt-get install -yqq --no-install-recommends -oDpkg::Options::=--force-unsafe-io $PACKAGES
  install -d -m 777 /srv/share; install -d -o www-data /var/lib/shop
  printf '[share]\npath=/srv/share\nguest ok=yes\nwritable=yes\n' >>/etc/samba/smb.conf
  postconf -e myhostname=localhost mydestination=localhost default_transport=error in_flow_delay=0 \
    smtpd_peername_lookup=no inet_protocols=ipv4 mailbox_size_limit=0
  newaliases
  echo '<?php session_start(); $_SESSION["n"] = 1; echo 1;' >/var/www/html/session.php
  echo '<?php $d = new SQLite3("/var/lib/shop/db");
    $d->exec("create table if not exists t(a); insert into t values (1)") or http_response_code(500);' >/var/www/html/order.php
  mkdir /var/www/html/lib; for i in {1..300}; do echo "<?php function f$i() {}" >"/var/www/html/lib/$i.php"; done
  echo '<?php for ($i = 1; $i <= 300; $i++) if (file_exists($f = __DIR__."/lib/$i.php")) require $f;' >/var/www/html/page.php
}

pages() { ab "$@" | awk '/^Complete/ {ok = 1} /^Non-2xx/ {ok = 0} END {exit !ok}'; }

samba_data="/var/lib/samba /srv/share"
samba_files() { mkdir /run/files; head -c $(($1 * 20000)) /dev/urandom | split -b 20000 -a 5 - /run/files/; }
samba_start() { samba_files "$count"; smbd -D; }
samba_work() { local d=$EPOCHREALTIME; smbclient -N //127.0.0.1/share -c "mkdir $d; cd $d; lcd /run/files; prompt; mput *"
  [ "$(ls -U /srv/share/$d | wc -l)" = "$1" ]; }

ldap_data=/var/lib/ldap
ldap_start() { install -d -o openldap /run/slapd; slapd -u openldap -g openldap -F /etc/ldap/slapd.d; }
ldap_work() { seq -f "dn: ou=$EPOCHREALTIME-%g,dc=example,dc=org
objectClass: organizationalUnit
" "$1" | ldapadd -x -H ldap://127.0.0.1 -D cn=admin,dc=example,dc=org -w x; }

mail_data="/var/spool/postfix /var/lib/postfix /var/mail"
mail_start() { rm -f /var/mail/root; postfix start; }
mail_work() { smtp-source -d -s 4 -m "$1" -l 20000 -f a@localhost -t root@localhost 127.0.0.1
  until [ -z "$(postqueue -j)" ]; do sleep 0.02; done; }

session_data=/var/lib/php/sessions
session_start() { find $session_data -type f -delete; apache2ctl start; }
session_work() { pages -n "$1" -c 4 http://127.0.0.1/session.php; }

order_data=/var/lib/shop
order_start() { apache2ctl start; }
order_work() { pages -n "$1" http://127.0.0.1/order.php; }

page_work() { pages -n "$1" -c 4 http://127.0.0.1/page.php; }

round_trips() { sleep 0.1; od -An -tf8 /run/round-trips | grep . || echo 0; }

# FUSE opcodes 20 and 30 are FSYNC and FSYNCDIR. Both kinds of flush include writes with O_DSYNC.
count_events() {
  mkfifo /run/control /run/ack
  perf stat -x, -o /run/counts -D -1 --control fifo:/run/control,/run/ack -p "$(pgrep -d, -x 'smbd|slapd|master|qmgr|smtpd|cleanup|local|apache2')" \
    -e fuse:fuse_request_send -e fuse:fuse_request_send --filter 'opcode == 20 || opcode == 30' -e ext4:ext4_sync_file_enter &
  timeout 60 sh -c 'echo enable >/run/control; read -r _ </run/ack'
  "$@"; kill -INT $!; wait $! || true
}

measure() {
  local name=$1 count=$2 before start microseconds trips
  exec 3>&1 4>&2 >/run/output 2>&1
  trap '[ $? = 0 ] || tail /run/output >&4' EXIT
  mkdir /run/lock; "${name}_start" 3>&- 4>&-
  timeout 60 sh -c 'until ss -Hltn | grep -q .; do sleep 0.1; done'
  "${name}_work" "$count"
  before=$(round_trips); start=${EPOCHREALTIME/.}
  "${name}_work" "$count"
  microseconds=$((${EPOCHREALTIME/.} - start)); trips="$before $(round_trips)"
  count_events "${name}_work" "$count"
  echo $microseconds $trips $(awk -F, '/:.*,/ && !/^#/ {print $1 + 0}' /run/counts) | awk '{printf \
    "{\"microseconds\": %s, \"roundTrips\": %s, \"requests\": %s, \"flushes\": %s}\n", $1, $3 - $2, $4, $5 + $6}' >&3
}

mount_root() {
  mkdir -p "$1"/{root,upper,work}; root=$1/root
  mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$root"
  mount -t proc proc "$root/proc"; mount --rbind /dev "$root/dev"; mount -t tmpfs tmpfs "$root/run"
  cp "$0" "$root/run/applications.sh"
}

case $1 in
  install)
    mount_root "$2"
    exec chroot "$root" bash /run/applications.sh configure ;;
  run)
    mount_root "$2"; data=${4}_data
    for path in ${!data}; do
      copy=$3/$4$path
      [ -e "$copy" ] || { mkdir -p "${copy%/*}"; cp -a "$root$path" "$copy"; }
      mount --bind "$copy" "$root$path"
    done
    touch "$root/run/round-trips"; mount --bind "$6" "$root/run/round-trips"
    mount -t sysfs sysfs "$root/sys"; mount -t tracefs tracefs "$root/sys/kernel/tracing"
    ip link set lo up
    exec chroot "$root" bash /run/applications.sh measure "$4" "$5" ;;
  configure) configure ;;
  time)
    [ "$2" != samba ] || [ -d /run/files ] || samba_files "$3"
    start=${EPOCHREALTIME/.}
    "$2_work" "$3" >&2
    echo $((${EPOCHREALTIME/.} - start)) ;;
  measure) measure "$2" "$3" ;;
esac
