package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Only MariaDB executes the text in /*M! */. Its compound statements save round trips, and so do
// integer literals, which need no prepared statement.
const (
	// The name is sent in hexadecimal, which is independent of the connection's character set.
	mysqlAdvance = `/*M! BEGIN NOT ATOMIC */
INSERT INTO conclave_fence (id, name, origin, token) VALUES (?, CONVERT(UNHEX(?) USING utf8mb4), ?, ?)
ON DUPLICATE KEY UPDATE token = IF(origin = VALUES(origin), GREATEST(token, VALUES(token)), token)
/*M! ; COMMIT; END */`

	// A deadlock or a DDL statement ends a transaction implicitly. The savepoint reveals that, and
	// without autocommit the statements after it can still be rolled back.
	mysqlOpen = `/*M! BEGIN NOT ATOMIC
SET @conclave_idle = @@idle_transaction_timeout, @conclave_autocommit = @@autocommit;
SET idle_transaction_timeout = %d, autocommit = 0;
SAVEPOINT conclave_fence; */
SELECT origin, token FROM conclave_fence WHERE id = %d LOCK IN SHARE MODE
/*M! ; END */`

	mysqlRestore = `/*M! ; IF @conclave_idle IS NOT NULL THEN
SET idle_transaction_timeout = @conclave_idle, autocommit = @conclave_autocommit, @conclave_idle = NULL;
END IF; END */`

	mysqlCommit   = `/*M! BEGIN NOT ATOMIC RELEASE SAVEPOINT conclave_fence; */ COMMIT ` + mysqlRestore
	mysqlRollback = `/*M! BEGIN NOT ATOMIC */ ROLLBACK ` + mysqlRestore

	// The subquery reads from the transaction's snapshot, and the outer query reads the latest row.
	mysqlCheck = `SELECT origin, token, token <=> (SELECT token FROM conclave_fence WHERE id = %[1]d),
/*M! (@@in_transaction OR NOT @@autocommit) AND */ TRUE FROM conclave_fence WHERE id = %[1]d LOCK IN SHARE MODE`
)

// rollbackTimeout limits the cleanup of a connection, which must outlast the caller's context.
const rollbackTimeout = 5 * time.Second

func advanceMySQL(ctx context.Context, db *sql.DB, g grant) error {
	_, err := db.ExecContext(ctx, mysqlAdvance, g.id, hex.EncodeToString([]byte(g.Name)), g.origin, g.token)
	return err
}

func checkMySQL(g grant, query queryFunc) (row, error) {
	var inSnapshot, inTx bool
	found, err := scanRow(query(fmt.Sprintf(mysqlCheck, g.id)), &inSnapshot, &inTx)
	switch {
	case err != nil || found != g.row:
		return found, err
	case !inTx:
		return row{}, errors.New("sqlfence: Check needs a transaction, but the connection is in autocommit mode")
	case !inSnapshot:
		return row{}, errors.New("sqlfence: the transaction's snapshot is outdated; call Advance before the transaction begins")
	}
	return found, nil
}

func runMySQL(ctx context.Context, db *sql.DB, g grant, opts *sql.TxOptions, fn func(*sql.Tx) error) (row, error) {
	conn, tx, err := begin(ctx, db, opts)
	if err != nil {
		return row{}, err
	}
	defer conn.Close()
	committed := false
	defer func() {
		if !committed {
			rollbackMySQL(ctx, conn, tx)
		}
	}()
	found, err := scanRow(tx.QueryRowContext(ctx, fmt.Sprintf(mysqlOpen, g.idleIn(time.Second), g.id)))
	if err != nil || found != g.row {
		return found, err
	}
	if err := fn(tx); err != nil {
		return found, err
	}
	if _, err := tx.ExecContext(ctx, mysqlCommit); err != nil {
		if strings.Contains(err.Error(), "SAVEPOINT conclave_fence") {
			return found, fmt.Errorf("%w: %w", errEnded, err)
		}
		return found, err
	}
	committed = true
	_ = tx.Commit() // only ends tx for database/sql; an error cannot undo the commit above
	return found, nil
}

// rollbackMySQL ends the transaction and restores the connection's settings, or else discards the
// connection.
func rollbackMySQL(ctx context.Context, conn *sql.Conn, tx *sql.Tx) {
	_ = tx.Rollback() // it may have ended; the statement below rolls back in any case
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	if _, err := conn.ExecContext(ctx, mysqlRollback); err != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // returns that same error
	}
}
