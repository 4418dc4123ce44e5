#!/bin/sh
# Hooks for units.sh.
related_units=no
defines_unit=yes

network() {
  if [ -n "$BRIDGE" ]; then
    printf 'bridge,br=%s' "$BRIDGE"
    return
  fi
  printf user
  for port in $(echo "$PORTS" | tr , ' '); do printf ',hostfwd=tcp::%s-:%s' "$port" "$port"; done
}

quote_values() {
  require_no_colon name "$NAME"
  # QEMU reads a doubled comma as part of a value.
  drive=$(unit_argument "file=$(print_line "$DATA/$DISK" | sed 's/,/,,/g'),format=$FORMAT,if=virtio,werror=report")
  options=$(unit_arguments options "$OPTIONS")
}

check_node() {
  quote_values
  require_command qemu-system-x86_64 qemu-system-x86
  [ "$ACCELERATOR" != kvm ] || [ -c /dev/kvm ] ||
    fail "/dev/kvm not found: enable virtualization, or use --set accelerator=tcg"
  [ -z "$BRIDGE" ] || grep -qsxF -e "allow $BRIDGE" -e "allow all" /etc/qemu/bridge.conf ||
    fail "QEMU may not use $BRIDGE: add \"allow $BRIDGE\" to /etc/qemu/bridge.conf"
}

before_start() { require_safe_links "$DATA/$DISK"; }

check_configuration() {
  check_node
  require_safe_links "$DATA/$DISK"
  [ -f "$DATA/$DISK" ] || fail "$DATA/$DISK not found"
  [ -z "$BRIDGE" ] || [ -d "/sys/class/net/$BRIDGE" ] || fail "the bridge $BRIDGE does not exist"
}

prepare() {
  quote_values
  # The same on both nodes, so that the guest keeps its address.
  mac=52:54:00$(echo "$NAME" | sha256sum | cut -c 1-6 | sed 's/../:&/g')
  monitor=/run/$SERVICES/monitor
  define_unit << UNIT
[Unit]
Description=Virtual machine $NAME
[Service]
Type=forking
RuntimeDirectory=$SERVICES
PIDFile=/run/$SERVICES/pid
ExecStartPre=mkfifo -m 600 $monitor.in $monitor.out
ExecStart=qemu-system-x86_64 -name $NAME -daemonize -pidfile /run/$SERVICES/pid -display none -monitor pipe:$monitor \
  -machine q35 -accel $ACCELERATOR -cpu max -smp $CPUS -m $MEMORY -device i6300esb -watchdog-action poweroff \
  -drive $drive -nic $(network),model=virtio-net-pci,mac=$mac $options
ExecStop=sh -c '[ -z "\$\$MAINPID" ] || { echo system_powerdown > $monitor.in; cat $monitor.out > /dev/null; }'
TimeoutStopSec=$SHUTDOWN_TIMEOUT
UNIT
}
