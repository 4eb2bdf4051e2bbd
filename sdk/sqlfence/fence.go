// Package sqlfence makes an SQL database reject the transactions of a former lock holder, leader or owner of a partition.
//
//	fence := sqlfence.New(db, sqlfence.Postgres)
//	err := c.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *conclave.Hold) error {
//		return fence.Tx(ctx, h, nil, func(tx *sql.Tx) error {
//			return send(ctx, tx, 42) // read and write only through tx
//		})
//	})
//
// Every committed transaction of an earlier holder precedes the first read of a later one. The
// transactions of one holder do not block each other.
//
// The package links no database driver. The database needs the table conclave_fence, which
// docs/database.md defines.
package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

var (
	// ErrStale means that the hold or term has ended, so the transaction was not started or was rolled back. The error
	// also wraps the cause if it is known, such as conclave.ErrLost.
	ErrStale = errors.New("sqlfence: the fencing token is stale")
	// ErrOrigin means that the database has a token of another namespace or cluster for this name.
	// Retrying does not help; the message has the statement that resets the fence.
	ErrOrigin = errors.New("sqlfence: the fence belongs to another namespace or cluster")
)

// Holder is an exclusive *conclave.Hold, a *conclave.Term or a conclave.Partition. Shared holds and semaphores are
// rejected, because several of their holders can have the same token.
type Holder interface {
	Context() context.Context
	Namespace() string
}

// Fence fences the transactions of one database. It is safe for concurrent use.
type Fence struct {
	db      *sql.DB
	dialect Dialect
	idle    time.Duration
	// flavor is nil until a transaction of the dialect MySQL has asked the server.
	flavor atomic.Pointer[flavor]
}

// Option configures a Fence.
type Option func(*Fence)

// WithIdleTimeout sets how long a transaction may be idle before the database closes its
// connection. This limits how long a paused holder blocks its successor. MariaDB and MySQL round it up to
// seconds. Default, and if d is not positive: the TTL of the holder's session.
func WithIdleTimeout(d time.Duration) Option { return func(f *Fence) { f.idle = d } }

// New returns a fence for db, which must connect to the primary. It sends nothing.
func New(db *sql.DB, dialect Dialect, opts ...Option) *Fence {
	f := &Fence{db: db, dialect: dialect}
	for _, opt := range opts {
		opt(f)
	}
	return f
}

// Tx runs fn in a fenced transaction, and commits it if fn returns nil. opts may be nil. The first
// call for a hold or term runs Advance. If the fence rejects the holder, Tx returns ErrStale or
// ErrOrigin without calling fn. If the hold or term is known to be lost when fn returns, Tx rolls back and
// returns ErrStale.
//
// fn runs at most once, and must not end the transaction. Errors of fn and of the driver, such as
// serialization failures, are returned for the caller to handle.
func (f *Fence) Tx(ctx context.Context, h Holder, opts *sql.TxOptions, fn func(*sql.Tx) error) error {
	for repeated := 0; ; repeated++ {
		all, err := f.advanceAll(ctx, h)
		if err != nil {
			return err
		}
		before := make([]*advance, len(all))
		for i, g := range all {
			before[i] = f.recorded(g)
		}
		other, err := f.run(ctx, all, opts, fn)
		if err != nil || other == nil {
			return err
		}
		// The row may have been deleted. A holder that is still current records its token again.
		if err := f.reject(ctx, all[other.index], other.found, before[other.index]); repeated == len(all) || !errors.Is(err, errNotAdvanced) {
			return err
		}
	}
}

// run runs fn, unless the check finds a row that is not the holder's.
func (f *Fence) run(ctx context.Context, all []grant, opts *sql.TxOptions, fn func(*sql.Tx) error) (*mismatch, error) {
	unlessLost := func(tx *sql.Tx) error {
		if err := fn(tx); err != nil {
			return err
		}
		if held := all[0].holder.Context(); held.Err() != nil && errors.Is(context.Cause(held), conclave.ErrLost) {
			return fmt.Errorf("%w: %w", ErrStale, context.Cause(held))
		}
		return nil
	}
	if f.dialect == Postgres {
		return runPostgres(ctx, f.db, all, opts, unlessLost)
	}
	return f.runMySQL(ctx, all, opts, unlessLost)
}

var errEnded = errors.New("sqlfence: the transaction was ended inside its function, so the fence cannot commit it")

// begin is db.BeginTx for a caller that also needs the connection, and must close it.
func begin(ctx context.Context, db *sql.DB, opts *sql.TxOptions) (conn *sql.Conn, tx *sql.Tx, err error) {
	conn, err = connect(ctx, db, func(conn *sql.Conn) (err error) {
		tx, err = conn.BeginTx(ctx, opts)
		return err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("sqlfence: beginning a transaction: %w", err)
	}
	return conn, tx, nil
}

// connect returns a connection on which first has succeeded. It skips the broken connections of the pool.
func connect(ctx context.Context, db *sql.DB, first func(*sql.Conn) error) (*sql.Conn, error) {
	for pooled := db.Stats().OpenConnections; ; pooled-- {
		conn, err := db.Conn(ctx)
		if err != nil {
			return nil, err
		}
		if err = first(conn); err == nil {
			return conn, nil
		}
		_ = conn.Close() // a broken one is closed already
		if pooled == 0 || !errors.Is(err, driver.ErrBadConn) {
			return nil, err
		}
	}
}

// Querier is a transaction of database/sql, or of a library that builds on it.
type Querier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Check fences a transaction that the caller owns. Call Advance before the transaction begins, and
// Check as its first statement. Roll back if Check fails. It fails if tx is not a transaction.
//
// Call it again before the commit, to roll back if the hold or term is known to have ended. A transaction can
// check up to 64 holders, of which a partition counts as two. With GORM, tx is the Statement.ConnPool of its transaction.
func (f *Fence) Check(ctx context.Context, tx Querier, h Holder) error {
	return CheckFunc(ctx, f, tx.QueryRowContext, h)
}

// CheckFunc is Check for a driver with its own interface. For pgx, pass tx.QueryRow.
func CheckFunc[Row interface{ Scan(...any) error }](ctx context.Context, f *Fence,
	queryRow func(context.Context, string, ...any) Row, h Holder,
) error {
	all, err := f.describe(h)
	if err != nil {
		return err
	}
	check := checkMySQL
	if f.dialect == Postgres {
		check = checkPostgres
	}
	var before *advance
	other, err := lockAll(all, func(g grant) (row, error) {
		before = f.recorded(g)
		return check(g, func(query string, args ...any) scanner { return queryRow(ctx, query, args...) })
	})
	if err != nil || other == nil {
		return err
	}
	return f.reject(ctx, all[other.index], other.found, before)
}

type scanner interface{ Scan(...any) error }

// queryFunc runs a query in the caller's transaction.
type queryFunc func(query string, args ...any) scanner

// scanRow reads the result of a check. It returns the zero row if the table has none for the name.
func scanRow(result scanner, more ...any) (found row, err error) {
	err = result.Scan(append([]any{&found.origin, &found.token}, more...)...)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return row{}, fmt.Errorf("sqlfence: checking the token in the table conclave_fence: %w", err)
	}
	return found, nil
}

// peek reads the row without a lock.
func peek(ctx context.Context, db Querier, g grant) (row, error) {
	return scanRow(db.QueryRowContext(ctx, fmt.Sprint("SELECT origin, token FROM conclave_fence WHERE id = ", g.id)))
}
