#!/usr/bin/env bash
# A fenced transaction in MariaDB without a client library. docs/database.md explains it. Run it as:
#
#   conclave lock invoice/42 -- bash mariadb.sh
#
# Replace billing with the name of your database.
set -euo pipefail

id=$((0x$(printf 'mutex\0%s' "$CONCLAVE_LOCK" | sha256sum | cut -c1-16)))
origin=${CONCLAVE_NAMESPACE:-default}
origin=${origin/#default@*/default}

mariadb billing <<SQL
SET idle_transaction_timeout = 10;
-- Advance
INSERT INTO conclave_fence
VALUES ($id, UNHEX('$(printf %s "$CONCLAVE_LOCK" | od -An -v -tx1 | tr -d ' \n')'), '$origin', $CONCLAVE_TOKEN)
ON DUPLICATE KEY UPDATE token = IF(origin = '$origin', GREATEST(token, $CONCLAVE_TOKEN), token);

START TRANSACTION;
-- Check
SELECT COUNT(*) INTO @current FROM conclave_fence
WHERE id = $id AND origin = '$origin' AND token = $CONCLAVE_TOKEN LOCK IN SHARE MODE;
DELIMITER //
IF NOT @current THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'stale token'; END IF //
DELIMITER ;
UPDATE invoices SET state = 'sent' WHERE id = 42;
COMMIT;
SQL
