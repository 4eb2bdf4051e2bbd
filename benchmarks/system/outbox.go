package system

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// outboxTables are those of docs/outbox.md.
const outboxTables = `
CREATE TABLE conclave_outbox (seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, id uuid NOT NULL DEFAULT gen_random_uuid(),
  queue text NOT NULL, body bytea NOT NULL, options text NOT NULL DEFAULT '{}', error text);
CREATE TABLE conclave_outbox_relay (id int PRIMARY KEY, origin text NOT NULL, relay_key text NOT NULL)`

// outboxQueue is a queue of Conclave whose jobs arrive through PostgreSQL and a relay.
type outboxQueue struct {
	conclaveQueue
	pool *pgxpool.Pool
	box  *outbox.Outbox
	// closers run in reverse order.
	closers []func() error
}

// OpenOutbox is OpenQueue for jobs that are added in transactions of PostgreSQL. For Conclave, it starts that
// database and a relay. Usage does not include them.
func (c *Cluster) OpenOutbox(ctx context.Context) (JobQueue, error) {
	if c.System() != (Conclave{}).Name() {
		return c.OpenQueue(ctx)
	}
	q := new(outboxQueue)
	if err := q.open(ctx, c); err != nil {
		return nil, errors.Join(err, q.Close())
	}
	return q, nil
}

func (q *outboxQueue) open(ctx context.Context, c *Cluster) error {
	program, err := Postgres{}.Program()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(filepath.Dir(filepath.Dir(c.nodes[0].Dir)), "outbox-")
	if err != nil {
		return err
	}
	q.closers = append(q.closers, func() error { return os.RemoveAll(dir) })
	database, err := Start(ctx, Postgres{}, program, dir, Layout{Nodes: 1})
	if err != nil {
		return err
	}
	q.closers = append(q.closers, database.Stop)
	if q.pool, err = pgxpool.New(ctx, postgresURL(database.nodes[0].ClientURL)+poolSetting); err != nil {
		return err
	}
	db := stdlib.OpenDBFromPool(q.pool)
	q.closers = append(q.closers, func() error { defer q.pool.Close(); return db.Close() })
	if _, err := q.pool.Exec(ctx, outboxTables); err != nil {
		return err
	}
	if q.Client, err = conclave.Dial(ctx, c.Endpoints()); err != nil {
		return err
	}
	q.box = outbox.New(db, sqlfence.Postgres)
	relaying, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- q.box.Relay(relaying, q.Client, "benchmark") }()
	q.closers = append(q.closers, q.Client.Close, func() error { stop(); return <-ended })
	return nil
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
