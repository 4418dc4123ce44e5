#!/bin/sh
# Hooks for units.sh.
related_units=no

server=$PROGRAMS/postgres

# systemd quotes an assignment that has special characters.
unit_variable() {
  systemctl show --property=Environment --value "$SERVICES" | grep -aoE '"([^"\\]|\\.)*"|[^ ]+' |
    sed -E '/^"/ { s/^"|"$//g; s/\\(.)/\1/g; }' | sed -n "s/^$1=//p"
}

# Sets $configuration to the directory that the unit starts the server with.
find_configuration() {
  if [ "$DEBIAN_LAYOUT" = on ]; then
    [ "${SERVICES%.service}" = "postgresql@$VERSION-$INSTANCE" ] ||
      fail "unit $SERVICES does not run cluster $VERSION/$INSTANCE: use --set service=postgresql@$VERSION-$INSTANCE"
    configuration=/etc/postgresql/$VERSION/$INSTANCE
    return
  fi
  configuration=$(unit_variable PGDATA)
  [ -n "$configuration" ] || fail "unit $SERVICES is missing or does not set PGDATA: use --set service=UNIT"
  require_replicated "$configuration" "use it as the parameter data, or add it to extra_directories"
  unit_port=$(unit_variable PGPORT)
  export PGPORT="${unit_port:-5432}"
}

# postgres controls the data, the configuration, their parent directories and possibly $PROGRAMS.
as_postgres() { (cd / && setpriv --reuid=postgres --regid=postgres --init-groups "$@"); }
as_application() { as_postgres "$@"; }

setting() { as_postgres "$(as_check "$server")" -D "$configuration" -C "$1"; }

# Debian keeps the configuration on the root disk. This copy outlives the root disks of all nodes.
saved=$DATA/mirrorfarm-configuration.tar
debian_configuration=/etc/postgresql/$VERSION/$INSTANCE
# Distinguishes the saved directory from the default one that the package creates on a new machine.
marker=.mirrorfarm-saved

mark_configuration() {
  as_postgres test ! -e "$debian_configuration/$marker" || return 0
  as_postgres touch "$debian_configuration/$marker" && as_postgres sync "$debian_configuration"
}

save_configuration() {
  [ "$DEBIAN_LAYOUT" = on ] && systemctl is-active --quiet "$SERVICES" || return 0
  as_postgres test -s "$debian_configuration/postgresql.conf" || return 0
  mark_configuration 2> /dev/null || true
  as_postgres sh -ec 'umask 077
    pack() { tar -C "$1" --format=gnu --sort=name --ignore-failed-read -cf - . 2> /dev/null; }
    if pack "$1" | cmp -s - "$2"; then exit; fi
    pack "$1" > "$2.new"
    sync "$2.new"
    mv "$2.new" "$2"
    sync "${2%/*}"' sh "$debian_configuration" "$saved" || print_line "cannot update $saved" >&2
}

is_configuration_lost() {
  [ "$DEBIAN_LAYOUT" = on ] && as_postgres test -f "$saved" || return 1
  as_postgres test -e "$debian_configuration/postgresql.conf" || return 0
  as_postgres test ! -e "$debian_configuration/$marker" && as_postgres tar -tf "$saved" "./$marker" > /dev/null 2>&1
}

# Root enters each directory before it checks the path, so that postgres cannot put a link there afterwards.
create_configuration_directory() (
  umask 022
  if as_postgres sh -c 'mkdir -p "$1" && test -O "$1"' sh "$debian_configuration" 2> /dev/null; then return; fi
  refusal="cannot restore $debian_configuration: replace it with a directory that belongs to postgres"
  mkdir -p /etc/postgresql
  cd -P /etc/postgresql
  for name in "$VERSION" "$INSTANCE"; do
    expected=$PWD/$name
    mkdir "./$name" 2> /dev/null || true
    cd -P "./$name" 2> /dev/null && [ "$(pwd -P)" = "$expected" ] || fail "$refusal"
  done
  # postgres could have renamed a private directory to this name.
  [ -n "$(find . -maxdepth 0 \( -empty -o -perm -o=rx \))" ] || fail "$refusal"
  chown postgres: .
)

restore_configuration() {
  print_line "restoring $debian_configuration from $saved"
  create_configuration_directory
  as_postgres tar -C "$debian_configuration" --backup=numbered --exclude="./$marker" -xpf "$saved"
  as_postgres find "$debian_configuration/" ! -readable -prune -o ! -type l -exec sync {} +
  mark_configuration
}

prepare() {
  if is_configuration_lost; then create_configuration_directory; fi
}

