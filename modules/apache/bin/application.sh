#!/bin/sh
# Hooks for units.sh.
related_units=no

# Another unit may run Apache with another configuration file.
check_configuration() {
  case ${SERVICES%.service} in
    apache2) require_success as_application apache2ctl -t ;;
    httpd) require_success as_application httpd -t ;;
  esac
}
