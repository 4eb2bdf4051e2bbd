#!/bin/sh
# Writes previous.zip, the data directory of a single node, with the binary of the previous release.
# Usage: previous.sh /path/to/conclave
set -eu
out=$(cd "$(dirname "$0")" && pwd)/previous.zip
work=$(mktemp -d)
cd "$work"
url=http://127.0.0.1:17400
"$1" server --name n1 --data-dir data --data-shards 1 --memory-limit 128MiB \
	--listen-client-urls $url --listen-etcd-urls http://127.0.0.1:12379 --listen-peer-urls http://127.0.0.1:17401 &
server=$!
trap 'kill $server 2>/dev/null || true; rm -r "$work"' EXIT
for _ in $(seq 50); do "$1" endpoint health --endpoints $url && break; sleep 0.2; done
"$1" put previous release --endpoints $url
"$1" queue put previous job --endpoints $url
kill $server
wait $server
cd data
python3 -m zipfile -c "$out" ./*
