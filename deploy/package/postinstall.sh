#!/bin/sh
# A new installation is not started, because the first start determines the node's cluster.
# An upgrade restarts a running node.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
timeout 60 systemctl try-restart conclave.service ||
  echo 'conclave is not ready yet; see journalctl -u conclave' >&2
