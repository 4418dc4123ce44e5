#!/bin/sh
# Written by Mirrorfarm. Reports at a login on the node where the application runs.
case $- in *i*)
  echo "The application runs in the machine @MODULE@. Changes to this node's files do not reach it."
  if [ -e /run/mirrorfarm-@MODULE@.serving ]; then
    echo "This node serves @MODULE@. Enter the machine with: sudo mirrorfarm shell @MODULE@"
  else
    echo "This node does not serve @MODULE@. Find the node that does with: sudo mirrorfarm status"
  fi
  # shellcheck disable=SC2157
  [ -z "@VIP@" ] || echo "If the machine has an SSH server, ssh @VIP@ leads inside."
  ;;
esac
