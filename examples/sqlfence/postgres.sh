#!/usr/bin/env bash
# A fenced transaction in PostgreSQL without a client library. docs/database.md explains it. Run it as:
#
#   conclave lock invoice/42 -- bash postgres.sh
#
# Keep both locks. Without the advisory lock, new transactions of the former holder overtake a waiting
# Advance. Without the row lock, Check can read an outdated token.
set -euo pipefail

id=$((0x$(printf 'mutex\0%s' "$CONCLAVE_LOCK" | sha256sum | cut -c1-16)))
origin=${CONCLAVE_NAMESPACE:-default}
origin=${origin/#default@*/default}

psql -v ON_ERROR_STOP=1 -v id=$id -v name="$CONCLAVE_LOCK" -v origin=$origin -v token=$CONCLAVE_TOKEN <<'SQL'
-- Advance
INSERT INTO conclave_fence SELECT :id, :'name', :'origin', :token FROM pg_advisory_xact_lock(:id)
ON CONFLICT (id) DO UPDATE SET token = excluded.token
WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token;

BEGIN;
SET LOCAL idle_in_transaction_session_timeout = '10s';
-- Check: \gset fails unless there is a row
SELECT token FROM conclave_fence, pg_advisory_xact_lock_shared(:id)
WHERE id = :id AND origin = :'origin' AND token = :token FOR SHARE OF conclave_fence \gset
UPDATE invoices SET state = 'sent' WHERE id = 42;
COMMIT;
SQL
