#!/bin/sh
# Hooks for units.sh.
related_units=no
defines_unit=yes

quote_values() {
  require_no_colon name "$NAME"
  require_no_colon data "$DATA"
  options=$(unit_arguments options "$OPTIONS")
  command=$(unit_arguments command "$COMMAND")
}

check_node() {
  quote_values
  require_command podman podman
}

before_start() { require_safe_links "$DATA"; }

check_configuration() {
  require_safe_links "$DATA"
  podman image exists "$IMAGE" || fail "the image $IMAGE is missing: run podman pull $IMAGE"
}

prepare() {
  quote_values
  # On both nodes, so that a failover does not depend on the registry.
  podman image exists "$IMAGE" || podman pull --quiet "$IMAGE"
  # Podman does not flush layers: after a power cut, a new image would exist but lack its files.
  sync --file-system "$(podman info --format '{{.Store.GraphRoot}}')"
  # --cgroups=split keeps the container inside the unit, where fencing reaches it.
  define_unit << UNIT
[Unit]
Description=Container $NAME
[Service]
Type=notify
NotifyAccess=all
Delegate=yes
KillMode=mixed
TimeoutStartSec=infinity
ExecStart=podman run --name $SERVICES --replace --rm --detach --pull=never --cgroups=split --sdnotify=conmon --network=host --volume $(unit_argument "$DATA:$MOUNT") $options $(unit_argument "$IMAGE") $command
ExecStop=podman stop --ignore $SERVICES
UNIT
}
