#!/bin/bash
# The steps of `protect --machine` that need other programs. They run in the folder
# of the adoption's records, below `isolate`. A list has NUL-terminated items. A stamp is "TYPE INODE CTIME /PATH".
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

views=/run/mirrorfarm-adoption
node=$views/node
image=$views/image
# No check of the file system sets the count of mounts to this.
MOUNTS=100
RSYNC=(rsync --archive --hard-links --acls --xattrs --sparse --numeric-ids)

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

# Through such a mount, no account's link can redirect root.
restrict() {
  mount --make-private "$2"
  mount -o "remount,bind,nosymfollow,$1" "$2" || true
  [[ $(findmnt --noheadings --output=VFS-OPTIONS --mountpoint "$2" | tail -n 1) == $1*nosymfollow* ]] ||
    fail "cannot mount with nosymfollow, which needs Linux 5.10 and util-linux 2.37"
}

# view ro|rw DISK... Each disk appears at its place, without what is mounted below it.
view() {
  local disk
  mkdir -p $node
  for disk in "${@:2}"; do
    mount --bind "$disk" "$node${disk%/}"
    restrict "$1" "$node${disk%/}"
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

# scan ROOT LIST GLOB... Writes the stamps of all files but those below the globs.
scan() {
  local glob skipped=(-false)
  for glob in "${@:3}"; do skipped+=(-o -path "$1$glob/*"); done
  { find "$1" -mindepth 1 \( "${skipped[@]}" \) -prune -o -printf '%y %i %C@ /%P\0' 2> errors || [[ $? == 1 && -s errors ]]; } |
    sort --zero-terminated --temporary-directory=. --buffer-size=64M > "$2"
  ! grep -v -m 3 'No such file or directory$' errors >&2
}

# copy RSYNC-OPTION... Exits with 23 if some files were not copied. A file may vanish meanwhile.
copy() {
  "${RSYNC[@]}" "$@" --delete --filter='merge rules' $node/ $image/ || (($? == 24))
}

# keep DISK FOLDER. Links the files in the list `kept` into the folder. A repetition replaces none.
keep() {
  local top=$node${1%/}
  [ -d "$top/$2" ] || mkdir -m 700 "$top/$2"
  [ -O "$top/$2" ] || fail "${1%/}/$2 belongs to another account: remove it"
  "${RSYNC[@]}" --from0 --files-from=kept --ignore-existing --ignore-missing-args --link-dest="$top" "$top/" "$top/$2/files/"
  sync --file-system "$top"
}

# A directory that is not in the list keeps the node's owner and mode.
copy_back() {
  "${RSYNC[@]}" --from0 --files-from=returned --no-implied-dirs --ignore-times $image/ $node/
}

case ${1-} in
  isolate | view | scan | copy | keep | restrict) "$@" ;;
  close) close_image "$2" ;;
  state) print_state "$2" ;;
  # Prints the stamps that only the first list has, and after a tab those that only the second has.
  compare) comm --zero-terminated -3 "$2" "$3" > "$4" ;;
  # The image's free blocks make room for the copies. The caller measures the result.
  trim) fstrim $image 2> /dev/null || true ;;
  copy-back) copy_back ;;
  *) fail "usage: adopt.sh STEP" ;;
esac
