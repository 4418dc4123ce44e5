#!/bin/bash
# The steps of `protect --machine` that need other programs. On the node, they run in the folder
# of the adoption's records, below `isolate`. A list has NUL-terminated items.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

source=/run/mirrorfarm-adoption/source
image=/run/mirrorfarm-adoption/image
# No check of the file system sets the count of mounts to this.
MOUNTS=100

fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

# One process at a time, whose mounts end with it. The node's own unmounts still reach the namespace.
isolate() {
  exec 9> lock
  flock --wait 600 9 || fail "another copy of this node's system does not end"
  echo 0 > /proc/self/oom_score_adj || true
  exec unshare --mount --propagation slave "$@"
}

restrict() {
  mount -n --make-private "$2"
  mount -n -o "remount,bind,nodev,$1" "$2"
}

# view ro|rw DISK... Each disk appears at its place, without what is mounted below it.
view() {
  local disk
  mkdir -p $source
  while umount -n --lazy $source 2> /dev/null; do :; done
  for disk in "${@:2}"; do
    mount -n --bind "$disk" "$source${disk%/}"
    restrict "$1" "$source${disk%/}"
  done
}

close_image() {
  tune2fs -C $MOUNTS "$1" > /dev/null
  sync "$1"
}

# Prints "clean" if the machine has run at most once, and has then unmounted its disk.
print_state() {
  local header
  header=$(dumpe2fs -h "$1" 2> /dev/null)
  if [[ $header != *needs_recovery* && $header =~ Mount\ count:\ +($MOUNTS|$((MOUNTS + 1)))$'\n' ]]; then echo clean; fi
}

# stamps PATHS LIST. Lists those of the paths that the image has. One without a stamp counts as changed.
stamps() {
  sed --null-data 's|^|./|' "$1" | {
    cd $image
    # shellcheck disable=SC2016
    xargs --null --no-run-if-empty sh -c 'find "$@" -maxdepth 0 -printf "%y %i %C@ %p\0" 2> /dev/null || true' find
  } | sed --null-data 's| \./| /|' > "$2"
}

case ${1-} in
  isolate | view | restrict | stamps) "$@" ;;
  close) close_image "$2" ;;
  state) print_state "$2" ;;
  sort) sort --zero-terminated --temporary-directory=. --buffer-size=256M > "$2" ;;
  # Prints the stamps that only the first list has, and after a tab those that only the second has.
  compare) comm --zero-terminated -3 "$2" "$3" > "$4" ;;
  # The image's free blocks make room for the copies. The caller measures the result.
  trim) fstrim $image 2> /dev/null || true ;;
  *) fail "usage: adopt.sh STEP" ;;
esac
