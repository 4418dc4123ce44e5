#!/bin/sh
# Runs the systemd units in $SERVICES for a module:  units.sh check|startcheck|prestart|start|stop|ready|deconfig
# bin/application.sh can redefine the hooks below.
set -eu

# Runs on each node at installation, while the application may be running; call `fail` to refuse.
check_node() { :; }
# Runs on each node when the module starts, before anything is stopped or mounted.
prepare() { :; }
# Runs before the units start, when the replicated directories are writable.
before_start() { :; }
# Succeeds if the application answers requests, if only to refuse more clients. A start waits for it.
# Returns $BUSY if the application is alive but cannot answer yet.
is_ready() { :; }
# Runs every 20 s on each node, or only after a change with $START_CHECK_ON_CHANGE, and must change nothing; call `fail` if a start would fail.
check_configuration() { :; }
# Runs after a start, and before each `check_configuration`. Unlike a slow `is_ready`, it never causes a restart.
save_configuration() { :; }
# Prints the setting, if any, with which the application acknowledges data that it has not flushed.
print_unflushed_setting() { :; }
# Prints a line with the version of the installed application.
print_version() { :; }
# Prints an estimate of the application's longest crash recovery. Runs after `check_configuration`.
print_recovery_seconds() { :; }
# is_superseded UNIT. Succeeds if a unit that only an earlier version of the module ran must not start again.
is_superseded() { false; }
# Runs before the units stop, also after a fence has killed them. A failure is ignored.
before_stop() { :; }
# Runs after the units have stopped, also after a fence has killed them.
after_stop() { :; }
# Runs at an uninstall, after the stop.
remove_files() { :; }
# yes: `prepare` calls `define_unit`, so the unit need not exist at installation.
defines_unit=no
# no: the module controls only the units in $SERVICES.
related_units=yes
# The account for `as_application` if the unit has no User=, because its program changes the user itself.
default_account=

BUSY=75
permit=/run/mirrorfarm-$SAFEMODULE.serving
# Nothing creates this file.
never=/run/mirrorfarm-$SAFEMODULE.superseded
# A line for each claimed unit, in start order: UNIT start|watch|idle RELATION LISTED-UNIT [auxiliary]. The agent reads it too.
unit_list=/run/mirrorfarm-$SAFEMODULE.units
# Links to the module's cgroup, which a fence freezes.
cgroup_link=/run/mirrorfarm-$SAFEMODULE.cgroup
drop_in=mirrorfarm-$SAFEMODULE.conf
# Holds a database's settings for $RECOVERY_TARGET. In memory, they survive neither a crash nor the module.
recovery_folder=/run/mirrorfarm-$SAFEMODULE.recovery
recovery_drop_in=mirrorfarm-$SAFEMODULE.recovery.conf
units=$(echo "$SERVICES" | tr , '\n')

# Unlike `echo`, it leaves backslashes alone.
print_line() { printf '%s\n' "$*"; }

fail() {
  print_line "$*" >&2
  exit 1
}

# as_account ACCOUNT GROUPS COMMAND... An empty ACCOUNT is root. GROUPS are added to the account's own.
as_account() (
  # With a plain assignment, the agent would open the module's files to accounts named like any function's first argument.
  target_account=$(print_line "${1:-root}") added_groups=$2
  shift 2
  if [ "$target_account" = root ] || [ "$(id -u)" != 0 ]; then
    "$@"
    exit
  fi
  if ! group_ids=$(id -G -- "$target_account" 2> /dev/null); then
    # A dynamic user exists only while its unit runs.
    group_ids=$(cat /proc/sys/kernel/overflowgid)
    case $target_account in *[!0-9]*) target_account=$(cat /proc/sys/kernel/overflowuid) ;; esac
  fi
  [ -z "$added_groups" ] || group_ids="$group_ids $(getent group $added_groups | cut -d : -f 3)"
  cd / && exec setpriv --reuid="$target_account" --regid="${group_ids%% *}" --groups="$(echo $group_ids | tr ' ' ,)" \
    ${unit_capability:+--inh-caps=+$unit_capability --ambient-caps=+$unit_capability} -- "$@"
)

