package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fencing"
)

// test/clients/database tests the statements, against real databases.

// fakeDatabase accepts statements without results.
type fakeDatabase struct {
	driver.Conn
	exec func() error
}

func (d fakeDatabase) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d fakeDatabase) Driver() driver.Driver                        { return nil }
func (d fakeDatabase) Close() error                                 { return nil }

func (d fakeDatabase) ExecContext(context.Context, string, []driver.NamedValue) (driver.Result, error) {
	return driver.RowsAffected(1), d.exec()
}

type fakeHolder struct{ ctx context.Context }

func (h fakeHolder) Context() context.Context { return h.ctx }
func (h fakeHolder) Namespace() string        { return "default" }

func newFake(t *testing.T, exec func() error) *Fence {
	db := sql.OpenDB(fakeDatabase{exec: exec})
	t.Cleanup(func() { _ = db.Close() })
	return New(db, Postgres)
}

func TestAdvanceRunsOnceAndIsForgottenWithItsGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var statements atomic.Int64
		results, errs := make(chan error), make(chan error, 3)
		f := newFake(t, func() error { statements.Add(1); return <-results })
		life, end := context.WithCancel(t.Context())
		g := grant{holder: fakeHolder{life}}
		for range cap(errs) {
			go func() { errs <- f.advance(t.Context(), g) }()
		}
		synctest.Wait()

		// One caller gets the failure, and another takes over for the rest.
		failure := errors.New("the database is down")
		results <- failure
		if err := <-errs; !errors.Is(err, failure) {
			t.Fatalf("the first caller got %v", err)
		}
		results <- nil
		if err := errors.Join(<-errs, <-errs, New(f.db, Postgres).advance(t.Context(), g)); err != nil || statements.Load() != 2 {
			t.Fatalf("got %v after %d statements, want nil after 2", err, statements.Load())
		}

		end()
		synctest.Wait()
		for key := range advances.Range {
			t.Errorf("the ended grant %v is remembered", key)
		}
	})
}

func TestOtherHoldersAreRejected(t *testing.T) {
	f := newFake(t, func() error { t.Error("a statement was sent"); return nil })
	for _, h := range []Holder{nil, fakeHolder{t.Context()}} {
		if err := f.Tx(t.Context(), h, nil, func(*sql.Tx) error { return nil }); err == nil {
			t.Errorf("Tx accepts %T", h)
		}
	}
}

func TestWarningAboutAnUntestedDriver(t *testing.T) {
	var log strings.Builder
	details := fencing.Grant{Exclusive: true, Warnings: slog.New(slog.NewTextHandler(&log, nil))}
	warnedOfDriver.Store(false)
	for range 2 {
		if _, err := newFake(t, nil).grantOf(fakeHolder{t.Context()}, details); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Count(log.String(), "tested only with") != 1 {
		t.Errorf("got %q, want one warning", &log)
	}
}

func TestIdleTimeoutIsNeverRoundedToZero(t *testing.T) {
	if got := (grant{idle: 100 * time.Millisecond}).idleIn(time.Second); got != 1 {
		t.Errorf("100 ms are %d s, want 1", got)
	}
}
