#!/bin/sh
# On removal, dpkg passes "remove" and rpm passes 0. Upgrades pass other values.
set -e
[ -d /run/systemd/system ] || exit 0
case "$1" in
  remove | 0) systemctl --quiet disable --now conclave.service ;;
esac
