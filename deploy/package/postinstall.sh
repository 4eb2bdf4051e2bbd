#!/bin/sh
# A new installation is not started, because the first start determines the node's cluster.
# An upgrade restarts a running or failed node. It fails if the node does, so that a rollout ends at its first
# machine, also when it is repeated. rpm only warns of that.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
action=try-restart status=0
! systemctl --quiet is-failed conclave.service || action=restart
timeout 60 systemctl $action conclave.service || status=$?
case $status in
  0) ;;
  124) echo 'conclave is not ready yet; see journalctl -u conclave' >&2 ;; # it may be waiting for a quorum
  *) echo 'conclave did not start; see journalctl -u conclave' >&2 && exit 1 ;;
esac
