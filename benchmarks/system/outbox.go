package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// Outbox describes a queue whose jobs are added in transactions of PostgreSQL.
type Outbox struct {
	// Notify creates the trigger that wakes the relay.
	Notify bool
	// Backlog starts the relay only with the worker.
	Backlog bool
}

// outboxQueue is a queue of Conclave whose jobs arrive through PostgreSQL and `conclave outbox relay`.
type outboxQueue struct {
	conclaveQueue
	Outbox
	cluster, database *Cluster
	dir, url          string
	pool              *pgxpool.Pool
	box               *outbox.Outbox
	// closers run in reverse order.
	closers []func() error
}

// Open is like OpenQueue. For Conclave, it starts a database and a relay, which Usage does not include.
func (o Outbox) Open(c *Cluster, ctx context.Context) (JobQueue, error) {
	if c.System() != (Conclave{}).Name() {
		return c.OpenQueue(ctx)
	}
	q := &outboxQueue{Outbox: o, cluster: c, box: outbox.New(nil, sqlfence.Postgres)}
	if err := q.open(ctx); err != nil {
		return nil, errors.Join(err, q.Close())
	}
	return q, nil
}

// DatabaseCPU returns the CPU time of PostgreSQL's running processes, for a queue that Outbox has opened.
func (c *Cluster) DatabaseCPU(q JobQueue) time.Duration {
	if own, ok := q.(*outboxQueue); ok {
		c = own.database
	}
	return childrenCPU(c.running[0].PID())
}

func (q *outboxQueue) open(ctx context.Context) error {
	program, err := Postgres{}.Program()
	if err != nil {
		return err
	}
	if q.dir, err = os.MkdirTemp(filepath.Dir(filepath.Dir(q.cluster.nodes[0].Dir)), "outbox-"); err != nil {
		return err
	}
	q.closers = append(q.closers, func() error { return os.RemoveAll(q.dir) })
	if q.database, err = Start(ctx, Postgres{}, program, q.dir, Layout{Nodes: 1}); err != nil {
		return err
	}
	q.closers, q.url = append(q.closers, q.database.Stop), postgresURL(q.database.nodes[0].ClientURL)
	if q.pool, err = pgxpool.New(ctx, q.url+poolSetting); err != nil {
		return err
	}
	q.closers = append(q.closers, func() error { q.pool.Close(); return nil })
	create := exec.CommandContext(ctx, q.cluster.program, "outbox", "tables", "--create", fmt.Sprint("--notify=", q.Notify), "--database-url", q.url)
	if out, err := create.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	if q.Client, err = conclave.Dial(ctx, q.cluster.Endpoints()); err != nil {
		return err
	}
	if q.closers = append(q.closers, q.Client.Close); q.Backlog {
		return nil
	}
	return q.startRelay(ctx)
}

// startRelay waits until the relay has bound the table, so that producers have no head start.
func (q *outboxQueue) startRelay(ctx context.Context) error {
	relay, err := start("relay", filepath.Join(q.dir, "relay.log"), q.cluster.program,
		"outbox", "relay", "--database-url", q.url, "--endpoints", strings.Join(q.cluster.Endpoints(), ","))
	if err != nil {
		return err
	}
	q.closers = append(q.closers, func() error { relay.terminate(); return relay.wait() })
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for !strings.Contains(relay.Tail(), "the relay has started") {
		if !pause.For(ctx, 10*time.Millisecond) {
			return fmt.Errorf("the relay did not start: %s", relay.Tail())
		}
	}
	return nil
}

func (q *outboxQueue) Work(ctx context.Context, handlers int, handle func(string)) error {
	if q.Backlog {
		if err := q.startRelay(ctx); err != nil {
			return err
		}
	}
	return q.conclaveQueue.Work(ctx, handlers, handle)
}

func (q *outboxQueue) Enqueue(ctx context.Context, body string) error {
	return pgx.BeginFunc(ctx, q.pool, func(tx pgx.Tx) error {
		return outbox.AddFunc(ctx, q.box, tx.Exec, queueName, []byte(body))
	})
}

func (q *outboxQueue) Close() (err error) {
	for i := len(q.closers) - 1; i >= 0; i-- {
		err = errors.Join(err, q.closers[i]())
	}
	return err
}
