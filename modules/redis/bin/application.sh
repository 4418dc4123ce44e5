#!/bin/sh
# Hooks for units.sh.
related_units=no

# setting NAME DEFAULT
setting() {
  value=$(as_application cat -- "$CONFIG" | sed -n "s/\s*$//; s/^\s*$1\s\+//Ip" | tail -n 1)
  case $1:$value in
    # CONFIG REWRITE writes a path with C escapes.
    dir:\"*\") value=$(env printf %b "$(print_line "$value" | sed 's/^"//; s/"$//')") ;;
    dir:\'*\') value=$(print_line "$value" | sed "s/^'//; s/'$//; s/\\\\'/'/g") ;;
    *) value=$(print_line "$value" | tr -d "\"'") ;;
  esac
  print_line "${value:-$2}"
}

require_readable_configuration() { as_application test -r "$CONFIG" || fail "the user of $SERVICES cannot read $CONFIG"; }

check_node() {
  [ -f "$CONFIG" ] || fail "$CONFIG not found: install Redis, or use --set config=FILE"
  [ -z "${REPLICATED_FILES-}" ] || [ -n "${MIRRORFARM_FILE_STORES-}" ] ||
    fail "this agent cannot replicate $CONFIG: upgrade it, or use --set replicate_config=off"
  command -v "$CLIENT" > /dev/null || fail "$CLIENT not found: install it, or use --set client=PROGRAM"
  # The unit names the user who reads the file.
  require_units
  if may_replace_configuration; then return; fi
  require_readable_configuration
  require_replicated "$(setting dir /)" "use it as the parameter data"
  for address in 127.0.0.1 "$VIP"; do require_listener "$(setting bind '*')" "$address" "bind in $CONFIG"; done
  [ "$(setting port 6379)" = "$PORT" ] || fail "Redis does not use port $PORT: use --set port=$(setting port 6379)"
  # Only a running server can convert: started with a new appendonly, Redis ignores its snapshot.
  [ "$(setting appendonly no) $(setting appendfsync everysec)" = "yes always" ] ||
    fail "Redis would lose writes in a failover: run CONFIG SET appendonly yes, CONFIG SET appendfsync always, then CONFIG REWRITE"
}

# Without an append-only file, Redis promises no write.
print_unflushed_setting() {
  [ "$(setting appendonly no)" = yes ] || return 0
  [ "$(setting appendfsync everysec)" = always ] || echo "appendfsync $(setting appendfsync everysec)"
}

server() { systemctl show --property=ExecStart --value "$SERVICES" | sed -n 's/^{ path=\([^ ]*-server\) .*/\1/p'; }

# Redis has no test mode. It exits at the first bad directive, so one is appended to the configuration.
check_configuration() {
  require_flushes
  program=$(server)
  [ -n "$program" ] || return 0
  require_readable_configuration
  # Parsing `logfile` would create the file.
  output=$({ as_application sed 's/^\s*logfile\s.*//I' "$CONFIG"; printf '\nport end-of-check\n'; } |
    as_application "$program" - 2>&1) || true
  case $output in *end-of-check*) ;; *) fail "$CONFIG: $(print_line "$output" | tail -n 3)" ;; esac
}

print_version() { [ -z "$(server)" ] || as_application "$(server)" --version; }

is_ready() {
  reply=$(as_account "$(foreign_owners "$(command -v "$CLIENT")" | head -n 1)" '' "$CLIENT" -p "$PORT" PING 2>&1) || true
  echo "$reply"
  case $reply in
    *PONG* | *NOAUTH* | *NOPERM* | *BUSY* | *'max number of clients'*) ;;
    # At maxclients, the reset can overtake the error message.
    *LOADING* | *'reset by peer'* | *'closed the connection'* | *'Broken pipe'*) return "$BUSY" ;;
    *) return 1 ;;
  esac
}