check_settings() {
  # The first line names the setting.
  log=$(setting data_directory 2>&1) || fail "$(print_line "$log" | sed -E '/skipping missing configuration file/d; s/^.*(LOG|FATAL): +//; q')"
  require_replicated "$(setting data_directory)" "use it as the parameter data"
  [ "$(setting port)" = "$PORT" ] || fail "PostgreSQL does not use port $PORT: use --set port=$(setting port)"
  require_flushes
}

print_unflushed_setting() { [ "$(setting fsync 2> /dev/null)" != off ] || echo fsync=off; }

check_links() {
  as_postgres sh -c 'printf "%s\n" "$1/pg_wal" "$1"/pg_tblspc/*' sh "$DATA" | while IFS= read -r path; do
    require_replicated "$path" "add it to the parameter extra_directories"
  done
}

check_node() {
  require_command setpriv util-linux
  # The server would not start with such a list.
  if print_line "${LISTEN-}" | grep -qE '"|[^, ] +[^, ]'; then
    fail "parameter listen is not a list of addresses: separate them with commas, without quotes"
  fi
  # The RPM packages of all major versions use the same path.
  if ! as_postgres "$PROGRAMS/pg_ctl" --version 2> /dev/null | grep -qE "\) $VERSION([^0-9]|$)"; then
    found=$(for program in /usr/lib/postgresql/*/bin/postgres /usr/pgsql-*/bin/postgres /usr/bin/postgres; do
      as_postgres "$program" --version 2> /dev/null | sed -E 's/^[^0-9]*([0-9]+).*/\1/'
    done | paste -sd ' ')
    fail "PostgreSQL $VERSION is not installed (found: ${found:-none}): install it in $PROGRAMS, or use --set version=N"
  fi
  find_configuration
  check_links
  # A stopped server may be an outdated copy that the resync is about to replace.
  systemctl is-active --quiet "$SERVICES" || return 0
  check_settings
}

# After a major upgrade or its rollback, the other version would take the port at the next boot, with outdated data.
is_superseded() {
  case ${1%.service} in
    "${SERVICES%.service}") false ;;
    postgresql@[0-9][0-9]-"$INSTANCE" | postgresql-[0-9][0-9]) true ;;
    *) false ;;
  esac
}