# Runs a program as the first unit's user. Use it for every file, setting and program that the application can change.
# The script's own time limit applies, unless a checker sets `lookup_seconds`.
as_application() (
  identity=$(timeout "${lookup_seconds:-0}" systemctl show --property=User,Group,SupplementaryGroups,AmbientCapabilities "${SERVICES%%,*}" 2> /dev/null) ||
    [ -n "$default_account" ] || fail "systemd does not report the user of $SERVICES"
  unit_account=$(print_line "$identity" | sed -n 's/^User=//p')
  # `nginx -t` binds its ports.
  case $identity in *cap_net_bind_service*) unit_capability=net_bind_service ;; esac
  as_account "${unit_account:-$default_account}" "$(print_line "$identity" | sed -n 's/^[A-Za-z]*Groups\?=//p')" "$@"
)

# foreign_owners PATH [TYPES]. Prints the accounts other than root that own a step of the path, from the top.
foreign_owners() { namei -l -- "$1" 2> /dev/null | awk -v type="^[${2:--dl}]" '$0 ~ type && $2 != "root" { print $2 }'; }

# For a path that the unit opens as root: another account's link must lead to a file of that account.
require_safe_links() {
  for link_owner in $(foreign_owners "$1" l); do
    stat -L --printf '%U\n%u\n' -- "$1" 2> /dev/null | grep -qxF -- "$link_owner" ||
      fail "$1 leads through a link of $link_owner to a file that $link_owner does not own: remove the link"
  done
}

# Filters the application's output for $((...)), where Bash would run commands.
digits() { sed -n '1s/^\([0-9][0-9]*\).*/\1/p'; }

# Prints a value as one argument of a unit's command line.
unit_argument() {
  print_line "$1" | LC_ALL=C sed 's/[\\"]/\\&/g; s/[$%]/&&/g; s/.*/"&"/'
}

# unit_arguments PARAMETER VALUE. Splits a value into such arguments. Quotes group words, and
# a backslash is special only before a quote, outside single quotes.
unit_arguments() {
  WORDS=$2 LC_ALL=C awk -v single="'" 'BEGIN {
    text = ENVIRON["WORDS"] " "
    for (i = 1; i <= length(text); i++) {
      c = substr(text, i, 1)
      if (quote == "" && c ~ /[ \t\r\n]/) {
        if (in_word) printf "\"%s\" ", word
        word = ""; in_word = 0
        continue
      }
      in_word = 1
      if (c == "\\" && quote != single && index("\"" single, substr(text, i + 1, 1))) c = substr(text, ++i, 1)
      else if (c == quote) { quote = ""; continue }
      else if (quote == "" && index("\"" single, c)) { quote = c; continue }
      word = word (c == "\n" ? "\\n" : c == "\r" ? "\\r" : c == "\"" ? "\\\"" : index("\\$%", c) ? c c : c)
    }
    exit (quote != "")
  }' || fail "parameter $1 has an unmatched quote: close it, or put a backslash before it"
}

# require_no_colon PARAMETER VALUE
require_no_colon() { case $2 in *:*) fail "parameter $1 cannot contain a colon: choose another value" ;; esac; }

# Prints another name for a server program that only validates or reports something, so that process
# checkers and monitoring do not take it for a running server.
as_check() {
  folder=/run/mirrorfarm-checks/$(printf %s "$1" | tr / _)
  [ -L "$folder/config-check" ] ||
    (umask 022 && mkdir -p "$folder" && ln -s "$1" "$folder/config-check") 2> /dev/null || true
  if [ -x "$folder/config-check" ]; then print_line "$folder/config-check"; else print_line "$1"; fi
}

require_command() {
  command -v "$1" > /dev/null || fail "$1 not found: install the package $2 on this node"
}

require_units() {
  for unit in $units; do
    [ "$(systemctl show --property=LoadState --value "$unit")" = loaded ] ||
      fail "unit $unit is missing or masked: install the application on this node"
  done
}

