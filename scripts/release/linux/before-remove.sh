#!/bin/sh
# Debian calls this with `upgrade` or `remove`, RPM with the number of packages that stay. Data and configuration stay in any case.
set -e
case "${1:-}" in
  remove | 0)
    if [ -d /run/systemd/system ]; then
      # `stop` takes patterns and `disable` does not. For `disable`, the template stands for all of its instances.
      systemctl stop tskeeper-backup.timer tskeeper-backup.service tskeeper.service 'tskeeper@*.service' || true
      systemctl disable tskeeper-backup.timer tskeeper.service tskeeper@.service || true
    fi
    ;;
esac
