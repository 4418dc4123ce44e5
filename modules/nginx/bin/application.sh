#!/bin/sh
# Hooks for units.sh.
related_units=no

# Another unit may run nginx with another configuration file.
check_configuration() { [ "${SERVICES%.service}" != nginx ] || require_success as_application nginx -t -q; }
