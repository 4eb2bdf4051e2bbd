// Package outbox enqueues a job exactly once if a database transaction commits, and never otherwise.
//
// The application inserts the job into a table, as part of its transaction:
//
//	box := outbox.New(db, sqlfence.Postgres)
//	err := box.Add(ctx, tx, "emails", body, conclave.WithPriority(5))
//
// A relay, in this or another process, moves committed rows to their queues:
//
//	err := box.Relay(ctx, client, "billing")
//
// The package links no database driver. docs/outbox.md defines the tables.
package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"slices"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// Outbox is the outbox of one database. It is safe for concurrent use.
type Outbox struct {
	table      table
	log        *slog.Logger
	jobHeaders jobs.Hook
}

// Option configures an Outbox.
type Option func(*Outbox)

// WithLogger sets the logger for the relay's retries and rejected rows. Default: slog.Default.
func WithLogger(logger *slog.Logger) Option { return func(o *Outbox) { o.log = logger } }

// WithJobHeaders is like [conclave.WithJobHeaders], for the jobs of Add.
func WithJobHeaders(add func(ctx context.Context, headers map[string]string)) Option {
	return func(o *Outbox) { o.jobHeaders = add }
}

// New returns the outbox of db, which must connect to the primary. It sends nothing. Add does not use db, so
// it may be nil in a program that only adds jobs.
func New(db *sql.DB, dialect sqlfence.Dialect, opts ...Option) *Outbox {
	o := &Outbox{table: table{db: db, dialect: dialect, keep: DefaultKeep}}
	for _, opt := range opts {
		opt(o)
	}
	return o
}

// Execer is a transaction of database/sql, or of a library that builds on it.
type Execer interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Add inserts a job in the caller's transaction. It does not contact Conclave. The job goes to the
// namespace of the relay, and its delay begins when the relay enqueues it. Add fails outside a transaction,
// and for a job that the server would reject.
func (o *Outbox) Add(ctx context.Context, tx Execer, queue string, body []byte, opts ...conclave.EnqueueOption) error {
	if _, isPool := tx.(*sql.DB); isPool || tx == nil {
		return errors.New("outbox: Add needs the transaction that the job belongs to, such as a *sql.Tx")
	}
	_, isTx := tx.(interface{ Rollback() error })
	return add(ctx, o, tx.ExecContext, isTx, queue, body, opts)
}

// AddFunc is Add for a driver with its own interface. For pgx, pass tx.Exec.
func AddFunc[Result any](ctx context.Context, o *Outbox, exec func(context.Context, string, ...any) (Result, error),
	queue string, body []byte, opts ...conclave.EnqueueOption,
) error {
	return add(ctx, o, exec, isTransactionMethod(exec), queue, body, opts)
}

func add[Result any](ctx context.Context, o *Outbox, exec func(context.Context, string, ...any) (Result, error),
	isTx bool, queue string, body []byte, opts []conclave.EnqueueOption,
) error {
	if err := o.table.checkDialect(); err != nil {
		return err
	}
	req := jobs.Request(queue, body, opts)
	o.jobHeaders.AddHeaders(ctx, req)
	options, err := encodeOptions(req)
	if err != nil {
		return fmt.Errorf("outbox: invalid job: %w", err)
	}
	if !isTx {
		if err := requireTransaction(ctx, o.table.dialect, exec); err != nil {
			return err
		}
	}
	if body == nil {
		body = []byte{} // nil would be NULL
	}
	if _, err := exec(ctx, o.table.insertStatement(), queue, body, options); err != nil {
		return fmt.Errorf("outbox: inserting a job (this needs the table conclave_outbox, and a database of the dialect %q): %w", o.table.dialect, err)
	}
	return nil
}

// transactionMethods are the names of method values that exist only within a transaction.
var transactionMethods = []string{"github.com/jackc/pgx/v5.Tx.Exec-fm", "database/sql.(*Tx).ExecContext-fm"}

// isTransactionMethod saves the round trips of requireTransaction for the usual arguments of AddFunc.
func isTransactionMethod(exec any) bool {
	return slices.Contains(transactionMethods, runtime.FuncForPC(reflect.ValueOf(exec).Pointer()).Name())
}

// requireTransaction runs statements that fail in autocommit mode.
func requireTransaction[Result any](ctx context.Context, dialect sqlfence.Dialect, exec func(context.Context, string, ...any) (Result, error)) error {
	probe := []string{"SAVEPOINT conclave_probe", "RELEASE SAVEPOINT conclave_probe"}
	if dialect == sqlfence.Postgres {
		probe = []string{"LOCK TABLE conclave_outbox IN ROW EXCLUSIVE MODE"} // which the insert takes anyway
	}
	for _, statement := range probe {
		if _, err := exec(ctx, statement); err != nil {
			return fmt.Errorf("outbox: adding a job needs an open transaction, and the table conclave_outbox: %w", err)
		}
	}
	return nil
}