# Filters a unit's commands: removes the prefix that sets the host name (host-name-settings.ts).
without_host_name() {
  sed 's/.* && exec "$@" mirrorfarm //
    s/^[^ ]*\/\(perl -TC0 [^ ]*\|setpriv\) \(--[^ ]\+ \)*-- //
    s/^\([^ ]*\/env \)\?\(\(LD_[A-Z_]*\|GCONV_PATH\|LOCPATH\)=[^ ]* \)\+//
    s/^[^ ]*\/bash --norc -pc a=$1; shift; exec -a "$a" "$0" "$@" //'
}

# The programs and environment files that the units need. A file marked with `-` is optional.
require_unit_files() {
  for unit in $units; do
    properties=$(systemctl show --property=ExecStartPre,ExecStart,EnvironmentFiles,RootDirectory,RootImage "$unit")
    if print_line "$properties" | grep -q '^Root[A-Za-z]*=.'; then continue; fi
    print_line "$properties" |
      sed -n 's/^Exec[A-Za-z]*={ path=\([^;]*\) ;.* ignore_errors=no .*/\1/p; s/^EnvironmentFiles=\(.*\) (ignore_errors=no)$/\1/p' |
      while read -r path; do
        # An earlier step of the start may create a file in /run.
        case $path in /run/* | *'*'*) continue ;; esac
        [ -e "$path" ] || command -v "$path" > /dev/null || fail "unit $unit needs $path, which is missing"
      done
    print_line "$properties" | sed -n 's/^Exec[A-Za-z]*=\(.* mirrorfarm .*\) ; ignore_errors=no .*/\1/p' | without_host_name |
      while read -r path; do
        case $path in /run/* | [!/]*) continue ;; esac
        # systemd joins the arguments with spaces, which the program's path may contain too.
        until [ -f "$path" ]; do
          case $path in *' '*) path=${path% *} ;; *) fail "unit $unit needs $path, which is missing" ;; esac
        done
      done
  done
}

# $RECOVERY_TARGET, rounded up. A bare number is in seconds.
recovery_target_seconds() {
  echo "${RECOVERY_TARGET:-0}" | awk '{
    unit = $0; sub(/^[0-9]+/, "", unit)
    seconds = $0 * (unit == "d" ? 86400 : unit == "h" ? 3600 : unit == "m" ? 60 : unit == "ms" ? 1e-3 : unit == "us" ? 1e-6 : 1)
    printf "%d\n", seconds + 0.999
  }'
}

# write_recovery_settings NAME, from standard input
write_recovery_settings() { (umask 022 && mkdir -p "$recovery_folder" && update_file "$recovery_folder/$1"); }

# Runs a command, and shows its output only if it fails.
require_success() { output=$("$@" 2>&1) || fail "${output:-$* failed}"; }

# require_replicated PATH ADVICE
require_replicated() (
  path=$(as_application realpath -m -- "$1") || exit
  is_below() { [ -n "$1" ] && top=$(as_application realpath -m -- "$1") && case $path/ in "$top"/*) ;; *) false ;; esac; }
  rest=$DIRECTORIES,
  while [ -n "$rest" ]; do
    # Unlike an item of a list, $DATA can contain a comma.
    case $rest in "${DATA-}",*) directory=${DATA-} ;; *) directory=${rest%%,*} ;; esac
    if is_below "$directory"; then return; fi
    rest=${rest#"$directory",}
  done
  fail "$path is not replicated: $2"
)

# Only the mode write keeps data that was not flushed.
require_flushes() {
  [ "${SYNC:-write}" != write ] || return 0
  unflushed=$(print_unflushed_setting)
  [ -z "$unflushed" ] ||
    fail "$SERVICES has $unflushed, so the mode $SYNC would lose commits in a failover: change that setting, or use the mode write (sync=write)"
}

# require_listener ADDRESSES ADDRESS SETTING
require_listener() {
  covers "$1" "$2" || fail "the server listens only on $1: add $2 to $3"
}

# covers ADDRESSES ADDRESS. True for an empty ADDRESS.
covers() {
  [ -z "$2" ] || print_line "$1" | tr ', ' '\n\n' | sed 'p; s/^-//; s/^localhost$/127.0.0.1/' |
    grep -qxF -e '*' -e 0.0.0.0 -e :: -e '::*' -e "$2"
}

# update_file PATH, from standard input. An unchanged file needs no write, so a module starts on a full disk.
update_file() {
  content=$(cat)
  [ "$content" != "$(cat "$1" 2> /dev/null)" ] || return 0
  printf '%s\n' "$content" > "$1.new" && sync "$1.new" && mv -f "$1.new" "$1"
}

# The owner of $DATA does not identify the application, which can replace $DATA with a link.
write_certificate() (
  [ -n "${DATA_SERVER_PEM-}" ] || return 0
  default_account=${default_account:-$(foreign_owners "$DATA" | head -n 1)}
  as_application sh -ec 'umask 077
    if printf "%s\n" "$DATA_SERVER_PEM" | cmp -s - "$1"; then exit; fi
    printf "%s\n" "$DATA_SERVER_PEM" > "$1.new"
    sync "$1.new"
    mv -f "$1.new" "$1"' sh "$DATA/server.pem"
)

# Defines the module's only unit from standard input. It outlives the module, as a plain service.
define_unit() {
  mkdir -p /usr/local/lib/systemd/system
  update_file "/usr/local/lib/systemd/system/$SERVICES.service"
  # Earlier versions defined the unit here, which takes precedence.
  rm -f "/run/systemd/system/$SERVICES.service"
  systemctl daemon-reload
}

finds_units() { [ "$related_units" = yes ]; }

# claimed_units [ROLE [RELATION]], both as patterns
claimed_units() { [ ! -f "$unit_list" ] || sed -n "s/^\([^ ]*\) ${1-[a-z]*} ${2-[a-z]*} .*/\1/p" "$unit_list"; }

# The units that the module starts, and that the application cannot serve without.
essential_units() { sed -n 's/^\([^ ]*\) start [a-z]* [^ ]*$/\1/p' "$unit_list"; }
auxiliary_units() { [ ! -f "$unit_list" ] || sed -n 's/^\([^ ]*\) start .* auxiliary$/\1/p' "$unit_list"; }

# Podman's boot service starts containers outside any unit, so no condition can hold them back.
require_no_boot_containers() {
  systemctl is-enabled --quiet podman-restart.service 2> /dev/null || return 0
  systemctl show --property=ExecStart $units | grep -q podman || return 0
  names=$(podman ps --all --filter restart-policy=always --format '{{.Names}}' | xargs)
  [ -z "$names" ] || fail "podman-restart.service would start $names when a standby boots." \
    "Instead, run systemctl disable podman-restart on every node, or use the restart policy on-failure"
}

# Unlike `systemctl disable`, a condition also holds against package upgrades and dependent units.
claim_units() {
  if finds_units; then
    found=$(mirrorfarm-units prepare)
    printf '%s\n' "$found" | update_file "$unit_list"
    claimed=$(claimed_units | sed 's/@\*\./@./')
  else
    rm -f "$unit_list"
    claimed=$(for unit in $units; do systemctl show --property=Id --value "$unit"; done)
  fi
  write_conditions
  touch -c "$unit_list"
}

# Units may have been added or enabled since `prestart`.
update_claims() {
  # A generator can derive instances from replicated files.
  if claimed_units | grep -qF '@*.'; then
    systemctl daemon-reload
  elif [ -f "$unit_list" ]; then
    # The search would only delay a failover.
    find /etc/systemd/system /lib/systemd/system/ -maxdepth 2 -newer "$unit_list" | grep -q . || return 0
  fi
  [ "$(mirrorfarm-units list)" = "$(cat "$unit_list" 2> /dev/null)" ] || claim_units
}

write_conditions() {
  for claim in /etc/systemd/system/*.d/"$drop_in"; do
    unit=$(basename "${claim%/*}" .d)
    if printf '%s\n' "$claimed" | grep -qxF -- "$unit"; then continue; fi
    if is_superseded "$unit"; then write_condition "$unit" "$never"; else rm -f "$claim"; fi
  done
  for unit in $claimed; do write_condition "$unit" "$permit"; done
  systemctl daemon-reload
}

# write_condition UNIT PATH
write_condition() {
  folder=/etc/systemd/system/$1.d
  mkdir -p "$folder"
  {
    printf '# Start with: mirrorfarm module start %s\n[Unit]\nConditionPathExists=%s\n' "$SAFEMODULE" "$2"
    # A fence freezes only the units that run. A condition would lose the timer's event, so the job waits.
    if starts_on_demand "$1" && ! has_own_root "$1"; then
      printf '[Service]\nExecCondition=+/bin/sh -c "while grep -qsx 1 %s; do sleep 1; done"\n' "$cgroup_link/cgroup.freeze"
    fi
  } | update_file "$folder/$drop_in"
  sync "$folder/$drop_in" "$folder"
}

# Before the module's first start here, a stopped server's configuration may be a default that the resync replaces.
# The standby's checker then checks the replicated one.
may_replace_configuration() {
  [ -n "${REBUILT_DIRECTORIES-}" ] || return 1
  for claim in /etc/systemd/system/*.d/"$drop_in"; do [ ! -e "$claim" ] || return 1; done
  ! systemctl is-active --quiet "$SERVICES"
}

starts_on_demand() {
  [ "${1##*.}" = service ] && [ -f "$unit_list" ] && ! essential_units | grep -qxF -- "$1"
}

# Even a command with "+" runs in that root. If it has no shell, systemd would skip every start.
has_own_root() {
  systemctl cat -- "$1" 2> /dev/null | grep -Eq '^[[:space:]]*Root(Directory|Image)[[:space:]]*=[[:space:]]*[^[:space:]]'
}

release_units() {
  for claim in /etc/systemd/system/*.d/"$drop_in"; do
    rm -f "$claim"
    rmdir "${claim%/*}" 2> /dev/null || true
  done
  rm -rf "$unit_list" "$cgroup_link" "$recovery_folder" /run/systemd/system/*.d/"$recovery_drop_in"
}

# A power cut or a fence skips `compose down`. `compose up` would then reuse the containers, with the
# settings from before the other node served.
remove_stale_containers() {
  for unit in $(claimed_units start); do
    stop=$(systemctl show --property=ExecStop --value "$unit")
    case $stop in *podman[-\ ]compose*\ down*) ;; *) continue ;; esac
    directory=$(systemctl show --property=WorkingDirectory --value "$unit")
    timeout 300 podman ps --all --format '{{.ID}} {{index .Labels "com.docker.compose.project.working_dir"}}' |
      while read -r id project; do
        [ -n "$project" ] || continue
        case $stop in *" $project/"*) ;; *) [ "$project" -ef "${directory#!}" ] || continue ;; esac
        timeout 300 podman rm --depend "$id" 2> /dev/null || timeout 300 podman rm "$id" || true
      done
  done
}

# Docker leaves its bridges behind, and creates those that it needs. The route of a network that was
# removed on the other node would take the traffic of its successor.
remove_stale_bridges() {
  claimed_units | grep -qx docker.service && ! systemctl is-active --quiet docker.service || return 0
  for bridge in $(ls /sys/class/net | grep -Ex 'br-[0-9a-f]{12}'); do
    ip link delete "$bridge" || continue
    # Only this rule of Docker's affects other bridges. The remaining ones may be the operator's.
    iptables -w -t nat -S POSTROUTING | sed -n "/^-A POSTROUTING -s [^ ]* ! -o $bridge -j MASQUERADE\$/s/^-A /-D /p" |
      xargs -r -L 1 iptables -w -t nat || true
  done
}

start_units() {
  if finds_units; then
    update_claims
    # A fence kills the monitor with its container, and Podman then lists the container as running.
    [ ! -d /run/libpod ] || timeout 300 podman ps --all --sync > /dev/null 2>&1 || true
    if command -v podman > /dev/null; then remove_stale_containers; fi
    remove_stale_bridges
    claimed_units | xargs -r -d '\n' systemctl reset-failed 2> /dev/null || true
    ln -sfn "$(findmnt -nfo TARGET -t cgroup2)$(sed -n 's/^0:://p' /proc/self/cgroup)" "$cgroup_link"
    units=$(essential_units)
  fi
  touch "$permit"
  auxiliary_units | grep '\.socket$' | xargs -r -d '\n' systemctl start || true
  start_essential_units
  # As at boot, a slow or failing auxiliary unit does not hold the application back.
  for unit in $(auxiliary_units); do systemctl start --no-block "$unit" || true; done
}

start_essential_units() {
  if [ "${PARALLEL_START-}" = on ] && [ -n "$units" ]; then
    systemctl reset-failed $units 2> /dev/null || true
    if systemctl start $units; then return; fi
    for unit in $units; do if systemctl is-failed --quiet "$unit"; then fail_start "$unit"; fi; done
    fail "$SERVICES did not start"
  fi
  for unit in $units; do
    systemctl reset-failed "$unit" 2> /dev/null || true
    systemctl start "$unit" || fail_start "$unit"
  done
}

fail_start() { fail "$1 did not start: $(journalctl --lines=2 --output=cat "_SYSTEMD_UNIT=${1%.service}.service")"; }

# Keeps the checkers from interrupting a long crash recovery. `starttimeout` ends the wait.
wait_until_ready() {
  until is_ready > /dev/null 2>&1; do
    for unit in $units; do systemctl is-active --quiet "$unit" || fail "$unit has stopped: see journalctl -u $unit"; done
    sleep 1
  done
}

stop_units() {
  rm -f "$permit"
  before_stop || true
  status=0
  containers=
  # The link between a unit and its containers ends with the unit.
  if finds_units && systemctl list-units --no-legend 'libpod-*' 'docker-*' | grep -q .; then
    containers=$(mirrorfarm-units containers) || true
  fi
  # The agent kills any related unit that is left.
  for unit in $(claimed_units | grep -E '\.(timer|path)$'); do stop_unit "$unit" "${1-}" || true; done
  for unit in $(echo "$units" | tac); do stop_unit "$unit" "${1-}" || status=$?; done
  related=$(claimed_units '[a-z]*' '\(part\|trigger\|triggered\|dependency\|job\)' | tac)
  for unit in $related $containers; do stop_unit "$unit" "${1-}" 2> /dev/null || true; done
  after_stop || status=$?
  return "$status"
}

# stop_unit UNIT [force]
stop_unit() {
  if [ "$2" = force ]; then systemctl kill --signal=KILL "$1" || true; fi
  systemctl stop "$1"
}

if [ -f "$SAFEUSERBIN/application.sh" ]; then . "$SAFEUSERBIN/application.sh"; fi

case $1 in
  check)
    check_node
    [ "$defines_unit" = yes ] || require_units
    if finds_units; then
      mirrorfarm-units check
      require_no_boot_containers
    fi
    ;;
  startcheck)
    save_configuration
    require_units
    require_unit_files
    if finds_units; then require_no_boot_containers; fi
    check_configuration
    [ -z "${CHECK_COMMAND-}" ] || require_success sh -c "$CHECK_COMMAND"
    print_recovery_seconds | sed -n 's/^[0-9][0-9]*$/recovery & s/p'
    print_version | grep -oE '[0-9]+(\.[0-9]+)+' | sed -n '1s/^/version /p'
    ;;
  prestart)
    prepare
    claim_units
    stop_units
    ;;
  start)
    write_certificate
    before_start
    start_units
    wait_until_ready
    save_configuration
    ;;
  stop) stop_units "${2-}" ;;
  ready) is_ready ;;
  deconfig)
    release_units
    remove_files
    systemctl daemon-reload
    ;;
esac
