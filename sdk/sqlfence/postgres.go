package sqlfence

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// Advancing and checking take two locks. The advisory lock is fair, whereas new FOR SHARE readers overtake
// a waiting update. The row lock detects an update after the statement's snapshot.
const (
	postgresRaise = `ON CONFLICT (id) DO UPDATE SET token = excluded.token
WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token`

	// postgresAdvance changes nothing while another transaction uses the fence.
	postgresAdvance = `INSERT INTO conclave_fence (id, name, origin, token)
SELECT $1::bigint, $2::text, $3::text, $4::bigint WHERE pg_try_advisory_xact_lock($1::bigint) ` + postgresRaise

	// postgresTakeOver waits for such transactions, and ends them after the idle timeout: PostgreSQL's own timeouts
	// spare a session that waits for its client within a statement. The wait is at most half of statement_timeout,
	// which would otherwise cancel every attempt. A former holder finds a higher token, and so ends nothing.
	// PostgreSQL compares the current role with the other session's login role, so it tries both of its own.
	postgresTakeOver = `DO $$ DECLARE
	half int := ceil(extract(epoch FROM current_setting('statement_timeout')::interval) * 500);
	acting text;
	holder text := convert_from(decode('%[3]x', 'hex'), 'UTF8');
BEGIN
	FOR attempt IN 1..%[6]d LOOP
		PERFORM FROM conclave_fence WHERE id = %[1]d AND (origin <> holder OR token >= %[4]d);
		IF FOUND THEN RETURN; END IF;
		FOREACH acting IN ARRAY ARRAY['none', current_setting('role')] LOOP
			EXIT WHEN attempt = 1;
			PERFORM set_config('role', acting, true);
			BEGIN
				PERFORM pg_terminate_backend(pid) FROM pg_locks
				WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid()
				AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = %[1]d
				AND database = (SELECT oid FROM pg_database WHERE datname = current_database());
			EXCEPTION WHEN insufficient_privilege THEN RAISE WARNING USING MESSAGE = SQLERRM;
			END;
		END LOOP;
		BEGIN
			PERFORM set_config('lock_timeout', least(%[5]d, nullif(half, 0))::text, true);
			INSERT INTO conclave_fence (id, name, origin, token)
			SELECT %[1]d, convert_from(decode('%[2]x', 'hex'), 'UTF8'), holder, %[4]d FROM pg_advisory_xact_lock(%[1]d)
			` + postgresRaise + `;
			RETURN;
		EXCEPTION WHEN lock_not_available THEN NULL;
		END;
	END LOOP;
	RAISE lock_not_available USING MESSAGE =
		'cannot end the transaction that blocks the fence; use one role, or grant pg_signal_backend';
END $$`

	// The select list is evaluated before the row is locked, and costs less than a join.
	postgresCheck = `SELECT origin, token,
set_config('idle_in_transaction_session_timeout', $2, true) || pg_advisory_xact_lock_shared(id)::text
FROM conclave_fence WHERE id = $1 FOR SHARE`

	// postgresRequireTx fails outside a transaction. The check takes the same table lock anyway.
	postgresRequireTx = `LOCK TABLE conclave_fence IN ROW SHARE MODE`
)

func advancePostgres(ctx context.Context, db *sql.DB, g grant) error {
	name := strings.ReplaceAll(g.Name, "\x00", "\uFFFD") // text cannot contain NUL
	result, err := db.ExecContext(ctx, postgresAdvance, g.id, name, g.origin, g.token)
	if err != nil {
		return err
	}
	if changed, err := result.RowsAffected(); err != nil || changed > 0 {
		return err
	}
	_, err = db.ExecContext(ctx, fmt.Sprintf(postgresTakeOver, g.id, name, g.origin, g.token, g.idleIn(time.Millisecond), advanceRounds))
	return err
}

func checkPostgres(g grant, query queryFunc) (row, error) {
	if err := query(postgresRequireTx).Scan(); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return row{}, fmt.Errorf("sqlfence: Check needs a transaction and the table conclave_fence: %w", err)
	}
	return lockPostgres(g, query)
}

func lockPostgres(g grant, query queryFunc) (row, error) {
	return scanRow(query(postgresCheck, g.id, strconv.FormatInt(g.idleIn(time.Millisecond), 10)), new(string))
}

func runPostgres(ctx context.Context, db *sql.DB, all []grant, opts *sql.TxOptions, fn func(*sql.Tx) error) (*mismatch, error) {
	given := cmp.Or(opts, &sql.TxOptions{})
	// A read-only transaction cannot lock a row, so it becomes read-only after the check.
	conn, tx, err := begin(ctx, db, &sql.TxOptions{Isolation: given.Isolation})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer func() { _ = tx.Rollback() }() // fails only if the transaction or its connection has ended
	other, err := lockAll(all, func(g grant) (row, error) {
		return lockPostgres(g, func(query string, args ...any) scanner { return tx.QueryRowContext(ctx, query, args...) })
	})
	if other != nil {
		return other, err
	}
	if given.ReadOnly {
		if _, err := tx.ExecContext(ctx, "SET TRANSACTION READ ONLY"); err != nil {
			return nil, fmt.Errorf("sqlfence: making the transaction read-only: %w", err)
		}
	}
	if err := fn(tx); err != nil {
		return nil, err
	}
	// After a cancellation, database/sql rolls back and closes conn concurrently.
	if ctx.Err() != nil || isIdlePgx(conn) {
		return nil, cmp.Or(ctx.Err(), errEnded)
	}
	return nil, tx.Commit()
}

// isIdlePgx reports whether conn belongs to pgx and has no transaction. pgx would report a successful
// commit then, even after a ROLLBACK statement. A query would cost a round trip, and reflection avoids
// linking the driver.
func isIdlePgx(conn *sql.Conn) (idle bool) {
	get := func(method reflect.Value) reflect.Value {
		if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 ||
			method.Type().Out(0).Kind() != reflect.Pointer {
			return reflect.ValueOf(struct{}{})
		}
		return method.Call(nil)[0]
	}
	_ = conn.Raw(func(raw any) error { // if the connection is closed, the commit fails
		inner := get(get(reflect.ValueOf(raw).MethodByName("Conn")).MethodByName("PgConn"))
		status, ok := inner.Interface().(interface{ TxStatus() byte })
		idle = ok && status.TxStatus() == 'I'
		return nil
	})
	return idle
}
