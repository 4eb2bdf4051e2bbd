#!/bin/sh
# The data is kept unless dpkg purges the package.
set -e
if [ "$1" = purge ]; then
  rm -rf /var/lib/conclave
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
