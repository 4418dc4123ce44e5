#!/bin/bash
# Connects this server to the Mirrorfarm node into which it moves. The program stays in memory, and
# changes nothing until a job runs. Usage: echo TOKEN | bash SCRIPT
set -euo pipefail
ADDRESS='{{address}}' NODE='{{node}}' PORT='{{port}}' ID='{{id}}'
ARCHITECTURE='{{architecture}}' SHA256='{{sha256}}' MAIN='{{main}}' MOVED_UNIT='{{movedUnit}}'
SCOPE=mirrorfarm-source.scope FOLDER=/run/mirrorfarm-source
export PATH=$PATH:/usr/sbin:/sbin

fail() {
  echo "$1" >&2
  exit 1
}

if [ "$(id -u)" -ne 0 ]; then
  command -v sudo > /dev/null || fail "Run this line as root."
  exec sudo bash "$0"
fi

if [ "${1-}" != isolated ]; then
  [ -d /run/systemd/system ] || fail "systemd is not running here, and a machine needs it."
  [ -n "$(ip -4 -oneline address show to "$ADDRESS")" ] || fail "$(uname -n) does not have the address $ADDRESS: run this line there."
  [ "$(uname -m)" = "$ARCHITECTURE" ] || fail "This server is $(uname -m), but the node is $ARCHITECTURE."
  [ ! -e "$MOVED_UNIT" ] || fail "This server has already moved: see $MOVED_UNIT"
  ! marker=$(compgen -G '/etc/mirrorfarm/*.machine.retired') || fail "This server has already moved: see $marker"
  ! systemctl is-active --quiet mirrorfarm.service mirrorfarm-server.service ||
    fail "This server is a Mirrorfarm node or control plane, which --from would switch off."
  if [ "$(systemctl show --property=Description --value $SCOPE)" = "Mirrorfarm source $ID" ]; then
    rm -f "$0"
    echo "This server is already connected."
    exit
  fi
  systemctl stop $SCOPE 2> /dev/null || true
  # The scope outlasts this login, and the mounts end with the program.
  exec systemd-run --quiet --scope --collect --unit=$SCOPE --description="Mirrorfarm source $ID" \
    unshare --mount --propagation slave bash "$0" isolated
fi

rm -f "$0"
mkdir -p $FOLDER
mount -n -t tmpfs -o mode=700 tmpfs $FOLDER
cd $FOLDER
cat > token
exec 3<> "/dev/tcp/$NODE/$PORT"
echo program >&3
sum=$(tee program.tar <&3 | sha256sum)
exec 3>&-
[ "$sum" = "$SHA256  -" ] || fail "The download from $NODE is incomplete: check that this server has 400 MB of free memory, and try again."
tar -xf program.tar
rm program.tar
export LD_LIBRARY_PATH=$FOLDER
libexec/node --version > /dev/null || fail "This system is too old: Mirrorfarm needs glibc 2.28 or later."
# After a crash, the program starts the services that it has stopped, or keeps its address silent.
# shellcheck disable=SC2016
setsid systemd-cat --identifier=mirrorfarm \
  sh -c 'for _ in $(seq 20); do "$@" < token && exit; sleep 1; done' sh libexec/node "$MAIN" "$ADDRESS" "$NODE" < /dev/null > /dev/null 2>&1 &
for _ in $(seq 300); do
  if [ -e connected ]; then
    echo "Connected to $NODE. Continue where you started mirrorfarm protect."
    exit
  fi
  kill -0 $! 2> /dev/null || break
  sleep 0.2
done
kill -- -$! 2> /dev/null || true
fail "Cannot connect to $NODE: see journalctl -t mirrorfarm"
