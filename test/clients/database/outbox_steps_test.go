package database

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// step is a moment before or after a statement.
type step struct {
	statement string // its beginning
	after     bool
}

// stepper is a database whose statements call a hook, which may block them or make them fail.
type stepper struct {
	db   *schema
	hook func(step) error
}

func (s stepper) Driver() sqldriver.Driver { return s.db.Driver() }

func (s stepper) Connect(context.Context) (sqldriver.Conn, error) {
	conn, err := s.Driver().Open(s.db.source(s.db.database))
	return steppedConn{conn, s.hook}, err
}

type steppedConn struct {
	sqldriver.Conn
	hook func(step) error
}

func (c steppedConn) ExecContext(ctx context.Context, text string, args []sqldriver.NamedValue) (sqldriver.Result, error) {
	if err := c.hook(step{text, false}); err != nil {
		return nil, err
	}
	result, err := c.Conn.(sqldriver.ExecerContext).ExecContext(ctx, text, args)
	if err != nil {
		return nil, err
	}
	return result, c.hook(step{text, true})
}

func (c steppedConn) QueryContext(ctx context.Context, text string, args []sqldriver.NamedValue) (sqldriver.Rows, error) {
	if err := c.hook(step{text, false}); err != nil {
		return nil, err
	}
	rows, err := c.Conn.(sqldriver.QueryerContext).QueryContext(ctx, text, args)
	if err != nil {
		return nil, err
	}
	return steppedRows{rows, func() error { return c.hook(step{text, true}) }}, nil
}

type steppedRows struct {
	sqldriver.Rows
	closed func() error
}

func (r steppedRows) Close() error { return errors.Join(r.Rows.Close(), r.closed()) }

// interrupted starts a relay that calls a function when it first reaches a step after a commit in Conclave.
func (p *postbox) interrupted(at step, interrupt func() error) (stop func()) {
	var mu sync.Mutex
	var committed, done bool
	db := sql.OpenDB(stepper{p.db, func(now step) error {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(now.statement, "DELETE FROM conclave_outbox_relayed") { // it prunes at any time
			return nil
		}
		committed = committed || strings.HasPrefix(now.statement, "DELETE")
		if done || !committed || now.after != at.after || !strings.HasPrefix(now.statement, at.statement) {
			return nil
		}
		done = true
		return interrupt()
	}})
	p.Cleanup(func() { testkit.Must(p, db.Close()) })
	return p.relay(db, p.client())
}

// Promise R9. Until it continues, a paused relay is like a crashed one.
func TestOutboxRelayStopsAtEachStep(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		for _, statement := range []string{"DELETE", "INSERT INTO conclave_outbox_relayed", "SELECT seq, id, octet_length", "SELECT seq, id, queue"} {
			for _, at := range []step{{statement, false}, {statement, true}} {
				p.Logf("at %+v", at)
				p.pauseAt(at)
				p.failAt(at)
			}
		}
	})
}

// twoBatches ends with a body so large that the relay reads it with a separate statement.
func twoBatches() []string { return append(numbered(120), strings.Repeat("x", 10<<10)) }

func (p *postbox) pauseAt(at step) {
	p.queue = unique()
	bodies, paused := twoBatches(), make(chan struct{})
	resumed, resume := context.WithCancel(p.Context())
	defer resume()
	p.add(bodies...)
	defer p.interrupted(at, func() error {
		close(paused)
		<-resumed.Done()
		return nil
	})()
	<-paused
	stop := p.relay(p.db.DB, p.client())
	p.awaitRows(0)
	stop()
	p.want(bodies...)
	resume()
	p.add("last")
	p.awaitRows(0)
	p.want(append(bodies, "last")...)
}

func (p *postbox) failAt(at step) {
	p.queue = unique()
	bodies, failure := twoBatches(), fmt.Errorf("failure in %s", p.queue)
	p.add(bodies...)
	defer p.interrupted(at, func() error { return failure })()
	p.awaitLog(failure.Error())
	p.awaitRows(0)
	p.want(bodies...)
}
