#!/bin/bash
# Mounts a scratch view, whose FUSE device is descriptor 3, and the machine's image in it. Then runs
# a command in the image's root. Needs a private mount namespace, whose end releases the loop device.
#   mount-image.sh DIRECTORY VIEW_OPTIONS IMAGE_NAME NODE IMAGE_MAIN COMMAND...
set -euo pipefail

mount -n -t tmpfs -o mode=700 tmpfs "$1"
mkdir "$1/view" "$1/root"
mount -in -t fuse.mirrorfarm-copy -o "$2" copy "$1/view"
exec 3<&-
if ! error=$("$4" "$5" mount "$1/view/$3" "$1/root" 2>&1); then
  # The advice to repair the disk applies only to the live image.
  error=${error%% To repair the disk*}
  echo "cannot mount the machine's disk in this backup: ${error//$'\n'/ }" >&2
  exit 1
fi
mount -n -o remount,ro "$1/root"
cd "$1/root"
exec "${@:6}"
