#!/bin/sh
# Reads the same facts on a node and in its machine.
#   state UNIT...         the listeners, an empty line, and the states of the units
#   unstartable UNIT...   the units with a condition that is not met now
#   containers ENGINE...  the id, name and image of each running container
set -euf
step=$1
shift

# Only systemd 250 and later can check a unit by its name, so this passes the conditions themselves.
is_startable() (
  IFS='
'
  # An empty assignment resets the list. A specifier would be expanded for another unit.
  conditions=$(systemctl cat -- "$1" 2> /dev/null | awk '
    /^(Condition|Assert)[A-Za-z]+=$/ { list = ""; next }
    /^(Condition|Assert)[A-Za-z]+=/ && !/%|ConditionPathExists=!\/etc\/mirrorfarm\// { list = list $0 "\n" }
    END { printf "%s", list }')
  # shellcheck disable=SC2086
  [ -z "$conditions" ] || systemd-analyze condition $conditions > /dev/null 2>&1
)

case $step in
  state)
    ss -Hlntu
    echo
    systemctl show --property=Id,ActiveState,SubState -- "$@"
    ;;
  unstartable) for unit; do is_startable "$unit" || printf '%s\n' "$unit"; done ;;
  containers)
    for engine; do
      # A client whose engine does not run has no containers.
      [ "$engine" != docker ] || [ -S /run/docker.sock ] || continue
      ! command -v "$engine" > /dev/null || "$engine" ps --no-trunc --format '{{.ID}} {{.Names}} {{.Image}}'
    done
    ;;
esac
