#!/bin/sh
# Written by Mirrorfarm. sshd runs this for each session on a node whose services have moved into a machine.
#   mirrorfarm-gate MARKER KEY-FILES ADVICE [COMMAND]
# COMMAND is the ForceCommand that sshd's own configuration has for this session.
set -f
marker=$1 key_files=$2 advice=$3 forced=${4-}
command=${SSH_ORIGINAL_COMMAND-}
shell=${SHELL:-/bin/sh}

refuse() {
  printf 'Refused: %s\n' "$@" >&2
  exit 1
}

authorized_keys() {
  for pattern in $key_files; do
    path=$(printf '%s\n' "${pattern#%h/}" | sed "s|%u|$USER|g; s|%U|$(id -u)|g")
    case $path in /*) ;; *) path=$HOME/$path ;; esac
    grep -sv '^[[:space:]]*#' "$path"
  done
}

has_command() { grep -qi 'command="'; }

# A ForceCommand overrides the command to which a key is confined, so such a key must not pass.
is_confined() {
  # sshd cannot write this file to a full disk.
  [ -s "${SSH_USER_AUTH-}" ] || { authorized_keys | has_command && return || return 1; }
  while read -r method type key _; do
    [ "$method" = publickey ] || continue
    case $type in *-cert-*)
      echo "$type $key" | ssh-keygen -Lf - | grep -q force-command && return
      authorized_keys | grep -i cert-authority | has_command && return
      ;;
    esac
    authorized_keys | grep -F "$key" | has_command && return
    # The options of a key from another source are unknown. Those with a command also forbid a terminal.
    authorized_keys | grep -qF "$key" || [ -n "${SSH_TTY-}" ] ||
      id -nG | tr ' ' '\n' | grep -Eqx 'root|sudo|wheel|admin|google-sudoers' || return 0
  done < "$SSH_USER_AUTH"
  return 1
}

is_rolled_back() { [ -x "${marker%/*}" ] && [ ! -e "$marker" ]; }

is_for_node() {
  if [ -n "${MIRRORFARM_NODE-}" ] || is_rolled_back; then return; fi
  case $command in
    '') [ -n "${SSH_TTY-}" ] ;;
    *[!a-zA-Z0-9\ _.,:=/@+-]*) false ;;
    'mirrorfarm '* | 'sudo mirrorfarm '* | 'sudo -n mirrorfarm '*) ;;
    *) false ;;
  esac
}

is_for_node || refuse "$advice
To reach the node itself, log in without a command, or add: -o SetEnv=MIRRORFARM_NODE=1"
case $forced in internal-sftp*) refuse "$advice" ;; esac
! is_confined || refuse "$advice
This key may be confined to a command, so it does not open the node itself."

# The agent first repeats the machine's latest changes, and ends this session if they revoke its login.
# After a boot, sshd may be ready before the agent.
node=@NODE@
if [ -x "$node" ] && ! is_rolled_back; then
  changed=$(timeout 15 env -i "$node" -e '(function connect() {
    require("stream/consumers").json(net.connect("/run/mirrorfarm-logins.sock")).then((changes) => {
      for (const [name, atMs] of changes) if (atMs > performance.timeOrigin - 1000) console.log(name);
    }, () => setTimeout(connect, 200));
  })()' < /dev/null 2> /dev/null)
  has_changed() { printf '%s\n' "$changed" | grep -qxF "$1"; }
  if has_changed sshd || { has_changed "password $USER" && grep -qsvE '^publickey ' "${SSH_USER_AUTH-}"; }; then
    refuse "the machine's login rules have just changed. Log in again."
  fi
fi

unset SSH_USER_AUTH
[ -z "$forced" ] || exec "$shell" -c "$forced"
unset SSH_ORIGINAL_COMMAND
case $command in
  '') exec "$shell" -l ;;
  internal-sftp*)
    for server in /usr/lib/openssh /usr/libexec/openssh /usr/libexec/ssh /usr/lib/ssh; do
      [ ! -x $server/sftp-server ] || exec "$shell" -c "$server/sftp-server${command#internal-sftp}"
    done
    ;;
esac
exec "$shell" -c "$command"
