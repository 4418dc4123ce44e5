#!/bin/sh
# Keeps packages from installing a boot loader or building an initramfs, because a machine has no boot disk.
# Each replacement acts only in a machine, so the same files still serve on a VM.
# Safe to repeat after an interruption at any point.
MARK='# A machine boots with the kernel of its host.'
programs='@PROGRAMS@'

is_written() { grep -qsxF "$MARK" "$1"; }

# draft PATH LINE...
draft() {
  path=$1
  shift
  mkdir -p "${path%/*}" && printf '%s\n' '#!/bin/sh' "$MARK" "$@" > "$path.new" &&
    chmod 755 "$path.new" && sync "$path.new"
}

# A program that is not installed yet is diverted too, because its package runs it at once.
divert() {
  real=$1.distrib
  # An administrator has replaced it already.
  if [ -e "$1" ] && [ -e "$real" ]; then return; fi
  draft "$1" "[ -d /run/node/boot ] || [ ! -x $real ] || exec $real \"\$@\"" \
    "echo '${1##*/}: skipped, because a machine has no boot disk. The real program is $real' >&2" &&
    dpkg-divert --quiet --local --no-rename --divert "$real" --add "$1" &&
    { [ ! -e "$1" ] || mv "$1" "$real"; } && mv "$1.new" "$1"
  rm -f "$1.new"
}

if command -v dpkg-divert > /dev/null; then
  for program in $programs; do is_written "$program" || divert "$program"; done
fi

# An RPM kernel runs kernel-install, which skips its other plugins after the exit code 77.
plugin=/etc/kernel/install.d/00-00-machine.install
if command -v kernel-install > /dev/null && ! is_written $plugin; then
  draft $plugin '[ ! -d /run/node/boot ] || exit 77' && mv $plugin.new $plugin
fi
