#!/bin/sh
# Hooks for units.sh.
related_units=no
# An option file can include any file, and can make the server or a client load a library.
default_account=mysql

# setting NAME DEFAULT
setting() {
  value=$(as_application my_print_defaults --mysqld | sed -n "s/^--\\(loose[-_]\\)\\?$(echo "$1" | sed 's/_/[-_]/g')=//p" | tail -n 1)
  print_line "${value:-$2}"
}

check_node() {
  require_command my_print_defaults mariadb-server
  if may_replace_configuration; then return; fi
  require_replicated "$(setting datadir /var/lib/mysql)" "use it as the parameter data"
  for name in innodb_data_home_dir innodb_log_group_home_dir innodb_undo_directory log_bin; do
    path=$(setting "$name" .)
    case $path in /*) require_replicated "$path" "add its directory to the parameter extra_directories" ;; esac
  done
  [ -z "$PORT" ] || [ "$(setting port 3306)" = "$PORT" ] ||
    fail "MariaDB does not use port $PORT: use --set port=$(setting port 3306)"
  require_listener "$(setting bind_address '*')" "$VIP" "bind-address in the server's configuration"
  [ "$(setting innodb_flush_log_at_trx_commit 1)" != 0 ] ||
    fail "innodb_flush_log_at_trx_commit=0 would lose commits in a failover: set it to 1"
  require_flushes
}

print_unflushed_setting() {
  if [ "$(setting innodb_flush_log_at_trx_commit 1)" = 2 ]; then
    echo innodb_flush_log_at_trx_commit=2
  elif [ "$(setting innodb_flush_method fsync)" = nosync ]; then
    echo innodb_flush_method=nosync
  fi
}

server() { PATH=$PATH:/usr/libexec && { command -v mariadbd || command -v mysqld; }; }

# With --help the server parses all options and exits. It gets an empty directory instead of the data.
check_configuration() {
  require_success as_application my_print_defaults --mysqld
  require_flushes
  scratch=/run/mirrorfarm-$SAFEMODULE.check
  install -d -m 700 -o "$(as_application id -u)" "$scratch"
  errors=$(as_application "$(as_check "$(server)")" --datadir="$scratch" --skip-log-error --skip-log-bin --help --verbose 2>&1 > /dev/null |
    grep -E 'unknown (variable|option)|Error while setting|requires an argument|open shared library' || true)
  rm -rf "$scratch"
  # Plugins from INSTALL PLUGIN are listed in the data, so their options are unknown to this check.
  for plugin in $(as_application cat "$DATA/mysql/plugin.MAD" "$DATA/mysql/plugin.MYD" 2> /dev/null |
    grep -aoE '[A-Za-z0-9_]{4,}' | sed 's/_/[-_]/g'); do
    errors=$(print_line "$errors" | grep -viE "unknown [a-z]+ '(--)?$plugin" || true)
  done
  errors=$(print_line "$errors" | sed -n 's/.*\[ERROR\] //p')
  [ -z "$errors" ] || fail "$errors"
}

print_version() { as_application "$(as_check "$(server)")" --version; }

# The redo log that a recovery replays in a second.
replayed_mb=10

log_mb() {
  export MYSQL_HOME="$recovery_folder"
  setting innodb_log_file_size 96M | tr kmgt KMGT | numfmt --from=iec --to-unit=1048576 2> /dev/null | digits | grep . || echo 96
}

print_recovery_seconds() { echo $((($(log_mb) + replayed_mb - 1) / replayed_mb)); }

has_own_home() {
  systemctl show --property=Environment --value "$SERVICES" | tr ' ' '\n' |
    grep -E '^"?(MYSQL|MARIADB)_HOME=' | grep -qvxF "MYSQL_HOME=$recovery_folder"
}

# The server reads $MYSQL_HOME/my.cnf after the files in /etc.
prepare() {
  folder=/run/systemd/system/$(systemctl show --property=Id --value "$SERVICES").d
  rm -f "$folder/$recovery_drop_in"
  [ "$(recovery_target_seconds)" -gt 0 ] && ! has_own_home || return 0
  { mkdir -p "$folder" && printf '[Service]\nEnvironment=MYSQL_HOME=%s\n' "$recovery_folder" |
    (umask 022 && update_file "$folder/$recovery_drop_in"); } || true
}

# InnoDB writes pages back early enough for the log to replay to fit into its file.
limit_recovery() {
  rm -rf "$recovery_folder"
  limit=$(($(recovery_target_seconds) * replayed_mb))
  [ "$limit" -gt 0 ] && [ "$(log_mb)" -gt "$limit" ] || return 0
  ! has_own_home || return
  # The server resizes the log by writing a new one, and does not start if that fails.
  log=$(setting innodb_log_group_home_dir .)/ib_logfile0
  case $log in /*) ;; *) log=$DATA/$log ;; esac
  if as_application test -f "$log" && [ "$(as_application df --output=avail -BM "$log" | tr -dc 0-9)" -lt $((2 * limit)) ]; then
    limit=$(($(as_application stat -Lc %s "$log" | digits) / 1048576))
  fi
  printf '[mysqld]\ninnodb_log_file_size = %sM\n' "$limit" | write_recovery_settings my.cnf || return
  echo "recovery_target=$RECOVERY_TARGET: innodb_log_file_size is $(log_mb) MB"
}

before_start() { limit_recovery || echo "cannot apply recovery_target" >&2; }

# `ping` also succeeds if the server answers "access denied". MariaDB 10.3 has only mysqladmin.
is_ready() {
  # A busy systemd must not fail this check, and any account can send a ping.
  lookup_seconds=5
  status=0
  reply=$(as_application "$(command -v mariadb-admin || echo mysqladmin)" --connect-timeout=10 ping 2>&1) || status=$?
  case $reply in
    # Error 1040 precedes the handshake, so newer clients report it as a failed connection.
    *'Too many connections'* | *': 1040'*) echo "too many connections" ;;
    *) echo "$reply" && return "$status" ;;
  esac
}
