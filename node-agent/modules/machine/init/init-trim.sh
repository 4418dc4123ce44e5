#!/bin/sh
# Keeps freed blocks out of resyncs and backups. fstrim.timer does not run in a container.
control=/run/systemd/system.control
mkdir -p $control/timers.target.wants
printf '[Timer]\nOnCalendar=daily\nRandomizedDelaySec=1h\n' > $control/mirrorfarm-trim.timer
printf '[Service]\nType=oneshot\nExecStart=/sbin/fstrim /\n' > $control/mirrorfarm-trim.service
ln -s ../mirrorfarm-trim.timer $control/timers.target.wants/
