#!/bin/sh
# Hooks for units.sh.
related_units=no
default_account=mssql
# As in a failover cluster instance, the nodes share the data directory and the machine key.

check_node() {
  [ -f /var/opt/mssql/mssql.conf ] || fail "SQL Server is not set up: install mssql-server and run mssql-conf setup"
  settings=$(as_application cat /var/opt/mssql/mssql.conf)
  print_line "$settings" | sed -En 's/^(default(data|log)dir|master(data|log)file) *= *//p' | while read -r path; do
    require_replicated "$path" "add its directory to the parameter extra_directories"
  done
}

# Only the major version, as in 16.0, changes the format of the databases.
print_version() { { dpkg-query --show mssql-server || rpm --query mssql-server; } 2> /dev/null | cut -d . -f 1-3; }
