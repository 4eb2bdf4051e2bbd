package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"
)

// flavor has the differences between MariaDB and MySQL.
type flavor struct {
	// timeout is the variable that limits an idle transaction.
	timeout string
	// compound statements save round trips. So do integer literals, which need no prepared statement.
	compound bool
}

func (f *Fence) flavorOf(ctx context.Context) (*flavor, error) {
	if known := f.flavor.Load(); known != nil {
		return known, nil
	}
	var version string
	if err := f.db.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version); err != nil {
		return nil, fmt.Errorf("sqlfence: reading the database's version: %w", err)
	}
	found := &flavor{timeout: "wait_timeout"}
	if strings.Contains(version, "MariaDB") {
		found = &flavor{timeout: "idle_transaction_timeout", compound: true}
	}
	f.flavor.Store(found)
	return found, nil
}

func (v *flavor) batch(statements ...string) []string {
	if v.compound {
		return []string{"BEGIN NOT ATOMIC " + strings.Join(statements, "; ") + "; END"}
	}
	return statements
}

const (
	// A deadlock or a DDL statement ends a transaction implicitly. A savepoint reveals that, and
	// without autocommit the statements after it can still be rolled back.
	mysqlSettings = `SET @conclave_idle = @@%[1]s, @conclave_autocommit = @@autocommit, %[1]s = %[2]d, autocommit = 0`

	mysqlRestore = `SET %[1]s = CAST(COALESCE(@conclave_idle, @@%[1]s) AS SIGNED),
autocommit = CAST(COALESCE(@conclave_autocommit, @@autocommit + 0) AS SIGNED), @conclave_idle = NULL, @conclave_autocommit = NULL`

	// The subquery reads from the transaction's snapshot, and the outer query reads the latest row.
	// Only MariaDB executes the text in /*M! */.
	mysqlCheck = `SELECT origin, token, token <=> (SELECT token FROM conclave_fence WHERE id = %[1]d),
/*M! @@in_transaction OR */ NOT @@autocommit FROM conclave_fence WHERE id = %[1]d LOCK IN SHARE MODE`

	// mysqlProbe fails within a transaction. Unlike a savepoint, it can be a prepared statement.
	mysqlProbe = `SET TRANSACTION READ WRITE`
)

// cleanupTimeout limits the cleanup of a connection, which must outlast the caller's context.
const cleanupTimeout = 5 * time.Second

func checkMySQL(g grant, query queryFunc) (row, error) {
	if _, err := scanRow(query(mark(g))); err != nil {
		return row{}, err
	}
	var inSnapshot, inTx bool
	found, err := scanRow(query(fmt.Sprintf(mysqlCheck, g.id)), &inSnapshot, &inTx)
	if err == nil && found == g.row && !inTx {
		if _, err = scanRow(query(mysqlProbe)); hasNumber(err, inTransaction) {
			inTx, err = true, nil
		}
	}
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

func (f *Fence) runMySQL(ctx context.Context, all []grant, opts *sql.TxOptions, fn func(*sql.Tx) error) (*mismatch, error) {
	v, err := f.flavorOf(ctx)
	if err != nil {
		return nil, err
	}
	conn, tx, err := begin(ctx, f.db, opts)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	restore := fmt.Sprintf(mysqlRestore, v.timeout)
	cleanup := v.batch("ROLLBACK", restore)
	defer func() {
		_ = tx.Rollback() // it may have ended; the cleanup rolls back if that is needed
		cleanUp(ctx, conn, cleanup...)
	}()
	first := []string{fmt.Sprintf(mysqlSettings, v.timeout, all[0].idleIn(time.Second)), "SAVEPOINT conclave_fence"}
	other, err := lockAll(all, func(g grant) (found row, err error) {
		statements := v.batch(append(first, mark(g), fmt.Sprintf("SELECT origin, token FROM conclave_fence WHERE id = %d LOCK IN SHARE MODE", g.id))...)
		first = nil
		for i := 0; err == nil && i < len(statements); i++ {
			found, err = scanRow(tx.QueryRowContext(ctx, statements[i]))
		}
		return found, err
	})
	if other != nil {
		return other, err
	}
	if err := fn(tx); err != nil {
		return nil, err
	}
	commit, afterCommit := []string{"RELEASE SAVEPOINT conclave_fence", "COMMIT"}, []string{restore}
	if v.compound {
		commit, afterCommit = v.batch(append(commit, restore)...), nil
	}
	for _, statement := range commit {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			if strings.Contains(err.Error(), "SAVEPOINT conclave_fence") {
				return nil, fmt.Errorf("%w: %w", errEnded, err)
			}
			return nil, err
		}
	}
	cleanup = afterCommit
	_ = tx.Commit() // only ends tx for database/sql; an error cannot undo the commit above
	return nil, nil
}

// cleanUp runs the statements that restore a connection, or else discards the connection.
func cleanUp(ctx context.Context, conn *sql.Conn, statements ...string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	for _, statement := range statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // returns that same error
			return
		}
	}
}
