#!/bin/sh
# Hooks for units.sh. With $KNOWN_PARTS, a unit that has a ready template gets that template's hooks from bin/parts.

list_instances() {
  for file in /etc/postgresql/[0-9]*/*/start.conf; do
    ! grep -qs '^auto' "$file" || print_line "$file" | sed -n 's|^/etc/postgresql/\([0-9]*\)/\([-_.[:alnum:]]*\)/.*|postgresql postgresql@\1-\2|p'
  done
}

# Prints a line "TEMPLATE UNIT" for each such unit of the module.
list_parts() {
  [ "${KNOWN_PARTS-}" = on ] || return 0
  { print_line "$units" && claimed_units; } | sed 's/\.service$//' | while read -r name; do
    case $name in
      'postgresql@*') list_instances ;;
      postgresql@[0-9]*-*) print_line "postgresql $name" ;;
      postgresql | postgresql-[0-9][0-9]) if [ -d /etc/postgresql ]; then list_instances; else print_line "postgresql $name"; fi ;;
      mariadb | redis | nginx) print_line "$name $name" ;;
      redis-server | valkey | valkey-server) print_line "redis $name" ;;
      apache2 | httpd) print_line "apache $name" ;;
      php-fpm | php[0-9]*-fpm) print_line "php_fpm $name" ;;
    esac
  done | sort -u
}

start_command() { systemctl show --property=ExecStart --value "$SERVICES" | sed -n 's/.*argv\[\]=\([^;]*\) ;.*/\1/p'; }

# A part has no parameters. Its values are read at each call, so they follow the application's configuration.
load_postgresql() {
  case $SERVICES in
    *@*)
      DEBIAN_LAYOUT=on VERSION=${SERVICES#*@}
      INSTANCE=${VERSION#*-} VERSION=${VERSION%%-*}
      PROGRAMS=/usr/lib/postgresql/$VERSION/bin
      ;;
    *) DEBIAN_LAYOUT=off INSTANCE=main PROGRAMS=$(dirname "$(start_command | cut -d ' ' -f 1)") ;;
  esac
  . "$SAFEUSERBIN/parts/postgresql.sh"
  read_values() {
    find_configuration
    DATA=$(setting data_directory 2> /dev/null) PORT=$(setting port 2> /dev/null) || true
    VERSION=$(print_version | grep -oE '[0-9]+' | head -n 1)
  }
  before_start() {
    # The process id is the other node's.
    [ -z "$DATA" ] || systemctl is-active --quiet "$SERVICES" || as_postgres rm -f -- "$DATA/postmaster.pid"
    limit_recovery
  }
  # The server may have no TCP port, and its configuration may have changed since its start.
  is_ready() {
    file=/proc/$(systemctl show --property=MainPID --value "$SERVICES")/cwd/postmaster.pid
    port=$(as_postgres sed -n 4p "$file") && host=$(as_postgres sed -n 5p "$file") && [ -n "$host" ] || return 0
    as_postgres "$PROGRAMS/pg_isready" --host="$host" --port="$port" --username=postgres --timeout=10 ||
      case $? in 1) return "$BUSY" ;; *) return 1 ;; esac
  }
}

load_mariadb() {
  . "$SAFEUSERBIN/parts/mariadb.sh"
  read_values() { DATA=$(setting datadir /var/lib/mysql); }
}

load_redis() {
  . "$SAFEUSERBIN/parts/redis.sh"
  CONFIG=$(start_command | tr ' ' '\n' | grep -m 1 '^/.*\.conf$') || exit 0
  CLIENT=$(command -v redis-cli || command -v valkey-cli) || exit 0
  PORT=$(setting port 6379)
}

# A web server's check opens its logs and temporary files, which a standby must not change.
load_apache() { systemctl is-active --quiet "$SERVICES" && . "$SAFEUSERBIN/parts/$template.sh" || exit 0; }
load_nginx() { load_apache; }
load_php_fpm() {
  systemctl is-active --quiet "$SERVICES" || exit 0
  check_configuration() {
    # Only systemd can expand a variable in the command.
    set -- $(systemctl show --property=ExecStart --value "$SERVICES" | sed 's/.*argv\[\]=//; s/ ; ignore_errors=.*//' | without_host_name)
    case "$*" in *'$'*) return ;; esac
    case ${1##*/} in php-fpm*) require_success as_application "$@" -t ;; esac
  }
}

# in_part TEMPLATE UNIT HOOK. The path watch finds data outside the mirror.
in_part() (
  template=$1 SERVICES=$2 units=$2 recovery_folder=$recovery_folder/$2 DATA=''
  for name in require_replicated read_values prepare before_start is_ready check_configuration print_recovery_seconds; do eval "$name() { :; }"; done
  "load_$template"
  [ "$3" = is_ready ] || read_values
  "$3"
)

in_parts() { list_parts | while read -r template unit; do in_part "$template" "$unit" "$1" < /dev/null; done; }

# The application starts as it did before the module, even if a part cannot be prepared.
try_in_parts() {
  list_parts | while read -r template unit; do
    in_part "$template" "$unit" "$1" < /dev/null || print_line "cannot apply recovery_target to $unit" >&2
  done
}

# Only a running part has a configuration that is known to be complete.
check_node() {
  [ "${SYNC:-write}" != write ] || return 0
  (KNOWN_PARTS=on && list_parts) | while read -r template unit; do
    if systemctl is-active --quiet "$unit"; then in_part "$template" "$unit" require_flushes < /dev/null; fi
  done
}

prepare() { try_in_parts prepare; }

before_start() { try_in_parts before_start; }

check_configuration() { in_parts check_configuration; }

print_recovery_seconds() { in_parts print_recovery_seconds | sort -n | tail -n 1; }

# The units' own checkers find a server that has stopped. A client that cannot connect may have the wrong address.
is_ready() {
  list_parts | while read -r template unit; do
    systemctl is-active --quiet "$unit" || continue
    status=0
    reply=$(in_part "$template" "$unit" is_ready < /dev/null 2>&1) || status=$?
    case $status:$reply in 0:* | *"n't connect"* | *'not connect'*) continue ;; esac
    print_line "$unit: $reply"
    exit "$status"
  done
}