# require_file SETTING. A relative path is in the data directory.
require_file() {
  path=$(setting "$1")
  case $path in '') return ;; /*) ;; *) path=$DATA/$path ;; esac
  as_postgres test -r "$path" || fail "$1: the user postgres cannot read $path"
}

check_libraries() {
  [ "$(setting dynamic_library_path)" = '$libdir' ] || return 0
  setting shared_preload_libraries | grep -aoE '[^," ]+' | while read -r library; do
    library=${library#\$libdir/}
    for folder in '' "$PROGRAMS/../lib" "$PROGRAMS/../lib/postgresql" "$PROGRAMS/../lib64" "$PROGRAMS/../lib64/pgsql"; do
      if as_postgres test -f "$folder/${library%.so}.so"; then continue 2; fi
    done
    fail "shared_preload_libraries: $library is not installed"
  done
}

# Only a running server can parse pg_hba.conf. The file is replicated, so its answer holds for both nodes.
check_client_rules() {
  systemctl is-active --quiet "$SERVICES" || return 0
  # A server that refuses the login logs each attempt, so an unchanged file is checked once an hour.
  stamp="$(date +%F-%H) $(as_postgres cat -- "$(setting hba_file)" | cksum)"
  [ "$stamp" != "$(cat "$SAFEUSERVAR/hba-checked" 2> /dev/null)" ] || return 0
  error=$(as_postgres timeout 10 "$PROGRAMS/psql" -XAtw --port="$PORT" --command="
    SELECT 'line ' || line_number || ': ' || coalesce(error, 'invalid rule')
    FROM pg_hba_file_rules WHERE type IS NULL LIMIT 1" 2> /dev/null) || true
  [ -z "$error" ] || fail "pg_hba.conf, $error"
  echo "$stamp" > "$SAFEUSERVAR/hba-checked" || true
}

check_configuration() {
  find_configuration
  check_settings
  # The server checks the following only after the point at which `postgres -C` exits.
  require_file hba_file
  if [ "$(setting ssl)" = on ]; then
    for name in ssl_cert_file ssl_key_file ssl_ca_file; do require_file "$name"; done
  fi
  [ "$(setting wal_level)" != minimal ] || [ "$(setting max_wal_senders) $(setting archive_mode)" = "0 off" ] ||
    fail "wal_level=minimal needs max_wal_senders=0 and archive_mode=off"
  [ "$(setting max_connections)" -gt "$(setting superuser_reserved_connections)" ] ||
    fail "max_connections must exceed superuser_reserved_connections"
  check_libraries
  check_client_rules
}

print_version() { as_postgres "$(as_check "$server")" --version; }

# The log that a recovery replays in a second, including the checkpoint at its end.
replayed_mb=24

print_recovery_seconds() { echo $((($(setting max_wal_size | digits) + replayed_mb - 1) / replayed_mb)); }

# Prints the settings with which a recovery takes about $1 seconds.
recovery_settings() {
  # The log has an image of each changed page, so a prefetch only reads pages that are then overwritten.
  [ "$VERSION" -lt 15 ] || [ "$(setting full_page_writes)" != on ] || echo "recovery_prefetch = off"
  # A checkpoint ends before the log to replay reaches max_wal_size. The server needs two segments.
  limit=$(($1 * replayed_mb))
  segment=$(as_postgres find "$DATA/pg_wal/" -maxdepth 1 -name '????????????????????????' -printf %s -quit | digits)
  least=$((2 * ${segment:-16777216} / 1048576))
  [ "$limit" -ge "$least" ] || limit=$least
  [ "$(setting max_wal_size)" -le "$limit" ] || printf 'max_wal_size = %sMB\ncheckpoint_warning = 0\n' "$limit"
}

# Replaces the file as a whole, because a torn line would keep the server from starting.
append_setting() {
  as_postgres sh -ec 'file=$(realpath "$1")
    [ -w "$file" ] && [ -O "$file" ] || { echo "$file does not belong to postgres" >&2; exit 1; }
    trap "rm -f \"\$copy\"" EXIT
    copy=$(mktemp "$file.XXXXXX")
    cp -p "$file" "$copy"
    printf "\n%s\n" "$2" >> "$copy"
    sync "$copy"
    mv "$copy" "$file"' sh "$configuration/postgresql.conf" "$1"
}

# ALTER SYSTEM overrides these settings, and so do the lines of postgresql.conf after the include.
limit_recovery() {
  rm -rf "$recovery_folder"
  seconds=$(recovery_target_seconds)
  [ "$seconds" -gt 0 ] || return 0
  settings=$(recovery_settings "$seconds")
  printf '# recovery_target=%s\n%s\n' "$RECOVERY_TARGET" "$settings" | write_recovery_settings settings.conf || return
  include="include_if_exists = '$recovery_folder/settings.conf'"
  as_postgres grep -qxF "$include" "$configuration/postgresql.conf" || append_setting "$include" || return
  # The server skips the file, and names it in its log.
  if setting max_wal_size 2>&1 | grep -qF "$recovery_folder/"; then
    print_line "PostgreSQL cannot read $recovery_folder/settings.conf: allow it in the AppArmor or SELinux policy" >&2
    return 1
  fi
  echo "recovery_target=$RECOVERY_TARGET: max_wal_size is $(setting max_wal_size) MB"
}

# override_setting NAME VALUE. This file is read last. Like ALTER SYSTEM, it replaces a file that postgres cannot write.
override_setting() {
  as_postgres sh -ec 'umask 077
    if [ ! -w "$1" ]; then
      copy=$(mktemp "$1.XXXXXX")
      trap "rm -f \"\$copy\"" EXIT
      [ ! -e "$1" ] || cat "$1" > "$copy"
      sync "$copy"
      mv -fT "$copy" "$1"
    fi
    [ -z "$(tail -c 1 "$1")" ] || echo >> "$1"
    printf "%s\n" "$2" >> "$1"' sh "$DATA/postgresql.auto.conf" "$1 = '$(print_line "$2" | sed "s/['\\\\]/&&/g")'"
}

before_start() {
  find_configuration
  if is_configuration_lost; then restore_configuration; fi
  # In a directory that postgres cannot enter, `check_settings` reports the cause.
  as_postgres sh -c '[ -f "$1/postgresql.conf" ] || { [ -d "$1" ] && [ ! -x "$1" ]; }' sh "$configuration" ||
    fail "PostgreSQL cluster $VERSION/$INSTANCE not found in $configuration: create it, or correct version and instance"
  check_links
  check_settings
  limit_recovery || echo "cannot apply recovery_target" >&2
  addresses=$(setting listen_addresses)
  print_line "$LISTEN,127.0.0.1,$VIP" | tr , '\n' | while read -r address; do
    if covers "$addresses" "$address"; then continue; fi
    # A wildcard cannot be bound beside another address.
    case $address in '*' | 0.0.0.0) addresses= ;; esac
    addresses=${addresses:+$addresses,}$address
    # pg_hba.conf still decides who may connect.
    override_setting listen_addresses "$addresses"
  done
}

# pg_isready exits 0 at max_connections, and 1 during a recovery.
is_ready() {
  as_postgres "$PROGRAMS/pg_isready" --host=127.0.0.1 --port="$PORT" --username=postgres --timeout=10 ||
    case $? in 1) return "$BUSY" ;; *) return 1 ;; esac
}
